package main

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
)

func TestOneTrustedKeyVerifiesOneRestoredVault(t *testing.T) {
	t.Parallel()
	s, dir := newScratchStore(t), t.TempDir()
	s.ok("", "vault", "create", "second")
	s.ok("", "backup", dir+"/backup", "--ledger-only")
	var report struct {
		Vaults []struct {
			Vault    string
			Verified *bool `json:"key_verified"`
		}
	}
	out := mustRun(t, dir+"/restored", "restore", dir+"/backup", "--ledger-only", "--vkey", logKeyOf(s), "-o", "json")
	if err := json.Unmarshal([]byte(out), &report); err != nil || len(report.Vaults) != 2 {
		t.Fatalf("%v: %s", err, out)
	}
	for _, v := range report.Vaults {
		if v.Verified == nil || *v.Verified != (v.Vault == "main") {
			t.Errorf("the key is that of main, but the report says: %s", out)
		}
	}
}

func TestABackupRepairsItsOldFiles(t *testing.T) {
	t.Parallel()
	s, folder := newScratchStore(t), filepath.Join(t.TempDir(), "backup")
	s.ok("the first value", "put", "a")
	s.ok("", "snapshot", "make") // seals the block
	s.ok("", "backup", folder, "--ledger-only")
	blocks, _ := filepath.Glob(folder + "/blocks/sealed/*/*.blk")
	if len(blocks) == 0 {
		t.Fatal("the backup has no sealed block")
	}
	block := readFile(t, blocks[0])
	block[len(block)/2] ^= 1
	cli.Must(errors.Join(os.Remove(blocks[0]), os.WriteFile(blocks[0], block, 0o600)))
	says(s, cli.ExitOK, "was damaged in the backup, and was copied again", "backup", folder, "--ledger-only")
	s.ok("", "restore", folder, "--ledger-only", "--drill")
}

func TestRemoteLookingFolders(t *testing.T) {
	t.Parallel()
	for dir, refused := range map[string]bool{
		"nas:ledger": true, "me@nas:/srv": true, "10.0.0.12:2027": true, "[::1]:x": true, "db:x": true, "nas01:ledger": true,
		"./nas:ledger": false, "/mnt/a:b": false, `D:\ledger`: false, "ledger-2027-01-05T09:00:00": false, "ledger": false,
	} {
		if err := target.RefuseRemote("TARGET", dir); (err != nil) != refused {
			t.Errorf("%s: %v", dir, err)
		}
	}
}
