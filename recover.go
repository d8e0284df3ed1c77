package graven

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"graven/internal/block"
	"graven/internal/fsx"
	"graven/internal/journal"
	"graven/internal/wal"
	"graven/record"
)

// recovery opens a vault, and completes from the write-ahead log what a crash has left. Its fields are fixed once
// the vault is open.
type recovery struct {
	component
	lapse     string    // why the open for writing before this one, for reading, could not recover it
	walLost   bool      // it was not closed cleanly and has no WAL
	adopting  *adoption // it is opened to be adopted; nil otherwise
	restoring bool      // the open writes the WAL's groups again
}

// recover makes log and blocks whole after whatever ended the last process,
// and scans the log. It may itself be cut off anywhere: it only writes bytes
// that the WAL holds, to the places they belong, and lets the WAL go only when
// all of that is synced (openWriting does, after the replay).
//
// After a clean close everything was synced: the log is the truth, and a log
// that does not verify is damage, not a crash. Otherwise every group of the WAL
// is written again, also where the log seems to hold it already: what a read
// returns after a crash or a failed sync may be memory that never reached the disk.
func (r *recovery) recover() (*scanner, error) {
	if err := r.openWAL(); err != nil {
		return nil, err
	}
	// Nothing is written from the WAL that a power cut could take out of it again.
	if err := r.vault.committer.wal.Secure(); err != nil {
		return nil, err
	}
	held, err := survey(r.vault.committer.wal)
	if err != nil {
		return nil, r.ledger.damaged(err)
	}
	cleanSize, clean := readClean(r.ledger.dir)
	// What the WAL holds may be read and yet not be on the disk.
	limit := uint64(noLimit)
	if held.Groups > 0 && !(clean && held.next <= cleanSize) {
		limit = held.from
	} else if clean {
		limit = cleanSize
	}
	if err := r.ledger.openDerived(limit); err != nil {
		return nil, err
	}
	s, tail, err := r.ledger.scan(noLimit)
	switch {
	case clean && err == nil && held.Groups > 0 && max(s.size, cleanSize) < held.next:
		if r.vault.replica.shared != nil {
			break // they were decided while this replica was closed
		}
		// Whole groups behind the size of the mark: it is not of this log.
		r.ledger.note("meta/host/clean says size %d, but the write-ahead log holds records up to %d", cleanSize, held.next)
	case clean && err == nil:
		return s, endsAt(cleanSize, s, tail)
	case s == nil || clean:
		return nil, err
	case held.Files == 0 && r.adopting != nil:
		return r.adoptLost(held, s, err)
	case held.Files == 0:
		r.walLost = true
		r.ledger.readOnly = "the vault was not closed cleanly and its write-ahead log is missing, so the newest records may be lost; restore wal/, or if it is permanently lost, see graven adopt"
		return s, err
	}
	return r.restore(held, s, err)
}

// held is what the WAL holds.
type held struct {
	wal.Report
	first journal.Pos // where its first group belongs in the log
	from  uint64      // seq of its first record
	next  uint64      // seq behind its last
}

func survey(log Persist) (h held, err error) {
	any := false
	h.Report, err = log.Read(func(g wal.Group) error {
		if !any {
			any, h.from, h.first = true, g.First, journal.Pos{File: g.LogFile, Offset: g.LogOffset}
		}
		h.next = g.First + uint64(g.Records)
		return nil
	})
	return h, err
}

func (r *recovery) openWAL() error {
	if r.ledger.host.Share != nil && !r.ledger.opts.ReadOnly {
		// What a published checkpoint covers is synced. Without one nothing is known to be.
		head, _, _ := readCheckpointBy(r.ledger.dir, r.vault.keyring.ownKeys()...)
		log, err := r.ledger.host.Share(r.ledger.genesis, head.Size)
		if err != nil {
			return err
		}
		r.vault.replica.shared = &sharedLog{Shared: log}
		r.vault.committer.wal = r.vault.replica.shared
		return r.vault.replica.shared.Filed(r.vault.replica.traced)
	}
	w, err := openOwnWAL(r.ledger.dir, r.ledger.genesis, &r.ledger.opts, r.ledger.host.Rand)
	if err != nil {
		return r.ledger.damaged(err)
	}
	r.vault.committer.wal = w
	return nil
}

