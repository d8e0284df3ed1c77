package check

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"graven/internal/cache"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/logscan"
	"graven/internal/engine/rules"
	"graven/internal/engine/vaultdir"
	"graven/internal/storage/block"
	"graven/internal/storage/index"
	"graven/internal/storage/journal"
	"graven/internal/storage/savedrun"
	"graven/internal/storage/statestore"
	"graven/merkle"
	"graven/record"
)

// checkFolder is where a check replays the log, if it may write: an index and pages of
// the state of its own keep its memory from growing with the log.
const checkFolder = ledger.Scratch + "/check"

// checkState replays the transactions and holds the state root of every commit
// against the state so far, up to the first record that is damaged. The segments that
// the replay gives are held against those of the index, byte by byte. The error is
// that of the check itself: ctx's, or that of the disk it writes to.
func (c *checker) checkState(v *ledger.Ledger) (err error) {
	size := c.wholeSize()
	if err := v.OpenJournal(); err != nil {
		c.find("log", -1, "%v", err)
		return nil
	}
	v.Journal.SetGrid(c.gridPlace)
	if err := c.scratchRooms(v); err != nil {
		return err
	}
	s := &stateChecker{checker: c, ledger: v, size: size}
	order := block.NewOrder(v.Blocks, block.Mark{})
	s.r = &ledger.Replayer{Ledger: v, Mend: v.Pages != nil, Order: order, RootBefore: func(seq uint64) merkle.Hash { return c.roots[seq] }}
	if !c.keeps {
		s.x, s.pages = c.derivedRooms()
	}
	if s.x != nil && c.live == nil {
		defer s.x.Close()
		defer s.pages.Close()
	}
	if s.pages != nil {
		s.sets = s.pages.Sets()
	}
	if s.x != nil {
		s.inPlay, s.saved = s.x.Ends(), ledger.ReadSavedRun(c.dir, c.genesis.Vault)
	}
	var genesis logscan.Scanner
	genesis.LackOf(c.genesis)
	v.Lack(genesis.Lacks...)
	whole, err := s.replay()
	if why := v.Newer(); why != nil {
		c.leaveOut(fmt.Sprintf("the rules that a new format may change, such as retention, from record %d on", s.known), why)
	}
	if err != nil || !whole {
		return err
	}
	if s.docErr == nil && v.Docs.First == nil {
		s.documents()
	}
	c.report.State = s.r.State().Root()
	if c.keeps {
		defer func() { err = errors.Join(err, s.keepState()) }()
	}
	if s.x != nil {
		s.compareEnds()
		c.checkPages(s.x, s.pages)
	}
	if why := s.r.Unapplied(); why != nil {
		c.leaveOut("whether a record names each value", why)
	} else if err := order.Finish(); err != nil {
		c.find("blocks", -1, "%v", err)
	}
	c.checkValueIndex(v, size)
	if s.docErr == nil && size > 0 {
		c.checkStubs(v, size, size == c.report.Size)
	}
	if size < c.report.Size {
		c.find("", -1, "the state was not checked from record %d onward, because record %d is damaged", size, c.broken)
		if size == 0 {
			return nil // not even the documents that genesis names can be found
		}
	}
	if s.docErr != nil {
		c.find("", -1, "%v", s.docErr)
		return nil
	}
	if len(c.roots) > 0 && c.head.Size <= size && v.Tip.Authority.Lacks == "" {
		c.checkOrigin(v.OriginAt(v.Tip.Authority, c.head.Size))
	}
	c.checkDocuments(v, size == c.report.Size)
	if v.Tip.Policy.Newer {
		c.note("the keyring was not checked, because the retention rules say which keys it needs")
		return nil
	}
	if !v.Tip.Policy.Retains() {
		return nil
	}
	return c.checkKeyring(v.FactsBefore(size))
}

// gridPlace is the grid of a check's own journal.
func (c *checker) gridPlace(seq uint64) (uint64, journal.Pos, error) {
	i := seq / merkle.TileWidth
	if i >= uint64(len(c.grid)) {
		return 0, journal.Pos{}, fmt.Errorf("%w: record %d was not read", base.ErrDamaged, seq)
	}
	return i * merkle.TileWidth, c.grid[i], nil
}

