package sql

import (
	"strings"

	"graven/internal/sql/sqlstate"
	"graven/internal/sql/syntax"
)

// readsOnly reports whether a statement may write nothing now.
func (s *Session) readsOnly() bool {
	if s.txn != nil {
		return s.txn.readOnly || s.db.opts.ReadOnly
	}
	return s.db.opts.ReadOnly || s.settings["graven.as_of"] != "" || s.settings["default_transaction_read_only"] == "on"
}

// access says whether the transaction may write: "read only", "read write", or "" for as it is. Without a transaction it
// means nothing; PostgreSQL warns.
func (s *Session) access(mode string) error {
	t := s.txn
	if t == nil || mode == "" || t.readOnly == (mode == "read only") {
		return nil
	}
	switch {
	case mode == "read only":
	case t.past:
		return sqlstate.New(sqlstate.ReadOnlyTransaction, "a transaction that reads the past cannot write")
	case len(t.savepoints) > 0:
		return sqlstate.New(sqlstate.ActiveTransaction, "cannot set transaction read-write mode inside a read-only transaction")
	case t.asked:
		return sqlstate.New(sqlstate.ActiveTransaction, "transaction read-write mode must be set before any query")
	}
	t.readOnly = mode == "read only"
	return nil
}

// readAt lets a transaction that has done nothing yet read what another one reads: the snapshot is a position of the
// ledger.
func (s *Session) readAt(snapshot string) error {
	t := s.txn
	if t == nil {
		return sqlstate.New(sqlstate.NoTransaction, "SET TRANSACTION SNAPSHOT can only be used in transaction blocks")
	}
	if t.past {
		return sqlstate.New(sqlstate.ActiveTransaction, "the transaction reads the past: graven.as_of is set")
	}
	if t.asked || len(t.savepoints) > 0 {
		return sqlstate.New(sqlstate.ActiveTransaction, "SET TRANSACTION SNAPSHOT must be called before any query")
	}
	if floats(t.level) {
		return sqlstate.New(sqlstate.FeatureNotSupported, "a snapshot-importing transaction must have isolation level SERIALIZABLE or REPEATABLE READ")
	}
	if strings.Trim(snapshot, "0123456789") != "" || snapshot == "" {
		return sqlstate.New(sqlstate.InvalidParameter, "invalid snapshot identifier: %.80q", snapshot)
	}
	w, err := s.positionOf(s.db.view(), snapshot)
	if err == nil {
		t.reader.Move(w)
		t.catalog, s.snapshot = nil, t.reader.View
		s.pin()
	}
	return err
}

// setTransaction runs a SET that changes the transaction. It returns false for any other setting.
func (s *Session) setTransaction(st *syntax.Set) (done bool, err error) {
	switch st.Name {
	case "transaction":
		return true, s.setModes(st.Isolation, st.Value)
	case "transaction_isolation", defaultIsolation:
		return true, s.setIsolation(st)
	case "default_transaction_read_only":
		if st.Isolation != "" {
			return false, s.setIsolation(&syntax.Set{Name: defaultIsolation, Value: st.Isolation, Local: st.Local})
		}
	case "transaction_snapshot":
		return true, s.readAt(st.Value)
	}
	return false, nil
}

// transactionSetting returns a setting whose value follows from the transaction.
func (s *Session) transactionSetting(name string) (string, bool) {
	if name == "transaction_isolation" {
		return s.level(), true
	}
	if name == "transaction_read_only" {
		return map[bool]string{true: "on", false: "off"}[s.readsOnly()], true
	}
	return "", false
}
