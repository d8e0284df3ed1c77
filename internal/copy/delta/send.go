package delta

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"

	"github.com/cespare/xxhash/v2"

	"graven/internal/engine/base"
	"graven/internal/engine/damage"
	"graven/internal/engine/ledger"
	"graven/internal/engine/logscan"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/flaw"
)

// vaultSource is an open vault as the [Source] of a sync.
type vaultSource struct{ vault *vault.Vault }

// SourceOf returns a vault as the source of a sync.
func SourceOf(v *vault.Vault) Source { return vaultSource{v} }

func (s vaultSource) WriteDelta(ctx context.Context, w io.Writer, at Position) error {
	return Write(ctx, s.vault, w, at)
}

// Write writes what a mirror at a position lacks of the vault's published checkpoint: log
// lines, the artifacts that they mention first, and proofs. A vault that is being written
// publishes first. Lines and artifacts are hashed again before they leave. It takes the memory of
// a megabyte or of one group, a few times, and may run beside everything else.
//
// A mirror that is no beginning of this log gets the checkpoint alone, as evidence, and the error
// is [base.ErrFork], [base.ErrLost] if it has more records, or [base.ErrConflict] if it is of another vault.
func Write(ctx context.Context, v *vault.Vault, w io.Writer, at Position) error {
	d := &sender{v: v}
	if err := d.readHead(); err != nil {
		return err
	}
	err := d.send(ctx, w, at)
	if errors.Is(err, errNotKept) {
		at.Kept = 0
		err = d.send(ctx, w, at)
	}
	return err
}

// sender is one delta under way.
type sender struct {
	v    *vault.Vault
	view *ledger.View
	head proof.Checkpoint // published
	note []byte

	out   *resumer
	tree  merkle.Tree           // of the records that the mirror has, or was sent
	tails map[string]blockPlace // behind the artifacts that it has, or was sent
	ahead [][]byte              // lines behind tree that were read already
}

// readHead reads the published checkpoint and holds it against the log.
func (d *sender) readHead() (err error) {
	v := d.v
	if v.Writable() == nil {
		if err := v.Publish(); err != nil {
			return err
		}
	}
	d.note, err = vaultdir.ReadNote(v.Ledger().Dir)
	d.view = v.View()
	if d.view.Authority().Lacks != "" {
		return fmt.Errorf("%w: %s", base.ErrUnsupported, d.view.Authority().Lacks)
	}
	if err == nil {
		d.head, err = d.view.Authority().Open(d.note)
	}
	if err != nil || d.head.Size > d.view.Size() { // it was replaced since the vault was opened, or the keys were
		if d.head, d.note = d.view.Head(), d.view.CosignedNote(); d.note == nil {
			d.note = d.view.Note()
		}
	}
	has, err := d.has(d.head.Size, d.head.Root)
	if err == nil && !has {
		err = fmt.Errorf("%w: the checkpoint says root %v at size %d, but the log has a different root", base.ErrDamaged, d.head.Root, d.head.Size)
	}
	return err
}

// has reports whether a tree is a beginning of the published log.
func (d *sender) has(size uint64, root merkle.Hash) (bool, error) {
	if size == 0 || size > d.head.Size {
		return size == 0, nil
	}
	own, err := d.v.Ledger().RootAt(size)
	return own == root, err
}

func (d *sender) send(ctx context.Context, w io.Writer, at Position) error {
	d.out = &resumer{w: w, envelope: envelope{from: at.Size, to: d.head.Size, skip: at.Kept}, sum: at.sum, skipped: xxhash.New()}
	extends, err := d.has(at.Size, at.Root)
	if err == nil {
		d.out.stubs, err = d.hasDisposed()
	}
	if err != nil {
		return err
	}
	if !extends {
		if err := d.offer(min(at.Size, d.head.Size), true); err != nil {
			return err
		}
		return cmp.Or(d.out.begin(), d.contradiction(at))
	}
	if d.tree, err = merkle.ReadTree(at.Size, d.view.Hashes()); err != nil {
		return d.v.Ledger().Damaged(err)
	}
	d.tails, d.ahead = map[string]blockPlace{}, nil
	maps.Copy(d.tails, at.tails)
	if at.Size == d.head.Size && at.shown == xxhash.Sum64(d.note) {
		at.goalSize, at.goalRoot = at.Size, at.Root // nothing is new
	}
	// To the mirror's own goal first: what it has kept was made for that, however the log has grown.
	known, err := d.has(at.goalSize, at.goalRoot)
	if err == nil && known && at.goalSize >= at.Size {
		d.out.goal = at.goalSize
		err = d.stretches(ctx, at.goalSize, at.goalRoot)
	}
	if err == nil && d.out.goal < d.head.Size {
		if err = d.offer(d.tree.Size(), d.view.Authority().Seq >= d.tree.Size()); err == nil {
			err = d.stretches(ctx, d.head.Size, d.head.Root)
		}
	}
	if err != nil {
		return err
	}
	return d.out.begin()
}