// openOwnWAL opens the write-ahead log in a vault's folder. rand may be nil if nothing is appended.
func openOwnWAL(dir fsx.Dir, g *record.Genesis, o *Options, rand io.Reader) (*wal.WAL, error) {
	return wal.Open(dir.Sub("wal"), wal.Options{Vault: g.Vault, FileBytes: o.walBytes, Rand: rand})
}

// did remembers, for Status, what the open put right.
func (l *Ledger) did(format string, args ...any) {
	l.notes.recovered = append(l.notes.recovered, l.warn(format, args...))
}

// note remembers, for Status, what the open met and left as it is.
func (l *Ledger) note(format string, args ...any) {
	if text := l.warn(format, args...); !slices.Contains(l.notes.found, text) { // by the open before that of a reader
		l.notes.found = append(l.notes.found, text)
	}
}

func (l *Ledger) warn(format string, args ...any) string {
	text := fmt.Sprintf(format, args...)
	l.opts.Logger.Warn("recovery", "vault", l.name, "found", text)
	return text
}

// restore writes the WAL's groups into the log again, keeps what the log holds
// whole behind them, cuts off the rest, and syncs. The blocks follow in
// restoreBlocks, once the scan has said which of them are sealed. front is a
// scan of the log as it was found, and what ended it.
func (r *recovery) restore(h held, front *scanner, frontErr error) (*scanner, error) {
	if h.Torn != nil {
		if err := setAside(r.ledger.dir, "wal", h.Torn.Bytes); err != nil {
			return nil, err
		}
		r.ledger.did("the write-ahead log ends in a partly written group (%s, offset %d), which is normal after a crash; the group's bytes were saved in meta/host/cut", h.Torn.File, h.Torn.Offset)
	}
	if h.Groups == 0 && frontErr != nil {
		return nil, frontErr // nothing was written to the log since it was synced whole
	}
	if h.Groups > 0 && front.size < h.from {
		return nil, errors.Join(fmt.Errorf("%w: the log is intact up to record %d, but the write-ahead log begins with record %d; restore the lost records from a copy", ErrDamaged, front.size, h.from), frontErr)
	}
	for _, d := range h.Damaged {
		if d.Next == 0 && front.chain.Height <= d.Height || front.chain.Height < d.Next {
			return nil, errors.Join(fmt.Errorf("%w: %s, offset %d: %s; the log does not hold the group of height %d either", ErrDamaged, d.File, d.Offset, d.Reason, d.Height), frontErr)
		}
	}
	// What the log alone holds goes the same way as the rest: it is read, and
	// written again.
	if h.Groups == 0 {
		h.first, h.from, h.next = front.end, front.size, front.size
	}
	from := h.next
	if h.Damage != nil {
		from = h.from
	}
	kept, err := r.groupsOfLog(from, front.size)
	if err != nil {
		return nil, err
	}
	s, err := r.rewrite(h, kept)
	if err != nil {
		return nil, r.ledger.damaged(err)
	}
	if err := r.cutLog(s); err != nil {
		return nil, err
	}
	r.restoring = true
	return s, r.ledger.journal.Sync()
}

// cutLog gives back the room that was reserved behind the last commit. Lines are
// written only after the sync of their group in the WAL, so anything but zeros
// there belongs to a durable group that is lost, and nothing is touched.
func (r *recovery) cutLog(s *scanner) error {
	at, err := behindEnd(r.ledger.dir, s.end)
	if err != nil {
		return err
	}
	if at != nil && r.adopting != nil {
		err = r.keepBehindLog(*at)
	} else if at != nil {
		err = fmt.Errorf("%w: %s, offset %d: the bytes after the last commit belong to a group that is not in the write-ahead log; a file in wal/ or log/ is missing or out of date; restore it from a copy", ErrDamaged, logName(at.File), at.Offset)
	}
	if err != nil {
		return err
	}
	_, err = r.ledger.journal.Cut(s.end)
	return r.ledger.damaged(err)
}

