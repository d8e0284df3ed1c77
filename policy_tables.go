package graven

import (
	"bytes"
	"errors"
	"fmt"
	"slices"

	"graven/internal/appendonly"
	"graven/record"
	"graven/state"
)

// FeatureAppendOnly is the policy feature under which a vault can have append-only SQL tables. The vault then
// refuses every transaction that would change or remove their rows. Like all features it cannot be removed, and
// programs that do not know it open the vault read-only.
//
// The vault adds the feature together with its first append-only table, if its own key is enough to sign a
// policy. Otherwise add it to [record.Policy.Features] with [Vault.ProposePolicy] first.
const FeatureAppendOnly = "append-only/1"

// knowsFeature reports whether this program applies a feature that a policy lists.
func knowsFeature(f string) bool { return f == FeatureAppendOnly || slices.Contains(knownFeatures, f) }

func (p *policy) protectsTables() bool { return slices.Contains(p.Features, FeatureAppendOnly) }

// protectedTables are the append-only tables at the tip. The value never changes.
//
// A nil pointer means that they were not read yet. They are read before the first transaction that could change
// them, so reading never needs a definition that is still on its way to the blocks.
type protectedTables struct {
	appendonly.Set
	unknown bool // a check has met a definition whose value is lost, and cannot follow the tables any further
}

// AppendOnlyTables returns the names of the SQL tables that the vault's policy protects, in byte order.
func (v *Vault) AppendOnlyTables() ([]string, error) {
	w := v.View()
	if !w.policy.protectsTables() {
		return nil, nil
	}
	set, err := v.ledger.readProtected(w.state)
	var names []string
	for _, e := range set.Entries() {
		names = append(names, e.Table.Name)
	}
	slices.Sort(names)
	return names, err
}

// readProtected reads the append-only tables of a state from their definitions.
func (l *Ledger) readProtected(m state.Map) (appendonly.Set, error) {
	var entries []appendonly.Entry
	prefix := append([]byte{record.SpaceSQL}, appendonly.TablePrefix...)
	for leaf, err := range m.Ascend(prefix) {
		if err != nil {
			return appendonly.Set{}, l.damaged(err)
		}
		if !bytes.HasPrefix(leaf.Key, prefix) {
			break
		}
		if !leaf.Live {
			continue
		}
		doc, err := l.definitionAt(leaf)
		if err != nil {
			return appendonly.Set{}, fmt.Errorf("the table definition %s: %w", keyText(leaf.Key[1:]), err)
		}
		if t := appendonly.Protected(doc); t != nil {
			entries = append(entries, appendonly.Entry{Key: bytes.Clone(leaf.Key[1:]), Table: t})
		}
	}
	return appendonly.NewSet(entries), nil
}

// definitionAt returns the value of a live leaf, or nil if it is in chunks: the rule does not read those.
func (l *Ledger) definitionAt(leaf state.Leaf) ([]byte, error) {
	version, ok, err := l.index.At(leaf.Key, leaf.Seq)
	switch {
	case err != nil:
		return nil, l.damaged(err)
	case !ok || version.Seq != leaf.Seq:
		return nil, fmt.Errorf("%w: the index lacks its version in record %d", ErrDamaged, leaf.Seq)
	case version.Chunks != nil:
		return nil, nil
	}
	return l.artifact(version.Value)
}

// concernsTables reports whether the rule must look at a transaction. Without the feature there is no protected
// table, and only a definition can change that.
func (p *policy) concernsTables(ops []record.Op) bool {
	protects := p.protectsTables()
	for i := range ops {
		if ops[i].Space == record.SpaceSQL && (protects || appendonly.Defines(&ops[i])) {
			return true
		}
	}
	return false
}

// tablesAtTip returns known, or reads the tables if known is nil.
func (l *Ledger) tablesAtTip(known *protectedTables) (*protectedTables, error) {
	switch {
	case known != nil:
		return known, nil
	case !l.tip.policy.protectsTables() || l.audit != nil: // a check begins at genesis
		return &protectedTables{}, nil
	}
	set, err := l.readProtected(l.tip.state)
	return &protectedTables{Set: set}, err
}

