package lanes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
)

// recordConflict records both sides of a change that is not applied. since is the view in which the cursor was read.
func (m *merger) recordConflict(ctx context.Context, since Reader, c *change) error {
	w, err := m.home.View(ctx)
	if err != nil {
		return err
	}
	if e, err := newest(w.History(keyFor(receiptsFolder, m.ID(), c.seq))); err != nil || e.Seq != 0 {
		return cmp.Or(err, base.ErrConflict)
	}
	conflict := &Conflict{
		V: version, Name: m.Name, Reason: c.refusal.Error(), Actor: c.actor, Class: c.class, Partial: c.partial,
		NeedsSubject: errors.Is(c.refusal, errreason.NeedsSubject),
		Ops:          []Disputed{}, Lane: m.ID(), LaneSeq: c.seq,
	}
	for _, op := range c.ops {
		d, err := dispute(w, op)
		if err != nil {
			return err
		}
		conflict.Ops = append(conflict.Ops, d)
	}
	if errors.Is(c.refusal, base.ErrConflict) {
		i := slices.IndexFunc(conflict.Ops, func(d Disputed) bool { return d.Stale })
		if i < 0 {
			return c.refusal // it was the cursor's condition that failed
		}
		conflict.Reason = conflict.Ops[i].whyStale()
	}
	// A crash after this leaves values without a conflict. The next merge finds them, and records it.
	if err := m.keepValues(ctx, w, c, conflict); err != nil {
		return err
	}
	b := &Batch{}
	b.putOnce(keyFor(conflictsFolder, m.ID(), c.seq), jsonType, conflict)
	if conflict.Seq, err = m.home.Commit(ctx, m.advance(b, since, c)); err != nil {
		return err
	}
	m.Conflicts = append(m.Conflicts, conflict)
	return nil
}

func dispute(w Reader, op basedOp) (Disputed, error) {
	d := Disputed{Op: op.Kind.String(), Key: op.Key, Base: op.base}
	if op.HasValue() {
		d.Lane = &Side{op.Value, op.Size, op.Type}
	}
	if op.Kind == record.OpAppend {
		return d, nil
	}
	e, err := newest(w.History(op.Key))
	if d.HomeSeq, d.Stale = e.Seq, e.Seq != op.If.Seq; e.Live {
		d.Home = &Side{e.Value, e.Size, e.Type}
	}
	return d, err
}

func (d *Disputed) whyStale() string {
	if d.Base >= Provisional {
		return fmt.Sprintf("key %q builds on record %d of the lane, which is not home's newest version", d.Key, d.Base-Provisional)
	}
	return fmt.Sprintf("key %q was changed at home by record %d, which the device had not seen", d.Key, d.HomeSeq)
}

// Limits of one transaction of keepValues.
const keepOps, keepBytes = 1024, 8 << 20

// keepValues copies the values of a conflict to home. It uses several transactions, because the size of the original
// may be why home refused it.
func (m *merger) keepValues(ctx context.Context, w Reader, c *change, conflict *Conflict) error {
	kept := map[string]bool{}
	for e, err := range w.List(ledger.Query{Prefix: keyFor(valuesFolder, conflict.Lane, c.seq)}) {
		if err != nil {
			return err
		}
		kept[string(e.Key)] = true
	}
	rules, err := m.home.Rules(ctx)
	if err != nil {
		return err
	}
	var order []keeping
	keepings, ops := conflict.keepings(rules), map[keeping][]HomeOp{}
	for i, d := range conflict.Ops {
		if d.Lane == nil {
			continue
		}
		k := keepings[d.Lane.Value]
		conflict.UsesStandIn = conflict.UsesStandIn || k.subject == conflict.StandIn()
		if key := conflict.ValueKey(d.Lane); !kept[string(key)] {
			kept[string(key)] = true
			if ops[k] == nil {
				order = append(order, k)
			}
			ops[k] = append(ops[k], HomeOp{record.Op{Kind: record.OpPut, Key: key, Type: d.Lane.Type, Size: d.Lane.Size}, c.ops[i].Open})
		}
	}
	for _, k := range order {
		if err := m.keep(ctx, conflict, k, ops[k]); err != nil {
			return err
		}
	}
	return nil
}

// keep stores those values of a conflict that have one class and data subject.
func (m *merger) keep(ctx context.Context, conflict *Conflict, k keeping, ops []HomeOp) error {
	for len(ops) > 0 {
		n := 0
		for size := uint64(0); n < min(len(ops), keepOps) && size < keepBytes; n++ {
			size += ops[n].Size
		}
		_, err := m.home.Commit(ctx, &Batch{Class: k.class, DataSubject: k.subject, Ops: ops[:n]})
		if isRefusal(err) && k.encrypted {
			if !conflict.Partial {
				conflict.Reason += fmt.Sprintf("; values of the encrypted class %q stay only on the device", k.class)
			}
			conflict.Partial = true
			return nil
		}
		if isRefusal(err) && k.class != "" { // the class may be what home refuses
			_, err = m.home.Commit(ctx, &Batch{Ops: ops[:n]})
		}
		if errors.Is(err, base.ErrInvalid) { // home can never store one of them, which must not block the lane
			conflict.Partial = true
		} else if err != nil {
			return fmt.Errorf("keeping the values of a conflict: %w", err)
		}
		ops = ops[n:]
	}
	return nil
}

