package graven

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"graven/internal/block"
	"graven/internal/fsx"
	"graven/internal/index"
	"graven/internal/journal"
	"graven/internal/tilestore"
	"graven/internal/wal"
	"graven/merkle"
	"graven/proof"
	"graven/record"
)

// open opens one vault in the mode that the store's lock allows.
func (s *Store) open(ctx context.Context, name string) (*Vault, error) {
	dir := s.vaultDir(name)
	var first *Vault // opened for writing and closed again; what it put right is told by the reader
	var lapse string
	var err error
	if s.opts.ReadOnly && s.lock != nil {
		if first, lapse, err = s.recoverFirst(ctx, name, dir); err != nil {
			return nil, err
		}
	}
	mirror, err := readMirror(dir)
	if err != nil {
		return nil, err
	}
	if s.host.Share != nil && !s.opts.ReadOnly && mirror == "" {
		if err := s.endAlone(name); err != nil {
			return nil, err
		}
	}
	o, grows := s.opts, false
	if mirror != "" && !o.ReadOnly {
		if first, err = s.following(name); err != nil {
			return nil, err
		}
		grows = first.ledger.readOnly == ""
		if view := first.shownView(); grows && view != nil {
			return first.newFront(view, nil), nil
		}
		o.ReadOnly = true
	}
	// Beside a writer an open block may be sealed, and its open file gone,
	// between the moments when its name and its record are read. Then the next
	// checkpoint knows of it.
	tries := 1
	if s.lock == nil {
		tries = 4
	}
	for {
		c := s.config(name)
		c.Options, c.Alone, c.Mirror, c.After, c.Lapse = o, s.lock != nil, mirror, first, lapse
		v, err := openVault(c)
		if err == nil && grows {
			v = first.newFront(v.View(), v)
		}
		if err == nil {
			return v, nil
		}
		if tries--; tries == 0 || ctx.Err() != nil {
			return nil, err
		}
	}
}

// endAlone recovers a vault that a cluster will decide for from the log of its own, if that
// holds what is not settled: it was alone before, or was catching up.
func (s *Store) endAlone(name string) error {
	if unsettled, err := hasUnsettledWAL(s.config(name)); !unsettled {
		return err
	}
	v, err := s.openAlone(name)
	if err != nil {
		return err
	}
	return v.close()
}

// config describes a vault of the store that no other process writes to.
func (s *Store) config(name string) Config {
	return Config{Name: name, Dir: s.vaultDir(name), Host: s.host, Options: s.opts, Task: s.task, Alone: true}
}

// RestoreBlocks implements [Recovery].
func (r *recovery) RestoreBlocks() error {
	if r.restoring {
		if err := r.restoreBlocks(); err != nil {
			return err
		}
	}
	return r.ledger.blocks.SweepUploads(func(record.ID) bool { return r.vault.replica.shared != nil }) // see SweepWaiting
}

const maxCheckpoint = 1 << 20

// open reads the vault's files and makes them a view. alone says that no other
// process can write meanwhile.
func (v *Vault) open(alone bool) error {
	genesis, err := readGenesis(v.ledger.dir)
	if err != nil {
		return err
	}
	v.ledger.genesis = genesis
	if genesis.Name != v.ledger.name && v.mirror == "" { // a mirror writes nothing, and is called what its keeper likes
		return fmt.Errorf("%w: this directory holds the vault %q, not %q; vault directories were swapped or copied, and two vaults that write with one signing key would fork the log", ErrDamaged, genesis.Name, v.ledger.name)
	}
	if err := v.ledger.openJournal(); err != nil {
		return err
	}
	if v.ledger.blocks, err = block.Open(v.ledger.dir.Sub("blocks"), genesis.Vault); err != nil {
		return v.ledger.damaged(err)
	}
	_, marked, err := readRestored(v.ledger.dir)
	if err != nil {
		return err
	}
	if v.ledger.opts.ReadOnly || marked && v.recovery.adopting == nil {
		v.ledger.opts.ReadOnly = true
		return v.recovery.openReading(alone)
	}
	return v.recovery.openWriting()
}

// agree holds the mark of a clean end against the published checkpoint: closing
// writes the one after the other, for the same size.
func agree(mark uint64, head proof.Checkpoint) error {
	if mark != head.Size {
		return fmt.Errorf("%w: the vault was closed at size %d, but its checkpoint has size %d; either meta/host/clean or checkpoint is out of date; restore it from a copy", ErrDamaged, mark, head.Size)
	}
	return nil
}