// tableSource is a transaction as [appendonly.Source].
type tableSource struct {
	edit       *state.Edit // the state before the transaction
	ops        []record.Op
	chain      []link
	definition func(op int) ([]byte, error)
}

func (s tableSource) Definition(op int) ([]byte, error) { return s.definition(op) }

func (s tableSource) Replaces(op int) (bool, error) {
	if s.chain[op].n == 1 {
		return false, nil
	}
	leaf, _, err := s.edit.Get(s.ops[op].StoredKey())
	return leaf.Live, err
}

// sequenceTables refuses a request that breaches an append-only table, and returns the protected tables after it.
// Before the vault's first such table it writes the policy with [FeatureAppendOnly] into the group. The policy
// and the table thus become durable together, also when a replica has forwarded the request.
func (c *committer) sequenceTables(g *group, r *request, chain []link, known *protectedTables) (*protectedTables, error) {
	if !c.ledger.tip.policy.concernsTables(r.ops) {
		return known, nil
	}
	known, err := c.ledger.tablesAtTip(known)
	if err != nil {
		return nil, err
	}
	next, err := known.Apply(r.ops, tableSource{g.edit, r.ops, chain, func(op int) ([]byte, error) { return r.contents[op].bytes, nil }})
	if errors.As(err, new(*appendonly.Breach)) {
		return nil, fmt.Errorf("%w: %w", ErrDenied, err)
	}
	if err != nil {
		return nil, c.ledger.damaged(err)
	}
	if next.Len() > 0 && !c.ledger.tip.policy.protectsTables() {
		err = c.enableAppendOnly(g)
	}
	return &protectedTables{Set: next}, err
}

// enableAppendOnly writes the policy in force again, with [FeatureAppendOnly].
func (c *committer) enableAppendOnly(g *group) error {
	doc := c.ledger.tip.policy.Policy
	doc.Features = append(slices.Clone(doc.Features), FeatureAppendOnly)
	slices.Sort(doc.Features)
	r, err := c.vault.encodePolicy(doc, c.ledger.tip.policy.number)
	if err == nil {
		err = c.sequencePolicy(g, r)
	}
	if errors.Is(err, ErrDenied) {
		return fmt.Errorf("%w: the vault's policy does not allow append-only tables yet, and the vault's own key cannot change it; "+
			`run "graven policy set --append-only-tables --propose FILE", and have the authority sign and apply the proposal`, ErrDenied)
	}
	return err
}

// replayTables is sequenceTables for a transaction that is in a log. Checks, replicas and mirrors apply the rule.
// A startup trusts the vault's own log, and leaves the tables to be read when they are needed.
func (r *replayer) replayTables(seq uint64, ops []record.Op, chain []link, known *protectedTables) (*protectedTables, error) {
	l := r.ledger
	incoming, follows := r.order.(arriving)
	if l.audit == nil && !follows {
		return nil, nil
	}
	p := l.tip.policy
	if known != nil && known.unknown || p.lacks != "" || !p.concernsTables(ops) {
		return known, nil
	}
	known, err := l.tablesAtTip(known)
	if err != nil {
		return nil, err
	}
	lost := false
	next, err := known.Apply(ops, tableSource{r.edit, ops, chain, func(op int) ([]byte, error) {
		if follows {
			if doc := incoming.Artifact(ops[op].Value); doc != nil {
				return doc, nil
			}
		}
		doc, err := l.artifact(ops[op].Value)
		if lost = err != nil; lost && !p.protectsTables() {
			return nil, nil // nothing is protected, so the damage is no reason to stop
		}
		return doc, err
	}})
	switch {
	case err != nil && lost && !follows:
		return &protectedTables{unknown: true}, nil // the check reports the lost value
	case errors.As(err, new(*appendonly.Breach)):
		return nil, fmt.Errorf("%w: record %d was committed although policy %d did not allow it: %w", ErrDamaged, seq, p.number, err)
	case err != nil:
		return nil, l.damaged(err)
	case next.Len() > 0 && !p.protectsTables():
		return nil, fmt.Errorf("%w: record %d makes a table append-only, but policy %d lacks the feature %s", ErrDamaged, seq, p.number, FeatureAppendOnly)
	}
	return &protectedTables{Set: next}, nil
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
