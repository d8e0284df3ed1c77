package check_test

import (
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

func TestAMissingManifestIsNotRememberedAsDamage(t *testing.T) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	defer s.Close()
	s.Group(vaulttest.Put("k", "v"))
	info, err := s.Vault.Snapshot(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	remembered := func() int {
		report, err := check.VerifySnapshot(t.Context(), s.Vault, info.Number, check.SnapshotOptions{})
		if err != nil || len(report.Findings) != 1 {
			t.Fatalf("got %+v, %v; want one finding", report, err)
		}
		return len(s.Vault.Damage().List())
	}
	manifest := "vaults/main/" + vaultdir.SnapshotFolder(info.Number) + "/" + vaultdir.ManifestName
	vaulttest.HurtAt(t, mem, manifest, 10)
	if n := remembered(); n != 1 {
		t.Errorf("a changed manifest: %d entries of damage, want 1", n)
	}
	if err := mem.Remove(manifest); err != nil {
		t.Fatal(err)
	}
	if n := remembered(); n != 0 {
		t.Errorf("a missing manifest: %d entries of damage, want none", n)
	}
}
