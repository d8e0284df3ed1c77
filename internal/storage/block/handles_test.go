package block

import (
	"fmt"
	"strings"
	"testing"

	"graven/internal/storage/fsx"
)

func TestSharedHandles(t *testing.T) {
	disk := fsx.NewMem()
	s := openOn(t, disk)
	var all []Artifact
	for i := range maxHandles {
		all = append(all, art(fmt.Sprint("block ", i), 40))
		put(t, s, "main", all[i])
		must(t, s.Sealed(sealFull(t, s, "main")))
	}
	open := 0
	counting := fsx.Fault(disk, func(c fsx.Call) error {
		if strings.Contains(c.Name, "sealed/") {
			open += map[string]int{"open": 1, "close": -1}[string(c.Op)]
		}
		return nil
	})
	var shared Handles
	var stores []*Store
	for range 4 {
		loaded, err := Open(blocksOf(counting), testVault)
		must(t, err)
		loaded.ShareHandles(&shared)
		for n := range uint64(len(all)) {
			sealed, _ := s.sealedOf("main", n)
			must(t, loaded.LoadSealed(recordOf("main", n, sealed)))
		}
		has(t, loaded, all...)
		stores = append(stores, loaded)
	}
	if open != sharedHandles {
		t.Errorf("%d files are open, expected %d", open, sharedHandles)
	}
	for i, loaded := range stores {
		if n := loaded.files.sealedHandles(); n < sharedHandles/4-1 {
			t.Errorf("store %d has only %d open files", i, n)
		}
		must(t, loaded.Close())
	}
	if open != 0 {
		t.Errorf("%d files stay open", open)
	}
}
