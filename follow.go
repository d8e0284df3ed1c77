package graven

import (
	"bytes"
	"context"
	"errors"
	"fmt"

	"graven/internal/block"
	"graven/internal/fsx"
	"graven/internal/journal"
	"graven/internal/wal"
	"graven/merkle"
	"graven/record"
)

// received is one group of a source: its lines were held against each other and are
// in the tree of the source's checkpoint.
type received struct {
	first  uint64 // seq of its first record
	lines  []byte // each with its newline
	ends   []int  // behind each line's newline, in lines
	leaves []merkle.Hash
	blocks []record.Block // of its block records, in order
	state  merkle.Hash    // root that its commit line states
	after  logPosition
	// decided is the group as a cluster's leader made it; nil in a sync.
	decided *wal.Group
}

func (g *received) sawLeaf(h merkle.Hash) { g.leaves = append(g.leaves, h) }

// line is record i of the group, without its newline.
func (g *received) line(i int) []byte {
	from := 0
	if i > 0 {
		from = g.ends[i-1]
	}
	return g.lines[from : g.ends[i]-1]
}

// groups cuts lines into groups, held against those before them. They share the lines' memory.
func (s *scanner) groups(lines []byte) (groups []*received, err error) {
	for len(lines) > 0 {
		g, end := &received{first: s.next}, 0
		s.leaf = g.sawLeaf
		for end == 0 || s.size != s.next {
			line, _, whole := bytes.Cut(lines[end:], []byte{'\n'})
			if !whole {
				return nil, fmt.Errorf("%w: the group that starts at record %d is incomplete", ErrDamaged, g.first)
			}
			if err := s.line(s.next, line, journal.Pos{}); err != nil {
				return nil, err
			}
			end += len(line) + 1
			g.ends = append(g.ends, end)
		}
		g.lines, lines = lines[:end], lines[end:]
		g.blocks, s.blocks = s.blocks, nil
		g.state, g.after = s.state, s.position()
		groups = append(groups, g)
	}
	return groups, nil
}

// follower applies groups that were written elsewhere, to a mirror or to a replica, each
// as the committer and persist did there: the same functions, in the same order, so that
// the same bytes come out.
type follower struct {
	v    *Vault
	from origin
	move moved
}

// origin is where the groups of a follower come from: the source of a mirror, or the
// leader of a cluster.
type origin interface {
	// artifact returns the bytes of one that a group mentions.
	artifact(id record.ID) ([]byte, error)
	// chunkBlock opens the file of a chunk block.
	chunkBlock(rec record.Block) (fsx.File, error)
	// blockEnded reports whether the block of that class and number takes no more there, and
	// has so many artifacts.
	blockEnded(class string, number, count uint64) bool
	// place says where a record lies, for errors.
	place(seq uint64) (journal.Pos, error)
}

// moved counts what came over.
type moved struct {
	artifacts uint64 // values, documents, op lines; chunk blocks count with all of theirs
	bytes     int64  // of lines and artifacts
}

// apply makes the first of some groups durable, and with the same sync those behind it up to a
// border at which more happens than that the next one begins. It returns how many they are. Only a
// mirror may be given several. An error leaves the vault as it was before them, or poisoned; the
// follower is of no more use then.
func (f *follower) apply(ctx context.Context, groups ...*received) (n int, err error) {
	v := f.v
	defer v.ledger.arriving.Clear()
	g := v.committer.newGroup()
	g.decided = groups[0].decided
	e := &arrivals{f: f, g: g}
	txs := v.ledger.recent.transactions()
	err = f.blocks(ctx, g, groups[0])
	for ; err == nil && (n == 0 || n < len(groups) && e.joins(groups[n])); n++ {
		err = f.records(g, e, groups[n])
	}
	g.txs = v.ledger.recent.transactions() - txs
	if v.following {
		g.joined = n
	}
	if err == nil {
		err = v.committer.persist(g)
	}
	if err != nil {
		f.giveBack(g)
		v.committer.revert(g)
		return 0, fmt.Errorf("records %d to %d: %w", groups[0].first, groups[max(n, 1)-1].after.next-1, v.ledger.damaged(err))
	}
	v.committer.forgetPending(g)
	f.move.bytes += int64(len(g.lines))
	return n, nil
}

// joins reports whether the next group may become durable with those before it: no run, log file
// or block ends between them, so that log and blocks, and a recovery, may take them for one.
func (e *arrivals) joins(next *received) bool {
	v, g := e.f.v, e.g
	if g.ended != nil || len(next.blocks)+len(g.admits)+len(g.seals) > 0 || v.ledger.journal.Fills(len(g.lines), g.records) {
		return false
	}
	for _, class := range g.classes {
		number, offset, count := v.ledger.blocks.Tail(class)
		more := len(g.artifacts[class])
		if uint64(offset)+uint64(block.SectionBound(more, e.bytes)) >= v.ledger.genesis.BlockBytes || e.f.from.blockEnded(class, number, uint64(count+more)) {
			return false
		}
	}
	return true
}

