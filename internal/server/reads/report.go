package reads

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"iter"
	"math"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// Read is an event of the read ledger, with what its record says.
type Read struct {
	Seq   uint64
	Time  time.Time
	Actor string
	*Event
}

// Log is a read ledger at one position: see [View].
type Log interface {
	Seq() uint64
	History(key []byte) iter.Seq2[ledger.Entry, error]
	Record(seq uint64) ([]byte, error)
	Ops(seq uint64) ([]record.Op, error)
	// Document reads the value of op, which has this number in record seq.
	Document(seq uint64, number int, op *record.Op) ([]byte, error)
}

// View is a read ledger that is here.
func View(w *ledger.View) Log { return here{w} }

type here struct{ *ledger.View }

// Document implements [Log].
func (w here) Document(seq uint64, _ int, op *record.Op) ([]byte, error) {
	value, err := w.ValueAt(seq, op)
	if err != nil {
		return nil, err
	}
	return value.Bytes()
}

// By yields what an actor has read, the newest first.
func By(w Log, actor string) iter.Seq2[Read, error] {
	return history(w, append([]byte("actor/"), actor...))
}

// Refused yields what was refused to people who are known, and what was not there, the newest first.
func Refused(w Log) iter.Seq2[Read, error] { return history(w, []byte("refused")) }

// About yields the reads of a key, the newest first: those of the key itself, of ranges that have it, of the log, and
// queries that may have shown it although they failed. With none, nobody has read it through a server, and
// [prove.Subject] of the histories of [Keys] shows that to others.
func About(w Log, key []byte) iter.Seq2[Read, error] {
	var lists []iter.Seq2[Read, error]
	for _, at := range Keys(key) {
		list := history(w, at)
		if string(at) == FailedKey {
			list = mayHaveShownData(list)
		}
		lists = append(lists, list)
	}
	return newestFirst(lists)
}

// mayHaveShownData drops the failed requests that showed nothing.
func mayHaveShownData(failed iter.Seq2[Read, error]) iter.Seq2[Read, error] {
	return func(yield func(Read, error) bool) {
		for r, err := range failed {
			showedNothing := err == nil && r.Event != nil && !r.mayShowAnyKey()
			if !showedNothing && !yield(r, err) {
				return
			}
		}
	}
}

// Touches reports whether an answer may have shown something of keys that begin with a prefix.
func (e *Event) Touches(prefix []byte) bool {
	switch {
	case e.Self:
		return false
	case e.Range:
		return bytes.HasPrefix(e.Key, prefix) || bytes.HasPrefix(prefix, e.Key)
	case e.Key != nil:
		return bytes.HasPrefix(e.Key, prefix)
	}
	return e.mayShowAnyKey()
}

// Keys are the keys of the read ledger that have the reads of a key. The last is [FailedKey].
func Keys(key []byte) [][]byte {
	list := [][]byte{keyOf(key)}
	for n := min(len(key), record.MaxKey-len("range/")); n >= 0; n-- {
		list = append(list, append([]byte("range/"), key[:n]...))
	}
	return append(list, []byte("log"), []byte(FailedKey))
}

// All yields every event, the newest first. Behind one that is none (the error wraps [base.ErrDamaged]) it goes on.
func All(w Log) iter.Seq2[Read, error] { return Scan(w, ScanOptions{}) }

// ScanOptions narrow a [Scan]. An event that they exclude is not read.
type ScanOptions struct {
	// WithoutSelf leaves out the reads of the read ledger itself.
	WithoutSelf bool
	// Since ends the scan at the first record with an earlier time.
	Since time.Time
	// Among, unless it is nil, yields the only records to read, the newest first; see [Touching].
	Among iter.Seq2[uint64, error]
}

// Touching selects the records of a read ledger whose events may touch a prefix, the newest first; see [Event.Touches].
func Touching(prefix []byte) ledger.RecordQuery {
	under := [][]byte{append([]byte("key/"), prefix...), append([]byte("range/"), prefix...), []byte("long/")}
	return ledger.RecordQuery{Last: math.MaxUint64, Reverse: true, Keys: Keys(prefix), Prefixes: under}
}

// records yields those that the scan reads.
func (o ScanOptions) records(w Log) iter.Seq2[uint64, error] {
	if o.Among != nil {
		return o.Among
	}
	return func(yield func(uint64, error) bool) {
		for n := range w.Seq() + 1 {
			if !yield(w.Seq()-n, nil) {
				return
			}
		}
	}
}

// errTooOld ends a scan.
var errTooOld = errors.New("the record is older than the scan")

