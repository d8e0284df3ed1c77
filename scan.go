package graven

import (
	"fmt"
	"slices"
	"time"

	"graven/internal/journal"
	"graven/merkle"
	"graven/record"
)

// scanner reads the lines of a log in order and holds them against each other:
// frames, times, the chain of commits, their hashes and tree roots. It knows
// nothing of artifacts and state. Opening, recovery and check all scan with it.
type scanner struct {
	genesis *record.Genesis
	tree    merkle.Tree
	next    uint64
	time    time.Time
	chain   record.Chain
	state   merkle.Hash // state root of the newest commit
	commit  []byte      // the newest commit line
	size    uint64      // right after it: the records that happened
	end     journal.Pos // behind it
	blocks  []record.Block
	leaf    func(merkle.Hash) // told every leaf hash, if set
	lacks   []string          // features of the log that this program does not know
}

func newScanner() *scanner { return &scanner{} }

// lineError is a line that cannot be a record at its place.
func lineError(seq uint64, at journal.Pos, format string, args ...any) error {
	return fmt.Errorf("%w: %s, offset %d, record %d: %s", ErrDamaged, logName(at.File), at.Offset, seq, fmt.Sprintf(format, args...))
}

func logName(first uint64) string { return "log/" + journal.Name(first) }

// line takes the next line of the log. The line is not kept.
func (s *scanner) line(seq uint64, line []byte, at journal.Pos) error {
	f, err := record.ParseFrame(line)
	if err != nil {
		return lineError(seq, at, "%v", err)
	}
	if f.Seq != s.next {
		return lineError(seq, at, "the line has seq %d, expected %d", f.Seq, s.next)
	}
	if f.Time.Before(s.time) {
		return lineError(seq, at, "the time %s is earlier than the previous record's time %s", f.Time.Format(time.RFC3339Nano), s.time.Format(time.RFC3339Nano))
	}
	if (seq == 0) != (f.Kind == record.KindGenesis) {
		return lineError(seq, at, "kind %q; record 0, and no other record, must be the genesis record", f.Kind)
	}
	leaf := merkle.LeafHash(line)
	if err := s.meaning(f, line, leaf, at); err != nil {
		return err
	}
	s.tree.Append(leaf)
	s.next++
	s.time = f.Time
	if s.leaf != nil {
		s.leaf(leaf)
	}
	if f.Kind == record.KindCommit && f.V == record.Version {
		s.size = s.next
		s.end = journal.Pos{File: at.File, Offset: at.Offset + int64(len(line)) + 1}
		s.commit = append(s.commit[:0], line...)
		return nil
	}
	s.chain.Line(line)
	return nil
}

// meaning reads what the scan needs of the kinds it knows.
func (s *scanner) meaning(f record.Frame, line []byte, leaf merkle.Hash, at journal.Pos) error {
	known := f.V == record.Version
	switch {
	case known && (f.Kind == record.KindTx || f.Kind == record.KindPolicy || f.Kind == record.KindAuthority):
		return nil // replay parses it; here the frame is enough
	case known && (f.Kind == record.KindGenesis || f.Kind == record.KindCommit || f.Kind == record.KindBlock):
	default:
		if s.genesis != nil {
			s.checkFeature(f)
		}
		return nil
	}
	rec, err := record.Parse(line)
	if err != nil {
		return lineError(f.Seq, at, "%v", err)
	}
	switch b := rec.Body.(type) {
	case *record.Genesis:
		s.genesis = b
		s.lackOf(b)
	case *record.Block:
		s.blocks = append(s.blocks, *b)
	case *record.Commit:
		if err := s.chain.Commit(b, leaf, s.tree.Root()); err != nil {
			return lineError(f.Seq, at, "%v", err)
		}
		s.state = b.State
	}
	return nil
}

// knownFeatures are the kinds whose meaning this program applies.
var knownFeatures = []string{"authority/1", "block/1", "commit/1", "genesis/1", "policy/1", "tx/1"}

// checkFeature notes a record whose meaning is a feature that this program does
// not apply.
func (s *scanner) checkFeature(f record.Frame) {
	if feature := record.Feature(f.Kind, f.V); slices.Contains(s.genesis.Features, feature) {
		s.lack(feature)
	}
}

// lackOf notes what genesis asks for and this program does not know or cannot do.
func (s *scanner) lackOf(g *record.Genesis) {
	if g.Shards > maxShards {
		s.lack(fmt.Sprintf("an index of %d shards", 1<<g.Shards))
	}
	for _, f := range g.Features {
		if !slices.Contains(knownFeatures, f) {
			s.lack(f)
		}
	}
}

func (s *scanner) lack(feature string) {
	if !slices.Contains(s.lacks, feature) {
		s.lacks = append(s.lacks, feature)
	}
}

// logPosition is what follows from the lines of a log alone: what its next record builds on.
// It is a value, so assigning it copies the tree's frontier too.
type logPosition struct {
	next   uint64      // seq of the next record
	time   time.Time   // of the newest record; times never go back
	tree   merkle.Tree // RFC 6962 frontier over all records
	epoch  uint64
	height uint64      // of the next commit
	prev   merkle.Hash // leaf hash of the newest commit line
}

// position is the end of the scan.
func (s *scanner) position() logPosition {
	return logPosition{next: s.next, time: s.time, tree: s.tree, epoch: s.chain.Epoch, height: s.chain.Height, prev: s.chain.Prev}
}

// positionAfter is the position after a commit record with a leaf hash. tree includes that leaf.
func positionAfter(f record.Frame, c *record.Commit, leaf merkle.Hash, tree merkle.Tree) logPosition {
	return logPosition{next: f.Seq + 1, time: f.Time, tree: tree, epoch: c.Epoch, height: c.Height + 1, prev: leaf}
}

// resumeScanner returns a scanner for the lines after a position, which must be the end of a group.
func resumeScanner(g *record.Genesis, at logPosition) *scanner {
	s := &scanner{genesis: g}
	s.seek(at)
	return s
}

func (s *scanner) seek(at logPosition) {
	s.tree, s.next, s.size, s.time = at.tree, at.next, at.next, at.time
	s.chain = record.Chain{Height: at.height, Epoch: at.epoch, Prev: at.prev}
}
