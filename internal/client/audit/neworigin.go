package audit

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"graven/internal/format/proof"
)

// crossOrigin audits a log that has taken a new origin from its first record, if a key of that origin was given.
// Otherwise it reports the loss.
func (r *round) crossOrigin(ctx context.Context, e *proof.NewOriginError) error {
	file, err := r.client.LogFile(ctx, "handover")
	if err != nil {
		return err
	}
	origin, _, _ := strings.Cut(e.LogKey, "+")
	for _, key := range r.given(r.URL, origin) {
		v, err := proof.NewVerifier(key.String())
		if err == nil {
			_, err = v.Follow(file)
		}
		if err != nil || key.Name() != origin {
			continue
		}
		r.o.Logger.Warn("following the log to its new origin", "url", r.URL, "origin", origin, "loss", e.Loss.String())
		if err := r.discardReplay(); err != nil {
			return err
		}
		r.kept = kept{}
		if err := r.pin(key.String()); err != nil {
			return err
		}
		return r.growVault(ctx)
	}
	if r.before > e.Loss.Size || r.before > 0 && !e.Proven {
		return found(Rollback, "this auditor has seen %d records, and %v", r.before, e)
	}
	return fmt.Errorf("%w: %v", ErrKey, e)
}

// discardReplay removes what was derived from records that may be lost.
func (r *round) discardReplay() error {
	for _, folder := range []string{stateFolder, factsFolder} {
		entries, err := r.folder.ReadDir(folder)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		for _, e := range entries {
			if err := r.folder.Discard(folder + "/" + e.Name); err != nil {
				return err
			}
		}
	}
	return r.folder.Discard(tablesFile)
}
