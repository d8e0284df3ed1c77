package disposal

// A numbered block can go although some of its values stay, if the vault copies those first (docs/format.md §52.4). Each
// copy is a file, so that is done only when it frees enough.

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
)

const (
	// maxSurvivors bounds the values that are moved out of one block. Writes wait while their copies are admitted.
	maxSurvivors = 4096
	// maxForcedSurvivors replaces it if a value must go. No more fit into the fact of a disposal.
	maxForcedSurvivors = (retain.MaxFact - disposalSize) / retain.MovedSize
	// fileOverhead is the disk space that a copy takes besides its value: its record, its table, and half a page or more.
	fileOverhead = 4096
	// A move copies at most this many bytes for each that it frees. So a block that stays is about four fifths alive.
	copiedPerFreed = 4
	// A transaction takes no more blocks once it moves this many values or bytes.
	batchValues, batchBytes = 512, 128 << 20
	// disposalSize bounds a disposal without its list of survivors, in bytes.
	disposalSize = 200
)

var movesAdvice = notice.Disposal.Of(`some blocks stay only for values that could be moved; "`, notice.Run("graven policy set --moves"), `" allows that`)

// survivors are the values that keep a block. A survey has them for all blocks, so each takes only four bytes.
type survivors struct {
	prefixes []uint32 // of their ids, sorted; incomplete if there are more than maxForcedSurvivors
	// count and bytes leave out those that only a later record keeps, until [survey.measure] has run.
	count, bytes uint64
	dropped      bool // prefixes was given up, because no move pays
}

func (v *survivors) add(id record.ID) {
	prefix := binary.BigEndian.Uint32(id[:])
	if i, has := slices.BinarySearch(v.prefixes, prefix); !has && len(v.prefixes) <= maxForcedSurvivors {
		v.prefixes = slices.Insert(v.prefixes, i, prefix)
	}
}

func (v *survivors) weigh(size uint64) { v.count, v.bytes = v.count+1, v.bytes+size }

// space returns the bytes that the copies take on a disk.
func (v *survivors) space() uint64 { return v.bytes + v.count*fileOverhead }

func (v *survivors) moved() retain.Moved {
	ids := make([]record.ID, len(v.prefixes))
	for i, prefix := range v.prefixes {
		binary.BigEndian.PutUint32(ids[i][:], prefix)
	}
	return retain.MovedOf(ids...)
}

// survivorLimit returns how many survivors fit the fact of a disposal.
func (s *survey) survivorLimit() int {
	return (int(min(retain.MaxFact, s.view.Ledger().Genesis.ValueLimit)) - disposalSize) / retain.MovedSize
}

// pays reports whether a block's survivors fit a disposal, and whether moving them frees enough.
func (s *survey) pays(b *surveyed) bool {
	live := &b.survivors
	if len(live.prefixes) > s.survivorLimit() {
		return false
	}
	// The name that hides a stand-in is an empty value in the stand-in's class, and must not keep what has expired there.
	if b.forced || live.count > 0 && live.bytes == 0 && b.report.Class != s.view.Ledger().Genesis.Class {
		return live.count < b.report.Values
	}
	dead := b.report.Bytes - live.bytes
	return len(live.prefixes) <= maxSurvivors && dead > live.count*fileOverhead && dead*copiedPerFreed >= live.bytes
}

// planMoves takes those of the kept blocks into the plan that can go by moving their survivors.
func (d *run) planMoves(ctx context.Context, p *plan) error {
	var moving []*surveyed
	for _, b := range p.kept {
		can, err := p.prepareMove(ctx, d.vault, b)
		if err != nil {
			return err
		}
		if can && !p.mayMove() {
			d.report.Shred.Warnings = append(d.report.Shred.Warnings, movesAdvice)
			return nil
		}
		if can {
			moving = append(moving, b)
		}
	}
	moving, err := p.allowed(moving, func(*surveyed, retention.KeptBecause, string) {})
	if err != nil || len(moving) == 0 {
		return err
	}
	for _, b := range moving {
		b.moving, b.places, b.shown, b.readable = true, nil, nil, false
		b.report.Because, b.report.Text, b.report.Rules, b.report.Moved = "", notice.Notice{}, nil, b.survivors.count
		b.report.Due = b.report.Values - b.report.Moved
	}
	p.kept = slices.DeleteFunc(p.kept, func(b *surveyed) bool { return b.moving })
	p.free = append(p.free, moving...)
	return p.recount(ctx, moving)
}

// prepareMove gives a block the disposal that moves its survivors, and reports whether that should be done.
func (s *survey) prepareMove(ctx context.Context, v *vault.Vault, b *surveyed) (bool, error) {
	if b.report.Number == nil || b.survivors.dropped || !s.pays(b) {
		if b.forced && b.report.Values-b.report.Due > uint64(s.survivorLimit()) {
			b.report.Text = notice.Sprintf("its other values must stay, and at most %d can be moved out of one block", s.survivorLimit())
		}
		return false, nil
	}
	for _, id := range b.pruned {
		if s.couldBeFact(b, id) {
			b.survivors.add(id)
		}
	}
	live, err := s.measure(ctx, b)
	if err != nil || !s.pays(b) {
		return false, err
	}
	if len(live) > 0 && s.view.Ledger().Blocks.Where(b.Block.ID) == block.Evicted {
		b.report.Text = notice.Sprintf(`%s; they cannot be moved while the block is evicted; outside a cluster, run "%s" to free it`, b.report.Text, notice.Run("graven recall"))
		return false, nil
	}
	err = s.complete(b)
	for i := 0; err == nil && i < len(live); i++ { // so that a dry run foresees damage
		_, err = v.ReadSurvivor(retain.Survivor{Class: b.report.Class, ID: live[i]})
	}
	if cannotCopy(err) || changed(err) {
		if b.report.Text = notice.Of(notMoved(err)); errors.Is(err, base.ErrDamaged) {
			b.damage = err
		}
		return false, nil
	}
	return err == nil, err
}

