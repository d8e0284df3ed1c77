package admin

// This file lets a check finish on a vault whose signing key is missing or readable by other users, as is common in a
// copy. Such a vault is not damaged, but it cannot be opened for writing.

import (
	"context"
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/maintenance/check"
	"graven/internal/server/reads"
)

// notRebuilt returns an error if such a key has kept a rebuild from writing.
func notRebuilt(r *check.Report) error {
	for _, note := range r.Notes {
		if note.Kind == notice.KeyNotUsed && !r.Damaged() {
			return fmt.Errorf("vault %q: %w: nothing was rebuilt, because %s", r.Vault, base.ErrInvalid, note.Text)
		}
	}
	return nil
}

// checkedStore opens such a vault read-only, so that its time stamps and its read ledger are checked too.
type checkedStore struct {
	*store.Store
	open   func(readOnly bool) (*store.Store, error)
	reader *store.Store // nil until it is needed
	shared bool         // Store stays open for the checks of other vaults
}

func (s *checkedStore) Vault(ctx context.Context, name string) (*vault.Vault, error) {
	v, err := s.Store.Vault(ctx, name)
	if !errors.Is(err, errreason.ExposedFile) {
		return v, err
	}
	return s.readOnly(ctx, name)
}

func (s *checkedStore) readOnly(ctx context.Context, name string) (_ *vault.Vault, err error) {
	if s.reader == nil {
		if s.reader, err = s.open(true); err != nil {
			return nil, err
		}
	}
	return s.reader.Vault(ctx, name)
}

// release closes all that the check of a vault has opened.
func (s *checkedStore) release(name string) (err error) {
	if s.reader != nil {
		err = s.reader.Close()
	}
	if !s.shared {
		return errors.Join(err, s.Close())
	}
	if _, isLedger := reads.Of(name); !isLedger {
		err = errors.Join(err, s.ReleaseCleanly(name+reads.Suffix))
	}
	return errors.Join(err, s.ReleaseCleanly(name))
}
