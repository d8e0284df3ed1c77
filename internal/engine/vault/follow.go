package vault

import (
	"context"
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/damage"
	"graven/internal/engine/ledger"
	"graven/internal/engine/logscan"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/storage/journal"
)

// follower applies groups that were written elsewhere, to a mirror or to a replica, each
// as the committer and persist did there: the same functions, in the same order, so that
// the same bytes come out.
type follower struct {
	v    *Vault
	from Origin
	move Moved
}

// Origin is where the groups of a follower come from: the source of a mirror, or the
// leader of a cluster.
type Origin interface {
	// Artifact returns the bytes of one that a group mentions.
	Artifact(id record.ID) ([]byte, error)
	// ChunkBlock opens the file of a chunk block.
	ChunkBlock(rec record.Block) (fsx.File, error)
	// BlockEnded reports whether the block of that class and number takes no more there, and
	// has so many artifacts.
	BlockEnded(class string, number, count uint64) bool
	// Place says where a record lies, for errors.
	Place(seq uint64) (journal.Pos, error)
}

// preparing is an [Origin] that may have parsed and hashed records ahead.
type preparing interface {
	// Prepared returns the records of a group without its commit, or nil.
	Prepared(*logscan.Group) []*ledger.Prepared
}

// prepared returns record i of a group, ready to be applied.
func (f *follower) prepared(in *logscan.Group, i int) *ledger.Prepared {
	if from, ok := f.from.(preparing); ok {
		if records := from.Prepared(in); records != nil {
			return records[i]
		}
	}
	return f.v.ledger.Prepare(in.First+uint64(i), in.Line(i))
}

// Moved counts what came over.
type Moved struct {
	Artifacts uint64 // values, documents, op lines; chunk blocks count with all of theirs
	Bytes     int64  // of lines and artifacts
}

// apply makes the first of some groups durable, and with the same sync those behind it up to a
// border at which more happens than that the next one begins. It returns how many they are. Only a
// mirror may be given several. An error leaves the vault as it was before them, or poisoned; the
// follower is of no more use then.
func (f *follower) apply(ctx context.Context, groups ...*logscan.Group) (n int, err error) {
	v := f.v
	defer v.ledger.Arriving.Clear()
	v.snapshots.follow(groups[0])
	g := v.committer.NewGroup()
	g.decided = groups[0].Decided
	e := &arrivals{f: f, g: g}
	txs := v.ledger.Recent.Transactions()
	err = f.blocks(ctx, g, groups[0])
	for ; err == nil && (n == 0 || n < len(groups) && e.joins(groups[n])); n++ {
		err = f.records(g, e, groups[n])
	}
	g.txs = v.ledger.Recent.Transactions() - txs
	if v.following {
		g.joined = n
	}
	if err == nil {
		err = v.committer.persist(g)
	}
	if err != nil {
		f.giveBack(g)
		v.committer.revert(g)
		err = v.ledger.DamagedIn(damage.Source{}, err) // the damaged bytes may be the sender's
		return 0, fmt.Errorf("records %d to %d: %w", groups[0].First, groups[max(n, 1)-1].After.Next-1, err)
	}
	v.committer.forgetPending(g)
	f.move.Bytes += int64(len(g.lines))
	return n, nil
}

// joins reports whether the next group may become durable with those before it: no run, log file
// or block ends between them, so that log and blocks, and a recovery, may take them for one.
func (e *arrivals) joins(next *logscan.Group) bool {
	v, g := e.f.v, e.g
	if g.ended != nil || len(next.Blocks)+len(g.admits)+len(g.seals) > 0 || v.ledger.Journal.Fills(len(g.lines), g.records) {
		return false
	}
	if v.ledger.Tip.Policy.Retains() && retain.ReadsBack(next.Lines) {
		return false
	}
	for _, class := range g.classes {
		number, offset, count := v.ledger.Blocks.Tail(class)
		more := len(g.artifacts[class])
		if uint64(offset)+uint64(block.SectionBound(more, e.bytes)) >= v.ledger.Genesis.BlockBytes || e.f.from.BlockEnded(class, number, uint64(count+more)) {
			return false
		}
	}
	return true
}

