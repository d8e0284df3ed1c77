package sql

import (
	"cmp"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/format/appendonly"
	"graven/internal/format/authorship"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/sql/builtin"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

// These settings say why a session writes, and for whom. A transaction has one value of each, which becomes
// [vault.Tx.Reason] or [vault.Tx.ClaimedActor]: the first under which it writes, or else the value at its commit.
const (
	ReasonSetting       = "graven.reason"
	ClaimedActorSetting = "graven.claimed_actor"
)

// authorshipFor returns what the writes of a reader would be committed with.
func (s *Session) authorshipFor(r *tables.Reader) tables.Authorship {
	return tables.Authorship{Reason: cmp.Or(r.Reason, s.settings[ReasonSetting]), ClaimedActor: cmp.Or(r.ClaimedActor, s.settings[ClaimedActorSetting])}
}

// bindAuthorship is called after each statement that has written. A record has one reason and one claimed actor for all its
// changes, so it refuses a second one.
func (s *Session) bindAuthorship(r *tables.Reader) error {
	a := s.authorshipFor(r)
	for _, part := range [][2]string{{ClaimedActorSetting, a.ClaimedActor}, {ReasonSetting, a.Reason}} {
		setting, bound := part[0], part[1]
		if now := s.settings[setting]; bound != now && now != "" || len(s.setByRows[setting]) > 1 {
			// The values stay out of the message, because it may be logged and they may be erased.
			err := sqlstate.New(sqlstate.ActiveTransaction, "the transaction has written under another value of %s, and can have only one", setting)
			err.Hint = "Set it once before the first change, or COMMIT before you set the next value."
			return err
		}
	}
	r.Authorship = a
	return nil
}

// noteSetting is told each value that a function sets, because one statement can set another for each row.
func (s *Session) noteSetting(name, value string) {
	if seen := s.setByRows[name]; (name == ReasonSetting || name == ClaimedActorSetting) && len(seen) < 2 && !slices.Contains(seen, value) {
		if s.setByRows == nil {
			s.setByRows = map[string][]string{}
		}
		s.setByRows[name] = append(seen, value)
	}
}

// requireReason refuses to change the rows of a table that requires a reason, unless the transaction has one. The vault
// would refuse only the last record, after a large transaction has written its rows.
func (w *writer) requireReason(t *tables.Table) error {
	if !t.RequireReason || w.session.authorshipFor(w.reader).Reason != "" {
		return nil
	}
	return tables.LedgerError(errreason.NeedsReason.Errorf("%w: table %q requires a reason for each change, and the transaction has none", base.ErrDenied, t.Name))
}

// authorshipOp names the reason or the claimed actor of a record.
type authorshipOp struct {
	seq       uint64
	mediaType string
}

func authorshipFunctions(m builtin.Registry) {
	for name, mediaType := range map[string]string{"graven_reason": record.TypeReason, "graven_claimed_actor": record.TypeClaimedActor} {
		m.Add(name, "bigint", "text", func(e *builtin.Env, a []any) (any, error) {
			s, op := sessionOf(e), authorshipOp{uint64(a[0].(int64)), mediaType}
			if text, known := s.authorships[op]; known {
				return text, nil
			}
			text, err := s.readAuthorship(op)
			if err != nil {
				return nil, tables.LedgerError(err)
			}
			if s.authorships == nil || len(s.authorships) == maxAuthorships {
				s.authorships = map[authorshipOp]any{}
			}
			s.authorships[op] = text
			return text, nil
		}).Wild = true
	}
}

// maxAuthorships bounds the texts that a statement remembers. All rows of a large transaction ask for the same ones.
const maxAuthorships = 1024

// readAuthorship returns the text of an op, or nil if the record has none or it was erased.
func (s *Session) readAuthorship(of authorshipOp) (any, error) {
	denied := s.allowed(ToRead)
	if denied != nil && s.rights() == nil {
		return nil, denied
	}
	ops, err := s.transactionOps(of.seq)
	if err == nil && denied != nil {
		err = s.mayReadAuthorship(of.seq, ops)
	}
	if err != nil {
		return nil, err
	}
	var failure error // the lack of a data key is an error here, as it is for a row
	text, _, err := authorship.Text(of.mediaType, ops, func(i int) ([]byte, error) {
		text, err := s.db.ledger.View().OpBytes(of.seq, i, &ops[i])
		if tables.Erasure(err) == nil {
			failure = cmp.Or(failure, err)
		}
		return text, err
	})
	if err = cmp.Or(failure, err); err != nil || text == "" {
		return nil, err
	}
	return asText([]byte(text)), nil
}

// transactionOps returns the ops of a record, or nil if there is no such transaction.
func (s *Session) transactionOps(seq uint64) ([]record.Op, error) {
	w := s.db.view()
	if seq > w.Seq() {
		return nil, nil
	}
	rec, _, err := recordAt(w, seq)
	if err != nil {
		return nil, err
	}
	if _, is := rec.Body.(*record.Tx); !is {
		return nil, nil
	}
	return s.db.ledger.View().Ops(seq)
}

// mayReadAuthorship refuses a restricted user, unless a record has changed rows that they may select. The refusal is the
// same for all other records, and for those that do not exist.
func (s *Session) mayReadAuthorship(seq uint64, ops []record.Op) error {
	refusal := sqlstate.New(sqlstate.InsufficientPrivilege, "permission denied for record %d: it changes no rows of a table that you may select", int64(seq))
	if !slices.ContainsFunc(ops, func(op record.Op) bool { return op.Space == record.SpaceSQL }) {
		return refusal
	}
	var catalogs [2]*tables.Catalog // before and after the record
	for i := range catalogs {
		w, err := s.db.view().At(seq - 1 + uint64(i))
		if err == nil {
			catalogs[i], err = s.catalogAt(w.In(record.SpaceSQL))
		}
		if err != nil {
			return err
		}
	}
	before, after := catalogs[0], catalogs[1]
	var last *tables.Table
	for i := range ops {
		t, op := (*tables.Table)(nil), &ops[i]
		if number, isRow := retain.TableOf(op); isRow && op.Kind.WritesKey() {
			t = after.TableNumbered(number)
		} else if appendonly.Defines(op) && changesVersions(before, after.TableAt(string(op.Key))) {
			t = after.TableAt(string(op.Key))
		}
		if t == nil || t == last {
			continue
		}
		if err := s.mayTable(after, t, ActionSelect); sqlstate.Of(err) != sqlstate.InsufficientPrivilege {
			return err
		}
		last = t
	}
	return refusal
}

// changesVersions reports whether a definition, which may be nil, can begin or end versions of rows: it creates, empties or
// rewrites its table, or changes the columns.
func changesVersions(before *tables.Catalog, t *tables.Table) bool {
	if t == nil {
		return false
	}
	was := before.TableNumbered(t.Identity())
	return was == nil || was.Number != t.Number || !slices.EqualFunc(was.Columns, t.Columns, func(a, b tables.Column) bool {
		return a.Number == b.Number && a.Name == b.Name && a.Type == b.Type
	})
}
