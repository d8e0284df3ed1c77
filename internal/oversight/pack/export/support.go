package export

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/oversight/pack/layout"
)

// support collects the records that the entries of a part depend on.
type support struct {
	log       *logReader
	ops       map[uint64][]uint64 // by record, the numbers of the ops that are needed
	disposals [][]byte
	size      int // about the bytes that all of it adds to the proof

	// For shared batches.
	lines  []layout.LineKeys
	marked map[encryption.KeyID]bool
	gone   map[encryption.KeyID]retention.Loss
}

func newSupport(log *logReader) *support {
	return &support{log: log, ops: map[uint64][]uint64{0: nil}, marked: map[encryption.KeyID]bool{}, gone: map[encryption.KeyID]retention.Loss{}}
}

// add adds a record, and of a transaction at least one op.
func (s *support) add(seq uint64, numbers ...uint64) error {
	if _, has := s.ops[seq]; !has {
		line, err := s.log.view.Record(seq)
		if err != nil {
			return err
		}
		s.size += len(line)
	}
	s.ops[seq] = append(s.ops[seq], numbers...)
	return nil
}

// addFact adds the op of a record that writes a fact.
func (s *support) addFact(seq uint64, key string) error {
	op, err := s.log.opOf(seq, record.SpaceSystem, []byte(key))
	if err != nil {
		return err
	}
	return s.add(seq, op.Number)
}

func (s *support) set() (set layout.Set, err error) {
	for _, seq := range slices.Sorted(maps.Keys(s.ops)) {
		r, err := s.log.record(seq)
		if err != nil {
			return set, err
		}
		slices.Sort(s.ops[seq])
		shown, err := r.disclose(slices.Compact(s.ops[seq]))
		if err != nil {
			return set, err
		}
		set.Records = append(set.Records, shown)
	}
	set.Hashes, err = s.log.view.RecordsPath(set.Seqs())
	return set, err
}

// marker is a version of the marker of a data key.
type marker struct {
	retain.DataKey
	seq uint64
}

// markers implements [layout.Facts] for one record, and remembers which markers were asked for.
type markers struct {
	log    *logReader
	seq    uint64
	used   []marker
	last   marker
	shares *shares // that were asked for last
}

func (m *markers) DefaultClass() string { return m.log.defaultClass }

// Marker finds the newest version of a marker before the record. It is close by, so the next entries share it.
func (m *markers) Marker(id encryption.KeyID) (_ retain.DataKey, err error) {
	if m.last.seq == 0 || m.last.ID != id {
		if m.last, err = m.log.marker(m.seq, id); err != nil {
			return retain.DataKey{}, err
		}
	}
	m.used = append(m.used, m.last)
	return m.last.DataKey, nil
}

// marker returns the newest version of a marker up to record seq, which uses its data key.
func (l *logReader) marker(seq uint64, id encryption.KeyID) (marker, error) {
	view, err := l.view.At(seq)
	if err != nil {
		return marker{}, err
	}
	for e, err := range view.In(record.SpaceSystem).List(ledger.Query{Prefix: []byte(retain.MarkerPrefix + id.String() + "/"), Limit: 1}) {
		if err != nil {
			return marker{}, err
		}
		b, err := retain.ParseMarker(string(e.Key))
		return marker{b, e.Seq}, err
	}
	return marker{}, fmt.Errorf("%w: record %d uses the data key %v, which has no marker", base.ErrDamaged, seq, id)
}

// erasures finds the records that erased values.
type erasures struct {
	log       *logReader
	disposals map[uint64][]*disposalRecord // by their records; read when the first is needed
}

type disposalRecord struct {
	retain.Target
	key   string
	seq   uint64
	value []byte
	named map[record.ID][2]uint64 // the record and the op of each value that it names; read when it is first needed
}

