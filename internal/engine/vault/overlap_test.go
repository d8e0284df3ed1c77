package vault_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"graven/internal/engine/base"
	"graven/internal/format/merkle"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

func TestNoReceiptDuringTheSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &busyDisk{Disk: fsx.NewMem(), part: "/wal/"}
		store, v := vaulttest.LiveVault(t, disk, base.Options{})
		defer store.Close()
		answer, resume := make(chan error, 1), make(chan struct{})
		commit := func() {
			_, err := v.Commit(t.Context(), vaulttest.Put("k", "v"))
			answer <- err
		}
		commit() // the first one also syncs a new WAL file
		first := <-answer
		synctest.Wait()
		disk.during = func() { <-resume }
		go commit()
		synctest.Wait()
		if len(answer) > 0 {
			t.Error("the commit was answered before the sync of the WAL returned")
		}
		close(resume)
		if err := errors.Join(first, <-answer); err != nil {
			t.Error(err)
		}
	})
}

// A group records a seal while an earlier checkpoint is being published. A reader of that checkpoint knows nothing
// of the seal, and must still find the block's values.
func TestReaderBeforeTheRecordOfASeal(t *testing.T) {
	mem := fsx.NewMem()
	disk := &busyDisk{Disk: mem, part: "checkpoint"}
	s := vaulttest.NewScript(t, disk, vaulttest.Small)
	defer s.Close()
	var acknowledged []any
	for i := range 12 {
		r := s.Group(vaulttest.Put(fmt.Sprint("k", i), fmt.Sprintf("%050d", i)))[0]
		line, err := s.Vault.View().Record(r.Seq)
		if err != nil {
			t.Fatal(err)
		}
		acknowledged = append(acknowledged, vaulttest.Acknowledged{Seq: r.Seq, Leaf: merkle.LeafHash(line), Head: s.Vault.View().Head()})
	}
	disk.during = func() { s.Group(vaulttest.Put("later", "v")) }
	s.Settle()

	o := vaulttest.ScriptOptions()
	o.ReadOnly = true
	store, reader := vaulttest.OpenMain(t, mem, o)
	defer store.Close()
	sealed := slices.ContainsFunc(vaulttest.FilesBelow(t, mem, "vaults/main"), func(f string) bool { return strings.Contains(f, "/sealed/") })
	if !sealed || reader.View().Size() >= s.Vault.View().Size() {
		t.Fatal("no seal was recorded after the published checkpoint")
	}
	if err := vaulttest.Remembers(reader, acknowledged); err != nil {
		t.Error(err)
	}
}
