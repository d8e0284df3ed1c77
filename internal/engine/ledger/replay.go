package ledger

import (
	"context"
	"fmt"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/budget"
	"graven/internal/engine/logscan"
	"graven/internal/engine/pace"
	"graven/internal/engine/rules"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/format/state"
	"graven/internal/storage/block"
	"graven/internal/storage/flaw"
	"graven/internal/storage/journal"
)

// Replayer applies the records of the log from the start of an open on. It is what
// a restart costs; every version goes through applyOps, as on the live path.
type Replayer struct {
	Ledger  *Ledger
	Mend    bool // files may be made again
	late    bool // a keeper comes behind: only that is made which it would be too late for
	Order   entering
	Place   func(seq uint64) (journal.Pos, error) // of a record, for errors; nil: in the vault's own log
	Touched *[][]byte                             // as applyOps wants it
	Edit    *state.Edit                           // nil below based
	based   uint64                                // the records whose versions the state began with
	base    state.Map

	// RootBefore returns the root of the tree before an authority record. It is nil for records that were checked before.
	RootBefore func(seq uint64) merkle.Hash

	// Share, if set, is told what the state holds in memory, and says when pages are due.
	Share *budget.Share

	trusting bool // the ledger of the live vault has applied these records, and has no need of their state

	copies    []record.Block // the small copies that the last records have admitted
	preamble  uint64         // how many of the last records are such copies or policies
	unapplied *record.Record // the first record that only a newer release can apply; see Blame
}

// entering lets artifacts enter the blocks in the order of the log: a
// [block.Order] those that are in them, a sync those that come from its source.
type entering interface {
	Mention(class string, id record.ID) error
	Admit(block record.ID)
	Mark() block.Mark
}

// arriving is the entering of a group that comes from elsewhere, whose artifacts are in no block yet.
type arriving interface {
	// Artifact returns the bytes of an artifact that enters the blocks with the group, or nil.
	Artifact(id record.ID) []byte
}

// replay fills index, state and what else the committer remembers with what stands
// behind the start, up to size, and checks the state root of the last commit. Index
// and state may begin later than the start; what they have is passed over. With mend
// it makes the segments and pages that are due on the way, so memory does not grow
// with the log.
func (l *Ledger) replay(s *logscan.Scanner, mend bool, finish func(*block.Order) error) (err error) {
	size, want := s.Size, s.State
	r := &Replayer{Ledger: l, Mend: mend, late: mend, RootBefore: func(seq uint64) merkle.Hash { return s.Roots[seq] }}
	defer func() { err = r.Blame(err) }()
	if r.base, r.based, err = l.baseState(); err != nil {
		return err
	}
	order, err := l.begin()
	if err != nil {
		return err
	}
	r.Order = order
	began := l.runMark
	if err := r.upTo(size); err != nil {
		return err
	}
	l.Tip.State = r.State()
	if got := l.Tip.State.Root(); got != want {
		return fmt.Errorf("%w: the records up to %d give state root %v, the last commit says %v", base.ErrDamaged, size, got, want)
	}
	l.Startup.Mentioned = order.Mark()
	if err := finish(order); err != nil {
		return err
	}
	l.Blocks.Forget(began) // that much is in the index
	return nil
}

// upTo applies the records from where startup began up to a size.
func (r *Replayer) upTo(size uint64) error {
	const stretch = 1024
	l := r.Ledger
	read := func(ahead *Lookahead) error {
		for from := l.Startup.Entry.Size; from < size; from += stretch {
			lines, err := l.Journal.Lines(from, min(size, from+stretch))
			if err != nil {
				return l.Damaged(err)
			}
			for i, line := range lines {
				if err := ahead.Add(from+uint64(i), line, journal.Pos{}); err != nil {
					return err
				}
			}
		}
		return nil
	}
	return l.PrepareAhead(context.Background(), read, r.applyAll)
}

