package retain

import (
	"bytes"
	"maps"
	"math"
	"slices"
	"sort"
	"strings"

	"graven/internal/format/keyprefix"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/spelling"
)

// BindPrefix begins the keys of bindings, which end with their scope.
const BindPrefix = Prefix + "bind/"

// BindKey returns the key of a scope's binding.
func BindKey(s retention.Scope) string { return BindPrefix + ScopeText(s) }

// upcoming stands for the record that follows a log.
const upcoming = math.MaxUint64

// bindingHistory is the versions of one scope's binding, from the newest to the oldest. The past is needed because a
// value in clear text has the class that was bound when it was written.
type bindingHistory []bindingVersion

type bindingVersion struct {
	seq     uint64
	binding *retention.Binding // nil for a removal
}

// at returns the binding that is in force for a record, or nil.
func (h bindingHistory) at(seq uint64) *retention.Binding {
	for _, v := range h {
		if v.seq < seq {
			return v.binding
		}
	}
	return nil
}

// bindings are those of a log. The value never changes, and the zero value has none.
type bindings struct {
	byScope  map[retention.Scope]bindingHistory
	prefixes []boundPrefix // sorted
	// byLetters and byLoose find the prefixes that a key has in another spelling, or narrowly misses.
	byLetters, byLoose prefixIndex
	// tableClasses has the classes that tables are bound to now. The value is true if one of them needs no data subject.
	tableClasses map[string]bool
}

type boundPrefix struct {
	prefix  []byte
	parent  int // the index of the longest other prefix with which this one begins, or -1
	history bindingHistory
}

func readBindings(log Log) (bindings, error) {
	byScope := map[retention.Scope]bindingHistory{}
	for newest, err := range log.Facts(BindPrefix) {
		if err != nil {
			return bindings{}, err
		}
		scope, err := parseScope(strings.TrimPrefix(newest.Key, BindPrefix))
		if err != nil {
			return bindings{}, breach("the fact %q: %v", newest.Key, err)
		}
		for f, err := range log.History(newest.Key) {
			var n Note
			if err == nil && f.Live {
				n, err = NoteOf(log, f)
			}
			if err != nil {
				return bindings{}, err
			}
			byScope[scope] = append(byScope[scope], bindingVersion{f.Seq, n.Binding})
		}
	}
	return indexBindings(byScope), nil
}

func indexBindings(byScope map[retention.Scope]bindingHistory) bindings {
	b := bindings{byScope: byScope, tableClasses: map[string]bool{}}
	for scope, history := range byScope {
		if scope.Kind == retention.OfPrefix {
			b.prefixes = append(b.prefixes, boundPrefix{prefix: []byte(scope.Value), history: history})
		} else if now := history.at(upcoming); now != nil {
			b.tableClasses[now.Class] = b.tableClasses[now.Class] || !now.NeedsSubject()
		}
	}
	slices.SortFunc(b.prefixes, func(x, y boundPrefix) int { return bytes.Compare(x.prefix, y.prefix) })
	for i := range b.prefixes {
		parent := i - 1
		for parent >= 0 && !bytes.HasPrefix(b.prefixes[i].prefix, b.prefixes[parent].prefix) {
			parent = b.prefixes[parent].parent
		}
		b.prefixes[i].parent = parent
		prefix := string(b.prefixes[i].prefix)
		b.byLetters.add(spelling.Letters(prefix), b.prefixes[i].history.at(upcoming))
		b.byLoose.add(keyprefix.LoosePrefix(prefix), b.prefixes[i].history.at(upcoming))
	}
	return b
}

// with returns the bindings after a record that binds a scope, or unbinds it if binding is nil.
func (b bindings) with(scope retention.Scope, binding *retention.Binding, seq uint64) bindings {
	byScope := map[retention.Scope]bindingHistory{}
	maps.Copy(byScope, b.byScope)
	byScope[scope] = append(bindingHistory{{seq, binding}}, byScope[scope]...)
	return indexBindings(byScope)
}