// blocks does what the block records of a group tell: chunk blocks come over as whole
// files, and a numbered block must be one that the mirror has sealed in the same way.
func (f *follower) blocks(ctx context.Context, g *group, in *logscan.Group) error {
	for _, rec := range in.Blocks {
		if err := ctx.Err(); err != nil {
			return err
		}
		if rec.Number != nil {
			if err := f.sealed(g, rec); err != nil {
				return err
			}
			continue
		}
		if f.v.ledger.Blocks.Admitted(rec.ID) {
			continue // recorded twice; the second one moves nothing
		}
		if err := f.receive(rec); err != nil {
			return err
		}
		f.v.committer.pending[artifactKey{"", rec.ID}] = struct{}{}
		g.admits = append(g.admits, rec)
	}
	return nil
}

// receive copies a chunk block, unless it was brought here ahead of its group.
func (f *follower) receive(rec record.Block) error {
	if here, err := f.v.ledger.Blocks.Waits(rec); here || err != nil {
		return err
	}
	file, err := f.from.ChunkBlock(rec)
	if err != nil {
		return err
	}
	up, err := f.v.ledger.Blocks.Receive(rec, file)
	err = errors.Join(err, file.Close())
	if errors.Is(err, fsx.ErrNoSpace) {
		return fmt.Errorf("vault %q: %w: copying a block: %w", f.v.ledger.Name, base.ErrFull, err)
	}
	if err != nil || up.Known { // of a disposed block only the stub has come
		return base.WrapDamage(err)
	}
	f.move.Artifacts += rec.Count
	f.move.Bytes += int64(rec.Size)
	return nil
}

// giveBack lets go of the chunk blocks of a group that was refused. The next open
// removes what is left.
func (f *follower) giveBack(g *group) {
	if f.v.poison.Load() != nil {
		return // nobody knows whether the group is durable
	}
	for _, rec := range g.admits {
		f.v.ledger.Blocks.DropUpload(block.Uploaded{Block: rec})
	}
}

// advance ends the mirror's block of a class where the source has ended the same one
// before it was full, as for a snapshot. That the source tells the truth of it the hash
// in the block's record shows.
func (f *follower) advance(class string) {
	number, _, count := f.v.ledger.Blocks.Tail(class)
	if f.from.BlockEnded(class, number, uint64(count)) {
		f.v.ledger.Blocks.Advance(class)
	}
}

// sealed finds the block that a record says is sealed among those that the mirror has
// sealed. They end where the source's did, after the same group.
func (f *follower) sealed(g *group, rec record.Block) error {
	v := f.v
	seal, ok := v.publisher.takeSeal(rec)
	if !ok {
		f.advance(rec.Class)
		if err := v.publisher.Settle(); err != nil { // which seals what has ended
			return err
		}
		seal, ok = v.publisher.takeSeal(rec)
	}
	if !ok {
		var err error
		if seal, err = f.sealPart(rec); err != nil {
			return err
		}
	}
	g.seals = append(g.seals, seal)
	if seal.ID != rec.ID || seal.Size != rec.Size || seal.Count != rec.Count {
		return fmt.Errorf("%w: the log says that block %d of class %s is sealed as %v with %d artifacts, the mirror has sealed %v with %d%s",
			base.ErrDamaged, *rec.Number, rec.Class, rec.ID, rec.Count, seal.ID, seal.Count, orAnew)
	}
	return nil
}

const orAnew = "; check the mirror, and if it is intact, move its directory away and sync into a new one"

// sealPart seals as many artifacts of the mirror's block as the record says: the source
// has ended it where the mirror could not know, as an earlier mirror beside an earlier
// program, and what stands behind becomes the first of the next block. That happens
// when the record is published, so that readers find the one or the other; if a block
// is in question that takes the rest of one before, there is no such time, and the
// rest moves now.
func (f *follower) sealPart(rec record.Block) (record.Block, error) {
	v := f.v
	if err := v.publisher.sealable(); err != nil {
		return record.Block{}, fmt.Errorf("the mirror: %w", err)
	}
	if err := v.publisher.dropSealed(base.NoLimit); err != nil {
		return record.Block{}, v.publisher.behind("finishing a sealed block", err)
	}
	number, _, count := v.ledger.Blocks.Tail(rec.Class)
	if number != *rec.Number || uint64(count) < rec.Count {
		return record.Block{}, fmt.Errorf("%w: the log says that block %d of class %s is sealed with %d artifacts, the mirror has not sealed it, and its block %d has %d so far%s",
			base.ErrDamaged, *rec.Number, rec.Class, rec.Count, number, count, orAnew)
	}
	return v.ledger.Blocks.Seal(rec.Class, number, int(rec.Count))
}