// measure completes the survivors of a block from its records, and returns those that it holds. These records may also
// repeat values of other blocks. The disposal lists them too, or it would name them.
func (s *survey) measure(ctx context.Context, b *surveyed) (live []record.ID, err error) {
	l := s.view.Ledger()
	sizes := map[record.ID]uint64{}
	whole := retain.Target{Disposal: retain.Disposal{From: b.From, To: b.To}, Block: record.Block{Class: b.report.Class, Number: b.report.Number}}
	for u, err := range whole.Values(s.view.Facts(), l.Genesis.Class) {
		if err = errors.Join(err, ctx.Err()); err != nil {
			return nil, err
		}
		switch number, _, err := l.Blocks.BlockOf(u.Class, u.Op.Value); {
		case err != nil:
			return nil, l.Damaged(err)
		case number == *b.report.Number:
			sizes[u.Op.Value] = u.Op.Size
		default:
			b.survivors.add(u.Op.Value)
		}
	}
	b.Moved, b.survivors.count, b.survivors.bytes = b.survivors.moved(), 0, 0
	for id, size := range sizes {
		if b.Moves(id) {
			b.survivors.weigh(size)
			b.footprint.copies += copySpace(b.report.Class, size)
			live = append(live, id)
		}
	}
	if b.foreseen {
		b.survivors.weigh(s.noteSize)
		b.footprint.copies += copySpace(b.report.Class, s.noteSize)
	}
	return live, nil
}

// recount counts what goes with the moving blocks. A version that is due stays if another one keeps its bytes.
func (s *survey) recount(ctx context.Context, moving []*surveyed) error {
	return s.eachMention(ctx, moving, func(b *surveyed, _ int64, u retain.Use) error {
		if b.Moves(u.Op.Value) {
			return nil
		}
		standing, err := s.standingOf(u)
		if err != nil {
			return err
		}
		return s.count(b, u, &standing)
	})
}

// foreseeFullDisk warns in a dry run of the first move that the free space, and what goes before it, do not cover.
func (d *run) foreseeFullDisk() {
	disk, knows := fsx.As[fsx.Sizer](d.vault.Ledger().Host.Disk)
	if !knows {
		return
	}
	total, free := disk.Space()
	blocks := slices.SortedStableFunc(slices.Values(d.gone), byBytesToMove)
	for i, b := range blocks {
		need := int64(b.survivors.space())
		if total > 0 && need > free {
			d.report.Shred.Warnings = append(d.report.Shred.Warnings, notice.Disposal.Sprintf("the disk is almost full, so %d of these blocks may stay, "+
				"unless a server's headroom has space for their live values; free %d MiB more to be sure", len(blocks)-i, (need-free)>>20+1))
			return
		}
		free += int64(b.report.Bytes) - need
	}
}

func byBytesToMove(a, b *surveyed) int { return cmp.Compare(a.survivors.bytes, b.survivors.bytes) }

// cannotCopy reports whether an error may concern only the move of one block.
func cannotCopy(err error) bool {
	return errors.Is(err, base.ErrFull) || errors.Is(err, base.ErrDamaged) || errors.Is(err, base.ErrUnavailable)
}

func notMoved(err error) string {
	return fmt.Sprintf("the values that must stay could not be moved: %v", err)
}

// moveAll disposes of the blocks with survivors. Those with the fewest bytes to copy go first, and each transaction has
// the space of the earlier ones.
func (d *run) moveAll(p *plan, s step[*surveyed], blocks []*surveyed) error {
	slices.SortStableFunc(blocks, byBytesToMove)
	var values, bytes uint64
	first := 0
	for i, b := range blocks {
		values, bytes = values+b.survivors.count, bytes+b.survivors.bytes
		if values < batchValues && bytes < batchBytes && i < len(blocks)-1 {
			continue
		}
		if err := d.move(p, s, blocks[first:i+1]); err != nil {
			return err
		}
		first, values, bytes = i+1, 0, 0
	}
	return nil
}

// move disposes of some blocks together, or else one by one. A block whose copies cannot be made drops out of the plan.
func (d *run) move(p *plan, s step[*surveyed], blocks []*surveyed) error {
	err := d.vault.FreeDisposed()
	if err == nil {
		err = s.run(blocks)
	}
	if !cannotCopy(err) || errors.Is(err, base.ErrUnknown) || errors.Is(err, base.ErrPoisoned) {
		return err
	}
	if len(blocks) == 1 {
		if errors.Is(err, base.ErrFull) {
			err = fmt.Errorf("they need %d MiB of free disk space: %w", blocks[0].survivors.space()>>20+1, err)
		}
		p.drop(blocks[0], retention.KeptShared, notMoved(err))
		return nil
	}
	for i, b := range blocks {
		if settled := b.report.Seq != 0 || b.report.Because != ""; settled {
			continue
		}
		if err := d.move(p, s, blocks[i:i+1]); err != nil {
			return err
		}
	}
	return nil
}
