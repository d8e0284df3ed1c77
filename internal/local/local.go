// Package local creates and opens stores in directories on this machine. It connects the engine to the operating system,
// and supplies its files, clock and randomness. Files are accessed through [os.Root], so nothing outside the store's
// directory can be reached.
package local

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx/machine"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/util/private"
)

// Create makes a store in dir, which is created if it is missing and must be
// empty, and opens it. Close it after use. Only its owner can read the store, unless
// dir was prepared for a group.
func Create(ctx context.Context, dir string, c base.CreateOptions, o base.Options) (*store.Store, error) {
	return openInFolder(ctx, dir, func(h base.Host) (*store.Store, error) { return store.Create(ctx, h, c, o, scrub.New) })
}

// Open opens the store in dir. Close it after use. The error is
// [base.ErrNoStore] if there is none, and [base.ErrLocked] if another
// process owns it for longer than Options.LockWait, which is zero unless it is set.
func Open(ctx context.Context, dir string, o base.Options) (*store.Store, error) {
	return OpenThrough(ctx, dir, nil, o)
}

// Names changes what a directory holds, for a process that may only read there: see package
// graven/internal/storage/keeper. An [os.Root] is one too.
type Names = osfs.Names

// OpenThrough is Open for such a process.
func OpenThrough(ctx context.Context, dir string, names Names, o base.Options) (*store.Store, error) {
	return open(ctx, dir, names, nil, o)
}

// OpenWithArchive is [Open] for a store that has evicted blocks, or is to evict some. archive is [base.Host.Archive].
func OpenWithArchive(ctx context.Context, dir string, archive func(location string, p []byte, off int64) error, o base.Options) (*store.Store, error) {
	return open(ctx, dir, nil, archive, o)
}

func open(ctx context.Context, dir string, names Names, archive func(string, []byte, int64) error, o base.Options) (*store.Store, error) {
	h, err := hostThrough(dir, names)
	h.Archive = archive
	if errors.Is(err, fs.ErrNotExist) {
		err = base.ErrNoStore
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	s, err := store.Open(ctx, onMachine(ctx, dir, h), o, scrub.New)
	return opened(dir, h, s, err)
}

// OpenForSync opens the store in dir to sync mirrors into it, or makes one without
// vaults; dir is created if it is missing, and must hold a store or nothing.
func OpenForSync(ctx context.Context, dir string, o base.Options) (*store.Store, error) {
	return openInFolder(ctx, dir, func(h base.Host) (*store.Store, error) { return store.OpenForSync(ctx, h, o, scrub.New) })
}

// Host lends package graven/internal/cluster what it needs of this machine, for a store in dir, which is
// created if it is missing. Close it if nothing was opened with it.
func Host(dir string) (base.Host, error) {
	if err := private.Folder(dir); err != nil {
		return base.Host{}, fmt.Errorf("%s: %w", dir, err)
	}
	return host(dir)
}

// host lends the hall what it needs of this machine.
func host(dir string) (base.Host, error) { return hostThrough(dir, nil) }

func hostThrough(dir string, names Names) (base.Host, error) {
	disk, err := osfs.OpenThrough(dir, names)
	if err != nil {
		return base.Host{}, err
	}
	name, err := os.Hostname()
	if err != nil {
		name = "this host"
	}
	uptime() // reads the boot id now, because a tenant's worker cannot once it is confined
	return base.Host{
		Disk: disk, Now: time.Now, After: time.After, Rand: rand.Reader, Uptime: uptime,
		Owner: fmt.Sprintf("process %d on %s", os.Getpid(), name), Close: disk.Close,
	}, nil
}

// openInFolder makes dir a private folder, and calls open with a host for it.
func openInFolder(ctx context.Context, dir string, open func(base.Host) (*store.Store, error)) (*store.Store, error) {
	if err := private.Folder(dir); err != nil {
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	h, err := host(dir)
	if err != nil {
		return nil, err
	}
	s, err := open(onMachine(ctx, dir, h))
	return opened(dir, h, s, err)
}

// opened returns a store that has opened in dir. If it has not, it gives the directory back.
func opened(dir string, h base.Host, s *store.Store, err error) (*store.Store, error) {
	if err != nil {
		_ = h.Close() // nothing depends on it
		return nil, fmt.Errorf("%s: %w", dir, err)
	}
	return s, nil
}

// onMachine gives a host the clock and the disk of the context's machine, if there is one.
func onMachine(ctx context.Context, dir string, h base.Host) base.Host {
	m := machine.Of(ctx)
	if m == nil {
		return h
	}
	h.Now, h.Uptime = m.Now, m.Uptime
	if disk := m.Disks[dir]; disk != nil {
		h.Disk = disk
	}
	return h
}

// OpenForRestore opens the store in dir to restore a vault into. A directory that
// is missing or empty becomes a store.
func OpenForRestore(ctx context.Context, dir string, o base.Options) (*store.Store, error) {
	return openInFolder(ctx, dir, func(h base.Host) (*store.Store, error) { return store.OpenForRestore(ctx, h, o, scrub.New) })
}
