package ledger

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"

	"graven/internal/engine/base"
	"graven/internal/engine/logscan"
	"graven/internal/format/merkle"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/index"
	"graven/internal/storage/journal"
	"graven/internal/storage/tilestore"
)

// WasNoLonger refuses a log whose tiles know of records behind its end.
func (l *Ledger) WasNoLonger(s *logscan.Scanner) error {
	if name := l.Tiles.Beyond(); name != "" {
		return fmt.Errorf("%w: %s holds hashes of records after the log's end at size %d, so the log has lost records; restore the log files from a copy, or if there is no copy, move the tile away", base.ErrDamaged, name, s.Size)
	}
	return nil
}

// Scan reads the log from the start of the open up to a size.
func (l *Ledger) Scan(limit uint64) (*logscan.Scanner, journal.Tail, error) {
	s, line, finish, err := l.NewScan()
	if l.Startup.Entry.Size > 0 && errors.Is(err, index.ErrDamaged) {
		return l.scanAll(limit, err)
	}
	if err != nil {
		return nil, journal.Tail{}, err
	}
	tail, err := l.Journal.ScanFrom(l.Startup.Entry.From, func(seq uint64, text []byte, at journal.Pos) error {
		if seq >= limit {
			return logscan.ErrEnough
		}
		return line(seq, text, at)
	})
	if l.Startup.Entry.Size > 0 && (errors.Is(err, errStart) || errors.Is(err, journal.ErrPosition) || s.Size == 0) {
		// Whatever it is, it lies before the start, or beside the log.
		return l.scanAll(limit, err)
	}
	if err != nil && !errors.Is(err, logscan.ErrEnough) {
		return s, tail, l.Damaged(err)
	}
	finish()
	return s, tail, nil
}

// scanAll is scan from the first record on, and says why.
func (l *Ledger) scanAll(limit uint64, why error) (*logscan.Scanner, journal.Tail, error) {
	var tile *tilestore.DamageError
	if errors.As(why, &tile) {
		l.Note("%v; reading the log from the beginning", tile)
	} else if errors.Is(why, errStart) || errors.Is(why, journal.ErrPosition) {
		// Which of them it is nobody knows: if it were the log, this scan ends there.
		l.Note("tile/ and index/ do not match the log, so the log is read from the beginning; %s or the next command that writes rebuilds them", notice.Run("graven rebuild"))
	} else {
		l.Note("%v; reading the log from the beginning", why)
	}
	l.Startup.stumbled, l.Startup.Entry = l.Startup.Entry.Size-1, start{}
	return l.Scan(limit)
}

// NewScan is a scanner that feeds the tree. It begins at the start of the open: line
// takes the lines from there on. Call finish at the end of the scan.
func (l *Ledger) NewScan() (s *logscan.Scanner, line journal.LineFunc, finish func(), err error) {
	s = logscan.NewScanner()
	if l.Startup.Entry.Size > 0 {
		s.Genesis = l.Genesis
		if err := l.features(s); err != nil {
			return nil, nil, nil, err
		}
	}
	if l.Tiles, err = tilestore.Open(l.Dir.Sub("tile")); err != nil {
		return nil, nil, nil, err
	}
	if l.Tiles.LimitCache(l.Options.CacheBytes / 4); l.Options.SharedCache {
		l.Tiles.ShareCache(l.Options.Budget.Pages())
	}
	leaves := make([]merkle.Hash, 0, 512)
	finish = func() {
		l.Tiles.Append(leaves)
		leaves = leaves[:0]
	}
	s.Leaf = func(h merkle.Hash) {
		if leaves = append(leaves, h); len(leaves) == cap(leaves) {
			finish()
		}
	}
	before := approach{start: l.Startup.Entry, tiles: l.Tiles, scan: s}
	line = func(seq uint64, text []byte, at journal.Pos) error {
		if seq < l.Startup.Entry.Size {
			return before.line(seq, text, at)
		}
		return s.Line(seq, text, at)
	}
	return s, line, finish, nil
}

// OpenJournal opens the log files, anew if they are open.
func (l *Ledger) OpenJournal() (err error) {
	if l.Journal != nil {
		if err := l.Journal.Close(); err != nil {
			return err
		}
	}
	o := journal.Options{FileRecords: l.Genesis.FileRecords, FileBytes: l.Genesis.FileBytes}
	if l.Options.SharedCache {
		o.Cache = l.Options.Budget.Pages()
	}
	l.Journal, err = journal.Open(l.Dir.Sub("log"), o)
	if err != nil {
		return l.Damaged(err)
	}
	if l.Index != nil {
		l.Journal.SetGrid(l.gridOr0)
	}
	return nil
}

// UseNewerPages lets the replay begin with the newest state pages within a size, up to which recovery has verified and
// synced the log. Until then only pages from before the write-ahead log could count.
func (l *Ledger) UseNewerPages(size uint64) {
	if newest, ok := l.Pages.Before(size); ok {
		older := cmp.Or(l.Startup.base, &newest)
		l.Pins.KeepPages(older.Position, newest.Position) // another crash begins at the older set again
		l.Startup.base = &newest
	}
}

