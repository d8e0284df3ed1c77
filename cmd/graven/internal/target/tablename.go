package target

import (
	"context"

	"graven/internal/client/sqlview"
	"graven/internal/sql"
)

// TableName is [sql.TableName] in the newest state of a vault.
func TableName(ctx context.Context, v Ledger, text string) (string, error) {
	switch v := v.(type) {
	case Stored:
		return sql.TableName(sql.Vault{Vault: v.Vault}.View(), text)
	case *Remote:
		return answeredResult(sql.TableName((&sqlview.Ledger{Client: v.Client, Context: ctx}).View(), text))
	}
	return sql.TableName(nil, text)
}