// Root is the root of the state so far.
func (r *Replayer) Root() merkle.Hash {
	if r.Edit == nil {
		return r.base.Root()
	}
	return r.Edit.Root()
}

// State is the state so far.
func (r *Replayer) State() state.Map {
	if r.Edit == nil {
		return r.base
	}
	return r.Edit.Map()
}

// applyAll applies consecutive records.
func (r *Replayer) applyAll(batch []Prepared) error {
	r.Fetch(batch)
	for i := range batch {
		if err := r.Apply(&batch[i]); err != nil {
			return err
		}
	}
	return nil
}

// Fetch reads the state pages that some small transactions will change, several at a time.
func (r *Replayer) Fetch(batch []Prepared) {
	if r.Edit == nil {
		return
	}
	var keys [][]byte
	for i := range batch {
		if tx := batch[i].Tx(); tx != nil {
			keys = appendKeys(keys, tx.Ops)
		}
	}
	r.Edit.Fetch(keys)
}

// appendKeys appends the keys that ops write.
func appendKeys(keys [][]byte, ops []record.Op) [][]byte {
	for i := range ops {
		if ops[i].Kind.WritesKey() {
			keys = append(keys, ops[i].StoredKey())
		}
	}
	return keys
}

// Line applies one record.
func (r *Replayer) Line(seq uint64, line []byte) error { return r.Apply(r.Ledger.Prepare(seq, line)) }

// at is where a record lies that was read a moment ago.
func (r *Replayer) at(seq uint64) journal.Pos {
	place := r.Place
	if place == nil {
		place = r.Ledger.Journal.Position
	}
	p, _ := place(seq)
	return p
}

// Apply applies the next record.
func (r *Replayer) Apply(p *Prepared) (err error) {
	l, seq, line, rec := r.Ledger, p.Seq, p.Line, p.Record
	if rec == nil {
		_, err := record.Parse(line)
		return logscan.LineError(seq, r.at(seq), "%v", err)
	}
	defer r.notePreamble(rec)
	if seq >= r.based && r.Edit == nil {
		r.Edit = r.base.Edit()
	}
	covered := seq < l.Startup.indexed // by index segments
	if !covered {
		l.Tip.Run.Records++
	}
	switch b := rec.Body.(type) {
	case *record.Genesis:
		if !covered {
			err = r.mention(b)
		}
	case *record.Document:
		if !covered {
			err = r.mention(b)
		}
		switch {
		case err != nil:
		case b.Kind == record.KindPolicy:
			err = l.Docs.replayPolicy(seq, line, b)
		case b.Kind == record.KindWitness:
			err = l.Docs.replayWitnesses(seq, line, b)
		case b.Kind == record.KindAuthority:
			err = l.Docs.replayAuthority(seq, line, b, r.RootBefore)
		}
	case *record.Tx:
		if err := r.transaction(p, b); err != nil {
			at := r.at(seq)
			err = flaw.With(err, flaw.Record(seq))
			return flaw.Errorf("%s, offset %d: %w", flaw.File(vaultdir.LogName(at.File)), flaw.Offset(at.Offset), err)
		}
		return nil
	case *record.Commit:
		return r.commit(seq, line, b)
	case *record.Block:
		if !covered && b.Number == nil {
			r.Order.Admit(b.ID)
		}
	case *record.Segment:
		l.segmentRecorded(b)
	case *record.Unknown:
		r.passOver(rec)
	}
	if !covered {
		l.Recent.Other(seq, rec.Kind, rec.V)
	}
	return err
}

// transaction applies a transaction, and remembers it.
func (r *Replayer) transaction(p *Prepared, tx *record.Tx) error {
	l, seq := r.Ledger, p.Seq
	if err := r.tx(p, tx); err != nil {
		return err
	}
	if seq < l.Startup.indexed {
		return nil
	}
	key := IdemKey{tx.Actor, tx.ID}
	if l.Audit != nil {
		if err := l.usedOnce(key, tx); err != nil {
			return fmt.Errorf("%w: record %d: %w", base.ErrDamaged, seq, err)
		}
	}
	l.Recent.Transaction(key, seq, tx.Req, tx.Sig != nil)
	return nil
}

