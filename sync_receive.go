package graven

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/cespare/xxhash/v2"

	"graven/internal/fsx"
	"graven/merkle"
	"graven/proof"
	"graven/record"
)

// Mirror is a name in a store under which a vault from elsewhere is kept, or will be. It is a
// [Target]. Its methods may be called concurrently; calls for one name take turns.
//
// Readers get the mirror by [Store.Vault], also while it is filled, and see it at its published
// checkpoint. It stays open for the next delta until [Store.Release].
type Mirror struct {
	s    *Store
	name string
	opts SyncOptions
}

// Mirror names one. That need not be what the vault is called at its source.
func (s *Store) Mirror(name string, o SyncOptions) *Mirror { return &Mirror{s, name, o} }

func (m *Mirror) spoolName() string { return spoolsName + "/" + m.name }

// turn keeps other syncs of this name waiting, and no reader.
func (m *Mirror) turn(ctx context.Context) (end func(), err error) {
	if m.s.opts.ReadOnly {
		return nil, fmt.Errorf("store: %w", ErrReadOnly)
	}
	if err := CheckName(m.name); err != nil {
		return nil, err
	}
	return m.s.claimWithin(ctx, m.spoolName())
}

// with has something done to the mirror, which is nil if it is not there yet. It is never called
// to wait for a line: who wants to open the mirror waits meanwhile.
func (m *Mirror) with(do func(v *Vault) error) error {
	end, err := m.s.claim(m.name)
	if err != nil {
		return err
	}
	defer end()
	v, err := m.s.following(m.name)
	switch {
	case errors.Is(err, ErrNoVault):
		return do(nil)
	case errors.Is(err, ErrVaultExists):
		return err
	case err != nil:
		return fmt.Errorf("the mirror: %w", err)
	}
	if err = v.writable(); err == nil {
		err = do(v)
	}
	if v.writable() != nil || v.ledger.stateCondemned() {
		m.s.letGo(m.name) // the next open recovers, and builds the state again
	}
	return err
}

// Position says what the mirror has. [ErrVaultExists]: the vault of that name is no mirror.
func (m *Mirror) Position(ctx context.Context) (p Position, err error) {
	end, err := m.turn(ctx)
	if err != nil {
		return p, err
	}
	defer end()
	if err := m.with(func(v *Vault) error {
		if v != nil {
			p = v.position()
		}
		return ctx.Err()
	}); err != nil {
		return p, err
	}
	f, err := m.s.dir.Open(m.spoolName())
	if err != nil {
		return p, nil // nothing relies on it
	}
	defer f.Close()
	sum := xxhash.New()
	kept, _ := io.Copy(sum, io.NewSectionReader(f, 0, record.MaxInt))
	p.Kept, p.sum = uint64(kept), sum.Sum64()
	return p, nil
}

// position is that of a mirror which is followed, without what its spool holds.
func (v *Vault) position() Position {
	p := Position{Size: v.ledger.tip.next, Root: v.ledger.tip.tree.Root(), vault: v.ledger.genesis.Vault, tails: map[string]blockPlace{}}
	if note, err := readNote(v.ledger.dir); err == nil {
		p.shown = xxhash.Sum64(note)
	}
	if g := goalIn(v.ledger.dir, incomingFile); g.Size > p.Size {
		p.goalSize, p.goalRoot = g.Size, g.Root
	}
	for _, class := range v.ledger.blocks.Classes() {
		number, offset, _ := v.ledger.blocks.Tail(class)
		p.tails[class] = blockPlace{number, uint64(offset)}
	}
	return p
}

// goal is a checkpoint of the source that was verified when it came.
type goal struct {
	proof.Checkpoint
	note []byte
}

// goalIn reads one from a file of the mirror. It has size 0 if there is none. The key that signed it may
// be in records that are yet to come, so it is verified again when it is reached.
func goalIn(dir fsx.Dir, name string) (g goal) {
	text, err := dir.ReadFile(name, maxCheckpoint)
	if note, bad := proof.ParseNote(text); err == nil && bad == nil {
		if head, _, err := proof.CutCheckpointText(note.Text); err == nil {
			g = goal{head, text}
		}
	}
	return g
}

