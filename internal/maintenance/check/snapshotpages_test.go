package check_test

import (
	"fmt"
	"slices"
	"testing"

	"graven/internal/engine/base"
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
