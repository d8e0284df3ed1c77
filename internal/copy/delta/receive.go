package delta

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

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/logscan"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/errreason"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// Mirror is a name in a store under which a vault from elsewhere is kept, or will be. It is a
// [Target]. Its methods may be called concurrently; calls for one name take turns.
//
// Readers get the mirror by [store.Store.Vault], also while it is filled, and see it at its published
// checkpoint. It stays open for the next delta until [store.Store.Release].
type Mirror struct {
	s    *store.Store
	name string
	opts Options
}

// NewMirror names one. That need not be what the vault is called at its source.
func NewMirror(s *store.Store, name string, o Options) *Mirror { return &Mirror{s, name, o} }

func (m *Mirror) spoolName() string { return vaultdir.SpoolsName + "/" + m.name }

// turn keeps other syncs of this name waiting, and no reader.
func (m *Mirror) turn(ctx context.Context) (end func(), err error) {
	if m.s.Options().ReadOnly {
		return nil, fmt.Errorf("store: %w", base.ErrReadOnly)
	}
	if err := base.CheckName(m.name); err != nil {
		return nil, err
	}
	return m.s.ClaimWithin(ctx, m.spoolName())
}

// with has something done to the mirror, which is nil if it is not there yet. It is never called
// to wait for a line: who wants to open the mirror waits meanwhile.
func (m *Mirror) with(do func(v *vault.Vault) error) error {
	end, err := m.s.Claim(m.name)
	if err != nil {
		return err
	}
	defer end()
	v, err := m.s.Following(m.name)
	switch {
	case errors.Is(err, base.ErrNoVault):
		return do(nil)
	case errors.Is(err, base.ErrVaultExists):
		return err
	case err != nil:
		return fmt.Errorf("the mirror: %w", err)
	}
	if err = v.Writable(); err == nil {
		err = do(v)
	}
	if v.Writable() != nil || v.Ledger().StateCondemned() {
		m.s.LetGo(m.name) // the next open recovers, and builds the state again
	}
	return err
}

