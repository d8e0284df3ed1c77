package ledger

import (
	"bytes"
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/format/appendonly"
	"graven/internal/format/record"
	"graven/internal/format/state"
)

// ProtectedTables are the append-only tables at the tip. The value never changes.
//
// A nil pointer means that they were not read yet. They are read before the first transaction that could change
// them, so reading never needs a definition that is still on its way to the blocks.
type ProtectedTables struct {
	appendonly.Set
	unknown bool // a check has met a definition whose value is lost, and cannot follow the tables any further
}

// ReadProtected reads the append-only tables of a state from their definitions.
func (l *Ledger) ReadProtected(m state.Map) (appendonly.Set, error) {
	var entries []appendonly.Entry
	prefix := append([]byte{record.SpaceSQL}, appendonly.TablePrefix...)
	for leaf, err := range m.Ascend(prefix) {
		if err != nil {
			return appendonly.Set{}, l.Damaged(err)
		}
		if !bytes.HasPrefix(leaf.Key, prefix) {
			break
		}
		if !leaf.Live {
			continue
		}
		doc, err := l.definitionAt(leaf)
		if err != nil {
			return appendonly.Set{}, fmt.Errorf("the table definition %s: %w", base.KeyText(leaf.Key[1:]), err)
		}
		if t := appendonly.Protected(doc); t != nil {
			entries = append(entries, appendonly.Entry{Key: bytes.Clone(leaf.Key[1:]), Table: t})
		}
	}
	return appendonly.NewSet(entries), nil
}

// definitionAt returns the value of a live leaf, or nil if it is in chunks: the rule does not read those.
func (l *Ledger) definitionAt(leaf state.Leaf) ([]byte, error) {
	version, ok, err := l.Index.At(leaf.Key, leaf.Seq)
	switch {
	case err != nil:
		return nil, l.Damaged(err)
	case !ok || version.Seq != leaf.Seq:
		return nil, fmt.Errorf("%w: the index lacks its version in record %d", base.ErrDamaged, leaf.Seq)
	case version.Chunks != nil:
		return nil, nil
	}
	return l.Artifact(version.Value)
}

// TablesAtTip returns known, or reads the tables if known is nil.
func (l *Ledger) TablesAtTip(known *ProtectedTables) (*ProtectedTables, error) {
	switch {
	case known != nil:
		return known, nil
	case !l.Tip.Policy.ProtectsTables() || l.Audit != nil: // a check begins at genesis
		return &ProtectedTables{}, nil
	}
	set, err := l.ReadProtected(l.Tip.State)
	return &ProtectedTables{Set: set}, err
}

// TableSource is a transaction as [appendonly.Source].
type TableSource struct {
	Edit  *state.Edit // the state before the transaction
	Ops   []record.Op
	Chain []rules.Link
	Read  func(op int) ([]byte, error)
}

func (s TableSource) Definition(op int) ([]byte, error) { return s.Read(op) }

func (s TableSource) Replaces(op int) (bool, error) {
	if s.Chain[op].N == 1 {
		return false, nil
	}
	leaf, _, err := s.Edit.Get(s.Ops[op].StoredKey())
	return leaf.Live, err
}

// replayTables is sequenceTables for a transaction that is in a log. Checks, replicas and mirrors apply the rule.
// A startup trusts the vault's own log, and leaves the tables to be read when they are needed.
func (r *Replayer) replayTables(seq uint64, ops []record.Op, chain []rules.Link, known *ProtectedTables) (*ProtectedTables, error) {
	l := r.Ledger
	incoming, follows := r.Order.(arriving)
	if l.Audit == nil && !follows {
		return nil, nil
	}
	p := l.Tip.Policy
	if known != nil && known.unknown || p.Lacks != "" || !p.ConcernsTables(ops) {
		return known, nil
	}
	known, err := l.TablesAtTip(known)
	if err != nil {
		return nil, err
	}
	lost := false
	next, err := known.Apply(ops, TableSource{r.Edit, ops, chain, func(op int) ([]byte, error) {
		if follows {
			if doc := incoming.Artifact(ops[op].Value); doc != nil {
				return doc, nil
			}
		}
		doc, err := l.Artifact(ops[op].Value)
		if lost = err != nil; lost && !p.ProtectsTables() {
			return nil, nil // nothing is protected, so the damage is no reason to stop
		}
		return doc, err
	}})
	switch {
	case err != nil && lost && !follows:
		return &ProtectedTables{unknown: true}, nil // the check reports the lost value
	case errors.As(err, new(*appendonly.Breach)):
		return nil, fmt.Errorf("%w: record %d was committed although policy %d did not allow it: %w", base.ErrDamaged, seq, p.Number, err)
	case err != nil:
		return nil, l.Damaged(err)
	}
	if lacks := p.LacksForTables(next); lacks != nil {
		return nil, fmt.Errorf("%w: record %d protects a table, but policy %d lacks the feature %s", base.ErrDamaged, seq, p.Number, lacks[0])
	}
	return &ProtectedTables{Set: next}, nil
}
