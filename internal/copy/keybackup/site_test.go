package keybackup

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAnEmptiedFolder(t *testing.T) {
	const storesDisk = 1
	for name, c := range map[string]struct {
		before, after    uint64
		archive, refused bool
	}{
		"unmounted":              {2, storesDisk, false, true},
		"unmounted from a third": {2, 3, false, true},
		"gone with the archive":  {storesDisk, storesDisk, true, true},
		"deleted":                {2, 2, false, false},
		"gets a disk of its own": {storesDisk, 2, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			f, disk := newFixture(t), filepath.Join(t.TempDir(), "disk")
			f.Must(errors.Join(os.Mkdir(disk, 0o700), os.WriteFile(filepath.Join(disk, "backup.txt"), nil, 0o600)))
			o, device, archiveDir := f.options(0), c.before, ""
			if c.archive {
				archiveDir, o.ArchiveSameDisk = disk, func() bool { return true }
			}
			o.Place = folder(filepath.Join(disk, "keys"))
			o.Site = func(context.Context) (Site, error) {
				s := SiteOf(o.Place, disk, archiveDir)
				s.Device, s.SameDisk = device, device == storesDisk
				return s, nil
			}
			round := func(n *followed, refused bool) (shredPending bool) {
				t.Helper()
				n.step(f.ctx, 0, archiveResult{size: n.v.View().Size()})
				_, err := os.Stat(o.Place.String())
				if (n.failure != "") != refused || strings.Contains(n.failure, "mount its disk") != refused || (err != nil) != refused {
					t.Fatalf("the round ended with %q; the directory: %v", n.failure, err)
				}
				if (n.point.Size == 0) != refused {
					t.Errorf("the recovery point is %+v", n.point)
				}
				return n.shredPending(n.v.View()) || n.shredPendingElsewhere(n.v.View())
			}
			server := newFollowed(f.Vault, o, true)
			round(server, false)
			f.Must(os.Rename(disk, disk+".off"))
			device = c.after
			f.shred("ann")
			if !round(server, c.refused) {
				t.Error("no shred is pending, although the absent disk has the key")
			}
			server = newFollowed(f.Vault, o, true) // a restart
			round(server, c.refused)
			if c.refused {
				newVault := newFollowed(f.Vault, o, true)
				newVault.store, newVault.report.KeysDevice, newVault.report.Filled = f.Store, 0, false
				round(newVault, true)
				must(Save(f.ctx, f.Vault, o.Place, f.to)) // as the error advises
				round(server, false)
			}
			f.Must(errors.Join(os.RemoveAll(disk), os.Rename(disk+".off", disk)))
			device = c.before
			if round(server, false) {
				t.Error("the shred has not reached the disk that has returned")
			}
		})
	}
}
