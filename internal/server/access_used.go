package server

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/server/access"
	"graven/internal/server/reads"
)

// usedRights is what a request, or the present transaction of a SQL session, was allowed to do. A grant that replaces
// the caller's must allow all of it.
type usedRights struct {
	vault *vault.Vault // the grant's vault, or its read ledger
	// prefixes has, for each action, prefixes of all keys to which it was allowed. There is at most one for each prefix
	// that the caller was granted.
	prefixes [override + 1][][]byte
	sql      bool // the caller has a SQL session or request
	// tables are the limits under which SQL has run. Only SQL knows which tables it has touched, so all of them count.
	tables       []*TableLimits
	writesTables bool
}

// May is [access.Desk.May], and notes in the lease what it allows.
func (d *desk) May(a action, prefix []byte) (*vault.Vault, error) {
	v, err := d.Desk.May(a, prefix)
	if err != nil || d.lease == nil {
		return v, err
	}
	if d.Public {
		anybody := access.NewDesk(v, access.Rights{Public: true})
		if _, refusal := anybody.May(a, prefix); refusal == nil {
			return v, nil
		}
	}
	d.note(func(u *usedRights) {
		u.vault, u.prefixes[a] = v, d.widened(u.prefixes[a], a, prefix)
	})
	return v, nil
}

// note changes the rights in use, unless the lease has moved on to another vault.
func (d *desk) note(change func(*usedRights)) {
	d.lease.update(func() {
		if d.lease.vault == strings.TrimSuffix(d.About().Name(), reads.Suffix) {
			change(&d.lease.used)
		}
	})
}

// Idle says that the guest has neither a statement nor a transaction in progress. A narrower grant then no longer ends
// the context of [Guest.Bind], as long as it allows some SQL.
func (g *Guest) Idle() {
	l := g.lease
	l.update(func() { l.used = usedRights{vault: l.used.vault, sql: l.used.sql} })
}

// onlyReads reports whether the caller has used a grant, and for nothing that changes the vault.
func (l *lease) onlyReads() (only bool) {
	l.update(func() {
		u := &l.used
		only = u.vault != nil && !u.writesTables && u.prefixes[write] == nil && u.prefixes[manage] == nil
	})
	return only
}

// widened returns prefixes that also cover key. It shortens one of them if the caller's rights allow that.
func (d *desk) widened(prefixes [][]byte, a action, key []byte) [][]byte {
	if slices.ContainsFunc(prefixes, func(p []byte) bool { return bytes.HasPrefix(key, p) }) {
		return prefixes
	}
	for i, shared := range prefixes {
		for !bytes.HasPrefix(key, shared) {
			shared = shared[:len(shared)-1]
		}
		if _, err := d.Desk.May(a, shared); err == nil {
			prefixes[i] = shared
			return prefixes
		}
	}
	return append(prefixes, bytes.Clone(key))
}

// addSQL notes a statement. Its limits are nil if the roles alone have decided.
func (u *usedRights) addSQL(v *vault.Vault, limits *TableLimits, writes bool) {
	u.vault, u.sql = v, true
	if limits == nil {
		return
	}
	u.writesTables = u.writesTables || writes
	if !slices.ContainsFunc(u.tables, limits.equal) {
		u.tables = append(u.tables, limits)
	}
}

// coveredBy refuses a grant that does not allow all that was used.
func (u *usedRights) coveredBy(g *Grant, now time.Time) error {
	d := access.NewDesk(u.vault, g.rights(now))
	for a, prefixes := range u.prefixes {
		for _, prefix := range prefixes {
			if _, err := d.May(action(a), prefix); err != nil {
				return err
			}
		}
	}
	if u.sql && d.ForTables() == nil {
		if _, err := d.May(read, nil); err != nil {
			return err
		}
	}
	for _, used := range u.tables {
		if !g.tableLimits().cover(used, u.writesTables) {
			return fmt.Errorf("%w: %q has lost rights on tables during this transaction", base.ErrDenied, g.Actor)
		}
	}
	return nil
}

func (l *TableLimits) equal(other *TableLimits) bool {
	same := func(a, b TableGrant) bool { return a.Table == b.Table && slices.Equal(a.Actions, b.Actions) }
	return l.Keys == other.Keys && l.Proofs == other.Proofs && slices.EqualFunc(l.Tables, other.Tables, same)
}

// cover reports whether l allows every read that used allows, and with writes, every change too.
func (l *TableLimits) cover(used *TableLimits, writes bool) bool {
	if l.equal(used) {
		return true
	}
	for _, t := range used.Tables {
		for _, action := range t.Actions {
			matters := writes || action == "select"
			if matters && !l.allow(t.Table, action) {
				return false
			}
		}
	}
	lostKeys, lostProofs := used.Keys && !l.Keys, used.Proofs && !l.Proofs
	return !lostKeys && !lostProofs
}

// allow reports whether l allows an action on all that a [TableGrant.Table] stands for.
func (l *TableLimits) allow(table, action string) bool {
	names := []string{"*", table}
	if schema, _, qualified := strings.Cut(table, "."); qualified {
		names = append(names, schema+".*")
	} else if table != "*" {
		names = append(names, "public.*")
	}
	return slices.ContainsFunc(l.Tables, func(t TableGrant) bool {
		return slices.Contains(names, t.Table) && slices.Contains(t.Actions, action)
	})
}