// scratchRooms gives the replay its index and state: on disk if this process may write
// here and no other check has them, in memory otherwise.
func (c *checker) scratchRooms(v *ledger.Ledger) (err error) {
	v.Index = index.New()
	if c.keeps {
		return c.openKept(v)
	}
	if c.live == nil {
		return nil
	}
	if !c.live.ClaimScratch() {
		c.note("another check of this vault is running, so this check replays the log in memory")
		return nil
	}
	c.scratched = true
	if err := c.dir.DiscardAll(checkFolder); err != nil {
		return err
	}
	read := cache.NewPages(2 * c.live.Ledger().Options.StateBytes) // twice as much as nodes that are not written yet
	empty, _, err := ledger.OpenIndex(c.dir.Sub(checkFolder+"/index"), c.genesis, read)
	if err != nil {
		return err
	}
	v.Index = empty
	v.Pages, _, err = statestore.Open(c.dir.Sub(checkFolder+"/state"), c.genesis.Vault, statestore.Options{Cache: read})
	v.Options.StateBytes = c.live.Ledger().Options.StateBytes
	v.Blocks.SetFinder(ledger.Finder{X: v.Index}) // for those that have left memory
	return err
}

// dropScratch removes what scratchRooms made. If the vault was closed meanwhile the
// folder may be another process's, whose open empties it.
func (c *checker) dropScratch() error {
	if !c.scratched {
		return nil
	}
	c.scratched = false
	defer c.live.ReleaseScratch()
	if c.live.Closed() {
		return nil
	}
	return c.dir.DiscardAll(checkFolder)
}

// stateChecker is the replay of a check.
type stateChecker struct {
	*checker
	ledger *ledger.Ledger // over the same folder, with rooms of its own
	r      *ledger.Replayer
	size   uint64
	x      *index.Index // the vault's; nil: it cannot be read
	pages  *statestore.Store
	sets   []statestore.Set

	inPlay []index.End    // the vault's segments when the check began
	ends   []index.Border // of the runs that the log has
	docErr error          // why authority and policy cannot be read
	saved  *savedrun.File // the vault's saved run; nil: none that could be used
	held   []byte         // the line before, which is replayed when the journal knows its place
	files  []string
	listed bool
	known  uint64 // the records before the first that needs a newer release
}

// replay reads the log once: each line is held against frame, time, chain and roots,
// and is replayed one line later. It reports false if damage, which it has reported,
// has ended it.
func (s *stateChecker) replay() (whole bool, err error) {
	scan, line, finish, err := s.ledger.NewScan()
	if err != nil {
		s.find("tile", -1, "%v", err)
		return false, nil
	}
	var stop error
	_, err = s.ledger.Journal.ScanFrom(journal.Start{}, func(seq uint64, text []byte, at journal.Pos) error {
		if s.ctx.Err() != nil {
			return s.ctx.Err()
		}
		if seq > 0 && seq <= s.size {
			if stop = s.line(seq - 1); stop != nil {
				return logscan.ErrEnough
			}
		}
		if seq >= s.size {
			return logscan.ErrEnough
		}
		s.held = append(s.held[:0], text...)
		s.meter.now.Add(int64(len(text)) + 1)
		return line(seq, text, at)
	})
	finish()
	if s.ctx.Err() != nil {
		return false, s.ctx.Err() // half a replay says nothing
	}
	if err == nil && stop == nil && scan.Next == s.size && s.size > 0 { // the log ends here
		stop = s.line(s.size - 1)
	}
	if err != nil && !errors.Is(err, logscan.ErrEnough) {
		s.find("log", -1, "%v", s.ledger.Damaged(err))
		return false, nil
	}
	var out *outside
	if errors.As(stop, &out) {
		return false, out.error
	}
	if stop = s.r.Blame(stop); errors.Is(stop, base.ErrUnsupported) {
		s.leaveOut("the later transactions, the index and the state", stop)
	} else if stop != nil && !errors.Is(stop, logscan.ErrEnough) {
		s.find("", -1, "%v", stop)
	}
	return stop == nil, nil
}

// outside is an error that is not about the vault.
type outside struct{ error }

// documents reads authority and first policy, which genesis names.
func (s *stateChecker) documents() {
	if s.docErr = s.ledger.Docs.LoadDocuments(); s.docErr != nil {
		s.ledger.Docs.Founder, s.ledger.Docs.First = &rules.Authority{Lacks: "the authority cannot be read"}, &rules.Policy{Lacks: "the policy cannot be read"}
	}
	s.ledger.Tip.Policy, s.ledger.Tip.Authority, s.ledger.Tip.Witnesses = s.ledger.Docs.First, s.ledger.Docs.Founder, nil
}

