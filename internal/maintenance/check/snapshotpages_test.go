package check_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

func TestCheckFindsDamageInThePagesOfASnapshot(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	writeAll := func(value string) {
		for i := range 30 {
			s.Group(vaulttest.Put(fmt.Sprint("k", i), value))
		}
	}
	writeAll("old")
	info, err := s.Vault.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	set, _ := s.Vault.Ledger().Pages.At(info.Size)
	file := fmt.Sprintf("state/%08d.pages", set.Number)
	writeAll("new")
	s.Close()
	vaulttest.HurtAt(t, mem, "vaults/main/"+file, 80)

	for _, readOnly := range []bool{true, false} {
		found := vaulttest.CheckAll(t, mem, readOnly).Findings
		if !slices.ContainsFunc(found, func(f base.Finding) bool { return f.File == file && f.Mended != readOnly }) {
			t.Errorf("read-only %t: found %v, want damage in %s", readOnly, found, file)
		}
	}
	if found := vaulttest.CheckAll(t, mem, true).Findings; len(found) > 0 {
		t.Errorf("after the rebuild: found %v", found)
	}
}

func TestAMissingManifestIsNotDamage(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	defer s.Close()
	s.Group(vaulttest.Put("k", "v"))
	info, err := s.Vault.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	manifest := "vaults/main/" + vaultdir.SnapshotFolder(info.Number) + "/" + vaultdir.ManifestName
	vaulttest.HurtAt(t, mem, manifest, 10)
	report, err := check.VerifySnapshot(t.Context(), s.Vault, info.Number, check.SnapshotOptions{})
	if n := len(s.Vault.Damage().List()); err != nil || len(report.Findings) != 1 || n != 1 {
		t.Errorf("a changed manifest: %+v, %v, and %d entries of damage; want one finding and one entry", report, err, n)
	}
	if err := mem.Remove(manifest); err != nil {
		t.Fatal(err)
	}
	_, err = check.VerifySnapshot(t.Context(), s.Vault, info.Number, check.SnapshotOptions{})
	if n := len(s.Vault.Damage().List()); !errors.Is(err, base.ErrNotFound) || n != 0 {
		t.Errorf("a missing manifest: %v, and %d entries of damage; want ErrNotFound and none", err, n)
	}
}