// commit ends a run if it is due and, where files may be made, makes what is due.
func (r *Replayer) commit(seq uint64, line []byte, c *record.Commit) error {
	l := r.Ledger
	if err := l.Startup.Reached(seq + 1); err != nil {
		return err
	}
	if seq >= l.Startup.indexed {
		if ended := l.EndRun(seq+1, merkle.LeafHash(line)); ended != nil {
			l.FinishRun(ended, r.Order.Mark())
		}
	}
	if !r.Mend {
		return nil
	}
	runs, times := 1, 1
	if r.late {
		runs, times = RunPressure, StatePressure
	}
	if l.Audit == nil && l.EndedRuns() >= runs { // a check seals by itself, see BeginSeal
		if err := l.SealRuns(seq + 1); err != nil {
			return err
		}
		if r.late && len(l.Index.Ends()) >= manySegments {
			made, err := l.Index.Merge(l.Mending.Ctx, l.owner.RecoveryStart)
			l.RecordSegments(made)
			if err != nil {
				return err
			}
		}
	}
	limits := pace.Sets{Bytes: int64(times) * l.Options.StateBytes, Puts: times * l.Options.StatePuts}
	if b := l.Options.Budget; b != nil && r.late { // what a load has left is put again without a set between
		limits = limits.LoadingWithin(b.ForChanges())
	}
	if r.Share != nil && r.Edit != nil {
		r.Share.Hold(r.Edit.Weight())
		limits.Bytes = r.Share.Loading()
	}
	heavy := r.Edit != nil && limits.Due(r.Edit.Weight(), r.Edit.Puts())
	if !heavy && (r.Edit == nil || !l.Pins.asksFor(seq+1)) {
		return nil
	}
	m := r.Edit.Map()
	if got := m.Root(); got != c.State {
		return fmt.Errorf("%w: record %d: the earlier records give state root %v, but this commit says %v", base.ErrDamaged, seq, got, c.State)
	}
	paged, moves, err := l.Pages.Write(m, seq+1)
	if err != nil {
		return fmt.Errorf("state pages: %w", err)
	}
	r.Edit = moves.Rebase(m, paged).Edit()
	return nil
}

// manySegments is how many segments a replay leaves to the merger: each holds at least four
// files open, and a process may open a thousand.
const manySegments = 128

// usedOnce refuses a transaction that repeats an id within its window, or a signed
// request.
func (l *Ledger) usedOnce(key IdemKey, tx *record.Tx) error {
	first, ok, err := l.UsedID(key)
	if err != nil {
		return err
	}
	if ok && key.Id != "" {
		return fmt.Errorf("id %q of actor %q was already used in record %d", key.Id, key.Actor, first.Seq)
	}
	if tx.Sig == nil {
		return nil
	}
	seq, ok, err := l.Spent(tx.Req)
	if err != nil {
		return err
	}
	if ok {
		return fmt.Errorf("the signed request %v was already committed as record %d", tx.Req, seq)
	}
	return nil
}

// mention lets documents and op lines enter the blocks, in the order of the log.
func (r *Replayer) mention(body record.Body) error {
	for m := range logscan.Mentions(body) {
		if err := r.Order.Mention(m.Class, m.ID); err != nil {
			return fmt.Errorf("%w: %w", base.ErrDamaged, err)
		}
	}
	return nil
}

// Audit is what a check wants of a replay besides index and state: it replays
// on past artifacts that are missing, and holds requests and conditions against
// the log.
type Audit struct {
	Missing []Missed
	Chunked map[ChunkedValue]uint64 // and the last record that speaks of it

	// OtherCopies reports that some op lines were not those of [Ledger.UnverifiedArtifact].
	OtherCopies bool
}

