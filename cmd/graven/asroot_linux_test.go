package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/util/platform"
)

func TestRootLeavesFilesOfTheStoresOwner(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("it needs root")
	}
	t.Parallel()
	const service, stranger = 61001, 61002
	home, foreign, dir := t.TempDir(), t.TempDir(), t.TempDir()
	for folder, user := range map[string]int{filepath.Join(home, "store"): service, filepath.Join(home, "new"): service, home: service, foreign: stranger} {
		if err := os.MkdirAll(folder, 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.Chown(folder, user, user); err != nil {
			t.Fatal(err)
		}
	}
	recovery := mustRun(t, dir, "keygen", "--type", "recovery", "--out", filepath.Join(dir, "recovery.key"))
	if err := os.WriteFile(filepath.Join(dir, "recovery.pub"), []byte(recovery), 0o600); err != nil {
		t.Fatal(err)
	}
	places := strings.NewReplacer("HOME", home, "FOREIGN", foreign, "DIR", dir)
	for line := range strings.Lines(`init
		vault create second
		retention set people --encrypt
		put ann DIR/recovery.pub --class people --data-subject ann
		put bob DIR/recovery.pub --class people --data-subject bob
		keyring backup HOME/keys --recovery-key DIR/recovery.pub
		backup HOME/copies/ledger --recovery-key DIR/recovery.pub
		backup FOREIGN/ledger
		shred --data-subject ann
		dispose
		keyring rotate
		check
		rebuild
		sync HOME/store HOME/mirror
		restore HOME/copies/ledger --store HOME/new --ledger-only`) {
		mustRun(t, filepath.Join(home, "store"), strings.Fields(places.Replace(line))...)
		for top, user := range map[string]int{home: service, foreign: 0} {
			err := filepath.Walk(top, func(path string, info fs.FileInfo, err error) error {
				if err != nil || path == top {
					return err
				}
				if uid, gid, _ := platform.Owner(info); uid != user || gid != user {
					t.Fatalf("after %s, %s belongs to %d:%d", strings.TrimSpace(line), path, uid, gid)
				}
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
		}
	}
}

// The units take exit code 2 for a wrong setting, which Go also gives to a crash unless it may abort.
func TestUnitsRestartAfterACrash(t *testing.T) {
	for _, name := range []string{"graven", "graven-tenants", "graven-signer", "graven-witness", "graven-mirror"} {
		variables := strings.Join(unitOf(t, name+".service", "Environment"), " ")
		if !strings.Contains(variables, "GOTRACEBACK=crash") || unitOf(t, name+".service", "LimitCORE")[0] != "0" {
			t.Errorf("%s.service stays down after a panic, or dumps its keys", name)
		}
	}
}
