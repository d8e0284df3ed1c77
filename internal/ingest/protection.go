package ingest

import (
	"context"
	"fmt"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/filing"
	"graven/internal/sql"
	"graven/internal/sql/sqlstate"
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

// Bindings returns those that are in force. A server proves them.
func (db *DB) Bindings(ctx context.Context) (rules filing.Rules, err error) {
	err = db.read(ctx, func() error {
		w, found := db.session.ledger.View().In(record.SpaceSystem), &retention.Overview{}
		for _, prefix := range []string{retain.ClassPrefix, retain.BindPrefix} {
			for e, err := range w.List(ledger.Query{Prefix: []byte(prefix)}) {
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
					found.Classes = append(found.Classes, *n.Class)
				case n.Binding != nil:
					found.Bindings = append(found.Bindings, *n.Binding)
				}
			}
		}
		rules = filing.Of(found)
		return nil
	})
	return rules, err
}

// CheckState refuses bindings under which the tables with an importer's state would expire, or could not be written.
func CheckState(all filing.Rules, tables ...string) error {
	for _, name := range tables {
		b := all.TableBinding("public", name)
		if c := all.Class(b.Class); b.NeedsSubject() || b.Encrypted && !c.Lifetime().IsZero() && !c.Keep.Unlimited {
			hint := notice.Of("Run: ", notice.Run("graven retention set ingest --encrypt --keep unlimited"), "; for t in "+strings.Join(tables, " ")+
				"; do ", notice.Run("graven retention bind ingest --table $t --override --reason 'state of the ingest'"), "; done")
			return Errorf(base.ErrDenied, hint, "table %s would get class %q, but it has the state of the ingest, which has no data subject and must not expire", name, b.Class)
		}
	}
	return nil
}