// eachOpen calls fn for each conflict that is not resolved, with only its numbers filled in.
func eachOpen(w Reader, fn func(*Conflict, ledger.Entry) error) error {
	resolved := map[string]bool{}
	for e, err := range w.List(ledger.Query{Prefix: []byte(resolvedFolder)}) {
		if err != nil {
			return err
		}
		resolved[string(e.Key)] = true
	}
	for e, err := range w.List(ledger.Query{Prefix: []byte(conflictsFolder)}) {
		if lane, seq, ok := parseKey(conflictsFolder, e.Key); ok && !resolved[string(keyFor(resolvedFolder, lane, seq))] {
			err = fn(&Conflict{Lane: lane, LaneSeq: seq, Seq: e.Seq}, e)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// Conflicts returns the conflicts that are not resolved, in the order in which home recorded them.
func Conflicts(w Reader) (open []*Conflict, err error) {
	if err := eachOpen(w, func(c *Conflict, e ledger.Entry) error {
		open = append(open, c)
		err := load(w, e, c)
		if isGone(err) {
			c.Name, c.Partial, c.Reason, err = c.Lane, true, "its description cannot be read: "+err.Error(), nil
		}
		return err
	}); err != nil {
		return nil, err
	}
	slices.SortFunc(open, func(a, b *Conflict) int { return cmp.Compare(a.Seq, b.Seq) })
	return open, nil
}

// CountConflicts returns the number of open conflicts by the id of their lane. It reads no values.
func CountConflicts(w Reader) (map[string]int, error) {
	counts := map[string]int{}
	return counts, eachOpen(w, func(c *Conflict, _ ledger.Entry) error {
		counts[c.Lane]++
		return nil
	})
}

// Choice says how a conflict is resolved.
type Choice int

// The choices.
const (
	TakeHome  Choice = iota // home stays as it is
	TakeLane                // the lane's writes apply, unless one of their keys has changed again since the conflict
	ForceLane               // the lane's writes apply
)

// ErrChanged means that [TakeLane] would replace a version that the conflict does not show.
var ErrChanged = fmt.Errorf("%w: home has changed since the conflict was recorded", base.ErrConflict)

// Resolve closes the conflict that home's record seq holds, and returns the record of the resolution.
func Resolve(ctx context.Context, home Home, seq uint64, choice Choice) (uint64, error) {
	w, err := home.View(ctx)
	if err != nil {
		return 0, err
	}
	var c *Conflict
	if err := eachOpen(w, func(open *Conflict, e ledger.Entry) error {
		if open.Seq != seq {
			return nil
		}
		if c = open; choice == TakeHome { // this also closes a conflict whose document was erased
			return nil
		}
		return load(w, e, c)
	}); err != nil {
		return 0, err
	}
	if c == nil {
		return 0, fmt.Errorf("conflict %d: %w: there is no open conflict with that number", seq, base.ErrNotFound)
	}
	b, take := &Batch{}, "home"
	if choice != TakeHome {
		if b, err = c.laneWrites(w, choice == ForceLane); err != nil {
			return 0, fmt.Errorf("conflict %d: %w", seq, err)
		}
		rules, err := home.Rules(ctx)
		if err != nil {
			return 0, err
		}
		b.Class, take = c.classAtHome(rules), "lane"
	}
	b.putOnce(keyFor(resolvedFolder, c.Lane, c.LaneSeq), jsonType, resolution{version, take})
	return home.Commit(ctx, b)
}

// laneWrites returns the transaction that applies the lane's side.
func (c *Conflict) laneWrites(w Reader, force bool) (*Batch, error) {
	if c.Partial {
		return nil, fmt.Errorf("%w: the lane's side cannot be applied, because %s", base.ErrInvalid, c.Reason)
	}
	b := &Batch{}
	for _, d := range c.Ops {
		op := HomeOp{Op: record.Op{Kind: opKinds[d.Op], Key: d.Key}}
		if op.Kind == record.OpIf {
			continue
		}
		if op.Kind.WritesKey() {
			seq, err := c.replaceable(w, d, force)
			if err != nil {
				return nil, err
			}
			op.If = atSeq(seq)
		}
		if d.Lane != nil {
			op.Type, op.Open = d.Lane.Type, func() (io.Reader, error) {
				e, err := w.Get(c.ValueKey(d.Lane))
				if err != nil {
					return nil, err
				}
				return stream(w.Open(e))
			}
		}
		b.Ops = append(b.Ops, op)
	}
	return b, nil
}

// replaceable returns the record of a key's newest version, if the lane's write may replace it. That is the version
// which the conflict shows, or the write's own base if a resolution has applied that since.
func (c *Conflict) replaceable(w Reader, d Disputed, force bool) (uint64, error) {
	e, err := newest(w.History(d.Key))
	if err != nil || force || e.Seq == d.HomeSeq {
		return e.Seq, err
	}
	if d.Base >= Provisional {
		if base, err := lookUp(w, keyFor(resolvedFolder, c.Lane, d.Base-Provisional)); err != nil || base.Seq == e.Seq {
			return e.Seq, err
		}
	}
	return 0, fmt.Errorf("%w: record %d wrote key %q", ErrChanged, e.Seq, d.Key)
}
