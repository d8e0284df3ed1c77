package vault_test

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"strings"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/copy/repair"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/store"
	"graven/internal/engine/vaultdir"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// TestMissingPermissionIsNoDamage takes the right to read away from one file or folder
// of a vault after another. Whatever fails for that says so, and calls nothing damaged.
func TestMissingPermissionIsNoDamage(t *testing.T) {
	ctx := context.Background()
	mem := vaulttest.Repairable(t)
	const root = "vaults/main/"
	names := []string{"log", "blocks/open", "blocks/sealed"}
	for _, folder := range []string{"log", "blocks", "meta/keys/pub"} {
		for _, name := range vaulttest.FilesUnder(t, fsx.Under(mem, "s/vaults/main"), folder) {
			if name != "log/current" {
				names = append(names, name)
			}
		}
	}
	for _, name := range names {
		locked := func(d *fsx.Mem) fsx.Disk {
			return fsx.Fault(fsx.Under(d, "s"), func(c fsx.Call) error {
				// A folder's rights are asked for what is in it, a file's for its bytes.
				in := strings.HasPrefix(c.Name, root+name+"/") || c.Name == root+name && (c.Op == "open" || c.Op == "readdir")
				if in && c.Op != "read" && c.Op != "size" {
					return fs.ErrPermission
				}
				return nil
			})
		}
		failed := 0
		for what, try := range map[string]func(s *store.Store, d *fsx.Mem) error{
			"read": func(s *store.Store, _ *fsx.Mem) error {
				v, err := s.Vault(ctx, "main")
				if err != nil {
					return err
				}
				w := v.View()
				for e, err := range w.List(ledger.Query{}) {
					if err != nil {
						return err
					}
					val, err := w.Value(e)
					if err == nil {
						_, err = val.WriteTo(io.Discard)
					}
					if err != nil {
						return err
					}
				}
				return nil
			},
			"check": func(s *store.Store, _ *fsx.Mem) error {
				r, err := check.Run(ctx, s, "main", check.Options{})
				if err == nil {
					t.Errorf("%s: a check finds %v", name, r.Findings)
				}
				return err
			},
			"backup": func(s *store.Store, _ *fsx.Mem) error {
				_, err := backup.Run(ctx, s, "main", fsx.NewMem(), backup.Options{})
				return err
			},
			"repair": func(s *store.Store, d *fsx.Mem) error {
				r, err := repair.Run(ctx, s, "main", fsx.Under(d, "b"), repair.Options{})
				if err == nil && len(r.Files) > 0 {
					t.Errorf("%s: a repair replaces %+v", name, r.Files)
				}
				return err
			},
		} {
			d := mem.Clone()
			store, err := vaulttest.Open(ctx, vaulttest.ScriptHost(locked(d), 4), vaulttest.ScriptOptions())
			if err != nil {
				t.Fatal(err)
			}
			err = try(store, d)
			if err == nil {
				continue
			}
			failed++
			if errors.Is(err, base.ErrDamaged) || !errors.Is(err, fs.ErrPermission) {
				t.Errorf("%s: %s: %v", name, what, err)
			}
			_ = store.Close()
		}
		if failed == 0 {
			t.Errorf("%s: nothing failed", name)
		}
	}
}

// TestVaultIsNamedOnce: an error says once which vault it is about.
func TestVaultIsNamedOnce(t *testing.T) {
	mem := fsx.NewMem()
	vaulttest.BackedUpVault(t, mem)
	mem.Kill() // a reader recovers first
	vaulttest.HurtAt(t, mem, "vaults/main/"+vaultdir.LogName(0), 2)
	o := vaulttest.ScriptOptions()
	o.ReadOnly = true
	store, err := vaulttest.Open(context.Background(), vaulttest.ScriptHost(mem, 4), o)
	if err != nil {
		t.Fatal(err)
	}
	_, err = store.Vault(context.Background(), "main")
	_, backupErr := backup.Run(context.Background(), store, "main", fsx.NewMem(), backup.Options{})
	for what, err := range map[string]error{"open": err, "backup": backupErr} {
		if err == nil || strings.Count(err.Error(), `vault "main": `) != 1 {
			t.Errorf("%s: %v", what, err)
		}
	}
}
