// Package retentiontest has the fixtures for tests of retention: a vault on a simulated disk, and a clock that a test
// can advance or set wrong. Its own tests exercise the feature through the public API.
package retentiontest

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"sync"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
)

// Clock is a machine's wall clock and its uptime. It is safe for concurrent use.
type Clock struct {
	mu     sync.Mutex
	real   time.Time
	wrong  time.Duration
	boots  int
	booted time.Time
}

// NewClock returns a clock that is right.
func NewClock() *Clock {
	start := time.Date(2030, 1, 15, 12, 0, 0, 0, time.UTC)
	return &Clock{real: start, booted: start}
}

func (c *Clock) locked(do func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	do()
}

// Now returns what the wall clock shows.
func (c *Clock) Now() (t time.Time) {
	c.locked(func() { t = c.real.Add(c.wrong) })
	return t
}

// Real returns the true time.
func (c *Clock) Real() (t time.Time) {
	c.locked(func() { t = c.real })
	return t
}

// Uptime implements [base.Host.Uptime].
func (c *Clock) Uptime() (boot string, since time.Duration) {
	c.locked(func() { boot, since = fmt.Sprint("boot ", c.boots), c.real.Sub(c.booted) })
	return boot, since
}

// Pass lets time pass.
func (c *Clock) Pass(d time.Duration) { c.locked(func() { c.real = c.real.Add(d) }) }

// SetWrong makes the wall clock differ from the true time by d.
func (c *Clock) SetWrong(d time.Duration) { c.locked(func() { c.wrong = d }) }

// Reboot begins a new run of the machine.
func (c *Clock) Reboot() { c.locked(func() { c.boots, c.booted = c.boots+1, c.real }) }

// Fixture is an open store with the vault "main".
type Fixture struct {
	T       testing.TB
	Disk    fsx.Disk
	Clock   *Clock
	Options base.Options
	Store   *store.Store
	Vault   *vault.Vault
}

// By is the author of changes in tests.
var By = retention.Change{Actor: "officer", Reason: "a test", Future: true}

// New creates a store in memory, and closes it when the test ends. Unless the options ask for it,
// the store takes no snapshots by age: every jump of the clock would start one in the background,
// which seals blocks and appends records while the test looks at them.
func New(t testing.TB, o base.Options) *Fixture {
	t.Helper()
	o.SnapshotEvery = cmp.Or(o.SnapshotEvery, -1)
	f := &Fixture{T: t, Disk: fsx.NewMem(), Clock: NewClock(), Options: o}
	f.use(store.Create(context.Background(), f.Host(), base.CreateOptions{}, o, scrub.New))
	t.Cleanup(func() { _ = f.Store.Close() }) // the test may have closed it
	return f
}

// Host returns the fixture's disk and clock.
func (f *Fixture) Host() base.Host {
	return base.Host{Disk: f.Disk, Now: f.Clock.Now, Uptime: f.Clock.Uptime, Rand: rand.Reader}
}

func (f *Fixture) use(s *store.Store, err error) {
	f.T.Helper()
	f.Must(err)
	f.Store = s
	f.Vault, err = s.Vault(context.Background(), "main")
	f.Must(err)
}

// Must ends the test if there is an error.
func (f *Fixture) Must(err error) {
	f.T.Helper()
	if err != nil {
		f.T.Fatal(err)
	}
}

// Reopen closes the store and opens it again with the fixture's options.
func (f *Fixture) Reopen() {
	f.T.Helper()
	f.Must(f.Store.Close())
	f.use(store.Open(context.Background(), f.Host(), f.Options, scrub.New))
}

// Class sets a class that keeps its values for a period such as "6y". It frees expired clear text only once it is closed.
func (f *Fixture) Class(name, keep string, mode retention.Mode, encrypt bool) {
	f.T.Helper()
	period, err := retention.ParsePeriod(keep)
	f.Must(err)
	f.SetClass(retention.Class{Name: name, Keep: period, Mode: mode, Encrypt: encrypt})
}

// SetClass stores exactly these rules, also if they make stored values due.
func (f *Fixture) SetClass(c retention.Class) {
	f.T.Helper()
	ctx, by := retain.DecliningFreeing(context.Background()), By
	_, err := retentionadmin.New(f.Vault).SetClass(ctx, c, by)
	if by.Override = errors.Is(err, errreason.NeedsOverride); by.Override {
		_, err = retentionadmin.New(f.Vault).SetClass(ctx, c, by)
	}
	f.Must(err)
}

// TryPut writes a value of any size.
func (f *Fixture) TryPut(key string, value []byte, class, subject string) (*vault.Receipt, error) {
	c, err := f.Vault.StageBytes(context.Background(), value, class)
	if err != nil {
		return nil, err
	}
	defer c.Discard()
	tx := &vault.Tx{Class: class, DataSubject: subject}
	tx.Put([]byte(key), c, vault.PutOptions{})
	return f.Vault.Commit(context.Background(), tx)
}

// Put writes a value of any size, and returns its record.
func (f *Fixture) Put(key string, value []byte, class, subject string) uint64 {
	f.T.Helper()
	r, err := f.TryPut(key, value, class, subject)
	f.Must(err)
	return r.Seq
}

// Get reads the value of a key.
func Get(w *ledger.View, key string) ([]byte, error) {
	e, err := w.Get([]byte(key))
	if err != nil {
		return nil, err
	}
	v, err := w.Value(e)
	if err != nil {
		return nil, err
	}
	return v.Bytes()
}

// Files returns every file of a disk by its path.
func Files(t testing.TB, disk fsx.Disk) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	var walk func(folder string) error
	walk = func(folder string) error {
		entries, err := disk.ReadDir(folder)
		for i := 0; i < len(entries) && err == nil; i++ {
			if name := path.Join(folder, entries[i].Name); entries[i].Dir {
				err = walk(name)
			} else if files[name], err = readFile(disk, name); errors.Is(err, fs.ErrNotExist) { // an open vault has sealed or merged it
				delete(files, name)
				err = nil
			}
		}
		return err
	}
	if err := walk("."); err != nil {
		t.Fatal(err)
	}
	return files
}

func readFile(disk fsx.Disk, name string) ([]byte, error) {
	f, err := disk.Open(name, fsx.Read)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	return io.ReadAll(io.NewSectionReader(f, 0, size))
}
