package retentionadmin

import (
	"time"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// Explain returns what keeps one version in a view, and the time against which periods are compared.
func (a *Admin) Explain(w *ledger.View, e ledger.Entry) (retention.Version, time.Time, error) {
	if !w.Policy().Retains() {
		return retention.Version{Seq: e.Seq, N: e.N}, a.vault.Ledger().Host.Now(), nil
	}
	s, err := a.readAt(w)
	if err != nil {
		return retention.Version{}, time.Time{}, err
	}
	v, err := s.version(e)
	return v, s.now, err
}

// addFact adds a fact to a transaction that also has other ops. A nil note deletes the fact.
func addFact(tx *vault.Tx, key string, n *retain.Note) error {
	op := record.Op{Kind: record.OpDelete, Space: record.SpaceSystem, Key: []byte(key)}
	var value vault.Content
	if n != nil {
		text, err := n.Encode()
		if err != nil {
			return invalid(err)
		}
		value, op.Kind, op.Type = vault.Bytes(text), record.OpPut, "application/json"
		op = vault.ValueOp(op, value)
	}
	tx.AllowFacts()
	tx.Add(op, value, false)
	return nil
}

// Lock adds the lock of a version to a transaction. The zero lock removes it.
func Lock(tx *vault.Tx, version retention.Scope, l retention.Lock) error {
	if l == (retention.Lock{}) {
		return addFact(tx, retain.LockKey(version), nil)
	}
	return addFact(tx, retain.LockKey(version), &retain.Note{Mode: l.Mode, Until: l.Until})
}

// Hold adds the placing or the release of a version's hold to a transaction.
func Hold(tx *vault.Tx, version retention.Scope, on bool) error {
	key, note := retain.HoldKey(retention.ObjectLockMatter, version), &retain.Note{Reason: "S3 Object Lock"}
	if on {
		return addFact(tx, key, note)
	}
	if err := addFact(tx, key, nil); err != nil {
		return err
	}
	return addFact(tx, retain.ReleasePrefix+retention.ObjectLockMatter, note)
}

// Override lets a transaction weaken locks in governance mode.
func Override(tx *vault.Tx, reason string) error {
	return addFact(tx, retain.OverrideKey, &retain.Note{Reason: reason})
}

// SetPruneRules adds new rules for prefixes to a transaction, in place of all earlier ones.
func SetPruneRules(tx *vault.Tx, rules []retention.PruneRule) error {
	for _, rule := range rules {
		if err := rule.Check(); err != nil {
			return invalid(err)
		}
	}
	n := retain.Note{Prune: rules}
	markFeatures(tx, n)
	return addFact(tx, retain.LifecycleKey, &n)
}

// markFeatures adds the empty facts that one of a transaction's notes requires.
func markFeatures(tx *vault.Tx, n retain.Note) {
	for _, key := range n.Marks() {
		op, empty := record.Op{Kind: record.OpPut, Space: record.SpaceSystem, Key: []byte(key)}, vault.Bytes(nil)
		tx.Add(vault.ValueOp(op, empty), empty, false)
	}
}

// RequireRules makes a transaction depend on the facts that can keep some versions. It leaves out the locks and holds of
// other versions, which change with every locked put.
func RequireRules(tx *vault.Tx, since uint64, versions ...retention.Scope) {
	end := func(prefix string) string { return prefix[:len(prefix)-1] + "0" } // '0' follows '/'
	ranges := [][2]string{
		{retain.BindPrefix, end(retain.BindPrefix)}, // a binding can bring an old version under the hold of a subject
		{retain.ClassPrefix, end(retain.ClassPrefix)},
		{retain.HoldPrefix, retain.VersionHolds},
		{retain.VersionHoldsEnd, end(retain.HoldPrefix)},
		{retain.UntilPrefix, end(retain.UntilPrefix)},
	}
	for _, version := range versions {
		lock, hold := retain.LockKey(version), retain.HoldKey(retention.ObjectLockMatter, version)
		ranges = append(ranges, [2]string{lock, lock + "\x00"}, [2]string{hold, hold + "\x00"})
	}
	tx.In(record.SpaceSystem)
	for _, r := range ranges {
		tx.RequireUnchanged([]byte(r[0]), []byte(r[1]), since)
	}
	tx.In(record.SpaceUser)
}
