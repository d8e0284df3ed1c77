package retain

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// Proposal is a change of one rule that is not recorded yet.
type Proposal struct {
	key   string // of the fact, or of all holds of a matter
	value []byte // empty for a removal
	note  Note
	// Scope is that of a binding or an event.
	Scope retention.Scope
}

// ParseProposal returns the change that an override or a release would make.
func ParseProposal(a retention.Action) (*Proposal, error) {
	err := CheckAction(a)
	if err != nil {
		return nil, err
	}
	p := &Proposal{key: Prefix + a.Target, value: []byte(a.To)}
	p.note, _ = ParseNote(p.value) // it is zero for a removal
	_, name, _ := strings.Cut(a.Target, "/")
	fits := true
	switch {
	case a.Kind == retention.ActionShred:
		return nil, errors.New("a shred changes no rule; its own dry run says what it destroys")
	case p.under(ClassPrefix):
		fits = p.note.Class != nil && p.note.Class.Name == name && p.note.Class.Check() == nil
	case p.under(EventPrefix):
		p.Scope, err = parseScope(name)
	case p.under(BindPrefix):
		p.Scope, err = parseScope(name)
		if a.To != "" {
			fits = p.note.Binding != nil && p.note.Binding.Scope == p.Scope && p.note.Binding.Check() == nil
		}
	case p.key == LifecycleKey:
		fits = !slices.ContainsFunc(p.note.Prune, func(r retention.PruneRule) bool { return r.Check() != nil })
	}
	if !fits {
		return nil, fmt.Errorf("the value %.80q does not fit the target %.80q", a.To, a.Target)
	}
	return p, err
}

func (p *Proposal) under(prefix string) bool { return strings.HasPrefix(p.key, prefix) }

// apply returns the classes after the proposal. numbers are those of the table that its scope names.
func (p *Proposal) apply(s Classes, seq uint64, numbers []int64) Classes {
	if p.Scope.Kind == retention.OfTable && !s.Tracks(p.Scope.Value) {
		for _, number := range append(slices.Clone(numbers), 0) {
			s.tables = s.tables.with(p.Scope.Value, number)
		}
	}
	switch {
	case p.under(ClassPrefix):
		return s.with(p.note.Class, seq)
	case p.under(BindPrefix):
		s.bound = s.bound.with(p.Scope, p.note.Binding, seq)
	case p.under(HoldPrefix):
		s.holds = nil // the proposed log must neither use nor fill the cache of the real one
	}
	return s
}

// hastens reports whether the proposal can make a stored version due sooner. A binding cannot, because a version keeps
// its class.
func (p *Proposal) hastens(log Log, s Classes) (bool, error) {
	switch {
	case p.under(ClassPrefix):
		earlier := cmp.Or(s.Get(p.note.Class.Name), &retention.Class{})
		return expiresSooner(p.note.Class, earlier) || closesExpiring(p.note.Class, earlier) || p.note.Class.Weakens(earlier) != "", nil
	case p.under(EventPrefix):
		return s.awaitsEvents(), nil
	case p.key == LifecycleKey:
		return s.hastenedBy(log, p.note.Prune)
	case p.under(Prefix + DefaultTarget):
		return false, nil
	}
	return p.under(HoldPrefix) || p.under(LockPrefix), nil
}

// proposedLog shows an [Appraiser] the facts of a log as if a proposal were its next record.
type proposedLog struct {
	VaultLog
	proposal *Proposal
	time     time.Time
}

func (l proposedLog) amend(f Fact) Fact {
	p := l.proposal
	wholeMatter := p.under(HoldPrefix) && !strings.Contains(p.key[len(HoldPrefix):], "/")
	released := wholeMatter && strings.HasPrefix(f.Key, p.key+"/")
	if f.Key == p.key || released {
		f.Seq, f.Live = l.Next(), len(p.value) > 0
	}
	return f
}

func (l proposedLog) Fact(key string) (Fact, error) {
	f, err := l.VaultLog.Fact(key)
	f.Key = key
	return l.amend(f), err
}

// Facts shows the holds that the proposal releases as released. A proposal places none.
func (l proposedLog) Facts(prefix string) iter.Seq2[Fact, error] {
	return func(yield func(Fact, error) bool) {
		for f, err := range l.VaultLog.Facts(prefix) {
			if strings.HasPrefix(f.Key, HoldPrefix) {
				f = l.amend(f)
			}
			if !yield(f, err) {
				return
			}
		}
	}
}

func (l proposedLog) History(key string) iter.Seq2[Fact, error] {
	return func(yield func(Fact, error) bool) {
		if key == l.proposal.key && !yield(l.amend(Fact{Key: key}), nil) {
			return
		}
		l.VaultLog.History(key)(yield)
	}
}

func (l proposedLog) FirstFact(prefix, from string) (Fact, error) {
	f, err := l.VaultLog.FirstFact(prefix, from)
	inRange := l.proposal.under(prefix) && l.proposal.key >= from
	comesFirst := f.Seq == 0 || l.proposal.key < f.Key
	if inRange && comesFirst {
		f.Key = l.proposal.key
	}
	return l.amend(f), err
}

func (l proposedLog) Value(f Fact) ([]byte, error) {
	if f.Seq == l.Next() {
		return l.proposal.value, nil
	}
	return l.VaultLog.Value(f)
}

// Line gives the proposal a record, of which only the time is read.
func (l proposedLog) Line(seq uint64) ([]byte, error) {
	if seq != l.Next() {
		return l.VaultLog.Line(seq)
	}
	return record.New(seq, l.time, &record.Tx{Ops: []record.Op{{Kind: record.OpAppend, Value: record.IDOf(nil)}}}).Append(nil)
}
