package vaulttest

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"graven/internal/base"
	"graven/internal/delta"
	"graven/internal/fsx"
	"graven/internal/vaultdir"
)

// Shown marks the checkpoint that a mirror's disk holds for good. Before the sync of
// the folder a power cut may bring the old one back, and nothing has promised more:
// a mirror signs nothing that would have to extend it.
type Shown struct {
	fsx.Disk
	Mem *fsx.Mem
}

func (s *Shown) SyncDir(name string) error {
	if err := s.Disk.SyncDir(name); err != nil {
		return err
	}
	if size := vaultdir.CheckpointSize(fsx.NewDir(fsx.Under(s.Disk, "vaults/main"), fsx.VaultRules())); name == "vaults/main" && size > 0 {
		s.Mem.Mark(size)
	}
	return nil
}

// SyncGoesOn looks at what an interruption left of a mirror, and syncs again.
func SyncGoesOn(from fsx.Disk, want map[string]string, to *fsx.Mem, old, published uint64) error {
	ctx := context.Background()
	if store, err := Open(ctx, ScriptHost(to, 3), ReadingOptions()); err == nil {
		v, err := store.Vault(ctx, "main")
		switch {
		case err == nil:
			if size := v.View().Size(); size < max(old, published) {
				err = fmt.Errorf("readers see size %d, published was %d", size, max(old, published))
			}
		case max(old, published) == 0 && (errors.Is(err, base.ErrUnfinished) || errors.Is(err, base.ErrNoVault)):
			err = nil // nobody could read it yet
		}
		if err := errors.Join(err, store.Close()); err != nil {
			return fmt.Errorf("reading: %w", err)
		}
	} else if max(old, published) > 0 {
		return err
	}
	if _, err := SyncDisks(from, to, delta.Options{}); err != nil {
		return fmt.Errorf("a second sync: %w", err)
	}
	got := map[string]string{}
	for name, text := range ContentsOf(to) {
		got[name] = text
		if strings.Contains(name, "/.new-") {
			return fmt.Errorf("%s is left over", name)
		}
	}
	for name, text := range want {
		// A pointer for people, which the journal replaces at its next file too.
		if got[name] != text && name != "vaults/main/log/current" {
			return fmt.Errorf("%s differs from the source's", name)
		}
	}
	for name := range got {
		if _, ok := want[name]; !ok && equalInMirrors(name) {
			return fmt.Errorf("%s is left over", name)
		}
	}
	return nil
}
