package witness

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"

	"graven/internal/engine/base"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/storage/fsx"
	"graven/internal/wire/tlog"
)

// Refusal is why a checkpoint was not taken. Errors of another type are the witness's own trouble.
type Refusal struct {
	// Status is what C2SP has for it: 400, 403, 404, 409 or 422.
	Status int
	// Size is that of the checkpoint that was taken last, with 409.
	Size uint64
	Err  error
}

func (r *Refusal) Error() string { return r.Err.Error() }
func (r *Refusal) Unwrap() error { return r.Err }

// Submit takes the body of add-checkpoint and returns the lines of the cosignatures, which are
// for a checkpoint that is durable. Its errors are a [*Refusal], or wrap [base.ErrFull],
// [base.ErrBusy], [base.ErrPoisoned] or [base.ErrDamaged].
func (w *Witness) Submit(body []byte) (lines []byte, err error) {
	s, err := tlog.ParseSubmission(body)
	if err != nil {
		return nil, &Refusal{Status: http.StatusBadRequest, Err: err}
	}
	claimed, _, err := proof.ParseAnyCheckpoint(s.Note)
	if err != nil {
		return nil, &Refusal{Status: http.StatusBadRequest, Err: err}
	}
	l := w.logs[claimed.Origin]
	if l == nil {
		return nil, &Refusal{Status: http.StatusNotFound, Err: fmt.Errorf("%w: the log %.300q is not known here", proof.ErrOrigin, claimed.Origin)}
	}
	head, note, err := proof.OpenLog(s.Note, l.origin, l.keys...)
	if err != nil {
		return nil, &Refusal{Status: statusOf(err), Err: err}
	}
	if s.Old > head.Size {
		return nil, &Refusal{Status: http.StatusBadRequest, Err: fmt.Errorf("the checkpoint of %q has size %d, less than the old size %d", head.Origin, head.Size, s.Old)}
	}
	note.Sigs = l.signatures(note)
	return w.take(l, s.Old, s.Path, head, note)
}

// statusOf is what C2SP has for a checkpoint that cannot be opened.
func statusOf(err error) int {
	switch {
	case errors.Is(err, proof.ErrSignature):
		return http.StatusForbidden
	case errors.Is(err, proof.ErrProof):
		return http.StatusUnprocessableEntity
	}
	return http.StatusBadRequest
}

// take judges a checkpoint that the log has signed, and cosigns it.
func (w *Witness) take(l *watched, old uint64, path []merkle.Hash, head proof.Checkpoint, note proof.Note) (lines []byte, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if why := l.failed.Load(); why != nil {
		return nil, *why
	}
	last := l.last.Load()
	before := proof.Checkpoint{Root: merkle.EmptyRoot()}
	if last != nil {
		before = last.head
	}
	if old != before.Size {
		return nil, &Refusal{Status: http.StatusConflict, Size: before.Size, Err: fmt.Errorf("the last accepted size is %d for %q, not %d", before.Size, l.origin, old)}
	}
	if err := merkle.VerifyConsistency(old, head.Size, before.Root, head.Root, path); err != nil {
		if root, err := merkle.ConsistencyRoot(old, head.Size, head.Root, path); err == nil && root != before.Root {
			w.keepFork(l, last, proof.ConsistencyProof{Size: old, Root: root, Path: path, Checkpoint: note.Bytes()}, head)
		}
		return nil, &Refusal{Status: http.StatusUnprocessableEntity, Err: fmt.Errorf("%q at size %d is not proven consistent with the last accepted size, %d: %w", l.origin, head.Size, old, err)}
	}
	next := &taken{head: head}
	if len(w.cosigners) > 0 {
		next.seconds = uint64(max(w.now().Unix(), 1))
		if last != nil {
			next.seconds = max(next.seconds, last.seconds)
		}
	}
	if lines, err = Cosign(w.cosigners, &note, head, next.seconds); err != nil {
		return nil, err
	}
	if next.note = note.Bytes(); len(next.note) > proof.MaxNote {
		return nil, &Refusal{Status: http.StatusBadRequest, Err: fmt.Errorf("the extension lines of %q leave no space for cosignatures in a note of %d bytes", l.origin, proof.MaxNote)}
	}
	if last != nil && bytes.Equal(next.note, last.note) {
		return lines, nil // asked for twice within a second
	}
	// A crash before this line leaves the earlier checkpoint, and one in it either of the two. The
	// new one may then have no signature that anybody has; who asks again gets one.
	if err := w.keep(l, next, last == nil); err != nil {
		return nil, err
	}
	l.last.Store(next)
	return lines, nil
}

// Cosign adds signatures to the note of a checkpoint, and returns their lines. It looks at nothing else:
// that all is of one history, and durable, is the caller's part.
func Cosign(cosigners []*proof.Cosigner, note *proof.Note, head proof.Checkpoint, seconds uint64) (lines []byte, err error) {
	extended := len(note.Text) > len(head.Text())
	for _, c := range cosigners {
		if extended && c.Type() == proof.TypeMLDSA44 && len(lines) > 0 {
			continue // it does not cover extension lines, and some verifiers take that for a forgery
		}
		sig, err := c.SignAny(note.Text, seconds)
		if err != nil {
			return nil, err
		}
		note.Sigs = append(note.Sigs, sig)
		lines = append(lines, sig.Line()...)
	}
	return lines, nil
}

// keep makes a checkpoint durable.
func (w *Witness) keep(l *watched, next *taken, first bool) (err error) {
	if first { // the folder comes with its file: one without has lost it
		err = w.dir.PublishFolder(l.folder, func(d fsx.Disk) error {
			return fsx.NewDir(d, fsx.Rules{{Pattern: checkpointFile, Verbs: fsx.Publish}}).PublishBytes(checkpointFile, next.note)
		})
	} else {
		err = w.dir.Replace(l.folder+"/"+checkpointFile, next.note)
	}
	switch {
	case errors.Is(err, fsx.ErrNoSpace): // no signature left for what may be there or not
		w.log.Error("a checkpoint was not cosigned: the disk is full", "log", l.origin, "why", err)
		return fmt.Errorf("%w: saving the checkpoint of %q: %w", base.ErrFull, l.origin, err)
	case errors.Is(err, fsx.ErrTooManyFiles): // likewise; strangers can bring it about, with connections
		w.log.Error("a checkpoint was not cosigned: too many files are open", "log", l.origin, "why", err)
		return fmt.Errorf("%w: saving the checkpoint of %q: %w", base.ErrBusy, l.origin, err)
	case err != nil:
		return w.refuse(l, fmt.Errorf("%w: saving the checkpoint of %q: %w; this log is refused until the witness is restarted", base.ErrPoisoned, l.origin, err))
	}
	return nil
}
