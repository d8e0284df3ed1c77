package check_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// slowRemove holds up whoever removes a file of index/, until it is told to go on.
type slowRemove struct {
	fsx.Disk
	goOn    chan bool
	removed *atomic.Int64
}

func (d slowRemove) Remove(name string) error {
	if strings.HasPrefix(name, "vaults/main/index/") {
		<-d.goOn
		d.removed.Add(1)
	}
	return d.Disk.Remove(name)
}

func rebuilding(t *testing.T) (*store.Store, *fsx.Mem, slowRemove, chan error) {
	mem := fsx.NewMem()
	s := vaulttest.NewScript(t, mem, vaulttest.Small)
	for i := range 40 {
		s.Group(vaulttest.Put(fmt.Sprint("k", i), "v"))
	}
	s.Close()
	d := slowRemove{mem, make(chan bool), new(atomic.Int64)}
	store, err := vaulttest.Open(t.Context(), vaulttest.ScriptHost(d, 7), vaulttest.ScriptOptions())
	if err != nil {
		t.Fatal(err)
	}
	checked := make(chan error, 1)
	go func() {
		r, err := check.Run(t.Context(), store, "main", check.Options{Rebuild: true})
		if err == nil && r.Damaged() {
			err = fmt.Errorf("findings: %v", r.Findings)
		}
		checked <- err
	}()
	synctest.Wait() // the vault is closed, and its index about to go
	return store, mem, d, checked
}

// TestRebuildOpens opens a vault while its index is made again.
func TestRebuildOpens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, _, d, checked := rebuilding(t)
		var early atomic.Bool
		opened := make(chan *vault.Vault, 1)
		go func() {
			v, err := store.Vault(t.Context(), "main")
			if err != nil {
				t.Error(err)
			}
			early.Store(true)
			opened <- v
		}()
		synctest.Wait()
		if early.Load() {
			t.Error("the vault was opened while its files are removed")
		}
		close(d.goOn)
		t.Log("check:", <-checked)
		v := <-opened
		for i := range 40 {
			if e, err := v.View().Get([]byte(fmt.Sprint("k", i))); err != nil || !e.Live {
				t.Fatalf("k%d: %v", i, err)
			}
		}
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	})
}

// TestRebuildOutlivesClose closes the store meanwhile.
func TestRebuildOutlivesClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store, mem, d, checked := rebuilding(t)
		ended := make(chan error, 1)
		go func() { ended <- store.Close() }()
		synctest.Wait()
		select {
		case err := <-ended:
			other, err2 := vaulttest.Open(t.Context(), vaulttest.ScriptHost(mem, 8), vaulttest.ScriptOptions()) // another process
			if err2 != nil {
				t.Fatal(err, err2)
			}
			v, err2 := other.Vault(t.Context(), "main")
			if err2 != nil {
				t.Fatal(err2)
			}
			close(d.goOn)
			t.Log("check:", <-checked)
			t.Errorf("the store was closed, another process has the vault, and this one removed %d files of it", d.removed.Load())
			for i := range 40 {
				if e, err := v.View().Get([]byte(fmt.Sprint("k", i))); err != nil || !e.Live {
					t.Errorf("k%d: %v", i, err)
					break
				}
			}
			t.Log(other.Close())
		default:
			close(d.goOn)
			<-checked
			if err := <-ended; err != nil {
				t.Error(err)
			}
		}
	})
}

// TestCloseTwice closes a store from two sides: both may rely on it.
func TestCloseTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem := fsx.NewMem()
		vaulttest.NewScript(t, mem, nil).Close()
		goOn := make(chan bool)
		store, err := vaulttest.Open(t.Context(), vaulttest.ScriptHost(vaulttest.HangingDisk{Disk: mem, Folder: "vaults/main/", GoOn: goOn}, 7), vaulttest.ScriptOptions())
		if err != nil {
			t.Fatal(err)
		}
		go func() { _, _ = store.Vault(t.Context(), "main") }()
		synctest.Wait()
		go store.Close()
		synctest.Wait()
		second := make(chan error, 1)
		go func() { second <- store.Close() }()
		synctest.Wait()
		select {
		case <-second:
			_, err := vaulttest.Open(t.Context(), vaulttest.ScriptHost(mem, 8), vaulttest.ScriptOptions())
			t.Errorf("Close has returned, and the store is still held: %v", err)
		default:
		}
		close(goOn)
	})
}