// Position says what the mirror has. [base.ErrVaultExists]: the vault of that name is no mirror.
func (m *Mirror) Position(ctx context.Context) (p Position, err error) {
	end, err := m.turn(ctx)
	if err != nil {
		return p, err
	}
	defer end()
	if err := m.with(func(v *vault.Vault) error {
		if v != nil {
			p = position(v)
		}
		return ctx.Err()
	}); err != nil {
		return p, err
	}
	f, err := m.s.Dir().Open(m.spoolName())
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
func position(v *vault.Vault) Position {
	p := Position{Size: v.Ledger().Tip.Next, Root: v.Ledger().Tip.Tree.Root(), vault: v.Ledger().Genesis.Vault, tails: map[string]blockPlace{}}
	if note, err := vaultdir.ReadNote(v.Ledger().Dir); err == nil {
		p.shown = xxhash.Sum64(note)
	}
	if g := goalIn(v.Ledger().Dir, vaultdir.IncomingFile); g.Size > p.Size {
		p.goalSize, p.goalRoot = g.Size, g.Root
	}
	for _, class := range v.Ledger().Blocks.Classes() {
		number, offset, _ := v.Ledger().Blocks.Tail(class)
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
	text, err := dir.ReadFile(name, vaultdir.MaxCheckpoint)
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
// does not end a read of delta that blocks, for which [store.Store.Close] waits too.
//
// [base.ErrInterrupted]: see there. [*base.ForkError]: none of the two histories extends the other.
// [base.ErrLost]: the source has less than the mirror; it was put back to an older state, or is a mirror
// that is behind. [base.ErrConflict]: it is another vault. [base.ErrOtherKey]: its log has not the key that
// the options or the mirror say. [base.ErrInvalid]: it is no delta. [base.ErrDamaged]: the delta, or the mirror.
func (m *Mirror) ReadDelta(ctx context.Context, delta io.Reader) (Report, error) {
	r := &receiver{Mirror: m, report: Report{Vault: m.name}}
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
	if r.spool.file, err = m.s.Dir().Append(m.spoolName(), true); err != nil {
		return r.report, base.MarkFull(err)
	}
	err = base.MarkFull(errors.Join(r.run(ctx), r.spool.file.Close()))
	if err == nil || ctx.Err() == nil && !errors.Is(err, base.ErrInterrupted) && !errors.Is(err, base.ErrClosed) {
		err = errors.Join(err, m.s.Dir().Discard(m.spoolName())) // it would be refused again
	}
	return r.report, err
}

// receiver is one delta under way.
type receiver struct {
	*Mirror
	envelope envelope
	spool    spool
	report   Report
	scan     *logscan.Scanner // of the delta's records; it is behind the mirror if the delta is an old one
	goal     goal
	noted    bool // goal is in the mirror's folder
}

// movedOn is the error of a delta that was made for another position.
func (r *receiver) movedOn() error {
	return errreason.DeltaMismatch.Errorf("%w: the delta was created for a mirror with %d records and does not match this mirror, which now has %d", base.ErrInterrupted, r.envelope.from, r.report.Size)
}

// on is with, for a mirror that must be there by now.
func (r *receiver) on(do func(v *vault.Vault) error) error {
	return r.with(func(v *vault.Vault) error {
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
func (r *receiver) begin(v *vault.Vault) error {
	e := r.envelope
	if v != nil {
		r.report.From, r.report.Size = v.Ledger().Tip.Next, v.Ledger().Tip.Next
		if r.goal, r.noted = goalIn(v.Ledger().Dir, vaultdir.IncomingFile), true; e.goal == v.Shown() {
			r.goal = goalIn(v.Ledger().Dir, "checkpoint")
		}
	}
	kept, err := r.spool.file.Size()
	if err != nil {
		return err
	}
	if size := r.report.Size; e.from > size || e.goal > 0 && e.goal != r.goal.Size || e.skip > uint64(kept) || e.from < size && (e.skip > 0 || e.to < size) {
		return r.movedOn()
	}
	if r.scan = logscan.NewScanner(); e.from > 0 {
		if r.scan, err = scannerBehind(v, e.from); err != nil {
			return err
		}
	}
	r.spool.size = int64(e.skip)
	return r.spool.file.Truncate(r.spool.size)
}

// scannerBehind is a scanner for the lines behind a commit of the vault.
func scannerBehind(v *vault.Vault, size uint64) (*logscan.Scanner, error) {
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
		return nil, fmt.Errorf("%w: the delta begins after record %d, which is not the end of a group in the mirror", base.ErrInvalid, size-1)
	}
	tree, err := merkle.ReadTree(size, v.View().Hashes())
	return logscan.Resume(v.Ledger().Genesis, logscan.PositionAfter(rec.Frame(), c, merkle.LeafHash(line), tree)), v.Ledger().Damaged(err)
}

// reach applies the stretches up to the goal, and publishes that.
func (r *receiver) reach(ctx context.Context) error {
	for r.scan.Next < r.goal.Size {
		t, err := r.readStretch()
		if err != nil {
			return err
		}
		if err := r.on(func(v *vault.Vault) error { return r.apply(ctx, v, t) }); err != nil {
			return err
		}
		if err := r.spool.clear(); err != nil {
			return err
		}
	}
	var view *ledger.View
	var shown uint64
	var unconfirmed error
	if err := r.on(func(v *vault.Vault) error {
		view, shown, unconfirmed = v.View(), v.Shown(), v.Ledger().ConfirmDisposals()
		return nil
	}); err != nil {
		return err
	}
	if unconfirmed != nil && r.goal.Size < r.envelope.to {
		return nil // the records that confirm them may come with the next goal
	} else if unconfirmed != nil {
		return fmt.Errorf("the source has left out values without a record that disposes of them: %w", unconfirmed)
	}
	if err := view.HoldsLarge(ctx, shown, r.goal.Size); err != nil { // it may take long, and keeps no reader waiting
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
	first := r.scan.Next
	groups, err := r.scan.Groups(lines)
	if err != nil || len(groups) == 0 {
		return nil, fmt.Errorf("the delta: %w", cmp.Or(err, fmt.Errorf("%w: a section of the delta has no records", base.ErrDamaged)))
	}
	if err := merkle.VerifyConsistency(r.scan.Next, r.goal.Size, r.scan.Tree.Root(), r.goal.Root, path); err != nil {
		return nil, fmt.Errorf("%w: records %d to %d of the delta are not in the tree of the checkpoint of size %d: %w", base.ErrDamaged, first, r.scan.Next-1, r.goal.Size, err)
	}
	if r.scan.Lacks != nil {
		return nil, fmt.Errorf("%w: the source uses %s", base.ErrUnsupported, strings.Join(r.scan.Lacks, ", "))
	}
	return r.spool.rest(groups, r.envelope.stubs)
}

// apply makes the groups of a stretch durable that the mirror lacks.
func (r *receiver) apply(ctx context.Context, v *vault.Vault, t *stretch) error {
	if err := t.offerStubs(v); err != nil {
		return err
	}
	groups := t.groups
	for ; len(groups) > 0 && groups[0].First < v.Ledger().Tip.Next; groups = groups[1:] {
		if after := &groups[0].After; after.Next >= v.Ledger().Tip.Next && after.Prev != v.Ledger().Tip.Prev {
			return fmt.Errorf("%w: the source has signed records that differ from the mirror's first %d; sync again from the mirror's current position to get the evidence", base.ErrFork, v.Ledger().Tip.Next)
		}
	}
	if err := t.prepare(ctx, v.Ledger(), groups); err != nil {
		return err
	}
	for len(groups) > 0 {
		if groups[0].First != v.Ledger().Tip.Next {
			return r.movedOn()
		}
		if err := errors.Join(ctx.Err(), r.noteGoal(v)); err != nil {
			return err
		}
		n, move, err := v.Follow(ctx, groups, t)
		if err != nil {
			return err
		}
		groups = groups[n:]
		r.count(v.Ledger().Tip.Next, move)
	}
	return nil
}

// count notes that the mirror has grown to a size.
func (r *receiver) count(size uint64, m vault.Moved) {
	p := &r.report
	p.Size, p.Records, p.Artifacts, p.Bytes = size, size-p.From, p.Artifacts+m.Artifacts, p.Bytes+m.Bytes
	if r.opts.Progress != nil {
		r.opts.Progress(p.Bytes, int64(float64(p.Bytes)*float64(r.envelope.to-p.From)/float64(p.Records)))
	}
}

// noteGoal keeps the goal before a record of it enters the mirror: the next delta goes on to it,
// and if the source is another one by then it is the evidence.
func (r *receiver) noteGoal(v *vault.Vault) (err error) {
	if r.noted {
		return nil
	}
	if old := goalIn(v.Ledger().Dir, vaultdir.IncomingFile); old.Size > v.Ledger().Tip.Next && old.Checkpoint != r.goal.Checkpoint {
		err = vaultdir.SetAside(v.Ledger().Dir, formerGoal, old.note)
	}
	if err == nil {
		err = v.Ledger().Dir.Replace(vaultdir.IncomingFile, r.goal.note)
	}
	if r.noted = err == nil; !r.noted {
		return v.Behind("saving the source's checkpoint", err)
	}
	return nil
}

// show publishes the goal, which the mirror has reached.
func (r *receiver) show(v *vault.Vault) error {
	if v.Ledger().Tip.Next > r.goal.Size {
		return nil // an old delta, which goes on to another one
	}
	view, err := v.ViewUnder(r.goal.note)
	if err != nil {
		return err
	}
	if err := view.Authority().IsKnownBy(r.opts.keyFor(view.Head().Origin)); err != nil {
		if r.goal.Size < r.envelope.to {
			return nil // the key may be a later one, which the offer behind this goal has to show
		}
		return fmt.Errorf("the source: %w", err)
	}
	if err := r.extendsFormerGoals(v); err != nil {
		return err
	}
	r.report.VKey = view.Authority().Vkeys[0]
	if v.Shown() == r.goal.Size && bytes.Equal(goalIn(v.Ledger().Dir, "checkpoint").note, r.goal.note) {
		err = v.Announce(view.Authority()) // a crash may have come between
	} else if err = vaultdir.ReplaceIfOther(v.Ledger().Dir, vaultdir.MirrorFile, []byte(r.about()+"\n")); err == nil {
		err = v.Show(r.goal.Checkpoint, r.goal.note)
	}
	if front := r.s.Opened(r.name); err == nil && front != nil {
		front.Present(view)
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