// ofKey returns the binding of a key's longest bound prefix. Each prefix of the key also begins the last entry that is
// not after the key, so one search and a walk through the parents find them all.
func (b bindings) ofKey(key []byte, seq uint64) *retention.Binding {
	i := sort.Search(len(b.prefixes), func(i int) bool { return bytes.Compare(b.prefixes[i].prefix, key) > 0 }) - 1
	for ; i >= 0; i = b.prefixes[i].parent {
		if found := b.prefixes[i].history.at(seq); found != nil && bytes.HasPrefix(key, b.prefixes[i].prefix) {
			return found
		}
	}
	return nil
}

// ofTable returns the binding of the first of a table's names that has one, or else that of the whole vault.
func (b bindings) ofTable(names []string, seq uint64) *retention.Binding {
	for _, name := range names {
		if found := b.byScope[tableScope(name)].at(seq); found != nil {
			return found
		}
	}
	return b.ofKey(nil, seq)
}

// someTableTakes reports whether the binding of some table allows a row under a data key.
func (b bindings) someTableTakes(key DataKey) bool {
	withoutSubject, bound := b.tableClasses[key.Class]
	return withoutSubject || bound && key.Pseudonym != NoSubject
}

// ofScope returns the binding that covers a prefix or a table now, which may be that of a wider scope.
func (b bindings) ofScope(s retention.Scope) *retention.Binding {
	if s.Kind == retention.OfTable {
		return b.ofTable([]string{s.Value}, upcoming)
	}
	return b.ofKey([]byte(s.Value), upcoming)
}

// EverBound reports whether the log has or had a binding.
func (s Classes) EverBound() bool { return len(s.bound.byScope) > 0 }

// Bindings returns those in force, sorted by their scopes.
func (s Classes) Bindings() (list []retention.Binding) {
	for _, history := range s.bound.byScope {
		if b := history.at(upcoming); b != nil {
			list = append(list, *b)
		}
	}
	slices.SortFunc(list, func(a, b retention.Binding) int { return strings.Compare(ScopeText(a.Scope), ScopeText(b.Scope)) })
	return list
}

// SegmentBindings returns each binding that has ever taken the data subject from a segment of the key.
func (s Classes) SegmentBindings() (list []retention.Binding) {
	for _, p := range s.bound.prefixes {
		first := len(list)
		for _, v := range p.history {
			if b := v.binding; b != nil && b.SubjectSegment != 0 && !slices.Contains(list[first:], *b) {
				list = append(list, *b)
			}
		}
	}
	return list
}

// BoundUntil returns the last record that has ended a binding for a key, or 0.
func (s Classes) BoundUntil(key []byte, b retention.Binding) (end uint64) {
	for _, seq := range s.bound.changesAfter(key, 0) {
		if was := s.keyBinding(key, seq); was != nil && *was == b {
			end = max(end, seq)
		}
	}
	return end
}

// BindsEncryption reports whether some prefix is bound to an encrypted class.
func (s Classes) BindsEncryption() bool {
	return slices.ContainsFunc(s.bound.prefixes, func(p boundPrefix) bool {
		b := p.history.at(upcoming)
		return b != nil && s.Encrypts(b.Class)
	})
}

// KeyBinding returns the binding for a user's key, or for an appended value if key is empty. It may be nil. Do not change it.
func (s Classes) KeyBinding(key []byte) *retention.Binding { return s.keyBinding(key, upcoming) }

func (s Classes) keyBinding(key []byte, seq uint64) *retention.Binding {
	if bytes.HasPrefix(key, []byte(LanePrefix)) {
		return nil // devices read these from a copy that has no keyring
	}
	return s.bound.ofKey(key, seq)
}

// BindingOf returns the binding that covers an op of the next record, or nil. Do not change it.
func (s Classes) BindingOf(op *record.Op) *retention.Binding { return s.BindingAt(op, upcoming) }

// BindingAt is [Classes.BindingOf] for an op of record seq.
func (s Classes) BindingAt(op *record.Op, seq uint64) *retention.Binding {
	if !s.EverBound() {
		return nil
	}
	switch KindOf(op) {
	case KeyVersion, ObjectMeta, Appended:
		return s.keyBinding(op.Key, seq)
	case Row:
		if number, isRow := TableOf(op); isRow {
			return s.bound.ofTable(s.tables[number], seq)
		}
	}
	return nil
}
