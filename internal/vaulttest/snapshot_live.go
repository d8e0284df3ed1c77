package vaulttest

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/base"
	"graven/internal/fsx"
	"graven/internal/store"
	"graven/internal/vault"
)

// LiveHost is a host for vaults that have their goroutines.
func LiveHost(d fsx.Disk, seed byte) base.Host {
	host := ScriptHost(d, seed)
	var mu sync.Mutex
	tick := host.Now
	host.Now = func() time.Time { mu.Lock(); defer mu.Unlock(); return tick() }
	host.After = time.After
	return host
}

// LiveVault is a vault with its goroutines.
func LiveVault(t *testing.T, d fsx.Disk, o base.Options) (*store.Store, *vault.Vault) {
	t.Helper()
	host := LiveHost(d, 4)
	store, err := Create(context.Background(), host, base.CreateOptions{Genesis: Small}, o)
	if err != nil {
		t.Fatal(err)
	}
	v, err := store.Vault(context.Background(), "main")
	if err != nil {
		t.Fatal(err)
	}
	return store, v
}

// Gated is a disk that can be stopped before a file gets its name.
type Gated struct {
	fsx.Disk
	Gate atomic.Pointer[func(name string)]
}

func (g *Gated) pass(name string) {
	if gate := g.Gate.Load(); gate != nil {
		(*gate)(name)
	}
}

func (g *Gated) Rename(from, to string) error {
	g.pass(to)
	return g.Disk.Rename(from, to)
}

func (g *Gated) Link(from, to string) error {
	g.pass(to)
	return g.Disk.Link(from, to)
}
