package admin

import (
	"context"
	"errors"
	"fmt"
	"io"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/local"
)

// syncSource is a vault in a directory as the source of a sync. It holds no lock, so a writer can dispose of a block
// that its view still needs. The next attempt then opens the vault again.
type syncSource struct {
	a         *cli.App
	dir, name string

	store *store.Store // nil while it is closed
	vault *vault.Vault
}

func (s *syncSource) open(ctx context.Context) (err error) {
	if err := target.Publish(ctx, s.dir); err != nil {
		return err
	}
	if s.store, err = local.OpenWithArchive(ctx, s.dir, target.ArchiveReader(ctx), target.WithMemory(ctx, s.a, base.Options{ReadOnly: true, LockWait: s.a.LockWait()})); err != nil {
		return adviseStore(err)
	}
	if s.vault, err = s.store.Vault(ctx, s.name); err == nil {
		err = target.Unlock(ctx, s.a, s.store, s.name) // a slow line must keep no writer out
	}
	if err != nil {
		s.close()
		return fmt.Errorf("%s: %w", s.dir, err)
	}
	return nil
}

func (s *syncSource) close() {
	if s.store != nil {
		_ = s.store.Close() // it was only read
		s.store = nil
	}
}

// WriteDelta implements [delta.Source].
func (s *syncSource) WriteDelta(ctx context.Context, w io.Writer, at delta.Position) error {
	if s.store == nil {
		if err := s.open(ctx); err != nil {
			return err
		}
		defer s.close() // it reads evicted blocks under this attempt's context
	}
	err := delta.Write(ctx, s.vault, w, at)
	if errors.Is(err, base.ErrInterrupted) {
		s.close()
	}
	return err
}
