package keybackup

// This file tells a lost key backup, which a server fills again, from a disk that is not mounted. Keys that are written
// below a mount point are hidden when the disk returns, and no shred reaches them there.

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"graven/internal/copy/archive"
	"graven/internal/copy/keybackup/recovery"
	"graven/internal/format/notice"
	"graven/internal/util/platform"
)

// Site says where the directory of a key backup is now, or would be created. It is zero for a bucket.
type Site struct {
	Device    uint64 // of its file system; 0 if that is not known
	SameDisk  bool   // that is the file system of the store
	Empty     bool   // it has no vault's folder
	NoArchive bool   // it is empty, and so is the server's folder archive
}

// SiteOf looks at a place from [Open]. store and archiveDir are directories; archiveDir may be empty.
func SiteOf(p Place, store, archiveDir string) Site {
	f, is := p.(folder)
	if !is {
		return Site{}
	}
	here, unknown := nearestDevice(string(f))
	there, err := platform.Device(store)
	s := Site{Device: here, SameDisk: unknown == nil && err == nil && here == there, Empty: f.isEmpty()}
	s.NoArchive = s.Empty && archiveDir != "" && archive.IsVacant(archiveDir)
	return s
}

func nearestDevice(dir string) (uint64, error) {
	device, err := platform.Device(dir)
	if up := filepath.Dir(dir); errors.Is(err, fs.ErrNotExist) && up != dir {
		return nearestDevice(up)
	}
	return device, err
}

// isEmpty stops at the first folder, because every vault asks in every round.
func (f folder) isEmpty() bool {
	dir, err := os.Open(string(f))
	if err != nil {
		return true
	}
	defer dir.Close()
	isVault := func(e fs.DirEntry) bool { return e.IsDir() && e.Name() != "lost+found" && e.Name()[0] != '.' }
	for {
		entries, err := dir.ReadDir(16)
		if found := slices.ContainsFunc(entries, isVault); found || err != nil {
			return !found
		}
	}
}

// looksUnmounted compares an empty site with what earlier rounds have recorded.
func (s Site) looksUnmounted(before recovery.Progress) bool {
	moved := before.KeysDevice != 0 && s.Device != 0 && before.KeysDevice != s.Device
	bothGone := s.NoArchive && before.Filled && before.Keys.Size > 0
	return moved || bothGone
}

func (o *FollowOptions) site(ctx context.Context) (Site, error) {
	if o.Site == nil {
		return Site{}, nil
	}
	return o.Site(ctx)
}

// saveIfMounted is a round of a vault's leader.
func (t *followed) saveIfMounted(ctx context.Context) error {
	if err := t.checkMounted(ctx); err != nil {
		t.watchedUntil = time.Time{}
		return fmt.Errorf("key backup %v: %w", t.place, err)
	}
	return t.save(ctx)
}

func (t *followed) checkMounted(ctx context.Context) error {
	site, err := t.options.site(ctx)
	t.unmounted = false
	if err != nil || !site.Empty {
		return err
	}
	if t.options.InArchive && site.NoArchive {
		t.unmounted = true
		return errors.New("the archive's folder is gone; mount its disk")
	}
	t.unmounted = site.looksUnmounted(t.report) || t.othersMissDisk(ctx, site)
	if t.unmounted {
		return fmt.Errorf(`the directory no longer holds the keys; mount its disk, or start a new backup there with "%w"`, notice.Run("graven keyring backup DIR --recovery-key FILE --take-over"))
	}
	return nil
}

// othersMissDisk asks the store's other vaults, because a new one has no earlier rounds.
func (t *followed) othersMissDisk(ctx context.Context, site Site) bool {
	if t.store == nil {
		return false
	}
	names, _ := t.store.Vaults(ctx) // the Follower has just listed them
	return slices.ContainsFunc(names, func(name string) bool {
		v, err := t.store.Vault(ctx, name)
		return err == nil && site.looksUnmounted(t.options.resume(v))
	})
}

// noteSite records where the keys are after a round.
func (t *followed) noteSite(ctx context.Context) {
	site, err := t.options.site(ctx)
	if err != nil { // the next round reports it
		return
	}
	sameDisk := site.SameDisk && !t.options.InArchive // the archive reports its own disk
	if sameDisk && !t.point.SameDisk {
		t.options.Logger.Warn(recovery.SameDiskWarning, "vault", t.v.Name(), "place", t.place.String())
	}
	t.point.SameDisk = sameDisk
	switch {
	case site.Empty:
	case site.SameDisk: // a disk that is mounted there later may be filled
		t.report.KeysDevice = 0
	default:
		t.report.KeysDevice = site.Device
	}
}