// line replays the line that is held.
func (s *stateChecker) line(seq uint64) error {
	if seq == 0 {
		s.documents()
	}
	if err := s.r.Line(seq, s.held); err != nil {
		if base.CannotWrite(err) {
			return &outside{fmt.Errorf("replaying the log in %s: %w", s.replayFolder(), err)}
		}
		return fmt.Errorf("%w; the state after record %d was not checked", err, seq)
	}
	if s.known == seq && s.ledger.Newer() == nil {
		s.known++
	}
	f, err := record.ParseFrame(s.held)
	if err != nil || f.Kind != record.KindCommit {
		return err
	}
	rec, err := record.Parse(s.held)
	if err != nil {
		return err
	}
	c, ok := rec.Body.(*record.Commit)
	if !ok {
		return nil
	}
	if got := s.r.State().Root(); got != c.State {
		if err := s.r.Unapplied(); err != nil {
			return err
		}
		at := journal.Pos{}
		if p, err := s.ledger.Journal.Position(seq); err == nil {
			at = p
		}
		s.find(vaultdir.LogName(at.File), at.Offset, "record %d: the state root is %v, the commit says %v", seq, got, c.State)
		return logscan.ErrEnough
	}
	if runs := s.ledger.Tip.Run.Number; runs > uint64(len(s.ends)) {
		s.ends = append(s.ends, index.Border{To: seq + 1, Runs: runs, Txs: s.ledger.Recent.Transactions(), Versions: s.ledger.Tip.Versions, Commit: s.ledger.Tip.Run.Before})
	}
	for _, set := range s.sets {
		if set.Position == seq+1 && set.Root != c.State {
			s.findDerived(fmt.Sprintf("state/%08d.pages", set.Number), -1, "the file holds state root %v for the first %d records, but their last commit says %v", set.Root, set.Position, c.State)
		}
	}
	s.compareSavedRun(seq + 1)
	return s.compareMade()
}

// compareMade merges what the replay has sealed, and holds each new segment against
// the vault's own of the same name.
func (s *stateChecker) compareMade() error {
	if s.ledger.Pages == nil {
		return nil
	}
	made := s.ledger.TakeSegments()
	for _, m := range made {
		if err := s.compareSegment(m.Level, m.Number); err != nil {
			return err
		}
	}
	if len(made) == 0 {
		return nil
	}
	for level := uint64(1); ; level++ {
		merged, err := s.ledger.Index.MergeTo(s.ctx, level)
		if err != nil {
			return &outside{err}
		}
		for _, m := range merged {
			if err := s.compareSegment(m.Level, m.Number); err != nil {
				return err
			}
		}
		if len(merged) == 0 {
			return nil
		}
	}
}

// compareEnds names the segments of the vault that do not end where the log says that
// their last run ends.
func (s *stateChecker) compareEnds() {
	for _, e := range s.inPlay {
		if s.x.Version() < 3 && e.Runs <= uint64(len(s.ends)) {
			s.ends[e.Runs-1].Commit = e.Commit // none: its files do not say it
		}
		switch {
		case e.To > s.limit || e.To > s.size && s.size < s.report.Size:
			continue // made meanwhile, or nobody knows
		case e.Runs > uint64(len(s.ends)):
			s.suspects = append(s.suspects, base.Finding{File: e.File, Offset: -1, What: fmt.Sprintf("the file says that run %d ends at record %d, but the log up to record %d has %d runs", e.Runs-1, e.To, s.size, len(s.ends))})
		case e.Border != s.ends[e.Runs-1]:
			s.suspects = append(s.suspects, base.Finding{File: e.File, Offset: -1, What: fmt.Sprintf("the file ends with %+v, but the log gives %+v", e.Border, s.ends[e.Runs-1])})
		}
	}
}

// compareSegment compares the files of a segment with the vault's, byte by byte.
func (s *stateChecker) compareSegment(level, number uint64) error {
	if s.x == nil {
		return nil
	}
	if !s.listed {
		s.listed = true
		s.files, _ = s.x.Files(base.NoLimit)
	}
	for _, name := range s.ledger.Index.FilesOf(level, number) {
		file := "index/" + name
		if _, inPlay := slices.BinarySearch(s.files, file); !inPlay {
			continue
		}
		got, _, err := vaultdir.HashFile(s.ctx, s.dir, file)
		if errors.Is(err, fs.ErrNotExist) {
			continue // merged meanwhile
		}
		want, _, ownErr := vaultdir.HashFile(s.ctx, s.dir, checkFolder+"/"+file)
		if ownErr != nil {
			return &outside{ownErr}
		}
		if err != nil || got != want {
			s.suspects = append(s.suspects, base.Finding{File: file, Offset: -1, What: fmt.Sprintf("the file has SHA-256 %v, but the log gives %v", got, want)})
		}
	}
	return nil
}