// maxSpare is more than the room that is ever reserved behind the log's end.
const maxSpare = 1 << 30

// behindEnd finds the first byte of the log behind a position that is not zero.
func behindEnd(dir fsx.Dir, end journal.Pos) (*journal.Pos, error) {
	entries, err := dir.ReadDir("log")
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		first, ok := journal.ParseName(e.Name)
		if !ok || first < end.File {
			continue
		}
		at := journal.Pos{File: first}
		if first == end.File {
			at = end
		}
		f, err := dir.Open("log/" + e.Name)
		if err != nil {
			return nil, err
		}
		n, err := firstNonzero(f, at.Offset)
		if err := errors.Join(err, f.Close()); err != nil {
			return nil, err
		}
		if n >= 0 {
			at.Offset = n
			return &at, nil
		}
	}
	return nil, nil
}

// firstNonzero finds the first byte from an offset on that is not zero, or that
// is too far away to be reserved room; -1 if there is none.
func firstNonzero(f fsx.File, from int64) (int64, error) {
	size, err := f.Size()
	if err != nil {
		return 0, err
	}
	buf := make([]byte, 64<<10)
	for off := from; off < size; {
		if off-from > maxSpare {
			return off, nil
		}
		n, err := f.ReadAt(buf[:min(int64(len(buf)), size-off)], off)
		if i := bytes.IndexFunc(buf[:n], func(r rune) bool { return r != 0 }); i >= 0 {
			return off + int64(i), nil
		}
		if off += int64(n); err != nil && !errors.Is(err, io.EOF) {
			return 0, err
		}
		if n == 0 {
			break
		}
	}
	return -1, nil
}

// groupsOfLog reads groups that the log holds and the WAL does not: the frame
// of one may have rotted after its lines were written.
func (r *recovery) groupsOfLog(from, to uint64) ([]wal.Group, error) {
	var groups []wal.Group
	g := wal.Group{First: from}
	for seq := from; seq < to; seq++ {
		line, err := r.ledger.journal.Line(seq)
		if err != nil {
			return nil, r.ledger.damaged(err)
		}
		if g.Records == 0 {
			at, err := r.ledger.journal.Position(seq)
			if err != nil {
				return nil, err
			}
			g.LogFile, g.LogOffset = at.File, at.Offset
		}
		g.Lines = append(append(g.Lines, line...), '\n')
		g.Records++
		if f, err := record.ParseFrame(line); err == nil && f.Kind == record.KindCommit && f.V == record.Version {
			groups = append(groups, g)
			g = wal.Group{First: seq + 1}
		}
	}
	return groups, nil
}

// rewriter puts groups into the log, in order, each where it belongs.
type rewriter struct {
	v    *Vault
	scan *scanner
	kept []wal.Group // those that only the log has, by First
}

// rewrite scans the log up to the WAL's first group and writes that and all
// later ones in their places.
func (r *recovery) rewrite(h held, kept []wal.Group) (*scanner, error) {
	if err := r.ledger.openJournal(); err != nil {
		return nil, err
	}
	s, line, finish, err := r.ledger.newScan()
	if err != nil {
		return nil, err
	}
	if _, err := r.ledger.journal.ScanFromUntil(r.ledger.startup.entry.from, h.first, line); err != nil {
		return nil, err
	}
	w := &rewriter{v: r.vault, scan: s, kept: kept}
	if h.Groups > 0 {
		if _, err := r.vault.committer.wal.Read(w.put); err != nil {
			return nil, err
		}
		r.ledger.did("%d groups of the write-ahead log, heights %d to %d, were replayed into the log and blocks", h.Groups, h.First, h.Last)
	}
	if err := w.putKept(noLimit); err != nil {
		return nil, err
	}
	finish()
	return s, nil
}

