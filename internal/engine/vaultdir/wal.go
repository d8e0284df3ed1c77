package vaultdir

import (
	"errors"
	"fmt"
	"io"

	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/storage/journal"
	"graven/internal/storage/wal"
)

// WALWithin refuses a mark of a clean end behind which the WAL holds groups: it
// is an older one. A WAL that cannot be read says nothing.
func WALWithin(dir fsx.Dir, g *record.Genesis, o *base.Options, mark uint64) error {
	w, err := OpenOwnWAL(dir, g, o, nil)
	if err != nil {
		return nil
	}
	held, err := Survey(w)
	if err = errors.Join(err, w.Close()); err == nil && held.Next > mark {
		return fmt.Errorf("%w: meta/host/clean says size %d, but the write-ahead log holds records up to %d; the next command that writes recovers them", base.ErrDamaged, mark, held.Next)
	}
	return nil
}

// Held is what the WAL holds.
type Held struct {
	wal.Report
	First journal.Pos // where its first group belongs in the log
	From  uint64      // seq of its first record
	Next  uint64      // seq behind its last
}

func Survey(log base.Persist) (h Held, err error) {
	any := false
	h.Report, err = log.Read(func(g wal.Group) error {
		if !any {
			any, h.From, h.First = true, g.First, journal.Pos{File: g.LogFile, Offset: g.LogOffset}
		}
		h.Next = g.First + uint64(g.Records)
		return nil
	})
	return h, err
}

// OpenOwnWAL opens the write-ahead log in a vault's folder. rand may be nil if nothing is appended.
func OpenOwnWAL(dir fsx.Dir, g *record.Genesis, o *base.Options, rand io.Reader) (*wal.WAL, error) {
	w, err := wal.Open(dir.Sub("wal"), wal.Options{Vault: g.Vault, FileBytes: o.WALBytes, Rand: rand})
	if errors.Is(err, wal.ErrLength) || errors.Is(err, wal.ErrMissing) || errors.Is(err, wal.ErrTwins) {
		err = brokenWAL{err}
	}
	return w, err
}

// brokenWAL is damage of the write-ahead log, which a repair from a backup cannot undo.
type brokenWAL struct{ error }

func (e brokenWAL) Unwrap() error { return e.error }

// Advice tells a person what to do.
func (brokenWAL) Advice() notice.Notice {
	return notice.Of("A backup has no write-ahead log, so graven repair cannot restore it. If wal/ is intact elsewhere, copy it again.\n"+
		"Otherwise move wal/ out of the vault's folder. After a clean close that loses nothing. After a crash the newest writes may be lost, and the vault is read-only until ", notice.Run("graven adopt"), ".")
}
