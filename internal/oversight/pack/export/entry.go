package export

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"unicode/utf8"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/events/eventlog"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/layout"
)

// Estimates of memory, in bytes.
const (
	entryBytes  = 768     // an entry without its value
	streamBytes = 4 << 20 // the reading of a chunked value
)

// heldBytes estimates the memory that an entry holds until its files are written.
func heldBytes(op *record.Op) int64 {
	size := int64(op.Size)
	if op.Chunks != nil {
		size = min(size, streamBytes)
	}
	if op.Enc != "" {
		size *= 2
	}
	if layout.IsShared(op) { // the sealed lines and the full key
		size *= 3
	}
	return entryBytes + size
}

// entry is an entry of the trail, with what the vault has of its value.
type entry struct {
	*layout.Entry
	erased *retention.ErasedError
	value  *ledger.Value // nil if the entry has no file
	stored *ledger.Value // nil unless the value is encrypted
	ext    string
	row    []byte // the value, if the entry is a row
}

// explain adds the entry's place to an error, which may be nil.
func (e *entry) explain(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("record %d, key %q: %w", e.Record, e.Op.Key, err)
}

// readEntry looks an op up in the vault. It is safe for concurrent use, and returns the entry also with an error.
func (t *trail) readEntry(r *layout.Record, op *layout.Op, s layout.Selected, remarks layout.Remarks) (e *entry, err error) {
	e = &entry{Entry: layout.NewEntry(t.plan.Version, 0, r, op, s)}
	e.Op, e.Remarks = new(op.Op), remarks // the other ops need not stay in memory
	var newest ledger.Entry
	if s.Tracked && !t.plan.Retired(op.Space, op.Key) {
		if newest, err = t.newestVersion(e.Op); err != nil {
			return e, err
		}
		e.Latest = newest.N == op.N
	}
	if !op.HasValue() || s.Omitted != "" {
		return e, nil
	}
	value, err := t.openValue(r.Seq, e.Op, newest)
	if erased, is := errors.AsType[*retention.ErasedError](err); is {
		e.erased = erased
		return e, nil
	}
	if err != nil {
		return e, err
	}
	e.value, e.ext = value, extensionOf(e.Entry, value)
	if s.Kind == layout.KindRow {
		if e.row, err = value.Bytes(); err != nil {
			return e, err
		}
	}
	if key := value.Key(); key != nil {
		if !key.HasLines() { // a full key gets a file
			e.ValueKey = key.Text()
		}
		e.stored, err = t.view.StoredValueAt(r.Seq, e.Op)
	}
	return e, err
}

func (t *trail) newestVersion(op *record.Op) (ledger.Entry, error) {
	view := t.then.In(op.Space)
	if newest, err := view.Get(op.Key); !errors.Is(err, base.ErrNotFound) { // it is faster, but hides a delete
		return newest, err
	}
	for newest, err := range view.History(op.Key) {
		return newest, err
	}
	return ledger.Entry{}, nil
}

// openValue saves the search for a value in clear text if the key's newest version, which knows its place, is the same.
func (t *trail) openValue(seq uint64, op *record.Op, newest ledger.Entry) (*ledger.Value, error) {
	same := newest.Live && newest.Seq == seq && newest.Value == op.Value && newest.Size == op.Size
	if same && op.Enc == "" && op.Chunks == nil && newest.Chunks == nil {
		return t.view.StoredValue(newest)
	}
	return t.view.ValueAt(seq, op)
}

func extensionOf(e *layout.Entry, value *ledger.Value) string {
	if isCompressedBatch(e.Op) {
		return "gz"
	}
	if ext := layout.KeptExtension(string(e.Op.Key), e.Op.Type); ext != "" && e.Kind == layout.KindKey {
		return ext
	}
	switch e.Kind {
	case layout.KindKey, layout.KindKeyless, layout.KindCustody, layout.KindReason, layout.KindClaimedActor, layout.KindObjectDelete:
		return layout.Extension(string(e.Op.Key), e.Op.Type, beginsLikeText(value))
	}
	return "json"
}

func isCompressedBatch(op *record.Op) bool {
	if events.StreamOf(op.Key) == "" {
		return false
	}
	b, err := events.ParseBatch(op.Key, op.Type)
	return err == nil && b.Compress
}

// beginsLikeText reports whether a value begins with UTF-8 that has no unusual control characters. It only chooses an
// extension, so a value that cannot be read fails later.
func beginsLikeText(value *ledger.Value) bool {
	var buffer [512]byte
	n, err := value.ReadAt(buffer[:], 0)
	if err != nil && err != io.EOF {
		return false
	}
	for head := buffer[:n]; len(head) > 0 && (n < len(buffer) || utf8.FullRune(head)); {
		r, size := utf8.DecodeRune(head)
		if r == utf8.RuneError && size == 1 || r < ' ' && r != '\t' && r != '\n' && r != '\r' && r != '\f' {
			return false
		}
		head = head[size:]
	}
	return true
}