// ReadDelta applies a delta that was made for the mirror's position, or for an earlier one: lines
// and artifacts are packed to the bytes that the source has. The mirror is made if it is missing.
// Nothing enters it that a checkpoint does not cover which the log's key has signed, and readers
// see the old checkpoint until the new one is covered whole. ctx is looked at between groups. It
// does not end a read of delta that blocks, for which [Store.Close] waits too.
//
// [ErrInterrupted]: see there. [*ForkError]: none of the two histories extends the other.
// [ErrLost]: the source has less than the mirror; it was put back to an older state, or is a mirror
// that is behind. [ErrConflict]: it is another vault. [ErrOtherKey]: its log has not the key that
// the options or the mirror say. [ErrInvalid]: it is no delta. [ErrDamaged]: the delta, or the mirror.
func (m *Mirror) ReadDelta(ctx context.Context, delta io.Reader) (SyncReport, error) {
	r := &receiver{Mirror: m, report: SyncReport{Vault: m.name}}
	end, err := m.turn(ctx)
	if err != nil {
		return r.report, err
	}
	defer end()
	r.spool.in = bufio.NewReaderSize(delta, 256<<10)
	line, err := headerLine(r.spool.in)
	if err != nil {
		return r.report, brokeOff(err)
	}
	if r.envelope, err = parseEnvelope(string(line)); err != nil {
		return r.report, err
	}
	if r.spool.file, err = m.s.dir.Append(m.spoolName(), true); err != nil {
		return r.report, markFull(err)
	}
	err = markFull(errors.Join(r.run(ctx), r.spool.file.Close()))
	if err == nil || ctx.Err() == nil && !errors.Is(err, ErrInterrupted) && !errors.Is(err, ErrClosed) {
		err = errors.Join(err, m.s.dir.Discard(m.spoolName())) // it would be refused again
	}
	return r.report, err
}

// receiver is one delta under way.
type receiver struct {
	*Mirror
	envelope envelope
	spool    spool
	report   SyncReport
	scan     *scanner // of the delta's records; it is behind the mirror if the delta is an old one
	goal     goal
	noted    bool // goal is in the mirror's folder
}

// movedOn is the error of a delta that was made for another position.
func (r *receiver) movedOn() error {
	return fmt.Errorf("%w: the delta was created for a mirror with %d records and does not match this mirror, which now has %d", ErrInterrupted, r.envelope.from, r.report.Size)
}

// on is with, for a mirror that must be there by now.
func (r *receiver) on(do func(v *Vault) error) error {
	return r.with(func(v *Vault) error {
		if v == nil {
			return r.movedOn()
		}
		return do(v)
	})
}

func (r *receiver) run(ctx context.Context) error {
	if err := r.with(r.begin); err != nil {
		return err
	}
	if r.envelope.goal > 0 {
		if err := r.reach(ctx); err != nil || r.goal.Size == r.envelope.to {
			return err
		}
	}
	if err := r.takeOffer(); err != nil {
		return err
	}
	return r.reach(ctx)
}

// begin holds the envelope against the mirror.
func (r *receiver) begin(v *Vault) error {
	e := r.envelope
	if v != nil {
		r.report.From, r.report.Size = v.ledger.tip.next, v.ledger.tip.next
		if r.goal, r.noted = goalIn(v.ledger.dir, incomingFile), true; e.goal == v.shown() {
			r.goal = goalIn(v.ledger.dir, "checkpoint")
		}
	}
	kept, err := r.spool.file.Size()
	if err != nil {
		return err
	}
	if size := r.report.Size; e.from > size || e.goal > 0 && e.goal != r.goal.Size || e.skip > uint64(kept) || e.from < size && (e.skip > 0 || e.to < size) {
		return r.movedOn()
	}
	if r.scan = newScanner(); e.from > 0 {
		if r.scan, err = v.scannerBehind(e.from); err != nil {
			return err
		}
	}
	r.spool.size = int64(e.skip)
	return r.spool.file.Truncate(r.spool.size)
}

// scannerBehind is a scanner for the lines behind a commit of the vault.
func (v *Vault) scannerBehind(size uint64) (*scanner, error) {
	line, err := v.View().Record(size - 1)
	if err != nil {
		return nil, err
	}
	rec, err := record.Parse(line)
	if err != nil {
		return nil, err
	}
	c, ok := rec.Body.(*record.Commit)
	if !ok {
		return nil, fmt.Errorf("%w: the delta begins after record %d, which is not the end of a group in the mirror", ErrInvalid, size-1)
	}
	tree, err := merkle.ReadTree(size, v.View().hashes())
	return resumeScanner(v.ledger.genesis, positionAfter(rec.Frame(), c, merkle.LeafHash(line), tree)), v.ledger.damaged(err)
}

// reach applies the stretches up to the goal, and publishes that.
func (r *receiver) reach(ctx context.Context) error {
	for r.scan.next < r.goal.Size {
		t, err := r.readStretch()
		if err != nil {
			return err
		}
		if err := r.on(func(v *Vault) error { return r.apply(ctx, v, t) }); err != nil {
			return err
		}
		if err := r.spool.clear(); err != nil {
			return err
		}
	}
	var view *View
	var shown uint64
	if err := r.on(func(v *Vault) error { view, shown = v.View(), v.shown(); return nil }); err != nil {
		return err
	}
	if err := view.holdsLarge(ctx, shown, r.goal.Size); err != nil { // it may take long, and keeps no reader waiting
		return err
	}
	return r.on(r.show)
}