// covers returns an error unless the checkpoint covers the record that erased a value.
func (l *logReader) covers(erased *retention.ErasedError) error {
	if erased.Unrecorded {
		return fmt.Errorf(`%w: %s; let this copy catch up, or record the loss with "%w"`, retention.ErrNoKey, erased.Error(), notice.Run("graven keyring write-off"))
	}
	if erased.Seq >= l.view.Size() {
		return fmt.Errorf("%w: a value was erased while the package was being written; start again", base.ErrBusy)
	}
	return nil
}

// prove adds the proof that a value was erased to s, and returns the record that erased it.
func (e *erasures) prove(s *support, use retain.Use, erased *retention.ErasedError) (uint64, error) {
	if err := e.log.covers(erased); err != nil {
		return 0, err
	}
	if erased.Seq <= use.Seq {
		return 0, fmt.Errorf("%w: the value is missing, and record %d accounts only for earlier ones", base.ErrDamaged, erased.Seq)
	}
	if erased.DataKey != "" {
		return erased.Seq, s.addFact(erased.Seq, retain.GoneKey(erased.Lost, erased.DataKey))
	}
	d, err := e.find(s, use, erased.Seq)
	if err != nil {
		return 0, err
	}
	if slices.ContainsFunc(s.disposals, func(value []byte) bool { return bytes.Equal(value, d.value) }) {
		return d.seq, nil
	}
	s.disposals = append(s.disposals, d.value)
	if err := s.add(d.Record); err != nil {
		return 0, err
	}
	return d.seq, s.addFact(d.seq, d.key)
}

// find returns the disposal in record by that names a value. If it names only another put of the same bytes in the
// class, which the block held once for both, find adds that put to s. These are the two cases that a verifier accepts.
func (e *erasures) find(s *support, use retain.Use, by uint64) (*disposalRecord, error) {
	if err := e.readDisposals(); err != nil {
		return nil, err
	}
	for _, d := range e.disposals[by] {
		if d.Names(use) {
			return d, nil
		}
	}
	for _, d := range e.disposals[by] {
		twin := use
		twin.Seq = d.From
		if !d.Names(twin) { // the block is of another class or kind
			continue
		}
		if err := e.readNamed(d); err != nil {
			return nil, err
		}
		if at, found := d.named[use.Op.Value]; found {
			return d, s.add(at[0], at[1])
		}
	}
	return nil, fmt.Errorf("%w: the value is gone, but no disposal of record %d names it", base.ErrDamaged, by)
}

func (e *erasures) readDisposals() error {
	if e.disposals != nil {
		return nil
	}
	e.disposals = map[uint64][]*disposalRecord{}
	facts := e.log.view.In(record.SpaceSystem)
	for fact, err := range facts.List(ledger.Query{Prefix: []byte(retain.DisposePrefix)}) {
		if err != nil {
			return err
		}
		d := &disposalRecord{key: string(fact.Key), seq: fact.Seq}
		if d.value, err = e.log.bytes(&record.Op{Kind: record.OpPut, Value: fact.Value, Size: fact.Size, Chunks: fact.Chunks}); err != nil {
			return err
		}
		if d.Disposal, err = retain.ParseDisposal(d.value); err != nil {
			return fmt.Errorf("%w: the fact %q: %w", base.ErrDamaged, d.key, err)
		}
		r, err := e.log.record(d.Record)
		if err != nil {
			return err
		}
		if block, is := r.Parsed.Body.(*record.Block); is {
			d.Block, e.disposals[d.seq] = *block, append(e.disposals[d.seq], d)
		}
	}
	return nil
}

func (e *erasures) readNamed(d *disposalRecord) error {
	if d.named != nil {
		return nil
	}
	d.named = map[record.ID][2]uint64{}
	for seq := d.From; seq <= d.To; seq++ {
		r, err := e.log.record(seq)
		if err != nil {
			return err
		}
		for i := range r.Ops {
			if op := &r.Ops[i]; op.HasValue() && d.Names(r.Use(op, e.log.defaultClass)) {
				d.named[op.Value] = [2]uint64{seq, op.Number}
			}
		}
	}
	return nil
}