// ChunkedValue is what an op says of a value in chunks.
type ChunkedValue struct {
	List, Whole record.ID
	Size        uint64
}

// Missed is what an op of a record names and no block holds as the op says.
type Missed struct {
	Seq uint64
	Err error
}

func (a *Audit) missed(seq uint64, err error) { a.Missing = append(a.Missing, Missed{seq, err}) }

// tx applies a transaction after holding its op lines against what the
// ledger knows: the rules of wide transactions and chunked values, the links of
// every version, and in a check the request's digest.
func (r *Replayer) tx(p *Prepared, tx *record.Tx) (err error) {
	seq, at := p.Seq, p.Record.Time
	l, covered := r.Ledger, seq < r.Ledger.Startup.indexed
	if tx.Wide != nil && !covered {
		if err := r.mention(tx); err != nil {
			return err
		}
		if p.lines == nil && l.Audit != nil { // the mention may have loaded the table of their block
			l.prepare(p)
		}
	}
	if p.lines == nil {
		if p.ops, p.lines, err = l.OpsOf(p.Line, seq, tx); err != nil {
			return err
		}
		p.digests = merkle.LeafHashes(p.lines)
		if l.Audit != nil {
			l.Audit.OtherCopies = true
		}
	}
	ops := p.ops
	size, err := l.checkForm(p, tx)
	if err != nil {
		return err
	}
	if !covered {
		l.Tip.Run.Ops += uint64(len(ops))
		l.Tip.Run.Bytes += size
	}
	if l.Audit != nil {
		if err := l.Conditions(ops, seq, nil); err != nil {
			return fmt.Errorf("%w: record %d was committed although one of its conditions did not hold: %v", base.ErrDamaged, seq, err)
		}
	}
	if !covered {
		if err := r.values(seq, tx, ops); err != nil {
			return err
		}
	}
	var unwritten []bool
	if r.Edit != nil && tx.Wide != nil {
		unwritten = r.Edit.Fetch(storedKeys(ops))
	}
	if r.paged(seq) {
		return r.indexOnly(seq, at, tx, ops)
	}
	chain, err := l.Links(ops, seq, r.Edit, unwritten)
	if err != nil {
		return err
	}
	for i := range ops {
		op := &ops[i]
		if says := (rules.Link{Prev: op.Prev, Skip: op.Skip, N: op.N, Created: chain[i].Created}); op.Kind.WritesKey() && says != chain[i] {
			return fmt.Errorf("%w: record %d op %d: prev, skip, n are %d, %d, %d, the versions before it give %d, %d, %d",
				base.ErrDamaged, seq, i, says.Prev, says.Skip, says.N, chain[i].Prev, chain[i].Skip, chain[i].N)
		}
	}
	if p := l.Tip.Policy; l.Audit != nil && p.Lacks == "" {
		if err := p.AllowsOnce(ops, chain); err != nil {
			return fmt.Errorf("%w: record %d was committed although policy %d did not allow it: %v", base.ErrDamaged, seq, p.Number, err)
		}
	}
	r.keepRepeated(tx, ops)
	if l.Tip.Tables, err = r.replayTables(seq, ops, chain, l.Tip.Tables); err != nil {
		return err
	}
	if l.Tip.Retention, err = r.replayRetention(seq, at, tx, ops); err != nil {
		return err
	}
	return l.ApplyOps(r.Edit, seq, ops, p.digests, chain, r.Touched)
}

// paged reports whether the state pages that startup began with, or the live vault, hold the versions of a record.
func (r *Replayer) paged(seq uint64) bool {
	return r.trusting || r.Ledger.Startup.base != nil && seq < r.based
}