// endsAt holds the log of a vault that was closed cleanly against the mark.
func endsAt(mark uint64, s *scanner, tail journal.Tail) error {
	if s.size != mark || s.next != mark || tail.Junk != 0 {
		return fmt.Errorf("%w: %s says that the vault was closed at size %d, but the log holds %d records up to the last commit, followed by %d records and %d more bytes; the next record belongs in %s at offset %d; restore the correct files from a copy",
			ErrDamaged, cleanFile, mark, s.size, s.next-s.size, tail.Junk, logName(tail.Pos.File), tail.Pos.Offset)
	}
	return nil
}

// wasNoLonger refuses a log whose tiles know of records behind its end.
func (l *Ledger) wasNoLonger(s *scanner) error {
	if name := l.tiles.Beyond(); name != "" {
		return fmt.Errorf("%w: %s holds hashes of records after the log's end at size %d, so the log has lost records; restore the log files from a copy, or if there is no copy, move the tile away", ErrDamaged, name, s.size)
	}
	return nil
}

// openWriting recovers if that is needed, loads, and makes the vault ready to commit.
func (r *recovery) openWriting() error {
	if info, err := r.ledger.dir.Stat(cleanFile); err == nil && info.Dir {
		return fmt.Errorf("%s: %w", cleanFile, fsx.ErrFolder) // before a group needs it
	}
	if !r.vault.following {
		if err := fitToSign(r.ledger.host.Disk); err != nil {
			return err
		}
		if err := r.vault.keyring.loadSigner(); err != nil {
			return err
		}
		r.lookAtMark()
	}
	for _, folder := range []string{".", "log", "meta/authority", "meta/policy", "meta/keys/pub", "meta/keys/priv", "meta/host", forkFolder} {
		if err := r.ledger.dir.Sweep(folder); err != nil { // what a crash left half published
			return err
		}
	}
	if err := r.ledger.dir.DiscardAll("tmp"); err != nil {
		return err
	}
	s, err := r.recover()
	if err != nil {
		return err
	}
	if err := errors.Join(r.ledger.tiles.Sweep(), r.ledger.index.Sweep(), r.ledger.pages.Collect()); err != nil {
		return err
	}
	// Before blocks are cut or uploads swept away: log and WAL
	// apart, which recovery only completes, a vault that is refused or may not be
	// written is left as it was found.
	if err := errors.Join(r.ledger.wasNoLonger(s), r.vault.publisher.coverPublished(s)); err != nil {
		return err
	}
	if err := r.judgeAdoption(s); err != nil {
		return err
	}
	if s, err = r.ledger.loadOrStartOver(s, r.ledger.readOnly == "" && len(s.lacks) == 0, r); err != nil {
		return err
	}
	if r.ledger.readOnly == "" {
		if err := r.vault.keyring.writePublicKeys(); err != nil {
			return err
		}
		if err := r.vault.committer.wal.Reset(); err != nil {
			return err
		}
		r.ledger.pins.keepPages()
		r.ledger.pages.Guard(r.vault.committer.crashFrom())
		if err := r.vault.snapshots.dropGone(); err != nil {
			return err
		}
	}
	view, err := r.vault.committer.newView(r.ledger.tip, s.commit)
	if err != nil {
		return err
	}
	r.ledger.view.Store(view)
	if r.ledger.readOnly != "" {
		return nil
	}
	r.ledger.index.SetMender(r.ledger.mendIndex)
	if r.vault.replica.shared != nil {
		r.ledger.blocks.SetHealer(r.vault.replica.shared.Heal)
	}
	if err := r.ledger.mendTiles(view); err != nil {
		return r.ledger.damaged(err)
	}
	r.vault.publisher.lookAtPolicy(view.policy)
	r.recallEndorsed(view)
	if r.adopting != nil && r.adopting.next != nil {
		return nil // nothing is published before the new key is in force
	}
	return r.vault.publisher.settle()
}