// LoadOrStartOver loads what was scanned. If that fails on what index and pages say,
// they are let go, and everything is loaded from the log.
func (l *Ledger) LoadOrStartOver(s *logscan.Scanner, mend bool, r Recovery) (*logscan.Scanner, error) {
	err := l.load(s, mend, r)
	if !errors.Is(l.Damaged(err), base.ErrDamaged) || l.Startup.indexed == 0 && l.Startup.base == nil {
		return s, err
	}
	l.Note("%v; rebuilding the index and state from the log", err)
	if err := errors.Join(l.OpenJournal(), l.Blocks.Close()); err != nil {
		return nil, err
	}
	if err := l.OpenBlocks(); err != nil {
		return nil, l.Damaged(err)
	}
	l.Blocks.SetFinder(Finder{l.Index})
	l.Condemned.Files = nil // they are made again on the way, or swept away
	if mend && l.Condemned.Pages {
		if err := l.Pages.Reset(); err != nil {
			return nil, err
		}
		l.Condemned.Pages, l.Pins.Gone = false, nil
		l.Pins.readPins() // whose pages have gone too
	}
	size := s.Size
	if err := l.choose(0); err != nil {
		return nil, err
	}
	if s, _, err = l.Scan(size); err != nil {
		return nil, err
	}
	if err := l.load(s, mend, r); err != nil || !mend {
		return s, err
	}
	// What was not made again on the way goes, or the next open meets the same damage.
	return s, l.Index.Sweep()
}

// load fills blocks, index and state from a scanned log.
func (l *Ledger) load(s *logscan.Scanner, mend bool, r Recovery) error {
	l.Lack(s.Lacks...)
	if s.Size < l.Startup.indexed || l.Startup.base != nil && s.Size < l.Startup.base.Position {
		// The log is shorter than index or pages: they are of what was lost.
		if err := l.choose(s.Size); err != nil {
			return err
		}
		l.Startup.Entry = start{} // all of it was scanned
	}
	l.skipPrefixes()
	err := l.loadBlocks(s.Blocks, mend)
	if err == nil && mend {
		err = r.RestoreBlocks()
	}
	if err != nil {
		return l.Damaged(err)
	}
	if err := l.Docs.LoadDocuments(); err != nil {
		return err
	}
	l.Tip = Tip{Position: s.Position(), Versions: l.Tip.Versions}
	if err := l.replay(s, mend, r.FinishBlocks); err != nil {
		return err
	}
	return r.TakeKeys()
}

// loadBlocks makes the artifacts of sealed and open blocks known. A sealed
// block that is damaged or missing is noted, and met again when one of its
// artifacts is read; the rest of the vault is not held up by it.
func (l *Ledger) loadBlocks(sealed []record.Block, mend bool) error {
	entered, err := l.Index.Entered()
	if err != nil {
		return err
	}
	l.runMark = markOf(entered)
	before, err := l.listBlocksBefore()
	if err != nil {
		return err
	}
	for i, rec := range append(before, sealed...) {
		load := l.Blocks.LoadSealed
		if rec.Number == nil && i < len(before) || l.runMark.Covers(rec) {
			load = l.Blocks.KnowSealed
		}
		err := load(rec)
		if errors.Is(err, block.ErrMissing) && rec.Number == nil && mend {
			err = l.Blocks.Admit(rec) // a crash between its group and its publication
		}
		if errors.Is(err, block.ErrMissing) && rec.Number != nil {
			l.Startup.Missed = append(l.Startup.Missed, rec) // its open file may still be there
		}
		if errors.Is(err, block.ErrMissing) {
			l.Notes.Absent = append(l.Notes.Absent, rec)
		}
		// The record holds the file's hash: a file that says that it is of
		// another vault or version is not the file that was recorded.
		for _, met := range []error{block.ErrDamaged, block.ErrMissing, block.ErrWrongVault, block.ErrUnknownVersion} {
			if errors.Is(err, met) {
				l.Note("%v", err)
				l.Startup.lost, err = err, nil
			}
		}
		if err != nil {
			return err
		}
	}
	if mend {
		if err := l.Blocks.Settle(); err != nil {
			return err
		}
	}
	if err := l.Blocks.LoadFound(); err != nil {
		return err
	}
	if l.Startup.Longer {
		// A block may be sealed by a record behind the checkpoint, and its open file
		// gone; sealed files never go.
		l.Blocks.ExpectUnnamed(l.runMark, l.Blocks.LoadUnnamed)
	}
	return nil
}

// PagesAreBehind reports whether a close should write state pages. A startup begins no later than the newest, so they are
// also due after many records that change no key. Only the writer may call it.
func (l *Ledger) PagesAreBehind() bool {
	newest, _ := l.Pages.Before(l.Tip.Next)
	records := l.Tip.Next - newest.Position
	return l.Tip.State.Puts() >= l.Options.ClosePuts || records >= uint64(l.Options.CloseRecords) || records > 0 && l.hasCostlyRecords()
}

// hasCostlyRecords reports whether the policies or the blocks since the start would slow the next startup. Each new stream
// writes a policy that lists all earlier streams. A replay reads the file of each block, and each moved value has one.
func (l *Ledger) hasCostlyRecords() bool {
	const manyPolicies, manyBlocks = 16, 64
	return l.Tip.Policy.Number >= l.Startup.policy+manyPolicies || len(l.Recent.ofKind(record.KindBlock)) >= manyBlocks
}

// FindMissing finds what a clean end leaves of derived files and this one, which was
// read just now, does not have.
func (l *Ledger) FindMissing() {
	if l.EndedRuns() > 0 {
		l.Notes.Missing = append(l.Notes.Missing, "index")
	}
	if l.Tip.State.Puts() >= l.Options.ClosePuts {
		l.Notes.Missing = append(l.Notes.Missing, "state")
	}
	if _, err := l.Dir.Stat("tile"); errors.Is(err, fs.ErrNotExist) && l.Tip.Next >= merkle.TileWidth {
		l.Notes.Missing = append(l.Notes.Missing, "tile")
	}
	l.Notes.Missing = append(l.Notes.Missing, l.Indexes.Lacking(l.Startup.Runs)...)
}