// readStretch waits for a stretch, and shows that its records are in the tree of the goal. So no line
// is accepted that the source's signature does not cover.
func (r *receiver) readStretch() (*stretch, error) {
	lines, err := r.spool.bytes(recordsFrame)
	if err != nil {
		return nil, err
	}
	path, err := r.spool.path()
	if err != nil {
		return nil, err
	}
	first := r.scan.next
	groups, err := r.scan.groups(lines)
	if err != nil || len(groups) == 0 {
		return nil, fmt.Errorf("the delta: %w", cmp.Or(err, fmt.Errorf("%w: a section of the delta has no records", ErrDamaged)))
	}
	if err := merkle.VerifyConsistency(r.scan.next, r.goal.Size, r.scan.tree.Root(), r.goal.Root, path); err != nil {
		return nil, fmt.Errorf("%w: records %d to %d of the delta are not in the tree of the checkpoint of size %d: %w", ErrDamaged, first, r.scan.next-1, r.goal.Size, err)
	}
	if r.scan.lacks != nil {
		return nil, fmt.Errorf("%w: the source uses %s", ErrUnsupported, strings.Join(r.scan.lacks, ", "))
	}
	return r.spool.rest(groups)
}

// apply makes the groups of a stretch durable that the mirror lacks.
func (r *receiver) apply(ctx context.Context, v *Vault, t *stretch) error {
	groups := t.groups
	for ; len(groups) > 0 && groups[0].first < v.ledger.tip.next; groups = groups[1:] {
		if after := &groups[0].after; after.next >= v.ledger.tip.next && after.prev != v.ledger.tip.prev {
			return fmt.Errorf("%w: the source has signed records that differ from the mirror's first %d; sync again from the mirror's current position to get the evidence", ErrFork, v.ledger.tip.next)
		}
	}
	for len(groups) > 0 {
		if groups[0].first != v.ledger.tip.next {
			return r.movedOn()
		}
		if err := errors.Join(ctx.Err(), r.noteGoal(v)); err != nil {
			return err
		}
		n, move, err := v.follow(ctx, groups, t)
		if err != nil {
			return err
		}
		groups = groups[n:]
		r.count(v.ledger.tip.next, move)
	}
	return nil
}

// count notes that the mirror has grown to a size.
func (r *receiver) count(size uint64, m moved) {
	p := &r.report
	p.Size, p.Records, p.Artifacts, p.Bytes = size, size-p.From, p.Artifacts+m.artifacts, p.Bytes+m.bytes
	if r.opts.Progress != nil {
		r.opts.Progress(p.Bytes, int64(float64(p.Bytes)*float64(r.envelope.to-p.From)/float64(p.Records)))
	}
}

// noteGoal keeps the goal before a record of it enters the mirror: the next delta goes on to it,
// and if the source is another one by then it is the evidence.
func (r *receiver) noteGoal(v *Vault) (err error) {
	if r.noted {
		return nil
	}
	if old := goalIn(v.ledger.dir, incomingFile); old.Size > v.ledger.tip.next && old.Checkpoint != r.goal.Checkpoint {
		err = setAside(v.ledger.dir, formerGoal, old.note)
	}
	if err == nil {
		err = v.ledger.dir.Replace(incomingFile, r.goal.note)
	}
	if r.noted = err == nil; !r.noted {
		return v.behind("saving the source's checkpoint", err)
	}
	return nil
}

// show publishes the goal, which the mirror has reached.
func (r *receiver) show(v *Vault) error {
	if v.ledger.tip.next > r.goal.Size {
		return nil // an old delta, which goes on to another one
	}
	view, err := v.viewUnder(r.goal.note)
	if err != nil {
		return err
	}
	if err := view.authority.isKnownBy(r.opts.VKey); err != nil {
		if r.goal.Size < r.envelope.to {
			return nil // the key may be a later one, which the offer behind this goal has to show
		}
		return fmt.Errorf("the source: %w", err)
	}
	if err := r.extendsFormerGoals(v); err != nil {
		return err
	}
	r.report.VKey = view.authority.vkeys[0]
	if v.shown() == r.goal.Size && bytes.Equal(goalIn(v.ledger.dir, "checkpoint").note, r.goal.note) {
		err = v.announce(view.authority) // a crash may have come between
	} else if err = replaceIfOther(v.ledger.dir, mirrorFile, []byte(r.about()+"\n")); err == nil {
		err = v.show(r.goal.Checkpoint, r.goal.note)
	}
	if front := r.s.opened(r.name); err == nil && front != nil {
		front.present(view)
	}
	return err
}

// about says for people of what the mirror is one.
func (r *receiver) about() string {
	if r.opts.Where == "" {
		return r.goal.Origin
	}
	return r.goal.Origin + ", from " + strings.Join(strings.Fields(r.opts.Where), " ")
}