// blocks does what the block records of a group tell: chunk blocks come over as whole
// files, and a numbered block must be one that the mirror has sealed in the same way.
func (f *follower) blocks(ctx context.Context, g *group, in *received) error {
	for _, rec := range in.blocks {
		if err := ctx.Err(); err != nil {
			return err
		}
		if rec.Number != nil {
			if err := f.sealed(g, rec); err != nil {
				return err
			}
			continue
		}
		if f.v.ledger.blocks.Admitted(rec.ID) {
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
	if here, err := f.v.ledger.blocks.Waits(rec); here || err != nil {
		return err
	}
	file, err := f.from.chunkBlock(rec)
	if err != nil {
		return err
	}
	_, err = f.v.ledger.blocks.Receive(rec, file)
	err = errors.Join(err, file.Close())
	if errors.Is(err, fsx.ErrNoSpace) {
		return fmt.Errorf("vault %q: %w: copying a block: %w", f.v.ledger.name, ErrFull, err)
	}
	if err != nil {
		return wrapDamage(err)
	}
	f.move.artifacts += rec.Count
	f.move.bytes += int64(rec.Size)
	return nil
}

// giveBack lets go of the chunk blocks of a group that was refused. The next open
// removes what is left.
func (f *follower) giveBack(g *group) {
	if f.v.poison.Load() != nil {
		return // nobody knows whether the group is durable
	}
	for _, rec := range g.admits {
		f.v.ledger.blocks.DropUpload(block.Uploaded{Block: rec})
	}
}

// advance ends the mirror's block of a class where the source has ended the same one
// before it was full, as for a snapshot. That the source tells the truth of it the hash
// in the block's record shows.
func (f *follower) advance(class string) {
	number, _, count := f.v.ledger.blocks.Tail(class)
	if f.from.blockEnded(class, number, uint64(count)) {
		f.v.ledger.blocks.Advance(class)
	}
}

// sealed finds the block that a record says is sealed among those that the mirror has
// sealed. They end where the source's did, after the same group.
func (f *follower) sealed(g *group, rec record.Block) error {
	v := f.v
	seal, ok := v.publisher.takeSeal(rec)
	if !ok {
		f.advance(rec.Class)
		if err := v.publisher.settle(); err != nil { // which seals what has ended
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
			ErrDamaged, *rec.Number, rec.Class, rec.ID, rec.Count, seal.ID, seal.Count, orAnew)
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
	if err := v.publisher.dropSealed(noLimit); err != nil {
		return record.Block{}, v.publisher.behind("finishing a sealed block", err)
	}
	number, _, count := v.ledger.blocks.Tail(rec.Class)
	if number != *rec.Number || uint64(count) < rec.Count {
		return record.Block{}, fmt.Errorf("%w: the log says that block %d of class %s is sealed with %d artifacts, the mirror has not sealed it, and its block %d has %d so far%s",
			ErrDamaged, *rec.Number, rec.Class, rec.Count, number, count, orAnew)
	}
	return v.ledger.blocks.Seal(rec.Class, number, int(rec.Count))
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
func (f *follower) records(g *group, e *arrivals, in *received) error {
	v := f.v
	r := &replayer{ledger: v.ledger, order: e, edit: g.edit, touched: &g.touched, place: f.from.place}
	last := len(in.ends) - 1
	for i := range last {
		if err := r.line(in.first+uint64(i), in.line(i)); err != nil {
			return err
		}
	}
	if v.following && e.lacks != nil {
		return e.lacks
	}
	if g.records == 0 {
		g.lines, g.leaves = in.lines, in.leaves
	} else { // its lines stand right behind those, see scanner.groups
		g.lines, g.leaves = g.lines[:len(g.lines)+len(in.lines)], append(g.leaves, in.leaves...)
	}
	g.records, g.commit = g.records+len(in.ends), in.line(last)
	v.ledger.tip.state = g.edit.Map()
	if got := v.ledger.tip.state.Root(); got != in.state {
		return fmt.Errorf("%w: the records give state root %v, but the commit line says %v", ErrDamaged, got, in.state)
	}
	v.ledger.tip.logPosition = in.after
	v.ledger.tip.run.records++ // the commit line
	g.ended = v.ledger.endRun(v.ledger.tip.next, v.ledger.tip.prev)
	g.after, g.edit = v.ledger.tip, v.ledger.tip.state.Edit()
	if err := v.writable(); err != nil { // it may have met what this program does not know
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
	there, err := v.ledger.blocks.Mentioned(class, id)
	if there || err != nil {
		return err
	}
	b, err := e.f.from.artifact(id)
	if err != nil {
		e.lacks = fmt.Errorf("the source: %w", err)
		return e.lacks
	}
	if class == classLog { // a replay reads no others
		v.ledger.arriving.Store(id, b)
	}
	e.bytes += len(b)
	v.committer.mention(e.g, class, block.Artifact{ID: id, Bytes: b}, 0)
	e.f.move.artifacts++
	e.f.move.bytes += int64(len(b))
	return e.g.broken
}

// Admit implements [entering]; see follower.blocks.
func (e *arrivals) Admit(record.ID) {}

// Mark implements [entering]; persist takes it where the group has entered.
func (e *arrivals) Mark() block.Mark { return e.f.v.ledger.blocks.Mark() }
