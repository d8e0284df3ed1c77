package ledger

import (
	"errors"
	"fmt"
	"iter"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/logscan"
	"graven/internal/engine/rules"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/format/state"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/storage/index"
	"graven/internal/storage/journal"
	"graven/internal/storage/statestore"
	"graven/internal/storage/tilestore"
	"graven/internal/storage/valueindex"
	"graven/internal/util/cache"
)

// start is where an open begins to read the log: not later than where index
// segments and state pages end, right behind a commit. What comes before is taken as
// it is until it is read (docs/decisions/0015).
type start struct {
	Size uint64 // records before it; 0: the log is read from its first
	// From is a record at most 256 before, where the last tile begins: the lines
	// from there on give the rest of the tree.
	From journal.Start
}

// OpenDerived opens index and state pages, and chooses how much of them counts: what
// stands behind a size is not known to be synced, and is left out of play. A writer in
// another process may remove files between the moments when they are listed and opened;
// then others have taken their place.
func (l *Ledger) OpenDerived(limit uint64) error {
	l.Startup.Synced = limit
	for tries := 4; ; tries-- {
		notes, err := l.openRooms()
		if err != nil {
			return err
		}
		err = l.choose(limit)
		if err == nil && l.Options.ReadOnly && l.Startup.base != nil {
			err = l.Pages.Hold(*l.Startup.base)
		}
		if tries > 1 && l.Options.ReadOnly && (len(notes) > 0 || errors.Is(err, statestore.ErrDamaged)) {
			err = l.Index.Close()
			l.Pages.Close()
			if err == nil {
				continue
			}
		}
		for _, n := range notes {
			l.Note("%s", n)
		}
		return err
	}
}

// OpenIndex opens the index of a vault. One that asks for too many files is only read, without
// those that are there.
func OpenIndex(dir fsx.Dir, g *record.Genesis, read *cache.Pages) (x *index.Index, notes []string, err error) {
	o := index.Options{Version: g.Index, ShardBits: int(g.Shards), Cache: read}
	if g.Shards > logscan.MaxShards {
		dir, o.ShardBits = dir.Sub("none"), 0
	}
	return index.Open(dir, g.Vault, o)
}

// openRooms opens index and pages, and says what it met.
func (l *Ledger) openRooms() (notes []string, err error) {
	read := cache.NewPages(l.Options.CacheBytes)
	if l.Options.SharedCache {
		read = l.Options.Budget.Pages()
	}
	l.read, l.opPlaces = read, read.Files()
	if l.Index, notes, err = OpenIndex(l.Dir.Sub("index"), l.Genesis, read); err != nil {
		return nil, err
	}
	pages, more, err := statestore.Open(l.Dir.Sub("state"), l.Genesis.Vault, statestore.Options{Cache: read})
	if err != nil {
		return nil, err
	}
	l.Pages, l.Indexes = pages, valueindex.NewSet(l.Dir, l.Genesis)
	l.Pins.readPins()
	l.Journal.SetGrid(l.gridOr0)
	l.Blocks.SetFinder(Finder{l.Index})
	return append(notes, more...), nil
}

// choose takes of index and state pages what lies within a size, and begins there.
func (l *Ledger) choose(limit uint64) error {
	var border index.Border
	for _, b := range l.Index.Borders() {
		if b.To <= limit {
			border = b
		}
	}
	if err := l.Index.Begin(border.Runs); err != nil {
		return err
	}
	border = l.resumeRun(border, limit)
	l.Startup.indexed, l.Startup.Runs, l.Startup.indexedBy, l.Tip.Versions = border.To, border.Runs, border.Commit, border.Versions
	l.Recent = newRecent(border.Txs)
	l.Startup.base, l.Startup.Entry = nil, start{}
	if newest, ok := l.Pages.Before(limit); ok {
		l.Startup.base = &newest
		l.Pins.KeepPages(l.Startup.base.Position) // until the write-ahead log may go
	} else {
		l.Pins.KeepPages()
	}
	if l.Startup.base == nil || border.To == 0 {
		return nil
	}
	return l.startAt(min(border.To, l.Startup.base.Position))
}

