package vault

import (
	"bytes"
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/clockwatch"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/logscan"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/formatgate"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/storage/block"
	"graven/internal/storage/flaw"
	"graven/internal/storage/journal"
	"graven/internal/storage/wal"
)

// recovery opens a vault, and completes from the write-ahead log what a crash has left. Its fields are fixed once
// the vault is open.
type recovery struct {
	component
	lapse     notice.Notice // why the open for writing before this one, for reading, could not recover it
	walLost   bool          // it was not closed cleanly and has no WAL
	adopting  *adoption     // it is opened to be adopted; nil otherwise
	restoring bool          // the open writes the WAL's groups again
	unsettled bool          // the open of a replica had no disk space to settle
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
func (r *recovery) recover() (*logscan.Scanner, error) {
	if err := r.openWAL(); err != nil {
		return nil, err
	}
	// Nothing is written from the WAL that a power cut could take out of it again.
	if err := r.vault.committer.wal.Secure(); err != nil {
		return nil, err
	}
	held, err := vaultdir.Survey(r.vault.committer.wal)
	if err != nil {
		return nil, r.ledger.Damaged(err)
	}
	cleanSize, clean := vaultdir.ReadClean(r.ledger.Dir)
	// What the WAL holds may be read and yet not be on the disk.
	limit := uint64(base.NoLimit)
	if held.Groups > 0 && !(clean && held.Next <= cleanSize) {
		limit = held.From
	} else if clean {
		limit = cleanSize
	}
	if err := r.ledger.OpenDerived(limit); err != nil {
		return nil, err
	}
	s, tail, err := r.ledger.Scan(base.NoLimit)
	switch {
	case clean && err == nil && held.Groups > 0 && max(s.Size, cleanSize) < held.Next:
		if r.vault.replica.shared != nil {
			break // they were decided while this replica was closed
		}
		// Whole groups behind the size of the mark: it is not of this log.
		r.ledger.Note("meta/host/clean says size %d, but the write-ahead log holds records up to %d", cleanSize, held.Next)
	case clean && err == nil:
		r.vault.committer.wiped.Store(cleanSize)
		return s, endsAt(cleanSize, s, tail)
	case s == nil || clean:
		return nil, err
	case held.Files == 0 && r.adopting != nil:
		return r.adoptLost(held, s, err)
	case held.Files == 0:
		r.walLost = true
		r.ledger.ReadOnly = notice.Of("the vault was not closed cleanly and its write-ahead log is missing, so the newest records may be lost; restore wal/, or if it is permanently lost, see ", notice.Run("graven adopt"))
		return s, err
	}
	return r.restore(held, s, err)
}

func (r *recovery) openWAL() error {
	if r.ledger.Host.Share != nil && !r.ledger.Options.ReadOnly {
		// What a published checkpoint covers is synced. Without one nothing is known to be.
		head, _, _ := vaultdir.ReadCheckpointBy(r.ledger.Dir, r.vault.keyring.ownKeys()...)
		log, err := r.ledger.Host.Share(r.ledger.Genesis, head.Size)
		if err != nil {
			return err
		}
		if peers, ok := log.(datakeys.Peers); ok {
			r.ledger.DataKeys.SetPeers(peers)
		}
		if peers, ok := log.(clockwatch.Peers); ok {
			r.vault.ClockWatch().SetPeers(peers)
		}
		r.vault.replica.peers, _ = log.(formatgate.Peers)
		r.ledger.NoteNodeFolder()
		r.vault.replica.shared = &sharedLog{Shared: log}
		r.vault.committer.wal = r.vault.replica.shared
		return r.vault.replica.shared.Filed(r.vault.replica.traced)
	}
	w, err := vaultdir.OpenOwnWAL(r.ledger.Dir, r.ledger.Genesis, &r.ledger.Options, r.ledger.Host.Rand)
	if err != nil {
		return r.ledger.Damaged(err)
	}
	r.vault.committer.wal = w
	return nil
}

// restore writes the WAL's groups into the log again, keeps what the log holds
// whole behind them, cuts off the rest, and syncs. The blocks follow in
// restoreBlocks, once the scan has said which of them are sealed. front is a
// scan of the log as it was found, and what ended it.
func (r *recovery) restore(h vaultdir.Held, front *logscan.Scanner, frontErr error) (*logscan.Scanner, error) {
	if h.Torn != nil {
		if err := vaultdir.SetAside(r.ledger.Dir, "wal", h.Torn.Bytes); err != nil {
			return nil, err
		}
		r.ledger.Did("the write-ahead log ends in a partly written group (%s, offset %d), which is normal after a crash; the group's bytes were saved in meta/host/cut", h.Torn.File, h.Torn.Offset)
	}
	if h.Groups == 0 && frontErr != nil {
		return nil, frontErr // nothing was written to the log since it was synced whole
	}
	if h.Groups > 0 && front.Size < h.From {
		return nil, errors.Join(fmt.Errorf("%w: the log is intact up to record %d, but the write-ahead log begins with record %d; restore the lost records from a copy", base.ErrDamaged, front.Size, h.From), frontErr)
	}
	for _, d := range h.Damaged {
		if d.Next == 0 && front.Chain.Height <= d.Height || front.Chain.Height < d.Next {
			return nil, errors.Join(fmt.Errorf("%w: %s, offset %d: %s; the log does not hold the group of height %d either", base.ErrDamaged, d.File, d.Offset, d.Reason, d.Height), frontErr)
		}
	}
	// What the log alone holds goes the same way as the rest: it is read, and
	// written again.
	if h.Groups == 0 {
		h.First, h.From, h.Next = front.End, front.Size, front.Size
	}
	from := h.Next
	if h.Damage != nil {
		from = h.From
	}
	kept, err := r.groupsOfLog(from, front.Size)
	if err != nil {
		return nil, err
	}
	s, err := r.rewrite(h, kept)
	if err != nil {
		return nil, r.ledger.Damaged(err)
	}
	if err := r.cutLog(s); err != nil {
		return nil, err
	}
	r.restoring = true
	return s, r.ledger.Journal.Sync()
}

// cutLog gives back the room that was reserved behind the last commit. Lines are
// written only after the sync of their group in the WAL, so anything but zeros
// there belongs to a durable group that is lost, and nothing is touched.
func (r *recovery) cutLog(s *logscan.Scanner) error {
	at, err := vaultdir.BehindEnd(r.ledger.Dir, s.End)
	if err != nil {
		return err
	}
	if at != nil && r.adopting != nil {
		err = r.keepBehindLog(*at)
	} else if at != nil {
		err = flaw.Errorf("%w: %s, offset %d: the bytes after the last commit belong to a group that is not in the write-ahead log; a file in wal/ or log/ is missing or out of date; restore it from a copy", base.ErrDamaged, flaw.File(vaultdir.LogName(at.File)), flaw.Offset(at.Offset))
	}
	if err != nil {
		return err
	}
	_, err = r.ledger.Journal.Cut(s.End)
	return r.ledger.Damaged(err)
}

// groupsOfLog reads groups that the log holds and the WAL does not: the frame
// of one may have rotted after its lines were written.
func (r *recovery) groupsOfLog(from, to uint64) ([]wal.Group, error) {
	var groups []wal.Group
	g := wal.Group{First: from}
	for seq := from; seq < to; seq++ {
		line, err := r.ledger.Journal.Line(seq)
		if err != nil {
			return nil, r.ledger.Damaged(err)
		}
		if g.Records == 0 {
			at, err := r.ledger.Journal.Position(seq)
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
	scan *logscan.Scanner
	kept []wal.Group // those that only the log has, by First
}

// rewrite scans the log up to the WAL's first group and writes that and all
// later ones in their places.
func (r *recovery) rewrite(h vaultdir.Held, kept []wal.Group) (*logscan.Scanner, error) {
	if err := r.ledger.OpenJournal(); err != nil {
		return nil, err
	}
	s, line, finish, err := r.ledger.NewScan()
	if err != nil {
		return nil, err
	}
	if _, err := r.ledger.Journal.ScanFromUntil(r.ledger.Startup.Entry.From, h.First, line); err != nil {
		return nil, err
	}
	w := &rewriter{v: r.vault, scan: s, kept: kept}
	if h.Groups > 0 {
		if _, err := r.vault.committer.wal.Read(w.put); err != nil {
			return nil, err
		}
		r.ledger.Did("%d groups of the write-ahead log, heights %d to %d, were replayed into the log and blocks", h.Groups, h.Report.First, h.Last)
	}
	if err := w.putKept(base.NoLimit); err != nil {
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
		w.v.ledger.Did("records %d to %d are not intact in the write-ahead log, but were found intact in the log", g.First, g.First+uint64(g.Records)-1)
		if err := w.write(g); err != nil {
			return err
		}
	}
	return nil
}

func (w *rewriter) write(g wal.Group) error {
	at := journal.Pos{File: g.LogFile, Offset: g.LogOffset}
	if err := w.v.ledger.Journal.Restore(at, g.Lines, g.Records); err != nil {
		return err
	}
	w.v.ledger.Journal.EndGroup()
	for lines, seq := g.Lines, g.First; len(lines) > 0; seq++ {
		line, rest, _ := bytes.Cut(lines, []byte{'\n'})
		if err := w.scan.Line(seq, line, at); err != nil {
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
			if err := r.ledger.Blocks.Restore(s.Class, s.Number, s.Offset, s.Bytes); err != nil {
				return err
			}
		}
		return r.ledger.Startup.Reached(r.ledger.Startup.Entry.Size)
	})
	return r.ledger.Damaged(err)
}

// FinishBlocks cuts the open blocks to what the log mentions, and makes them durable.
func (r *recovery) FinishBlocks(order *block.Order) error {
	if err := order.Finish(); err != nil {
		return r.ledger.Damaged(err)
	}
	if r.ledger.Options.ReadOnly || r.ledger.ReadOnly.Text != "" {
		return nil
	}
	// Frames are written only after the sync of their group in the WAL, so one
	// that the log does not mention is of a durable group that is lost.
	err := r.ledger.Blocks.CutOpen(func(b block.Behind) error {
		if r.adopting != nil {
			return r.keepBehind("block", b.File, b.Offset)
		}
		return flaw.Errorf("%w: %s, offset %d: %d bytes are not accounted for by the log or the write-ahead log; restore the missing files of log/ or wal/ from a copy", base.ErrDamaged, flaw.File(b.File), flaw.Offset(b.Offset), b.Bytes)
	})
	if err != nil {
		return r.ledger.Damaged(err)
	}
	for _, class := range r.ledger.Blocks.Classes() {
		if r.ledger.Blocks.Full(class, r.ledger.Genesis.BlockBytes) {
			r.ledger.Blocks.Advance(class)
		}
	}
	return r.ledger.Blocks.Sync()
}
