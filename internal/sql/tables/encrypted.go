package tables

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/format/subjects"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
	"graven/internal/sql/types"
)

// The rows of a table with a class are encrypted by the vault. Its keys, its index entries and its definition are not.
// No cache keeps such a row, so it cannot be read any more once its data key is shredded.

// Encrypted reports whether the vault encrypts the table's rows.
func (t *Table) Encrypted() bool { return t.Class != "" }

// DeclaresClearText reports whether a statement has named a class without encryption for the table.
func (t *Table) DeclaresClearText() bool {
	return !t.Encrypted() && slices.ContainsFunc(t.Options, func(option string) bool { return strings.HasPrefix(option, "class=") })
}

// SetClass gives the table an encrypted class, which ends a declaration of clear text.
func (t *Table) SetClass(name string) {
	t.Class, t.Options = name, ResetOptions(t.Options, []syntax.Option{{Name: "class"}})
}

// SubjectText returns the data subject that a value names. Equal numbers name the same one, whatever their scale.
func SubjectText(t types.Type, v any) string {
	text := StoredText(t, v)
	if t.Kind == types.Numeric && !t.Array {
		return subjects.WithoutScale(text)
	}
	return text
}

// InClearText reports whether the values of a column may be in the keys of an encrypted table.
func (t *Table) InClearText(column int) bool {
	return slices.Contains(t.Primary, column) || slices.Contains(t.Public, column)
}

// EncryptionOptions returns the options of an encrypted table as name=value. quote writes a name as SQL does.
func (t *Table) EncryptionOptions(quote func(string) string) (list []string) {
	if t.Encrypted() {
		list = append(list, "class="+t.Class)
	}
	if t.Subject != 0 {
		list = append(list, "data_subject="+quote(t.ByNumber(t.Subject).Name))
	}
	if names := t.ColumnNames(t.Public); names != nil {
		for i := range names {
			names[i] = quote(names[i])
		}
		list = append(list, "public_columns="+strings.Join(names, ", "))
	}
	return list
}

// secret says how the vault is to encrypt a row.
type secret struct{ class, subject string }

// Stager turns a value into one for a transaction of the default class.
type Stager func(ctx context.Context, value []byte) (vault.Content, error)

// content returns the value of a write. An encrypted row of any size stays in memory until the vault encrypts it.
func (w *Write) content(ctx context.Context, stage Stager) (vault.Content, error) {
	if w.secret != nil {
		return vault.Bytes(w.Text).Encrypted(w.secret.class, w.secret.subject), nil
	}
	return stage(ctx, w.Text)
}

// secretOf returns how a row of an encrypted table is encrypted.
func (t *Table) secretOf(row []any) (*secret, error) {
	s := &secret{class: t.Class}
	if t.Subject == 0 {
		return s, nil
	}
	i := t.Place(t.Subject)
	if row[i] != nil {
		s.subject = SubjectText(t.Columns[i].Typ, row[i])
	}
	if err := (retention.Scope{Kind: retention.OfDataSubject, Value: s.subject}).Check(); err != nil {
		e := sqlstate.New(sqlstate.CheckViolation, "column %q of relation %q must name a data subject: %v", t.Columns[i].Name, t.Name, err)
		e.Table, e.Column = t.Name, t.Columns[i].Name
		return nil, e
	}
	return s, nil
}

// SubjectOf returns the data subject of a row, or "" if the table has no subject column.
func (t *Table) SubjectOf(row []any) (string, error) {
	s, err := t.secretOf(row)
	if err != nil {
		return "", err
	}
	return s.subject, nil
}

// PutRow writes a row. Every row must be written this way, because [Reader.Put] does not encrypt.
func (r *Reader) PutRow(t *Table, key []byte, row []any) (err error) {
	r.encoded = t.appendRow(r.encoded[:0], row)
	w := Write{Text: bytes.Clone(r.encoded)}
	if t.Encrypted() {
		if w.secret, err = t.secretOf(row); err != nil {
			return err
		}
	}
	if err := r.Fills(t); err != nil {
		return err
	}
	r.special = r.special || t.hasSpecial(row)
	return r.put(key, &w)
}

// Erasure returns what has erased a value, if that is why it could not be read.
func Erasure(err error) *retention.ErasedError {
	e, _ := errors.AsType[*retention.ErasedError](err)
	return e
}

// LeaveOut is told of each erased row that a pass over a table skips. Its error ends the pass.
type LeaveOut func(t *Table, row *ledger.Entry, by *retention.ErasedError) error

// RowError names the table instead of the stored key if a row cannot be read for lack of its data key.
func (t *Table) RowError(err error) error {
	e, is := errors.AsType[*sqlstate.Error](err)
	if !is || !errors.Is(err, retention.ErrNoKey) {
		return err
	}
	named, cause := *e, max(0, strings.Index(e.Message, retention.ErrNoKey.Error()))
	named.Message = fmt.Sprintf("a row of table %q cannot be read: %s", t.Name, e.Message[cause:])
	return &named
}
