//go:build linux

package keeper_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/removal"
	"graven/internal/storage/keeper"
)

func TestRemovalNeedsTheOperator(t *testing.T) {
	dir := folder(t)
	create(t, dir)
	names := keep(t, dir)
	names.Folder = dir
	s, v, immutable := open(t, dir, names)
	defer s.Close()
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	write(t, v, 1, 10)
	check(v.Snapshot(t.Context())) // which seals a block
	check(s.CreateVault(t.Context(), base.CreateOptions{Vault: "other"}))
	check(v.ClosePermanently(t.Context(), ""))
	sealed, _ := filepath.Glob(filepath.Join(dir, "vaults/main/blocks/sealed/*/*.blk"))
	if len(sealed) == 0 {
		t.Fatal("the vault has no sealed block")
	}
	t.Log("sealed files are immutable:", immutable)
	const log = "/log/log-0000000000000000.jsonl"
	refused := func(errs ...error) {
		t.Helper()
		for i, err := range errs {
			if !errors.Is(err, syscall.EPERM) {
				t.Errorf("request %d: %v, expected a refusal", i, err)
			}
		}
	}

	permit := keeper.RemovalFile(dir, "main")
	if _, err := removal.Remove(t.Context(), s, "main", retention.RemoveRequest{}); !errors.Is(err, base.ErrDenied) || !strings.Contains(err.Error(), permit) || v.Removed() {
		t.Fatalf("without the permit: %v; the record was written: %v", err, v.Removed())
	}
	check(nil, names.Mkdir("removed", 0o755))
	refused(names.Mkdir("removed/main", 0o755), names.Mkdir("removed/.new-0-main", 0o755), names.Remove("vaults/main"+log))

	check(nil, os.WriteFile(permit, nil, 0o600))
	refused(names.Remove("vaults/main"+log), names.Mkdir("removed/.new-0-other", 0o755))
	check(removal.Remove(t.Context(), s, "main", retention.RemoveRequest{}))
	if _, err := os.Stat(filepath.Join(dir, "vaults/main")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the folder: %v", err)
	}
	refused(names.Remove("vaults/other"+log), names.Remove("removed/main/closing.proof"), names.Rename("removed/main", "removed/other"))
}