// startAt lets scans begin at a size.
func (l *Ledger) startAt(size uint64) error {
	at, pos, err := l.gridPlace(size - 1)
	if errors.Is(err, index.ErrDamaged) {
		l.Note("%v; reading the log from the beginning", err)
		return nil
	}
	if err == nil {
		l.Startup.Entry = start{Size: size, From: journal.Start{Seq: at, Pos: pos}}
	}
	return err
}

// gridPlace is the journal's grid: the place of a record at most 255 before seq.
func (l *Ledger) gridPlace(seq uint64) (at uint64, pos journal.Pos, err error) {
	row, ok, err := l.Index.Grid(seq)
	if err == nil && !ok {
		err = fmt.Errorf("%w: no position is indexed for any record at or before %d", index.ErrDamaged, seq)
	}
	return row.Seq, journal.Pos{File: row.File, Offset: row.Offset}, err
}

// Finder finds artifacts in the index.
type Finder struct{ X *index.Index }

// May implements [block.Finder].
func (f Finder) May(id record.ID) bool { return f.X.MayArtifact(id) }

// Find implements [block.Finder].
func (f Finder) Find(id record.ID) iter.Seq2[block.Place, error] {
	return func(yield func(block.Place, error) bool) {
		for p, err := range f.X.Artifact(id) {
			place := block.Place{
				Class: p.Class, ID: p.ID, Number: p.Number, Chunks: p.Chunk, Block: p.Block, Offset: p.Offset, Size: uint32(p.Size),
			}
			if !yield(place, err) {
				return
			}
		}
	}
}

// baseState is the state that the open goes on from.
func (l *Ledger) baseState() (m state.Map, size uint64, err error) {
	if l.Startup.base == nil {
		m, err = l.Pages.Empty()
		return m, 0, err
	}
	m, err = l.Pages.Map(*l.Startup.base)
	return m, l.Startup.base.Position, err
}

// errStart says that the records before a start do not fit to what the tiles say.
var errStart = errors.New("the log cannot be read from this position")

// approach reads the lines before a start, from where the last tile begins, and with
// the commit line at their end sets up scanner and tree.
type approach struct {
	start  start
	tiles  *tilestore.Store
	scan   *logscan.Scanner
	leaves []merkle.Hash
}

// line takes one of the lines before the start.
func (a *approach) line(seq uint64, line []byte, at journal.Pos) error {
	refuse := func(format string, args ...any) error {
		return fmt.Errorf("%w: %w", errStart, logscan.LineError(seq, at, format, args...))
	}
	leaf := merkle.LeafHash(line)
	if seq+1 < a.start.Size {
		if f, err := record.ParseFrame(line); err != nil || f.Seq != seq {
			return refuse("the line is not record %d", seq)
		}
		a.leaves = append(a.leaves, leaf)
		return nil
	}
	rec, err := record.Parse(line)
	if err != nil {
		return refuse("%v", err)
	}
	commit, ok := rec.Body.(*record.Commit)
	if !ok || rec.Seq != seq {
		return refuse("expected record %d to be a commit line", seq)
	}
	if err := a.tiles.Resume(seq, a.leaves); err != nil {
		return fmt.Errorf("%w: %w", errStart, err)
	}
	tree := a.tiles.Tree()
	if got := tree.Root(); got != commit.Root {
		return refuse("the tiles give root %v for the earlier records, but the commit says %v", got, commit.Root)
	}
	a.tiles.Append([]merkle.Hash{leaf})
	a.scan.GoOn(rec.Frame(), commit, line, leaf, at, a.tiles.Tree())
	return nil
}

// features are those of the log that this program does not know, as far as its
// records before the start tell.
func (l *Ledger) features(s *logscan.Scanner) error {
	s.LackOf(l.Genesis)
	seen, err := l.Index.Features()
	if err != nil {
		return err
	}
	for _, f := range seen {
		if !slices.Contains(logscan.KnownFeatures, f.Name) && slices.Contains(l.Genesis.Features, f.Name) {
			s.Lack(f.Name)
		}
	}
	return nil
}

// RecordAt reads and parses a record, and returns its line too.
func (l *Ledger) RecordAt(seq uint64) (rec *record.Record, line []byte, err error) {
	if line, err = l.Journal.Line(seq); err != nil {
		return nil, nil, l.Damaged(err)
	}
	if rec, err = record.Parse(line); err != nil {
		return nil, nil, fmt.Errorf("%w: record %d: %w", base.ErrDamaged, seq, err)
	}
	return rec, line, nil
}