// indexOnly applies a transaction that the state pages hold. Whoever wrote them has verified its links, and the log
// has not changed since: so the links are taken from the op lines, which saves a search of every segment for each key.
func (r *Replayer) indexOnly(seq uint64, at time.Time, tx *record.Tx, ops []record.Op) (err error) {
	l := r.Ledger
	chain := make([]rules.Link, len(ops))
	for i := range ops {
		chain[i] = rules.Link{Prev: ops[i].Prev, Skip: ops[i].Skip, N: ops[i].N}
	}
	if l.Tip.Tables, err = r.replayTables(seq, ops, chain, l.Tip.Tables); err != nil {
		return err
	}
	if l.Tip.Retention, err = r.replayRetention(seq, at, tx, ops); err != nil {
		return err
	}
	return l.ApplyOps(nil, seq, ops, make([]merkle.Hash, len(ops)), chain, r.Touched) // only the state needs digests
}

// values lets the values of a transaction enter the blocks.
func (r *Replayer) values(seq uint64, tx *record.Tx, ops []record.Op) error {
	l := r.Ledger
	for i := 0; i < len(ops) && l.Audit != nil; i++ {
		if op := &ops[i]; op.Chunks != nil {
			l.Audit.Chunked[ChunkedValue{*op.Chunks, op.Value, op.Size}] = seq
		}
	}
	for m := range logscan.ValueMentions(l.Genesis, tx, ops) {
		class, i, op := m.Class, m.Op, &ops[m.Op]
		// Of a sealed block that is lost the open has said so already; its
		// values are missed when they are read.
		err := r.Order.Mention(class, op.Value)
		if err != nil && r.unapplied != nil {
			if _, stored, _ := l.Blocks.Lookup(class, op.Value); stored { // after the values of that record
				return r.Unapplied()
			}
		}
		if err != nil && l.Audit == nil && l.Startup.lost == nil {
			return fmt.Errorf("%w: record %d op %d: %w", base.ErrDamaged, seq, i, err)
		}
		if l.Audit == nil {
			continue
		}
		if err != nil {
			l.Audit.missed(seq, fmt.Errorf("%w: record %d op %d: %w", base.ErrDamaged, seq, i, err))
		}
		ref, ok, err := l.Blocks.Lookup(class, op.Value)
		if err != nil {
			return l.Damaged(err)
		}
		if ok && uint64(ref.Size()) != op.Size {
			l.Audit.missed(seq, flaw.Errorf("%w: record %d op %d: value %v has %d bytes, the op says %d", base.ErrDamaged, seq, i, flaw.Value(op.Value), ref.Size(), op.Size))
		}
	}
	return nil
}

// checkForm holds a transaction against the rules that depend on the vault's
// parameters, and against its request. It returns the bytes of the op lines.
func (l *Ledger) checkForm(prepared *Prepared, tx *record.Tx) (size uint64, err error) {
	seq, ops, lines := prepared.Seq, prepared.ops, prepared.lines
	for i, line := range lines {
		size += uint64(len(line)) + 1
		if err := ops[i].CheckChunks(l.Genesis.ValueLimit); err != nil {
			return size, fmt.Errorf("%w: record %d op %d: %w", base.ErrDamaged, seq, i, err)
		}
	}
	if wide := size > l.Genesis.OpLines; wide != (tx.Wide != nil) {
		return size, fmt.Errorf("%w: record %d has %d bytes of op lines and wide is %v; wide must be true exactly when the op lines exceed %d bytes", base.ErrDamaged, seq, size, tx.Wide != nil, l.Genesis.OpLines)
	}
	if l.Audit == nil {
		return size, nil
	}
	if !prepared.reqMatches {
		if err := tx.VerifyReq(lines); err != nil {
			return size, fmt.Errorf("%w: record %d: %w", base.ErrDamaged, seq, err)
		}
	}
	if p := l.Tip.Policy; p.Lacks == "" {
		if err := p.Allows(l.Genesis.Vault, tx.Actor, tx.Class, tx.Req, tx.Sig, ops); err != nil {
			return size, fmt.Errorf("%w: record %d was committed although policy %d did not allow it: %v", base.ErrDamaged, seq, p.Number, err)
		}
	}
	return size, nil
}
