package local

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
)

// OpenOrCreate opens the store in dir, or creates it as [Create] does if dir is missing or empty.
// On success the vault c.Vault ("main" by default) is open, and [store.Store.Vault] returns it.
// The other fields of c apply only to a new store. Close the store after use.
//
// It never adds a vault to a store that has one, so a lost or misnamed vault is not replaced by an
// empty one with new keys. It completes a creation that a crash interrupted. Like Create, it
// ignores lost+found and names that start with a dot. With o.ReadOnly it creates nothing.
//
// Several processes may call it at once: one creates the store, and the others open it in turn,
// each waiting up to o.LockWait.
//
// The error is [base.ErrNotEmpty] if dir holds files but no vault, [base.ErrNoVault] if the
// store has only other vaults, and [base.ErrLocked] if another process owns the store. A damaged
// vault gives the error of [store.Store.Vault].
func OpenOrCreate(ctx context.Context, dir string, c base.CreateOptions, o base.Options) (*store.Store, error) {
	c.Vault = cmp.Or(c.Vault, "main")
	if err := base.CheckName(c.Vault); err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	store, err := openPossiblyEmpty(ctx, dir, o)
	if err != nil {
		return nil, err
	}
	// The store's lock is held here, so no other process can create a vault after this listing.
	vaults, err := store.Vaults(ctx)
	if err == nil {
		if len(vaults) == 0 && !o.ReadOnly {
			_, err = store.CreateVault(ctx, c)
		} else {
			_, err = store.Vault(ctx, c.Vault)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir, errors.Join(err, store.Close()))
	}
	return store, nil
}

// openPossiblyEmpty opens the store in dir. If there is none, it creates one without vaults.
func openPossiblyEmpty(ctx context.Context, dir string, o base.Options) (*store.Store, error) {
	if o.ReadOnly {
		return Open(ctx, dir, o)
	}
	if err := checkStoreOrEmpty(dir); err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	store, err := OpenForSync(ctx, dir, o)
	if errors.Is(err, base.ErrStoreExists) { // another process has just created it
		return Open(ctx, dir, o)
	}
	return store, err
}

// checkStoreOrEmpty accepts a directory that holds a vault, or at most what an interrupted
// creation leaves. It writes nothing, so a refused directory does not gain a lock file.
func checkStoreOrEmpty(dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	var unexpected string
	for _, entry := range entries {
		switch name := entry.Name(); {
		case name == "removed": // a store, even if it has no vault left
			return nil
		case name == "vaults":
			vaults, err := os.ReadDir(filepath.Join(dir, name))
			if err != nil {
				return err
			}
			for _, vault := range vaults {
				if vault.IsDir() && base.CheckName(vault.Name()) == nil {
					return nil
				}
				if !strings.HasPrefix(vault.Name(), ".") { // an unfinished vault has a hidden name
					unexpected = filepath.Join(name, vault.Name())
				}
			}
		case name != "lock" && name != "lost+found" && !strings.HasPrefix(name, "."):
			unexpected = name
		}
	}
	if unexpected != "" {
		return fmt.Errorf("%w: it holds %q but no vault; choose an empty directory or an existing store", base.ErrNotEmpty, unexpected)
	}
	return nil
}