// contradiction says why a position is none of this log.
func (d *sender) contradiction(at Position) error {
	earlier := slices.DeleteFunc(d.view.Authority().Predecessors(), func(p record.Predecessor) bool { return p.Size >= at.Size })
	switch {
	case at.vault != d.v.Ledger().Genesis.Vault:
		return fmt.Errorf("%w: the mirror is a copy of vault %v, but the source is vault %v", base.ErrConflict, at.vault, d.v.Ledger().Genesis.Vault)
	case len(earlier) > 0: // a position has no origin, so only the mirror can tell this from a fork
		return fmt.Errorf("%w: the source does not have the mirror's %d records. It took a new origin after a loss: %v. Keep the mirror, and sync into a new store", base.ErrLost, at.Size, earlier[len(earlier)-1])
	case at.Size > d.head.Size:
		return fmt.Errorf("%w: the mirror reports %d records, but the source's checkpoint has size %d", base.ErrLost, at.Size, d.head.Size)
	}
	return fmt.Errorf("%w: the mirror reports that its %d records have root %v, but the source has a different root at that size", base.ErrFork, at.Size, at.Root)
}

// offer writes the checkpoint, and what the tree under it was at a size.
func (d *sender) offer(size uint64, withSuccession bool) error {
	p, err := grownFrom(d.view, size, goal{d.head, d.note})
	if err != nil {
		return err
	}
	var succession []byte
	if withSuccession {
		succession = d.view.Authority().Succession().Append(nil)
	}
	frames := checkpointFrame.append(successionFrame.append(nil, succession), d.note)
	_, err = d.out.Write(pathFrame.append(frames, append(p.Root[:], merkle.TileBytes(p.Path)...)))
	return err
}

// outgoing is a stretch that is being put together.
type outgoing struct {
	lines, ended, artifacts []byte
	blocks                  []record.Block
}

// stretches writes all records up to a goal.
func (d *sender) stretches(ctx context.Context, size uint64, root merkle.Hash) error {
	var s outgoing
	var frames []byte
	for d.tree.Size() < size {
		first := d.tree.Size()
		s = outgoing{lines: s.lines[:0], artifacts: s.artifacts[:0]}
		if err := errors.Join(ctx.Err(), d.gather(&s, size)); err != nil {
			if errors.Is(err, base.ErrDamaged) {
				d.locate(first)
			}
			return err
		}
		path, err := merkle.ConsistencyProof(d.tree.Size(), size, d.view.Hashes())
		if err != nil {
			return d.v.Ledger().Damaged(err)
		}
		if err := merkle.VerifyConsistency(d.tree.Size(), size, d.tree.Root(), root, path); err != nil {
			d.locate(first)
			return fmt.Errorf("%w: records %d to %d do not match the checkpoint: %w", base.ErrDamaged, first, d.tree.Size()-1, err)
		}
		frames = pathFrame.append(recordsFrame.append(frames[:0], s.lines), merkle.TileBytes(path))
		frames = artifactsFrame.append(endedFrame.append(frames, s.ended), s.artifacts)
		if _, err := d.out.Write(frames); err != nil {
			return err
		}
		for _, rec := range s.blocks {
			if err := d.block(rec); err != nil {
				return err
			}
		}
	}
	return nil
}

// locate reads the records of a failed stretch again. The view compares them with the tree, and records the first
// damaged one with its file and offset.
func (d *sender) locate(first uint64) {
	for seq := first; seq < d.tree.Size(); seq++ {
		if _, err := d.view.Record(seq); err != nil {
			return
		}
	}
}

