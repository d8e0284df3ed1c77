package evict_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/evict"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
)

var ctx = context.Background()

const folder = "vaults/main/"

// archive keeps copies of blocks in memory.
type archive struct {
	mu      sync.Mutex
	objects map[string][]byte
	until   time.Time
	down    bool
	reads   int // also those that failed
}

func location(id record.ID) string { return "test://" + id.Hex() }

func (a *archive) read(location string, p []byte, off int64) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reads++
	if a.down {
		return fs.ErrNotExist // an error that means damage if it is about a file
	}
	copy(p, a.objects[location][off:off+int64(len(p))])
	return nil
}

func (a *archive) locate(_ context.Context, id record.ID) (evict.Copy, error) {
	if a.objects[location(id)] == nil {
		return evict.Copy{}, fs.ErrNotExist
	}
	return evict.Copy{Location: location(id), LockedUntil: a.until}, nil
}

// flip changes one bit of the first byte of a text in the archive. A second call with the result changes it back.
func (a *archive) flip(text string) string {
	for _, b := range a.objects {
		if i := bytes.Index(b, []byte(text)); i >= 0 {
			b[i] ^= 1
			return string(b[i : i+len(text)])
		}
	}
	panic("the archive lacks " + text)
}

// fixture is a vault with small blocks, its archive, and what each of its keys must give.
type fixture struct {
	*retentiontest.Fixture
	archive *archive
	values  map[string][]byte
}

func newFixture(t testing.TB) *fixture {
	clock := retentiontest.NewClock()
	f := &fixture{
		&retentiontest.Fixture{T: t, Disk: fsx.NewMem(), Clock: clock},
		&archive{objects: map[string][]byte{}, until: clock.Now().AddDate(1, 0, 0)},
		map[string][]byte{},
	}
	small := func(g *record.Genesis) { g.BlockBytes, g.ValueLimit, g.ChunkSize, g.RunRecords = 8192, 2048, 2048, 16 }
	s, err := store.Create(ctx, f.host(), base.CreateOptions{Genesis: small}, f.options(), scrub.New)
	f.Must(err)
	return f.use(s)
}

func (f *fixture) host() base.Host {
	return base.Host{Disk: f.Disk, Now: f.Clock.Now, Uptime: f.Clock.Uptime, Rand: rand.Reader, Archive: f.archive.read}
}

func (f *fixture) options() base.Options {
	return base.Options{WALBytes: 16384, SnapshotEvery: -1, ReadOnly: f.Options.ReadOnly}
}

func (f *fixture) use(s *store.Store) *fixture {
	f.T.Helper()
	f.T.Cleanup(func() { _ = s.Close() }) // the test may have closed it
	v, err := s.Vault(ctx, "main")
	f.Must(err)
	f.Store, f.Vault = s, v
	return f
}

// on returns a fixture that expects the same values of another disk. Its store is not open.
func (f *fixture) on(disk fsx.Disk) *fixture {
	return &fixture{&retentiontest.Fixture{T: f.T, Disk: disk, Clock: f.Clock}, f.archive, f.values}
}

func (f *fixture) open() *fixture {
	f.T.Helper()
	s, err := store.Open(ctx, f.host(), f.options(), scrub.New)
	f.Must(err)
	return f.use(s)
}

func (f *fixture) reopen() {
	f.T.Helper()
	f.Must(f.Store.Close())
	f.open()
}

// text returns n bytes that name a key, and whose chunks all differ.
func text(key string, n int) []byte {
	var b []byte
	for i := 0; len(b) < n; i++ {
		b = fmt.Appendf(b, "<%s %d>", key, i)
	}
	return b[:n]
}

func (f *fixture) put(key string, size int, class string) {
	f.T.Helper()
	f.values[key] = text(key, size)
	f.Put(key, f.values[key], class, "")
}

func (f *fixture) putSystem(key string, value []byte) {
	f.T.Helper()
	tx := &vault.Tx{Actor: "test"}
	tx.In(record.SpaceSystem)
	tx.Put([]byte(key), vault.Bytes(value), vault.PutOptions{})
	_, err := f.Vault.Commit(ctx, tx)
	f.Must(err)
}

func (f *fixture) getSystem(key string) ([]byte, error) {
	return retentiontest.Get(f.Vault.View().In(record.SpaceSystem), key)
}

// filled returns an open vault whose values are all in sealed blocks, which the archive has. The first block of the
// default class also holds retention facts.
func filled(t testing.TB) *fixture {
	f := newFixture(t)
	f.Class("plain", "1d", retention.Compliance, false)
	f.Class("secret", "1y", retention.Compliance, true)
	for i := range 6 {
		f.put(fmt.Sprint("small", i), 2000, "")
	}
	f.put("large", 7000, "")
	f.put("plain", 2000, "plain")
	f.put("secret", 1900, "secret")
	f.upload("main", "plain", "secret")
	return f
}

// upload seals the open blocks of some classes, and copies all sealed blocks to the archive.
func (f *fixture) upload(classes ...string) {
	f.T.Helper()
	f.Must(f.Vault.SealBlocks(ctx, classes))
	for name, b := range retentiontest.Files(f.T, f.Disk) {
		if id := record.IDOf(b); name == folder+block.SealedFile(id) {
			f.archive.objects[location(id)] = b
		}
	}
}

func (f *fixture) run(o evict.Options) (evict.Report, error) {
	e, err := evict.New(f.Vault)
	f.Must(err)
	o.Locate = f.archive.locate
	return e.Run(ctx, o)
}

func (f *fixture) evict() *fixture {
	f.T.Helper()
	_, err := f.run(evict.Options{})
	f.Must(err)
	return f
}

// files returns the names on the disk that contain a text, in order.
func (f *fixture) files(part string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(retentiontest.Files(f.T, f.Disk))), func(name string) bool { return !strings.Contains(name, part) })
}

// onDisk returns a file of the blocks that contains a text, or "".
func (f *fixture) onDisk(text string) string {
	for name, b := range retentiontest.Files(f.T, f.Disk) {
		if strings.Contains(name, "blocks/") && bytes.Contains(b, []byte(text)) {
			return name
		}
	}
	return ""
}

func (f *fixture) get(key string) ([]byte, error) { return retentiontest.Get(f.Vault.View(), key) }

func (f *fixture) check(o check.Options) error {
	r, err := check.Run(ctx, f.Store, "main", o)
	if err == nil && r.Damaged() {
		return fmt.Errorf("the check finds %v", r.Findings)
	}
	return err
}

// unsound returns an error unless all keys have their values, and a check passes.
func (f *fixture) unsound() error {
	for key, want := range f.values {
		if got, err := f.get(key); err != nil || !bytes.Equal(got, want) {
			return fmt.Errorf("%s gives %d bytes and %v, expected its %d bytes", key, len(got), err, len(want))
		}
	}
	return f.check(check.Options{})
}

func wantOutage(t testing.TB, what string, err error) {
	t.Helper()
	if !errors.Is(err, base.ErrUnavailable) || !errors.Is(err, base.ErrBusy) || errors.Is(err, base.ErrDamaged) {
		t.Errorf("%s gives %v, expected that the archive is unavailable", what, err)
	}
}

func wantText(t testing.TB, what string, got any, part string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), part) {
		t.Errorf("%s gives %v, expected %q", what, got, part)
	}
}
