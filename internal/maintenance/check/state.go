package check

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/logscan"
	"graven/internal/engine/rules"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/storage/index"
	"graven/internal/storage/journal"
	"graven/internal/storage/savedrun"
	"graven/internal/storage/statestore"
	"graven/internal/util/syncx"
)

// checkFolder is where a check replays the log, if it may write: an index and pages of
// the state of its own keep its memory from growing with the log.
const checkFolder = ledger.Scratch + "/check"

// checkState replays the transactions and holds the state root of every commit
// against the state so far, up to the first record that is damaged. The segments that
// the replay gives are held against those of the index, byte by byte. The error is
// that of the check itself: ctx's, or that of the disk it writes to.
func (c *checker) checkState(v *ledger.Ledger, open *openBlocks) (err error) {
	size := c.wholeSize()
	if err := v.OpenJournal(); err != nil {
		c.find("log", -1, "%v", err)
		return nil
	}
	v.Journal.SetGrid(c.gridPlace)
	if err := c.scratchRooms(v); err != nil {
		return err
	}
	s := &stateChecker{checker: c, ledger: v, size: size, intact: map[string]bool{}}
	s.r = &ledger.Replayer{Ledger: v, Mend: v.Pages != nil, Order: c.order, RootBefore: func(seq uint64) merkle.Hash { return c.roots[seq] }}
	defer c.lendMemory(s.r)()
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
	var stored *storedPages
	if s.x != nil {
		stored = c.startPages(s.pages)
		defer stored.Stop()
		s.files, _ = s.x.Files(base.NoLimit)
		s.inPlay, s.saved = s.x.Ends(), ledger.ReadSavedRun(c.dir, c.genesis.Vault)
	}
	values := c.startValueIndex(v, size)
	defer values.Stop()
	s.runEnded = values.runEnded
	var genesis logscan.Scanner
	genesis.LackOf(c.genesis)
	v.Lack(genesis.Lacks...)
	whole, err := s.replay()
	close(s.runEnded)
	if why := v.Newer(); why != nil {
		c.leaveOut(fmt.Sprintf("the rules that a new format may change, such as retention, from record %d on", s.known), why)
	}
	if err != nil || !whole {
		return err
	}
	if s.docErr == nil && v.Docs.First == nil {
		s.documents()
	}
	c.report.State = s.r.Root()
	if c.keeps {
		defer func() { err = errors.Join(err, s.keepState()) }()
	}
	if s.x != nil {
		s.compareEnds()
		if err := s.checkPages(stored); err != nil {
			return err
		}
	}
	if err := cmp.Or(open.Wait(), values.Wait()); err != nil { // before the order loads open blocks again
		return err
	}
	if why := s.r.Unapplied(); why != nil {
		c.leaveOut("whether a record names each value", why)
	} else if err := c.order.Finish(); err != nil {
		c.find("blocks", -1, "%v", err)
	}
	if !c.keeps {
		c.checkValueIndex(v, values)
	} else if values.err != nil {
		return fmt.Errorf("value index: %w", values.err)
	}
	c.checkCatalogue(size)
	c.discardMemos()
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
// here and no other check has them, or if it has borrowed a disk; in memory otherwise.
func (c *checker) scratchRooms(v *ledger.Ledger) (err error) {
	v.Index = index.New()
	switch {
	case c.keeps:
		return c.openKept(v)
	case c.live == nil && c.borrowed != nil:
		c.replayDir = fsx.NewDir(c.borrowed, fsx.VaultRules())
	case c.live == nil:
		return nil
	case c.live.ClaimScratch():
		c.scratched, c.replayDir = true, c.dir
	default:
		c.note("another check of this vault is running, so this check replays the log in memory")
		return nil
	}
	if err := c.replayDir.DiscardAll(checkFolder); err != nil {
		return err
	}
	read := c.replayCache()
	empty, _, err := ledger.OpenIndex(c.replayDir.Sub(checkFolder+"/index"), c.genesis, read)
	if err != nil {
		return err
	}
	v.Index = empty
	empty.Unrecorded()
	v.Pages, _, err = statestore.Open(c.replayDir.Sub(checkFolder+"/state"), c.genesis.Vault, statestore.Options{Cache: read})
	v.Blocks.SetFinder(ledger.Finder{X: v.Index}) // for those that have left memory
	return err
}

// dropScratch removes what scratchRooms made. If the vault was closed meanwhile the
// folder may be another process's, whose open empties it.
func (c *checker) dropScratch() error {
	if c.live == nil && c.borrowed != nil { // its owner removes what is left
		_ = fsx.NewDir(c.borrowed.Disk, fsx.VaultRules()).DiscardAll(checkFolder)
	}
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

	inPlay []index.End     // the vault's segments when the check began
	ends   []index.Border  // of the runs that the log has
	docErr error           // why authority and policy cannot be read
	saved  *savedrun.File  // the vault's saved run; nil: none that could be used
	files  []string        // of the vault's index
	intact map[string]bool // of those, the ones that equal the replay's
	known  uint64          // the records before the first that needs a newer release

	scan    *logscan.Scanner
	segment *segmentJob // under way, or nil
	stop    error       // why a record could not be applied

	runEnded chan<- struct{} // see valueIndexCheck
}

// replay reads the log once. Each line is checked against its frame, time, chain and roots, and then applied. It
// reports false if damage, which it has reported, has ended it.
func (s *stateChecker) replay() (whole bool, err error) {
	scan, _, finish, err := s.ledger.NewScan()
	if err != nil {
		s.find("tile", -1, "%v", err)
		return false, nil
	}
	s.scan = scan
	err = s.ledger.PrepareAhead(s.ctx, s.readLog, s.batch)
	finish()
	stop := cmp.Or(s.finishSegment(), s.stop)
	if s.ctx.Err() != nil {
		return false, s.ctx.Err() // half a replay says nothing
	}
	if err != nil && !errors.Is(err, logscan.ErrEnough) {
		s.find("log", -1, "%v", s.ledger.Damaged(err))
		return false, nil
	}
	if out, ok := errors.AsType[*outside](stop); ok {
		return false, out.error
	}
	if stop = s.r.Blame(stop); errors.Is(stop, base.ErrUnsupported) {
		s.leaveOut("the later transactions, the index and the state", stop)
	} else if stop != nil && !errors.Is(stop, logscan.ErrEnough) {
		s.find("", -1, "%v", stop)
	}
	return stop == nil, nil
}

// readLog adds the lines of the replay. The journal knows the place of each by the time that it is applied.
func (s *stateChecker) readLog(ahead *ledger.Lookahead) error {
	_, err := s.ledger.Journal.ScanFrom(journal.Start{}, func(seq uint64, text []byte, at journal.Pos) error {
		if seq >= s.size {
			return logscan.ErrEnough
		}
		return ahead.Add(seq, bytes.Clone(text), at)
	})
	return err
}

// batch replays consecutive lines. It returns what is wrong with a line itself, and leaves other errors in s.stop.
func (s *stateChecker) batch(lines []ledger.Prepared) error {
	fetched := 0
	for i := range lines {
		p := &lines[i]
		if i == fetched {
			fetched += groupLength(lines[i:])
			s.r.Fetch(lines[i:fetched])
		}
		if err := cmp.Or(s.ctx.Err(), s.scanLine(p)); err != nil {
			return err
		}
		s.stop = s.line(p)
		if s.stop != nil {
			return logscan.ErrEnough
		}
		s.meter.add(replayWork(int64(len(p.Line))+1, opsOf(p.Record)))
	}
	return nil
}

// groupLength counts the lines up to the first commit line, or all if there is none.
func groupLength(lines []ledger.Prepared) int {
	for i := range lines {
		if rec := lines[i].Record; rec != nil && rec.Kind == record.KindCommit {
			return i + 1
		}
	}
	return len(lines)
}

func (s *stateChecker) scanLine(p *ledger.Prepared) error {
	if p.Record == nil {
		return s.scan.Line(p.Seq, p.Line, p.At)
	}
	return s.scan.HashedLine(p.Seq, p.Record.Frame(), p.Line, p.Leaf, p.At)
}

// stopped returns the error of a replay that cannot continue after record seq.
func (s *stateChecker) stopped(seq uint64, err error) error {
	if base.CannotWrite(err) {
		return &outside{fmt.Errorf("replaying the log in %s: %w", s.replayFolder(), err)}
	}
	return fmt.Errorf("%w; the state after record %d was not checked", err, seq)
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

// line applies a record.
func (s *stateChecker) line(p *ledger.Prepared) error {
	seq := p.Seq
	if seq == 0 {
		s.documents()
	}
	if err := s.r.Apply(p); err != nil {
		return s.stopped(seq, err)
	}
	if s.known == seq && s.ledger.Newer() == nil {
		s.known++
	}
	c, ok := p.Record.Body.(*record.Commit)
	if !ok {
		return nil
	}
	if got := s.r.Root(); got != c.State {
		if err := s.r.Unapplied(); err != nil {
			return err
		}
		s.find(vaultdir.LogName(p.At.File), p.At.Offset, "record %d: the state root is %v, the commit says %v", seq, got, c.State)
		return logscan.ErrEnough
	}
	if runs := s.ledger.Tip.Run.Number; runs > uint64(len(s.ends)) {
		s.ends = append(s.ends, index.Border{To: seq + 1, Runs: runs, Txs: s.ledger.Recent.Transactions(), Versions: s.ledger.Tip.Versions, Commit: s.ledger.Tip.Run.Before})
		if err := s.startSegment(seq); err != nil {
			return err
		}
		syncx.Signal(s.runEnded)
		if err := s.keepTiles(); err != nil {
			return &outside{err}
		}
	}
	for _, set := range s.sets {
		if set.Position == seq+1 && set.Root != c.State {
			s.findDerived(fmt.Sprintf("state/%08d.pages", set.Number), -1, "the file holds state root %v for the first %d records, but their last commit says %v", set.Root, set.Position, c.State)
		}
	}
	return s.compareSavedRun(seq+1, p.Leaf)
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
