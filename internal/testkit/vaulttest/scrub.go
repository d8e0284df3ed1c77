package vaulttest

import (
	"context"
	"sync"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
)

// scriptClock is a clock that goes on only when somebody waits for it.
type scriptClock struct {
	mu     sync.Mutex // guards what follows
	now    time.Time
	Waited func(d time.Duration) // told of each wait, if set
}

func NewScriptClock() *scriptClock {
	return &scriptClock{now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
}

func (c *scriptClock) Now() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

func (c *scriptClock) After(d time.Duration) <-chan time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.now = c.now.Add(d)
	if c.Waited != nil {
		c.Waited(d)
	}
	ch := make(chan time.Time, 1)
	ch <- c.now
	return ch
}

// OpenScrubbed opens a vault for writing that a test scrubs by hand.
func OpenScrubbed(t testing.TB, d fsx.Disk, clock *scriptClock, o base.Options) (*store.Store, *vault.Vault) {
	t.Helper()
	host := ScriptHost(d, 9)
	host.Now, host.After = clock.Now, clock.After
	store, err := Open(context.Background(), host, o)
	if err != nil {
		t.Fatal(err)
	}
	v, err := store.Vault(context.Background(), "main")
	if err != nil {
		t.Fatal(err)
	}
	return store, v
}

func ScrubOnce(t testing.TB, v *vault.Vault) []base.Finding {
	t.Helper()
	if err := ScrubberOf(v).Pass(context.Background()); err != nil {
		t.Fatal(err)
	}
	return v.Status().Scrub.Findings
}

func ScrubberOf(v *vault.Vault) *scrub.Scrubber { return v.Task().(*scrub.Scrubber) }