// Scan is [All] for some of the events.
func Scan(w Log, o ScanOptions) iter.Seq2[Read, error] {
	return func(yield func(Read, error) bool) {
		for seq, err := range o.records(w) {
			if err != nil {
				yield(Read{}, err)
				return
			}
			r, is, err := o.at(w, seq)
			if errors.Is(err, errTooOld) {
				return
			}
			ends := err != nil && !errors.Is(err, base.ErrDamaged) && !errors.Is(err, base.ErrUnsupported)
			if (err != nil || is) && !yield(r, err) || ends {
				return
			}
		}
	}
}

func history(w Log, key []byte) iter.Seq2[Read, error] {
	return func(yield func(Read, error) bool) {
		for e, err := range w.History(key) {
			var r Read
			if err == nil {
				r, _, err = at(w, e.Seq)
			} else if errors.Is(err, base.ErrNotFound) {
				return
			}
			if !yield(r, err) || err != nil {
				return
			}
		}
	}
}

// at reads the event of a record; false: it is a record of another kind.
func at(w Log, seq uint64) (r Read, is bool, err error) { return ScanOptions{}.at(w, seq) }

func (o ScanOptions) at(w Log, seq uint64) (r Read, is bool, err error) {
	line, err := w.Record(seq)
	if err != nil {
		return r, false, err
	}
	rec, err := record.Parse(line)
	if err != nil {
		return r, false, fmt.Errorf("%w: record %d: %w", base.ErrDamaged, seq, err)
	}
	if rec.Time.Before(o.Since) {
		return r, false, errTooOld
	}
	tx, is := rec.Body.(*record.Tx)
	if !is {
		return r, false, nil
	}
	ops, err := w.Ops(seq)
	if err != nil {
		return r, false, err
	}
	if o.WithoutSelf && string(ops[0].Key) == selfKey {
		return r, false, nil
	}
	if listsWindows(ops) {
		if _, err := windowsOf(w, seq, ops); err != nil || keeps(ops) {
			return r, false, err
		}
		ops = ops[:len(ops)-1] // the rest is an ordinary event
	} else if keeps(ops) {
		return r, false, nil
	}
	doc, err := w.Document(seq, 0, &ops[0])
	if err != nil || isIsolationNote(tx, ops, doc) {
		return r, false, err
	}
	r = Read{Seq: seq, Time: rec.Time, Actor: tx.Actor}
	if r.Event, err = parse(doc); err != nil {
		return r, false, unreadable(seq, doc, 1, "is not a valid event", err)
	}
	keys := r.keys(tx.Actor)
	if len(ops) == len(keys)+1 {
		keys = append(keys, []byte(aheadKey))
	}
	for i, key := range keys {
		if len(ops) != len(keys) || !bytes.Equal(ops[i].Key, key) || ops[i].Value != ops[0].Value {
			return r, false, fmt.Errorf("%w: record %d is not stored under the keys that its event requires", base.ErrDamaged, seq)
		}
	}
	return r, true, nil
}

// clockSlip is how far a clock may go back between two vaults: within one the times never do.
const clockSlip = 10 * time.Second