// gather reads groups until the stretch is long enough, an eighth of a file of the WAL, or has a chunk
// block. The first group stands alone: a mirror's folder is made of it.
func (d *sender) gather(s *outgoing, size uint64) (err error) {
	for alone := d.tree.Size() == 0; d.tree.Size() < size; {
		seq := d.tree.Size()
		if len(d.ahead) == 0 {
			if d.ahead, err = d.v.Ledger().Journal.Lines(seq, min(size, seq+vault.AheadLines)); err != nil {
				return d.v.Ledger().Damaged(err)
			}
		}
		line := d.ahead[0]
		d.ahead = d.ahead[1:]
		d.tree.Append(merkle.LeafHash(line))
		s.lines = append(append(s.lines, line...), '\n')
		rec, err := record.Parse(line)
		if err != nil {
			return fmt.Errorf("%w: record %d: %w", base.ErrDamaged, seq, err)
		}
		if err := d.mentions(s, line, rec); err != nil {
			return fmt.Errorf("record %d: %w", seq, err)
		}
		if _, ends := rec.Body.(*record.Commit); ends && (alone || len(s.blocks) > 0 || int64(len(s.lines)+len(s.artifacts)) >= d.v.Ledger().Options.WALBytes/8) {
			break
		}
	}
	return nil
}

// mentions adds what a record names, in the order of docs/format.md §5.1.
func (d *sender) mentions(s *outgoing, line []byte, rec *record.Record) (err error) {
	if b, ok := rec.Body.(*record.Block); ok && (b.Number == nil || d.out.stubs) {
		s.blocks = append(s.blocks, *b)
	}
	var ops []record.Op
	tx, isTx := rec.Body.(*record.Tx)
	if isTx {
		ops = tx.Ops
	}
	if isTx && tx.Wide != nil {
		if ops, _, err = d.v.Ledger().OpsOf(line, rec.Seq, tx); err != nil {
			return err
		}
	}
	for m := range logscan.Mentions(rec.Body) {
		err = errors.Join(err, d.artifact(s, m.Class, m.ID))
	}
	if !isTx || err != nil {
		return err
	}
	for m := range logscan.ValueMentions(d.v.Ledger().Genesis, tx, ops) {
		if err := d.artifact(s, m.Class, m.ID); err != nil {
			return err
		}
	}
	return nil
}

// artifact adds one, unless the mirror has it by then.
func (d *sender) artifact(s *outgoing, class string, id record.ID) error {
	blocks := d.v.Ledger().Blocks
	ref, ok, err := blocks.Lookup(class, id)
	if err != nil {
		return d.v.Ledger().DamagedIn(damage.Source{By: "sync", Value: id}, err)
	}
	if !ok {
		err = flaw.Errorf("%w: artifact %v is not in any block of class %s", base.ErrDamaged, flaw.Value(id), class)
		d.v.ReportDamage(damage.Source{By: "sync"}, err)
		return err
	}
	number, offset := blocks.Start(class, ref)
	if (blockPlace{number, uint64(offset)}).before(d.tails[class]) {
		return nil
	}
	d.tails[class] = blockPlace{number, uint64(offset) + 1}
	if offset == 0 && number > 0 {
		if count, ok := blocks.EndedCount(class, number-1); ok {
			s.ended = append(s.ended, endedLine(vault.BlockNumber{Class: class, Number: number - 1}, count)...)
		}
	}
	b, err := blocks.Read(ref, id)
	if gone, is := errors.AsType[*block.Disposed](err); is {
		return d.disposedArtifact(s, id, gone)
	}
	s.artifacts = append(append(strconv.AppendInt(s.artifacts, int64(len(b)), 10), '\n'), b...)
	return d.v.Ledger().DamagedIn(damage.Source{By: "sync", Value: id}, err)
}

// errNotKept: the frames do not begin with what the mirror has kept. Nothing was written.
var errNotKept = errors.New("the partial delta that the mirror saved does not match this one")

// resumer writes the envelope, and the frames without those bytes that the mirror has kept. It
// writes nothing before it must, so an early error can still be the whole answer.
type resumer struct {
	envelope
	w       io.Writer
	sum     uint64 // of what the mirror has kept
	skipped *xxhash.Digest
	passed  uint64 // bytes in skipped
	begun   bool
}

func (r *resumer) Write(p []byte) (int, error) {
	n := int(min(uint64(len(p)), r.skip-r.passed))
	_, _ = r.skipped.Write(p[:n]) // it cannot fail
	if r.passed += uint64(n); n == len(p) {
		return n, nil
	}
	if err := r.begin(); err != nil {
		return 0, err
	}
	m, err := r.w.Write(p[n:])
	return n + m, err
}

// begin writes the envelope, once.
func (r *resumer) begin() error {
	if r.begun {
		return nil
	}
	if r.skip > 0 && (r.passed < r.skip || r.skipped.Sum64() != r.sum) {
		return errNotKept
	}
	r.begun = true
	_, err := io.WriteString(r.w, r.String())
	return err
}
