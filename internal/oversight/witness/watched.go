package witness

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"

	"graven/internal/engine/base"
	"graven/internal/format/proof"
)

// checkpointFile is the signed note that was taken last of a log, in the log's folder.
const checkpointFile = "checkpoint"

// watched is a log, and what was taken of it.
type watched struct {
	origin string
	folder string       // logs/<hex SHA-256 of the origin>
	keys   []proof.VKey // fixed: each signs for the log

	mu       sync.Mutex // held from the look at last until the next one is durable
	forkSize uint64     // guarded by mu: of the greatest checkpoint of a second history that is kept

	// These change under mu, and are read by others without it.
	last   atomic.Pointer[taken] // durable; nil: nothing was taken yet
	failed atomic.Pointer[error] // why the log is refused until the next start; nil: it is not
	forked atomic.Bool           // it has shown two histories
}

// taken is a checkpoint that was taken. It does not change.
type taken struct {
	head    proof.Checkpoint
	seconds uint64 // time of the cosignatures, POSIX; 0: there are none
	note    []byte // with signatures of the log and of the witness, and no others
}

// refuse ends what is done for a log until the next start. It returns why.
func (w *Witness) refuse(l *watched, why error) error {
	l.failed.Store(&why)
	w.log.Error("a log is refused", "log", l.origin, "why", why)
	return why
}

// signatures are those of the log's own keys in a note. Each was verified.
func (l *watched) signatures(n proof.Note) (sigs []proof.NoteSignature) {
	for _, s := range n.Sigs {
		if slices.ContainsFunc(l.keys, func(k proof.VKey) bool { return s.Name == k.Name() && s.ID == k.ID() }) {
			sigs = append(sigs, s)
		}
	}
	return sigs
}

// mendHint is what to do without a log's newest checkpoint.
const mendHint = "replace the file with the newest checkpoint that has this witness's signatures (the log has it), and restart: " +
	"with an older one the witness could sign a second history; if the log has changed its key, give the witness both keys until it has seen the new one"

// load reads what was taken of a log last.
func (w *Witness) load(l *watched) error {
	there, err := w.dir.Exists(l.folder)
	if err != nil || !there {
		return err
	}
	name := l.folder + "/" + checkpointFile
	note, err := w.dir.ReadFile(name, proof.MaxNote)
	last := &taken{note: note}
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist):
		return err
	case err == nil:
		if last.head, _, err = proof.OpenLog(note, l.origin, l.keys...); err == nil && len(w.cosigners) > 0 {
			_, last.seconds, err = proof.OpenAnyCosigned(note, w.vkeys...)
		}
	}
	if err != nil {
		return fmt.Errorf("%w: %s: %w; %s", base.ErrDamaged, name, err, mendHint)
	}
	// What a killed process left may be gone after a power cut. Who shows it makes it last.
	if err := w.dir.Sync(name); err != nil {
		return err
	}
	forked, err := w.dir.Exists(l.folder + "/" + forkFolder)
	l.forked.Store(forked)
	l.last.Store(last)
	return err
}