// readGenesis reads the first line of the log.
func readGenesis(dir fsx.Dir) (*record.Genesis, error) {
	name := logName(0)
	f, err := dir.Open(name)
	if errors.Is(err, fs.ErrPermission) {
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %s, the first log file: %w", ErrDamaged, name, err)
	}
	defer f.Close()
	head := make([]byte, record.MaxLine+1)
	n, err := f.ReadAt(head, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	line, _, ok := bytes.Cut(head[:n], []byte{'\n'})
	if !ok {
		return nil, fmt.Errorf("%w: %s: the first line is incomplete", ErrDamaged, name)
	}
	rec, err := record.Parse(line)
	if err != nil {
		return nil, fmt.Errorf("%w: %s, line 1: %w", ErrDamaged, name, err)
	}
	if err := record.Unsupported(rec); err != nil {
		return nil, fmt.Errorf("%w: %s, line 1: %w", ErrUnsupported, name, err)
	}
	g, ok := rec.Body.(*record.Genesis)
	if !ok {
		return nil, fmt.Errorf("%w: %s begins with a record of kind %s, expected genesis", ErrDamaged, name, rec.Kind)
	}
	return g, nil
}

// scan reads the log from the start of the open up to a size.
func (l *Ledger) scan(limit uint64) (*scanner, journal.Tail, error) {
	s, line, finish, err := l.newScan()
	if l.startup.entry.size > 0 && errors.Is(err, index.ErrDamaged) {
		return l.scanAll(limit, err)
	}
	if err != nil {
		return nil, journal.Tail{}, err
	}
	tail, err := l.journal.ScanFrom(l.startup.entry.from, func(seq uint64, text []byte, at journal.Pos) error {
		if seq >= limit {
			return errEnough
		}
		return line(seq, text, at)
	})
	if l.startup.entry.size > 0 && (errors.Is(err, errStart) || errors.Is(err, journal.ErrPosition) || s.size == 0) {
		// Whatever it is, it lies before the start, or beside the log.
		return l.scanAll(limit, err)
	}
	if err != nil && !errors.Is(err, errEnough) {
		return s, tail, l.damaged(err)
	}
	finish()
	return s, tail, nil
}

// scanAll is scan from the first record on, and says why.
func (l *Ledger) scanAll(limit uint64, why error) (*scanner, journal.Tail, error) {
	var tile *tilestore.DamageError
	if errors.As(why, &tile) {
		l.note("%v; reading the log from the beginning", tile)
	} else if errors.Is(why, errStart) || errors.Is(why, journal.ErrPosition) {
		// Which of them it is nobody knows: if it were the log, this scan ends there.
		l.note("tile/ and index/ do not match the log, so the log is read from the beginning; graven rebuild or the next command that writes rebuilds them")
	} else {
		l.note("%v; reading the log from the beginning", why)
	}
	l.startup.stumbled, l.startup.entry = l.startup.entry.size-1, start{}
	return l.scan(limit)
}

// newScan is a scanner that feeds the tree. It begins at the start of the open: line
// takes the lines from there on. Call finish at the end of the scan.
func (l *Ledger) newScan() (s *scanner, line journal.LineFunc, finish func(), err error) {
	s = newScanner()
	if l.startup.entry.size > 0 {
		s.genesis = l.genesis
		if err := l.features(s); err != nil {
			return nil, nil, nil, err
		}
	}
	if l.tiles, err = tilestore.Open(l.dir.Sub("tile")); err != nil {
		return nil, nil, nil, err
	}
	leaves := make([]merkle.Hash, 0, 512)
	finish = func() {
		l.tiles.Append(leaves)
		leaves = leaves[:0]
	}
	s.leaf = func(h merkle.Hash) {
		if leaves = append(leaves, h); len(leaves) == cap(leaves) {
			finish()
		}
	}
	before := approach{start: l.startup.entry, tiles: l.tiles, scan: s}
	line = func(seq uint64, text []byte, at journal.Pos) error {
		if seq < l.startup.entry.size {
			return before.line(seq, text, at)
		}
		return s.line(seq, text, at)
	}
	return s, line, finish, nil
}

// openJournal opens the log files, anew if they are open.
func (l *Ledger) openJournal() (err error) {
	if l.journal != nil {
		if err := l.journal.Close(); err != nil {
			return err
		}
	}
	l.journal, err = journal.Open(l.dir.Sub("log"), journal.Options{FileRecords: l.genesis.FileRecords, FileBytes: l.genesis.FileBytes})
	if err != nil {
		return l.damaged(err)
	}
	if l.index != nil {
		l.journal.SetGrid(l.gridOr0)
	}
	return nil
}

var errEnough = errors.New("enough") // ends a scan; never leaves this package

// loadOrStartOver loads what was scanned. If that fails on what index and pages say,
// they are let go, and everything is loaded from the log.
func (l *Ledger) loadOrStartOver(s *scanner, mend bool, r Recovery) (*scanner, error) {
	err := l.load(s, mend, r)
	if !errors.Is(l.damaged(err), ErrDamaged) || l.startup.indexed == 0 && l.startup.base == nil {
		return s, err
	}
	l.note("%v; rebuilding the index and state from the log", err)
	if err := errors.Join(l.openJournal(), l.blocks.Close()); err != nil {
		return nil, err
	}
	if l.blocks, err = block.Open(l.dir.Sub("blocks"), l.genesis.Vault); err != nil {
		return nil, l.damaged(err)
	}
	l.blocks.SetFinder(finder{l.index})
	l.condemned.files = nil // they are made again on the way, or swept away
	if mend && l.condemned.pages {
		if err := l.pages.Reset(); err != nil {
			return nil, err
		}
		l.condemned.pages, l.pins.gone = false, nil
		l.pins.readPins() // whose pages have gone too
	}
	size := s.size
	if err := l.choose(0); err != nil {
		return nil, err
	}
	if s, _, err = l.scan(size); err != nil {
		return nil, err
	}
	if err := l.load(s, mend, r); err != nil || !mend {
		return s, err
	}
	// What was not made again on the way goes, or the next open meets the same damage.
	return s, l.index.Sweep()
}

// load fills blocks, index and state from a scanned log.
func (l *Ledger) load(s *scanner, mend bool, r Recovery) error {
	if len(s.lacks) > 0 {
		l.readOnly = "the vault's ledger uses " + strings.Join(s.lacks, ", ") + ", which this program does not support; open the vault with a newer version"
	}
	if s.size < l.startup.indexed || l.startup.base != nil && s.size < l.startup.base.Position {
		// The log is shorter than index or pages: they are of what was lost.
		if err := l.choose(s.size); err != nil {
			return err
		}
		l.startup.entry = start{} // all of it was scanned
	}
	err := l.loadBlocks(s.blocks, mend)
	if err == nil && mend {
		err = r.RestoreBlocks()
	}
	if err != nil {
		return l.damaged(err)
	}
	if err := l.docs.loadDocuments(); err != nil {
		return err
	}
	l.tip = tip{logPosition: s.position(), versions: l.tip.versions}
	if err := l.replay(s.size, s.state, mend, r.FinishBlocks); err != nil {
		return err
	}
	return r.TakeKeys()
}

// loadBlocks makes the artifacts of sealed and open blocks known. A sealed
// block that is damaged or missing is noted, and met again when one of its
// artifacts is read; the rest of the vault is not held up by it.
func (l *Ledger) loadBlocks(sealed []record.Block, mend bool) error {
	before, err := l.blocksBefore()
	if err != nil {
		return err
	}
	entered, err := l.index.Entered()
	if err != nil {
		return err
	}
	l.runMark = markOf(entered)
	for i, rec := range append(before, sealed...) {
		load := l.blocks.LoadSealed
		if rec.Number == nil && i < len(before) || l.runMark.Covers(rec) {
			load = l.blocks.KnowSealed
		}
		err := load(rec)
		if errors.Is(err, block.ErrMissing) && rec.Number == nil && mend {
			err = l.blocks.Admit(rec) // a crash between its group and its publication
		}
		if errors.Is(err, block.ErrMissing) && rec.Number != nil {
			l.startup.missed = append(l.startup.missed, rec) // its open file may still be there
		}
		// The record holds the file's hash: a file that says that it is of
		// another vault or version is not the file that was recorded.
		for _, met := range []error{block.ErrDamaged, block.ErrMissing, block.ErrWrongVault, block.ErrUnknownVersion} {
			if errors.Is(err, met) {
				l.note("%v", err)
				l.startup.lost, err = true, nil
			}
		}
		if err != nil {
			return err
		}
	}
	if mend {
		if err := l.blocks.Settle(); err != nil {
			return err
		}
	}
	if err := l.blocks.LoadFound(); err != nil {
		return err
	}
	if l.startup.longer {
		// A block may be sealed by a record behind the checkpoint, and its open file
		// gone; sealed files never go.
		l.blocks.LoadUnnamed()
	}
	return nil
}

// closeRooms closes what an open that failed had opened.
func (v *Vault) closeRooms() error {
	if v.early != nil {
		return v.early.close()
	}
	if v.front {
		return nil
	}
	var err error
	if v.committer.wal != nil {
		err = v.committer.wal.Close()
	}
	return errors.Join(err, v.ledger.close())
}

var _ Persist = (*wal.WAL)(nil)