// ownIndex refuses an index that ends with another line than the log has there: the same
// vault may have lived twice, and a copy of its folder index/ was put in the place of this
// one. A commit line binds all that was before it.
func (l *Ledger) ownIndex() error {
	if l.Startup.indexed == 0 {
		return nil
	}
	rec, line, err := l.RecordAt(l.Startup.indexed - 1)
	if err != nil {
		return err
	}
	if got := merkle.LeafHash(line); rec.Kind != record.KindCommit || l.Startup.indexedBy != (merkle.Hash{}) && l.Startup.indexedBy != got {
		return l.Index.Contradicted(l.Startup.indexed-1, fmt.Sprintf("record %d to be a commit with leaf hash %v", l.Startup.indexed-1, got), l.Startup.indexedBy.String())
	}
	return nil
}

// begin sets the replay up: what the index knows of the records before it, and what
// documents before the start have put into force.
func (l *Ledger) begin() (*block.Order, error) {
	if err := l.ownIndex(); err != nil {
		return nil, err
	}
	l.runsMu.Lock()
	l.runsEnded = nil // those of a replay before this one, which came to nothing
	l.runsMu.Unlock()
	l.Tip.Run = run{Number: l.Startup.Runs, From: l.Startup.indexed, Before: l.Startup.indexedBy}
	if l.Startup.saved.begins(l.Startup.Runs) {
		l.Tip.Run = l.Startup.saved.run
	}
	l.Tip.Policy, l.Tip.Authority, l.Tip.Witnesses = l.Docs.First, l.Docs.Founder, nil
	if l.Startup.Entry.Size > 0 {
		if err := errors.Join(l.Docs.authorityBefore(), l.Docs.policyBefore(), l.Docs.newestBefore(record.KindWitness, l.Docs.readWitnesses)); err != nil {
			return nil, err
		}
	}
	l.Startup.policy = l.Tip.Policy.Number
	return block.NewOrder(l.Blocks, l.runMark), nil
}

// recordsOf returns the newest records of a kind before the start, at most so many.
func (l *Ledger) recordsOf(kind string, most int) (seqs []uint64, err error) {
	for seq, err := range l.Index.Documents(kind) {
		if err != nil {
			return nil, err
		}
		if seq < l.Startup.Entry.Size {
			if seqs = append(seqs, seq); len(seqs) == most {
				break
			}
		}
	}
	return seqs, nil
}

func notDocument(seq uint64, kind, want string) error {
	return fmt.Errorf("%w: record %d is a %s, the index says %s", index.ErrDamaged, seq, kind, want)
}

// policyBefore puts the policy in force at the start into the tip.
func (docs *documents) policyBefore() error {
	return docs.newestBefore(record.KindPolicy, func(seq uint64, line []byte, d *record.Document) (err error) {
		docs.ledger.Tip.Policy, err = docs.readPolicy(d.Doc, &rules.Policy{Number: d.Number, Seq: seq, Leaf: merkle.LeafHash(line)})
		return err
	})
}

// newestBefore hands over the newest record of a kind of documents before the start, if there is one.
func (docs *documents) newestBefore(kind string, take func(seq uint64, line []byte, d *record.Document) error) error {
	seqs, err := docs.ledger.recordsOf(kind, 1)
	if err != nil || len(seqs) == 0 {
		return err
	}
	rec, line, err := docs.ledger.RecordAt(seqs[0])
	if err != nil {
		return err
	}
	doc, ok := rec.Body.(*record.Document)
	if !ok {
		return notDocument(seqs[0], rec.Kind, kind)
	}
	return take(seqs[0], line, doc)
}

// segmentsBefore finds, of each level, the newest segment that a record before the
// start tells of. Among so many are some of every level that matters; of one that is
// missed a record is written again, which is only evidence. So errors are ignored.
func (l *Ledger) segmentsBefore() {
	const enough = 64
	seqs, _ := l.recordsOf(record.KindSegment, enough)
	for _, seq := range seqs {
		rec, _, err := l.RecordAt(seq)
		if err != nil {
			continue
		}
		if s, ok := rec.Body.(*record.Segment); ok {
			l.segmentRecorded(s)
		}
	}
}
