package vault

import (
	"errors"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/rules"
	"graven/internal/format/appendonly"
	"graven/record"
)

// AppendOnlyTables returns the names of the SQL tables that the vault's policy protects, in byte order.
func (v *Vault) AppendOnlyTables() ([]string, error) {
	w := v.View()
	if !w.Policy().ProtectsTables() {
		return nil, nil
	}
	set, err := v.ledger.ReadProtected(w.State())
	var names []string
	for _, e := range set.Entries() {
		names = append(names, e.Table.Name)
	}
	slices.Sort(names)
	return names, err
}

// sequenceTables refuses a request that breaches an append-only table, and returns the protected tables after it.
// Before the vault's first such table it writes the policy with [rules.FeatureAppendOnly] into the group. The policy
// and the table thus become durable together, also when a replica has forwarded the request.
func (c *committer) sequenceTables(g *group, r *Request, chain []rules.Link, known *ledger.ProtectedTables) (*ledger.ProtectedTables, error) {
	if !c.ledger.Tip.Policy.ConcernsTables(r.Ops) {
		return known, nil
	}
	known, err := c.ledger.TablesAtTip(known)
	if err != nil {
		return nil, err
	}
	next, err := known.Apply(r.Ops, ledger.TableSource{Edit: g.edit, Ops: r.Ops, Chain: chain, Read: func(op int) ([]byte, error) { return r.Contents[op].bytes, nil }})
	if errors.As(err, new(*appendonly.Breach)) {
		return nil, fmt.Errorf("%w: %w", base.ErrDenied, err)
	}
	if err != nil {
		return nil, c.ledger.Damaged(err)
	}
	if next.Len() > 0 && !c.ledger.Tip.Policy.ProtectsTables() {
		err = c.extendPolicy(g, rules.FeatureAppendOnly, "--append-only-tables")
	}
	return &ledger.ProtectedTables{Set: next}, err
}

// Artifact implements arriving.
func (e *arrivals) Artifact(id record.ID) []byte { return e.g.artifact(id) }

// artifact returns the bytes of an artifact that enters the blocks with this group, or nil.
func (g *group) artifact(id record.ID) []byte {
	for _, artifacts := range g.artifacts {
		for _, a := range artifacts {
			if a.ID == id {
				return a.Bytes
			}
		}
	}
	return nil
}