// Compare checks a vault and its read ledger against each other. What it finds is damage: checkpoints of one that the other
// contradicts, and events that are none. notes are what may be honest too: a clock that went back, or what one of them had
// behind the backup from which it was restored. catchUp returns when a replica has everything that was committed
// before the call.
//
// A read-only vault may lag behind its writer, which looks like a rollback. So if either is read-only, each reference
// beyond the end of a log goes to undecided instead of into the results.
func Compare(of, own *vault.Vault, catchUp func(*vault.Vault) error, undecided func(what string)) (found, notes []string, err error) {
	var views [3]*ledger.View // each knows no more of another one than that has
	for i, v := range []*vault.Vault{of, own, of} {
		if err := catchUp(v); err != nil {
			return nil, nil, err
		}
		views[i] = v.View()
	}
	before, w, after := views[0], views[1], views[2]
	a, b := of.Status(), own.Status()
	restored := a.Epoch > 0 || b.Epoch > 0
	beside := a.Why.Text != "" || b.Why.Text != "" // a writer: both are seen as of their last published checkpoint
	say := func(honest bool, format string, args ...any) {
		if text := fmt.Sprintf(format, args...); honest {
			notes = append(notes, text)
		} else {
			found = append(found, text)
		}
	}
	mismatch := func(beyond bool, format string, args ...any) {
		if beyond && beside && !restored {
			undecided(fmt.Sprintf(format, args...))
		} else {
			say(restored, format, args...)
		}
	}
	system := before.In(record.SpaceSystem)
	for e, err := range system.History([]byte(anchorKey)) {
		if errors.Is(err, base.ErrNotFound) {
			break
		}
		if err != nil {
			return found, notes, err
		}
		if !e.Live {
			say(false, "record %d deletes the vault's reference to its read ledger", e.Seq)
			continue
		}
		c, err := readAnchor(system, e)
		if err != nil {
			return found, notes, fmt.Errorf("record %d: %w", e.Seq, err)
		}
		if why := contradicts(w, c.Size, c.Root); why != "" {
			mismatch(c.Size > w.Size(), "record %d refers to a read ledger of %d records: %s", e.Seq, c.Size, why)
		}
	}
	gaps, err := Gaps(View(w))
	var newer error // the first record of a newer release; the others are still compared
	switch {
	case errors.Is(err, base.ErrUnsupported):
		newer = err
	case errors.Is(err, base.ErrDamaged):
		say(false, "%v", err)
	case err != nil:
		return found, notes, err
	}
	for _, g := range gaps {
		say(true, "%s", g)
	}
	var last *Event
	for r, err := range All(View(w)) {
		if errors.Is(err, base.ErrUnsupported) {
			newer = cmp.Or(newer, err)
			continue
		}
		if errors.Is(err, base.ErrDamaged) {
			say(false, "%v", err)
			continue
		}
		if err != nil {
			return found, notes, err
		}
		if last != nil && last.Self == r.Self && last.Size == r.Size && last.Root == r.Root {
			continue
		}
		last = r.Event
		read := after
		if r.Self {
			read = w
		}
		if why := contradicts(read, r.Size, r.Root); why != "" {
			mismatch(r.Size > read.Size(), "event %d refers to a log of %d records: %s", r.Seq, r.Size, why)
			continue
		}
		then, err := read.At(r.Size - 1)
		if err != nil {
			return found, notes, err
		}
		if t, err := then.Time(); err != nil {
			return found, notes, err
		} else if r.Time.Add(clockSlip).Before(t) {
			say(true, "event %d is dated %s, but read a record dated %s: a clock went backwards, or the event was backdated", r.Seq, r.Time.Format(time.RFC3339Nano), t.Format(time.RFC3339Nano))
		}
	}
	return found, notes, newer
}

// Kept finds the event that a receipt names: the number of its record, and a checkpoint that covers it. The error wraps
// [base.ErrDamaged] if the read ledger has another history than its own signature says.
func Kept(own *vault.Vault, seq uint64, checkpoint []byte) (r Read, err error) {
	c, err := own.OpenCheckpoint(checkpoint)
	if err != nil {
		return r, fmt.Errorf("the receipt does not belong to %s: %w", own.Name(), err)
	}
	if seq >= c.Size {
		return r, fmt.Errorf("%w: the checkpoint of the receipt does not cover record %d", base.ErrInvalid, seq)
	}
	w := own.View()
	if loss := proof.LossOf(w.Authority().Predecessors(), c.Origin); loss != nil && c.Size > loss.Size || own.Status().Epoch > 0 && c.Size > w.Size() {
		return r, fmt.Errorf("%w: the receipt is newer than the backup from which %s was restored", base.ErrNotFound, own.Name())
	}
	if why := contradicts(w, c.Size, c.Root); why != "" {
		return r, fmt.Errorf("%w: %s has signed %d records: %s", base.ErrDamaged, own.Name(), c.Size, why)
	}
	r, is, err := at(View(w), seq)
	if err == nil && !is {
		err = fmt.Errorf("%w: record %d is not a read event", base.ErrInvalid, seq)
	}
	return r, err
}

// contradicts says why a log is not one that had this root at a size; empty: it is.
func contradicts(w *ledger.View, size uint64, root merkle.Hash) string {
	if size == 0 || size > w.Size() {
		return fmt.Sprintf("the log has %d records", w.Size())
	}
	edge, err := w.Edge(size)
	if err != nil {
		return err.Error()
	}
	t, err := merkle.ReadTree(size, given(edge))
	if err != nil {
		return err.Error()
	}
	if got := t.Root(); got != root {
		return fmt.Sprintf("at that size its root is %s, not %s", got, root)
	}
	return ""
}

// given are hashes in the order in which they are read.
type given []merkle.Hash

// ReadHashes implements [merkle.HashReader].
func (g given) ReadHashes([]merkle.NodeID) ([]merkle.Hash, error) { return g, nil }
