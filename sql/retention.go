package sql

import (
	"context"

	"graven"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/sql"
)

// Shred is the Shred of [graven.Retention] for a vault that may have encrypted tables. The transaction that shreds also deletes
// the current rows under the shredded keys, with their index entries. Its cost depends on those rows, and on the rows
// that tables had before their subject columns or that look like copies.
// Rows that do not fit into that transaction are deleted just before it.
//
// A row stays if its table is append-only, if the vault is closed, or if a row that is not erased refers to it. No foreign key action runs. The
// report's warnings count such rows. They are unreadable all the same, and queries leave them out.
func Shred(ctx context.Context, v *graven.Vault, request retention.ShredRequest) (*retention.Report, error) {
	return sql.Shred(ctx, (*vault.Vault)(v), request)
}

// Bind is the Bind of [graven.Retention] for a vault that may have tables. It reads the names of the table and the column as
// SQL does. Existing tables get the class and the subject column in one transaction, which writes their rows
// again. If one of them cannot be changed, nothing is, and the error matches [graven.ErrDenied].
//
// It returns the record of the binding, and warnings about what stays unprotected. After a crash, call it again.
func Bind(ctx context.Context, v *graven.Vault, b retention.Binding, by retention.Change) (seq uint64, warnings []string, err error) {
	return sql.Bind(ctx, (*vault.Vault)(v), b, by)
}

// SetClass is the SetClass of [graven.Retention] for a vault that may have bound tables. If their class becomes encrypted, it
// changes them as [Bind] does, with the same warnings and errors.
func SetClass(ctx context.Context, v *graven.Vault, c retention.Class, by retention.Change) (seq uint64, warnings []string, err error) {
	return sql.SetClass(ctx, (*vault.Vault)(v), c, by)
}

// Dispose is the Dispose of [graven.Retention] for a vault that may have tables. It shreds as [Shred] does, so expired rows
// are deleted and no longer keep their blocks.
func Dispose(ctx context.Context, v *graven.Vault, request retention.DisposeRequest) (*retention.DisposeReport, error) {
	return sql.Retention((*vault.Vault)(v)).Dispose(ctx, request)
}
