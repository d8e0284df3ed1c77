package logscan

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/storage/flaw"
	"graven/internal/storage/journal"
)

// Scanner reads the lines of a log in order and holds them against each other:
// frames, times, the chain of commits, their hashes and tree roots. It knows
// nothing of artifacts and state. Opening, recovery and check all scan with it.
type Scanner struct {
	Genesis *record.Genesis
	Tree    merkle.Tree
	Next    uint64
	Time    time.Time
	Chain   record.Chain
	State   merkle.Hash // state root of the newest commit
	Commit  []byte      // the newest commit line
	Size    uint64      // right after it: the records that happened
	End     journal.Pos // behind it
	Blocks  []record.Block
	Leaf    func(merkle.Hash) // told every leaf hash, if set
	Lacks   []string          // features of the log that this program does not know
	// Roots has the root of the tree before each authority record, by its seq.
	Roots map[uint64]merkle.Hash
}

func NewScanner() *Scanner { return &Scanner{} }

// LineError is a line that cannot be a record at its place.
func LineError(seq uint64, at journal.Pos, format string, args ...any) error {
	return flaw.Errorf("%w: %s, offset %d, record %d: %s", base.ErrDamaged, flaw.File(vaultdir.LogName(at.File)), flaw.Offset(at.Offset), flaw.Record(seq), fmt.Sprintf(format, args...))
}

// Line takes the next line of the log. The line is not kept.
func (s *Scanner) Line(seq uint64, line []byte, at journal.Pos) error {
	f, err := record.ParseFrame(line)
	if err != nil {
		return LineError(seq, at, "%v", err)
	}
	return s.HashedLine(seq, f, line, merkle.LeafHash(line), at)
}

// HashedLine is [Scanner.Line] for a caller that has the line's frame and leaf hash.
func (s *Scanner) HashedLine(seq uint64, f record.Frame, line []byte, leaf merkle.Hash, at journal.Pos) error {
	if f.Seq != s.Next {
		return LineError(seq, at, "the line has seq %d, expected %d", f.Seq, s.Next)
	}
	if f.Time.Before(s.Time) {
		return LineError(seq, at, "the time %s is earlier than the previous record's time %s", f.Time.Format(time.RFC3339Nano), s.Time.Format(time.RFC3339Nano))
	}
	if (seq == 0) != (f.Kind == record.KindGenesis) {
		return LineError(seq, at, "kind %q; record 0, and no other record, must be the genesis record", f.Kind)
	}
	if err := s.meaning(f, line, leaf, at); err != nil {
		return err
	}
	if f.Kind == record.KindAuthority {
		if s.Roots == nil {
			s.Roots = map[uint64]merkle.Hash{}
		}
		s.Roots[seq] = s.Tree.Root()
	}
	s.Tree.Append(leaf)
	s.Next++
	s.Time = f.Time
	if s.Leaf != nil {
		s.Leaf(leaf)
	}
	if f.Kind == record.KindCommit && f.V == record.Version {
		s.Size = s.Next
		s.End = journal.Pos{File: at.File, Offset: at.Offset + int64(len(line)) + 1}
		s.Commit = append(s.Commit[:0], line...)
		return nil
	}
	s.Chain.Line(line)
	return nil
}

// meaning reads what the scan needs of the kinds it knows.
func (s *Scanner) meaning(f record.Frame, line []byte, leaf merkle.Hash, at journal.Pos) error {
	known := f.V == record.Version
	switch {
	case known && (f.Kind == record.KindTx || f.Kind == record.KindPolicy || f.Kind == record.KindAuthority):
		return nil // replay parses it; here the frame is enough
	case known && (f.Kind == record.KindGenesis || f.Kind == record.KindCommit || f.Kind == record.KindBlock):
	default:
		if s.Genesis != nil {
			s.checkFeature(f)
		}
		return nil
	}
	rec, err := record.Parse(line)
	if err != nil {
		return LineError(f.Seq, at, "%v", err)
	}
	switch b := rec.Body.(type) {
	case *record.Genesis:
		s.Genesis = b
		s.LackOf(b)
	case *record.Block:
		s.Blocks = append(s.Blocks, *b)
	case *record.Commit:
		if err := s.Chain.Commit(b, leaf, s.Tree.Root()); err != nil {
			return LineError(f.Seq, at, "%v", err)
		}
		s.State = b.State
	}
	return nil
}

// KnownFeatures are the kinds whose meaning this program applies.
var KnownFeatures = []string{"authority/1", "block/1", "commit/1", "genesis/1", "policy/1", "tx/1"}

// checkFeature notes a record whose meaning is a feature that this program does
// not apply.
func (s *Scanner) checkFeature(f record.Frame) {
	if feature := record.Feature(f.Kind, f.V); slices.Contains(s.Genesis.Features, feature) {
		s.Lack(feature)
	}
}

// LackOf notes what genesis asks for and this program does not know or cannot do.
func (s *Scanner) LackOf(g *record.Genesis) {
	if g.Shards > MaxShards {
		s.Lack(fmt.Sprintf("an index of %d shards", 1<<g.Shards))
	}
	for _, f := range g.Features {
		if !slices.Contains(KnownFeatures, f) {
			s.Lack(f)
		}
	}
}

func (s *Scanner) Lack(feature string) {
	if !slices.Contains(s.Lacks, feature) {
		s.Lacks = append(s.Lacks, feature)
	}
}

// Position is what follows from the lines of a log alone: what its next record builds on.
// It is a value, so assigning it copies the tree's frontier too.
type Position struct {
	Next   uint64      // seq of the next record
	Time   time.Time   // of the newest record; times never go back
	Tree   merkle.Tree // RFC 6962 frontier over all records
	Epoch  uint64
	Height uint64      // of the next commit
	Prev   merkle.Hash // leaf hash of the newest commit line
}

// Position is the end of the scan.
func (s *Scanner) Position() Position {
	return Position{Next: s.Next, Time: s.Time, Tree: s.Tree, Epoch: s.Chain.Epoch, Height: s.Chain.Height, Prev: s.Chain.Prev}
}

// PositionAfter is the position after a commit record with a leaf hash. tree includes that leaf.
func PositionAfter(f record.Frame, c *record.Commit, leaf merkle.Hash, tree merkle.Tree) Position {
	return Position{Next: f.Seq + 1, Time: f.Time, Tree: tree, Epoch: c.Epoch, Height: c.Height + 1, Prev: leaf}
}

// Resume returns a scanner for the lines after a position, which must be the end of a group.
func Resume(g *record.Genesis, at Position) *Scanner {
	s := &Scanner{Genesis: g}
	s.seek(at)
	return s
}

func (s *Scanner) seek(at Position) {
	s.Tree, s.Next, s.Size, s.Time = at.Tree, at.Next, at.Next, at.Time
	s.Chain = record.Chain{Height: at.Height, Epoch: at.Epoch, Prev: at.Prev}
}

var ErrEnough = errors.New("enough") // ends a scan; never leaves this package

// MaxShards is how many bits of a digest may choose the file of an artifact: each segment of
// the index holds all of its files open, and a process may open a thousand.
const MaxShards = 4

// GoOn makes the scanner stand behind a commit line.
func (s *Scanner) GoOn(f record.Frame, c *record.Commit, line []byte, leaf merkle.Hash, at journal.Pos, tree merkle.Tree) {
	s.seek(PositionAfter(f, c, leaf, tree))
	s.State = c.State
	s.Commit = append(s.Commit[:0], line...)
	s.End = journal.Pos{File: at.File, Offset: at.Offset + int64(len(line)) + 1}
}