// put writes a group of the WAL, and before it those that stand between it and
// the one before, which the WAL has lost.
func (w *rewriter) put(g wal.Group) error {
	if err := w.putKept(g.First); err != nil {
		return err
	}
	for len(w.kept) > 0 && w.kept[0].First < g.First+uint64(g.Records) { // a mirror's frame may hold several
		w.kept = w.kept[1:]
	}
	return w.write(g)
}

func (w *rewriter) putKept(before uint64) error {
	for len(w.kept) > 0 && w.kept[0].First < before {
		g := w.kept[0]
		w.kept = w.kept[1:]
		w.v.ledger.did("records %d to %d are not intact in the write-ahead log, but were found intact in the log", g.First, g.First+uint64(g.Records)-1)
		if err := w.write(g); err != nil {
			return err
		}
	}
	return nil
}

func (w *rewriter) write(g wal.Group) error {
	at := journal.Pos{File: g.LogFile, Offset: g.LogOffset}
	if err := w.v.ledger.journal.Restore(at, g.Lines, g.Records); err != nil {
		return err
	}
	w.v.ledger.journal.EndGroup()
	for lines, seq := g.Lines, g.First; len(lines) > 0; seq++ {
		line, rest, _ := bytes.Cut(lines, []byte{'\n'})
		if err := w.scan.line(seq, line, at); err != nil {
			return err
		}
		at.Offset += int64(len(line)) + 1
		lines = rest
	}
	return nil
}

// restoreBlocks writes the WAL's artifacts into the open blocks again. Parts of
// them that a sealed block holds are left alone.
func (r *recovery) restoreBlocks() error {
	_, err := r.vault.committer.wal.Read(func(g wal.Group) error {
		for _, s := range g.Sections {
			if err := r.ledger.blocks.Restore(s.Class, s.Number, s.Offset, s.Bytes); err != nil {
				return err
			}
		}
		return nil
	})
	return r.ledger.damaged(err)
}

// FinishBlocks cuts the open blocks to what the log mentions, and makes them durable.
func (r *recovery) FinishBlocks(order *block.Order) error {
	if err := order.Finish(); err != nil {
		return r.ledger.damaged(err)
	}
	if r.ledger.opts.ReadOnly || r.ledger.readOnly != "" {
		return nil
	}
	// Frames are written only after the sync of their group in the WAL, so one
	// that the log does not mention is of a durable group that is lost.
	err := r.ledger.blocks.CutOpen(func(b block.Behind) error {
		if r.adopting != nil {
			return r.keepBehind("block", b.File, b.Offset)
		}
		return fmt.Errorf("%w: %s, offset %d: %d bytes are not accounted for by the log or the write-ahead log; restore the missing files of log/ or wal/ from a copy", ErrDamaged, b.File, b.Offset, b.Bytes)
	})
	if err != nil {
		return r.ledger.damaged(err)
	}
	for _, class := range r.ledger.blocks.Classes() {
		if r.ledger.blocks.Full(class, r.ledger.genesis.BlockBytes) {
			r.ledger.blocks.Advance(class)
		}
	}
	return r.ledger.blocks.Sync()
}

// cutFolder has what was taken out of a vault, and may be the last copy.
const cutFolder = "meta/host/cut"

// setAside keeps bytes that a recovery removed, for a person to look at. The
// name is their hash: cutting the same twice keeps them once.
func setAside(dir fsx.Dir, what string, b []byte) error {
	if len(bytes.Trim(b, "\x00")) == 0 {
		return nil
	}
	name := cutFolder + "/" + what + "-" + record.IDOf(b).Hex()[:16]
	if exists, err := dir.Exists(name); err != nil || exists {
		return err
	}
	return dir.PublishBytes(name, b)
}
