package audit

import (
	"bytes"
	"context"
	"fmt"

	"graven/internal/client"
	"graven/internal/format/merkle"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/state"
)

const (
	// maxGroup bounds the bytes of records and op lines that a log without commits can make a worker hold.
	// The widest transaction fits.
	maxGroup = 256 << 20
	// batchBytes is how many bytes of small groups make one step of the pipeline.
	batchBytes = 32 << 10
	// parsedFactor is about how many times its bytes a prepared group takes in memory.
	parsedFactor = 4
)

// memoryAhead returns how many bytes a round may hold of what it has read but not judged.
func (r *round) memoryAhead() int64 { return r.o.Memory / 4 / int64(r.o.Workers) }

// group holds the records up to a commit. They are known to be under the checkpoint.
type group struct {
	proof.TransitionProof
	edge        merkle.Tree    // of the records before Before
	wide        []*record.Wide // for each record; nil unless it has op lines to fetch
	authorities [][]byte       // the lines that change the log's authority
	bytes       uint64         // of records and op lines

	// A worker sets one of these.
	replay func(state.Map) (state.Map, error)
	err    error
}

// prepare fetches the op lines, and does all the work that needs no state. Groups may be prepared concurrently.
func (g *group) prepare(ctx context.Context, c *client.Client) error {
	for i, wide := range g.wide {
		if wide == nil {
			continue
		}
		seq := g.Size + uint64(i)
		b, err := c.OpLines(ctx, seq, wide)
		if err != nil {
			return fmt.Errorf("the ops of record %d: %w", seq, err)
		}
		b, complete := bytes.CutSuffix(b, []byte{'\n'})
		if !complete {
			return found(Unsound, "the op lines of record %d do not end with a line feed", seq)
		}
		g.Group[i].Ops = bytes.SplitN(b, []byte{'\n'}, record.MaxOps+1)
	}
	g.replay = g.PrepareReplay(g.edge)
	return nil
}

// groupReader cuts the log into groups, ahead of the replay.
type groupReader struct {
	round  *round
	next   uint64      // the first record of the next group
	commit []byte      // the line before it; nil at the start of the log
	edge   merkle.Tree // of the records before commit
}

// batch reads the next groups, and estimates their memory. The groups before an error are returned with it.
func (r *groupReader) batch() (groups []*group, memory int64, err error) {
	for r.next < r.round.Size && memory < batchBytes*parsedFactor {
		g, err := r.read()
		if err == nil {
			err = r.advance(g)
		}
		if err != nil {
			return groups, memory, err
		}
		groups, memory = append(groups, g), memory+int64(g.bytes)*parsedFactor
	}
	return groups, memory, nil
}

// read returns the records up to the next commit.
func (r *groupReader) read() (*group, error) {
	g := &group{TransitionProof: proof.TransitionProof{Size: r.next, Before: r.commit, Checkpoint: r.round.note}, edge: r.edge}
	for seq := r.next; seq < r.round.Size; seq++ {
		line, rec, err := r.round.record(seq)
		if err != nil {
			return nil, err
		}
		var wide *record.Wide
		if tx, ok := rec.Body.(*record.Tx); ok && tx.Wide != nil {
			wide, g.bytes = tx.Wide, g.bytes+tx.Wide.Size
		}
		g.bytes += uint64(len(line))
		if g.bytes > maxGroup {
			return nil, fmt.Errorf("the group after the first %d records exceeds the replay limit of %d bytes; run %w on a copy of the vault", r.next, maxGroup, notice.Run("graven check"))
		}
		g.Group, g.wide = append(g.Group, proof.GroupRecord{Line: line}), append(g.wide, wide)
		switch rec.Kind {
		case record.KindAuthority:
			g.authorities = append(g.authorities, line)
		case record.KindCommit:
			return g, nil
		}
	}
	return nil, found(Unsound, "the log has signed %d records, the last of which is no commit", r.round.Size)
}

// advance moves past a group. The leaves come from the tiles that its records were compared with.
func (r *groupReader) advance(g *group) error {
	r.next, r.commit = r.next+uint64(len(g.Group)), g.Group[len(g.Group)-1].Line
	for seq := r.edge.Size(); seq < r.next-1; seq++ {
		leaves, err := r.round.tree.tile(merkle.TileID{Index: seq / merkle.TileWidth})
		if err != nil {
			return err
		}
		r.edge.Append(leaves[seq%merkle.TileWidth])
	}
	return nil
}