// addEntry completes an entry, and adds it to the part.
func (t *trail) addEntry(r *layout.Record, op *layout.Op, e *entry) (err error) {
	e.Part = t.part.number
	if e.erased != nil {
		e.Erased, err = t.erasures.prove(t.part.support, r.Use(op, t.log.defaultClass), e.erased)
		if e.erased.Lost != "" {
			e.Erased, e.Lost = 0, e.Erased
		}
	} else if e.value != nil {
		err = t.addFiles(e)
	}
	if err == nil && t.plan.Searches(e.Entry) {
		err = t.search(e.Entry)
	}
	if err == nil && t.plan.ListsChanges(&e.Selected) {
		if t.changed, err = t.plan.AppendChanges(t.changed[:0], e.Entry, e.row); err == nil {
			err = t.changes.append(t.changed)
		}
	}
	if err != nil {
		return err
	}
	t.plan.Count(e.Entry, &t.report.Counts)
	t.part.listed = append(t.part.listed, e.Entry)
	if e.Omitted == "" {
		t.part.entries++
	}
	if e.value == nil {
		t.effort.spend(costOf(e.Op, &e.Selected))
	}
	return nil
}

// search adds the matches of a batch. A package with a misfiled event would not verify, so that ends the export.
func (t *trail) search(e *layout.Entry) error {
	var text []byte
	if e.File != "" {
		value, err := t.view.ValueAt(e.Record, e.Op)
		if err == nil {
			text, err = value.Bytes()
		}
		if err != nil {
			return err
		}
	}
	return eventlog.Classify(t.plan.Search(t.ctx, e, text, layout.Results{Matches: t.matches, Possible: t.possible}))
}

// addFiles adds the tasks that write the files of an entry.
func (t *trail) addFiles(e *entry) (err error) {
	if e.ext == "gz" && isCompressedBatch(e.Op) {
		t.hasGzip = true
	}
	e.File = e.ChooseFile(e.ext)
	sums, cost := &t.part.sums, costOf(e.Op, &e.Selected)
	write := func(s *step) error { return t.writeValue(s, sums, e, e.File, e.value) }
	if layout.IsShared(e.Op) {
		d, err := t.disclose(e)
		if err != nil {
			return err
		}
		e.ValueKey, write = e.FullKey(), func(s *step) error { return t.writeDisclosure(s, sums, e, d) }
	}
	err = t.writes.Add(heldBytes(e.Op), func(s *step) error {
		err := write(s)
		if err == nil && e.stored != nil {
			err = t.writeValue(s, sums, e, e.Stored(), e.stored)
		}
		s.Then(func() error {
			t.effort.spend(cost)
			return nil
		})
		return e.explain(err)
	})
	if err != nil {
		return err
	}
	return t.addEvidence(e)
}

// writeValue writes the plaintext or the ciphertext of an entry.
func (t *trail) writeValue(s *step, sums io.Writer, e *entry, name string, value *ledger.Value) error {
	if e.Op.Chunks != nil {
		return t.streamValue(s, sums, e, name, value)
	}
	content, err := value.Bytes()
	if err != nil {
		return err
	}
	id := e.Op.Value // the read has verified it
	if decrypted := e.stored != nil && value != e.stored; decrypted {
		id = record.IDOf(content)
	}
	return t.putIn(s, sums, name, content, id)
}

func (t *trail) streamValue(s *step, sums io.Writer, e *entry, name string, value *ledger.Value) error {
	var id record.ID
	write := func() (err error) {
		id, err = copyFile(s.Ctx, t.sink, name, value)
		return err
	}
	if !isConcurrent(t.sink) {
		s.Then(func() error { return e.explain(write()) })
	} else if err := write(); err != nil {
		return err
	}
	s.Then(func() error { return t.written(sums, name, value.Size(), id) })
	return nil
}

func (t *trail) addEvidence(e *entry) error {
	if t.unstamped {
		return nil
	}
	stamp, err := t.stamps.Covering(e.Record)
	if t.unstamped = errors.Is(err, stamping.ErrNotStamped); t.unstamped {
		return nil
	}
	if err != nil {
		return err
	}
	ers, err := t.stamps.Value(t.ctx, e.Record, e.Op.Value)
	if err != nil {
		return err
	}
	e.Stamped = stamp.Time.UTC().Format(pack.TimeLayout)
	sums, size := &t.part.sums, 0
	for _, stamp := range slices.Concat(ers.Chains...) {
		size += entryBytes + len(stamp.Token)
	}
	return t.writes.Add(int64(size), func(s *step) error {
		der := ers.Marshal()
		return e.explain(t.putIn(s, sums, e.Evidence(), der, record.IDOf(der)))
	})
}
