package export

// The writer's side of shared batches of events (docs/format.md §31.13).

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/oversight/pack/layout"
)

// EmptyLinesNote is among the notes of a report whose package has a shared batch without some of its events.
const EmptyLinesNote = "An empty line in a batch of events in files/ stands for an event that is erased or lost, or that belongs to other data subjects."

// shares is the fact of a shared batch.
type shares struct {
	seq   uint64 // of the batch
	key   string
	lines layout.LineKeys
}

// maxKnownKeys bounds the markers that a [logReader] remembers.
const maxKnownKeys = 1 << 16

// Shares implements [layout.Facts].
func (m *markers) Shares(seq uint64, op *record.Op) (keys []retain.DataKey, err error) {
	s := &shares{seq: seq, key: layout.SharedFact(seq, op)}
	fact, err := m.log.opOf(seq-1, record.SpaceSystem, []byte(s.key))
	if err != nil {
		return nil, err
	}
	text, err := m.log.bytes(&fact.Op)
	if err != nil {
		return nil, err
	}
	if s.lines, err = layout.ParseLineKeys(text, "\n"); err != nil {
		return nil, fmt.Errorf("%w: the fact %q: %w", base.ErrDamaged, s.key, err)
	}
	for _, id := range s.lines {
		key, err := m.log.dataKey(seq, id)
		if err != nil {
			return nil, err
		}
		keys = append(keys, key)
	}
	m.shares = s
	return keys, nil
}

// dataKey returns what the marker says of a data key that record seq uses.
func (l *logReader) dataKey(seq uint64, id encryption.KeyID) (retain.DataKey, error) {
	if key, known := l.dataKeys[id]; known {
		return key, nil
	}
	found, err := l.marker(seq, id)
	if err != nil {
		return found.DataKey, err
	}
	if len(l.dataKeys) >= maxKnownKeys {
		clear(l.dataKeys)
	}
	l.dataKeys[id] = found.DataKey
	return found.DataKey, nil
}

// The bytes that a fact adds to a proof, with its siblings.
const factBytes = 400

// addShares adds the fact of a shared batch, and the markers of its lines.
func (s *support) addShares(f *shares) error {
	var needed []marker
	for _, id := range f.lines {
		if s.marked[id] {
			continue
		}
		m, err := s.log.marker(f.seq, id)
		if err != nil {
			return err
		}
		s.marked[id], needed = true, append(needed, m)
	}
	slices.SortFunc(needed, func(a, b marker) int { return cmp.Compare(a.seq, b.seq) }) // so each record is read once
	for _, m := range needed {
		if err := s.addFact(m.seq, m.Marker()); err != nil {
			return err
		}
	}
	s.lines = append(s.lines, f.lines)
	s.size += factBytes*(len(needed)+1) + 2*len(f.lines)*len(encryption.KeyID{})
	return s.addFact(f.seq-1, f.key)
}

// addGone adds the fact that a data key of record seq is gone, and returns which one that is.
func (s *support) addGone(seq uint64, id encryption.KeyID) (retention.Loss, error) {
	if loss, has := s.gone[id]; has {
		return loss, nil
	}
	for _, loss := range retain.Losses {
		key := retain.GoneKey(loss, id.String())
		fact, err := s.log.view.In(record.SpaceSystem).Get([]byte(key))
		if errors.Is(err, base.ErrNotFound) {
			continue
		}
		if err != nil {
			return "", err
		}
		s.gone[id], s.size = loss, s.size+factBytes
		return loss, s.addFact(fact.Seq, key)
	}
	return "", fmt.Errorf("%w: the events of record %d under data key %v are erased, but no record of this checkpoint says so; start again; "+
		`if that fails too, let this copy catch up, or record the loss with "%w"`, retention.ErrNoKey, seq, id, notice.Run("graven keyring write-off"))
}

// disclosure is the plaintext and the full key of a shared batch, as far as a package has them.
type disclosure struct {
	plain []byte
	key   encryption.ValueKey
}

// disclose seals the lines of a shared batch that are not selected, and accounts for every sealed line.
func (t *trail) disclose(e *entry) (_ *disclosure, err error) {
	d := &disclosure{key: *e.value.Key()}
	if d.plain, err = e.value.Bytes(); err != nil {
		return nil, err
	}
	selected := map[encryption.KeyID]bool{}
	for line := range d.key.Lines() {
		var key retain.DataKey
		if e.Persons != nil {
			if key, err = t.log.dataKey(e.Record, line.DataKey); err != nil {
				return nil, err
			}
		}
		switch selected[line.DataKey] = e.Discloses(key.Pseudonym); {
		case !selected[line.DataKey]:
			e.Empty.Others++
		case line.Sealed:
			loss, err := t.part.support.addGone(e.Record, line.DataKey)
			if err != nil {
				return nil, err
			}
			e.Empty.AddGone(loss)
		}
	}
	if e.Empty.Others > 0 {
		d.plain, d.key = d.key.Only(d.plain, func(id encryption.KeyID) bool { return selected[id] })
	}
	return d, nil
}

// writeDisclosure is the task that writes the full key and the plaintext of a shared batch.
func (t *trail) writeDisclosure(s *step, sums *bytes.Buffer, e *entry, d *disclosure) error {
	key := []byte(d.key.Text() + "\n")
	if err := t.putIn(s, sums, e.FullKey(), key, record.IDOf(key)); err != nil {
		return err
	}
	return t.putIn(s, sums, e.File, d.plain, record.IDOf(d.plain))
}

// attachLines attaches the lines of a shared batch whose data subjects are selected only by the batch's own dates. It
// reports whether the batch is an entry.
func (a *attacher) attachLines(r *layout.Record, op *record.Op, s layout.Selected, facts layout.Facts) (isEntry bool, err error) {
	if s.Kind == "" || !a.scopes.ByPerson() {
		return false, nil
	}
	persons, err := a.scopes.PersonsIn(r, op, facts)
	if err != nil {
		return false, err
	}
	own, err := a.relations.OwnDates(r.Seq, op)
	for _, pseudonym := range persons {
		if err == nil && !slices.Contains(s.Persons, pseudonym) && a.scopes.LinesFitByOwnDate(r, op, own, pseudonym) {
			a.found[layout.AttachedLines(op, pseudonym)], isEntry = r.Seq, true
		}
	}
	return isEntry || s.Persons != nil, err
}
