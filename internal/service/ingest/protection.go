package ingest

import (
	"context"
	"fmt"
	"strings"

	"graven"
	"graven/internal/format/retain"
	"graven/record"
	"graven/record/retention"
	"graven/sql"
	"graven/sql/sqlstate"
)

// SetReason gives all later transactions a reason.
func (db *DB) SetReason(text string) error {
	db.reason = text
	return db.session.sql.Configure(sql.ReasonSetting, text)
}

// Warnf passes a warning to [DB.Warn], unless it has had the same one.
func (db *DB) Warnf(format string, args ...any) {
	const remembered = 1000
	text := fmt.Sprintf(format, args...)
	if db.Warn == nil || db.warned[text] {
		return
	}
	if db.warned == nil || len(db.warned) == remembered {
		db.warned = map[string]bool{}
	}
	db.warned[text] = true
	db.Warn(text)
}

func (db *DB) notify(severity string, what *sqlstate.Error) {
	if severity == "WARNING" {
		db.Warnf("%s", what.Message)
	}
}

// ErasedRows is [sql.Session.ErasedRows] on the newest state.
func (db *DB) ErasedRows(ctx context.Context, table string, key []string) (rows *sql.ErasedRows, err error) {
	err = db.read(ctx, func() (err error) {
		rows, err = db.session.sql.ErasedRows(table, key)
		return err
	})
	return rows, err
}

// DropErased returns the statements that free the keys of erased rows, by writing all other rows of a table again.
func DropErased(table string) Transaction {
	return Transaction{
		{SQL: "ALTER TABLE " + table + " ADD COLUMN graven_rewrite float8 DEFAULT random()"},
		{SQL: "ALTER TABLE " + table + " DROP COLUMN graven_rewrite"},
	}
}

// Bound is a binding with the rules of its class. It is the zero value if there is none.
type Bound struct {
	retention.Binding
	Rules retention.Class
}

// Bindings are those of a vault. An importer reads them to prepare for what the vault will demand.
type Bindings map[retention.Scope]Bound

// Bindings returns those that are in force. A server proves them.
func (db *DB) Bindings(ctx context.Context) (Bindings, error) {
	found := Bindings{}
	return found, db.read(ctx, func() error {
		w, classes := db.session.ledger.View().In(record.SpaceSystem), map[string]retention.Class{}
		for _, prefix := range []string{retain.ClassPrefix, retain.BindPrefix} {
			for e, err := range w.List(graven.Query{Prefix: []byte(prefix)}) {
				var text []byte
				if err == nil {
					text, err = w.Bytes(e)
				}
				if err != nil {
					return err
				}
				switch n, err := retain.ParseNote(text); {
				case err != nil:
					return err
				case n.Class != nil:
					classes[n.Class.Name] = *n.Class
				case n.Binding != nil:
					found[n.Binding.Scope] = Bound{*n.Binding, classes[n.Binding.Class]}
				}
			}
		}
		return nil
	})
}

// OfKey returns the binding of a key's longest bound prefix.
func (all Bindings) OfKey(key []byte) Bound {
	for n := len(key); n >= 0 && len(all) > 0; n-- {
		if b, found := all[retention.Scope{Kind: retention.OfPrefix, Value: string(key[:n])}]; found {
			return b
		}
	}
	return Bound{}
}

// OfTable returns the binding that a new table would get.
func (all Bindings) OfTable(schema, name string) Bound {
	if b, found := all[retention.Scope{Kind: retention.OfTable, Value: strings.TrimPrefix(schema+"."+name, "public.")}]; found {
		return b
	}
	return all.OfKey(nil)
}

// WarnOfExpiry warns of tables with an importer's position whose rows can be shredded.
func (db *DB) WarnOfExpiry(all Bindings, tables ...string) {
	for _, name := range tables {
		if c := all.OfTable("public", name).Rules; c.Encrypt && !c.Keep.IsZero() && !c.Keep.Unlimited {
			db.Warnf("the ingest cannot resume once its position in table %s has expired with class %q; bind that table to an encrypted class with --keep unlimited", name, c.Name)
		}
	}
}