// takeSeal takes a block out of those that wait for their record.
func (p *publisher) takeSeal(rec record.Block) (record.Block, bool) {
	p.sealsMu.Lock()
	defer p.sealsMu.Unlock()
	for i, b := range p.seals {
		if b.Class == rec.Class && *b.Number == *rec.Number {
			p.seals = append(p.seals[:i:i], p.seals[i+1:]...)
			return b, true
		}
	}
	return record.Block{}, false
}

// records applies the records of a group to index and state, and makes it what
// persist takes.
func (f *follower) records(g *group, e *arrivals, in *logscan.Group) error {
	v := f.v
	r := &ledger.Replayer{Ledger: v.ledger, Order: e, Edit: g.edit, Touched: &g.touched, Place: f.from.Place}
	r.RootBefore = func(seq uint64) merkle.Hash {
		tree := v.ledger.Tip.Tree
		for _, leaf := range in.Leaves[:seq-in.First] {
			tree.Append(leaf)
		}
		return tree.Root()
	}
	last, authority := len(in.Ends)-1, v.ledger.Tip.Authority
	for i := range last {
		if err := r.Apply(f.prepared(in, i)); err != nil {
			return err
		}
		if err := v.ledger.Newer(); err != nil { // before the next record is judged by old rules
			return err
		}
	}
	if v.following && e.lacks != nil {
		return e.lacks
	}
	if g.records == 0 {
		g.lines, g.leaves = in.Lines, in.Leaves
	} else { // its lines stand right behind those, see scanner.groups
		g.lines, g.leaves = g.lines[:len(g.lines)+len(in.Lines)], append(g.leaves, in.Leaves...)
	}
	g.records, g.commit = g.records+len(in.Ends), in.Line(last)
	v.ledger.Tip.State = g.edit.Map()
	if got := v.ledger.Tip.State.Root(); got != in.State {
		return fmt.Errorf("%w: the records give state root %v, but the commit line says %v", base.ErrDamaged, got, in.State)
	}
	if next := v.ledger.Tip.Authority; !v.following && next != authority && next.Lacks == "" {
		if err := v.replica.followAuthority(authority); err != nil {
			return err
		}
	}
	v.ledger.Tip.Position = in.After
	v.ledger.Tip.Run.Records++ // the commit line
	g.ended = v.ledger.EndRun(v.ledger.Tip.Next, v.ledger.Tip.Prev)
	g.after, g.edit = v.ledger.Tip, v.ledger.Tip.State.Edit()
	if err := v.Writable(); err != nil {
		return err
	}
	for _, class := range g.classes {
		f.advance(class)
	}
	return nil
}

// arrivals lets the artifacts of one group enter the mirror's blocks at their first
// mention, as the committer does.
type arrivals struct {
	f     *follower
	g     *group
	bytes int   // of those that have entered
	lacks error // why one has not; a replay passes over that where a block is lost
}

// Mention implements [entering].
func (e *arrivals) Mention(class string, id record.ID) error {
	v := e.f.v
	if _, ok := v.committer.pending[artifactKey{class, id}]; ok {
		return nil
	}
	there, err := v.ledger.Blocks.Mentioned(class, id)
	if there || err != nil {
		return err
	}
	b, err := e.f.from.Artifact(id)
	if err != nil {
		e.lacks = fmt.Errorf("the source: %w", err)
		return e.lacks
	}
	if class == vaultdir.ClassLog { // a replay reads no others
		v.ledger.Arriving.Store(id, b)
	}
	e.bytes += len(b)
	v.committer.mention(e.g, class, block.Artifact{ID: id, Bytes: b}, 0)
	e.f.move.Artifacts++
	e.f.move.Bytes += int64(len(b))
	return e.g.broken
}

// Admit implements [entering]; see follower.blocks.
func (e *arrivals) Admit(record.ID) {}

// Mark implements [entering]; persist takes it where the group has entered.
func (e *arrivals) Mark() block.Mark { return e.f.v.ledger.Blocks.Mark() }
