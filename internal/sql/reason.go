package sql

import (
	"cmp"
	"slices"

	"graven/internal/format/record"
	"graven/internal/sql/builtin"
	"graven/internal/sql/sqlstate"
	"graven/internal/sql/tables"
)

// ReasonSetting says why a session writes. A transaction has one reason, which becomes [vault.Tx.Reason]: the
// first value under which it writes, or else the value at its commit.
const ReasonSetting = "graven.reason"

// bindReason is called after each statement that has written. A record has one reason for all its changes, so it refuses a second one.
func (s *Session) bindReason(r *tables.Reader) error {
	if now := s.settings[ReasonSetting]; s.reasonFor(r) != now && now != "" || len(s.setReasons) > 1 {
		// The reasons stay out of the message, because it may be logged and they may be erased.
		err := sqlstate.New(sqlstate.ActiveTransaction, "the transaction has written under another value of %s, and can have only one", ReasonSetting)
		err.Hint = "Set one reason before the first change, or COMMIT before you set the next one."
		return err
	}
	r.Reason = s.reasonFor(r)
	return nil
}

// noteReason is told each reason that a function sets, because one statement can set another for each row.
func (s *Session) noteReason(reason string) {
	if len(s.setReasons) < 2 && !slices.Contains(s.setReasons, reason) {
		s.setReasons = append(s.setReasons, reason)
	}
}

// reasonFor returns the reason that the writes of a reader would be committed with.
func (s *Session) reasonFor(r *tables.Reader) string {
	return cmp.Or(r.Reason, s.settings[ReasonSetting])
}

func reasonFunctions(m builtin.Registry) {
	m.Add("graven_reason", "bigint", "text", func(e *builtin.Env, a []any) (any, error) {
		s, seq := sessionOf(e), uint64(a[0].(int64))
		if text, known := s.reasons[seq]; known {
			return text, nil
		}
		text, err := s.reasonOf(seq)
		if err != nil {
			return nil, tables.LedgerError(err)
		}
		if s.reasons == nil || len(s.reasons) == maxReasons {
			s.reasons = map[uint64]any{}
		}
		s.reasons[seq] = text
		return text, nil
	}).Wild = true
}

// maxReasons bounds those that a statement remembers. All rows of a large transaction ask for the same one.
const maxReasons = 1024

// reasonOf returns the reason of a record, or nil if it has none or the reason was erased.
func (s *Session) reasonOf(seq uint64) (any, error) {
	w := s.db.view()
	if err := s.allowed(ToRead); err != nil || seq > w.Seq() {
		return nil, err
	}
	rec, _, err := recordAt(w, seq)
	if err != nil {
		return nil, err
	}
	if _, is := rec.Body.(*record.Tx); !is {
		return nil, nil
	}
	log := s.db.ledger.View()
	ops, err := log.Ops(seq)
	i := slices.IndexFunc(ops, func(op record.Op) bool { return op.IsReason() && op.Size <= 2*record.MaxReason })
	if err != nil || i < 0 {
		return nil, err
	}
	text, err := log.OpBytes(seq, i, &ops[i])
	if tables.Erasure(err) != nil {
		return nil, nil
	}
	return asText(text), err
}
