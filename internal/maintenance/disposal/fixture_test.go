package disposal_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/vaulttest"
)

var ctx = context.Background()

const (
	folder = "vaults/main/"
	day    = 24 * time.Hour
)

// fixture is a vault with small blocks, and what each of its keys must give.
type fixture struct {
	*retentiontest.Fixture
	values   map[string][]byte
	walBytes int64
}

func small(g *record.Genesis) {
	g.BlockBytes, g.ValueLimit, g.ChunkSize, g.RunRecords = 2048, 1024, 1024, 16
}

func newFixture(t testing.TB) *fixture { return fixtureWithWAL(t, 4096) }

func fixtureWithWAL(t testing.TB, walBytes int64) *fixture {
	f := &fixture{&retentiontest.Fixture{T: t, Disk: fsx.NewMem(), Clock: retentiontest.NewClock()}, map[string][]byte{}, walBytes}
	s, err := store.Create(ctx, f.host(), base.CreateOptions{Genesis: small}, f.options(), scrub.New)
	f.Must(err)
	f.use(s)
	return f
}

func (f *fixture) host() base.Host {
	return base.Host{Disk: f.Disk, Now: f.Clock.Now, Uptime: f.Clock.Uptime, Rand: rand.Reader}
}

// options has a small write-ahead log, which the public ones do not allow. It has no snapshots by age, for
// the reason that [retentiontest.New] gives.
func (f *fixture) options() base.Options {
	return base.Options{WALBytes: f.walBytes, SnapshotEvery: -1, ReadOnly: f.Options.ReadOnly, Logger: f.Options.Logger}
}

func (f *fixture) Reopen() {
	f.T.Helper()
	f.Must(f.Store.Close())
	f.open()
}

func (f *fixture) use(s *store.Store) {
	f.T.Helper()
	f.T.Cleanup(func() { _ = s.Close() }) // the test may have closed it
	v, err := s.Vault(ctx, "main")
	f.Must(err)
	f.Store, f.Vault = s, v
}

// on returns a fixture that expects the same values of another disk. Its store is not open.
func (f *fixture) on(disk fsx.Disk) *fixture {
	return &fixture{&retentiontest.Fixture{T: f.T, Disk: disk, Clock: f.Clock}, f.values, f.walBytes}
}

func (f *fixture) open() *fixture {
	f.T.Helper()
	s, err := store.Open(ctx, f.host(), f.options(), scrub.New)
	f.Must(err)
	f.use(s)
	return f
}

// text returns n bytes that name a key, and whose chunks all differ.
func text(key string, n int) []byte {
	var b []byte
	for i := 0; len(b) < n; i++ {
		b = fmt.Appendf(b, "<%s %d>", key, i)
	}
	return b[:n]
}

func (f *fixture) put(key string, value []byte, class, subject string) {
	f.T.Helper()
	f.Put(key, value, class, subject)
	f.values[key] = value
}

// fill writes five values that take two blocks, and a chunked one.
func (f *fixture) fill(prefix, class, subject string) {
	f.T.Helper()
	for i, size := range []int{700, 700, 700, 300, 3000, 100} {
		key := fmt.Sprint(prefix, i)
		f.put(key, text(key, size), class, subject)
	}
}

func (f *fixture) close(class string) {
	f.T.Helper()
	c := retention.Class{Name: class, Keep: retention.Period{Seconds: 86400}, Mode: retention.Compliance, Closed: true}
	f.SetClass(c)
}

func (f *fixture) hold(kind retention.ScopeKind, value string) {
	f.T.Helper()
	_, err := retentionadmin.New(f.Vault).PlaceHold(ctx, "case", retention.Scope{Kind: kind, Value: value}, retentiontest.By)
	f.Must(err)
}

func (f *fixture) dispose(dryRun bool) *retention.DisposeReport {
	f.T.Helper()
	r, err := disposal.RetentionOf(f.Vault).Dispose(ctx, retention.DisposeRequest{DryRun: dryRun, Change: retentiontest.By})
	f.Must(err)
	return r
}

// expired returns a vault in which the keys under gone/ are due: plain ones in a closed class, and encrypted ones.
func expired(t testing.TB) *fixture { return newFixture(t).expire() }

func (f *fixture) expire() *fixture {
	f.Class("plain", "1d", retention.Compliance, false)
	f.Class("secret", "1d", retention.Compliance, true)
	f.Class("long", "6y", retention.Compliance, false)
	f.fill("gone/p", "plain", "")
	f.fill("gone/s", "secret", "anna")
	f.fill("kept/", "long", "")
	f.close("plain")
	f.Clock.Pass(2 * day)
	return f
}

// mismatch returns an error unless the keys under gone/ are erased and all others have their values.
func (f *fixture) mismatch() error {
	for key, want := range f.values {
		got, err := retentiontest.Get(f.Vault.View(), key)
		if strings.HasPrefix(key, "gone/") {
			if !errors.Is(err, retention.ErrErased) || errors.Is(err, base.ErrDamaged) {
				return fmt.Errorf("%s gives %d bytes and %v, expected that it is erased", key, len(got), err)
			}
		} else if err != nil || !bytes.Equal(got, want) {
			return fmt.Errorf("%s gives %d bytes and %v, expected its %d bytes", key, len(got), err, len(want))
		}
	}
	return nil
}

func (f *fixture) findings() []base.Finding {
	f.T.Helper()
	r, err := check.Run(ctx, f.Store, "main", check.Options{})
	f.Must(err)
	return r.Findings
}

// leftovers returns an error if a file that was not set aside still has a value under gone/p, or a stub's block is there.
func (f *fixture) leftovers() error {
	files := retentiontest.Files(f.T, f.Disk)
	for name, b := range files {
		if !strings.Contains(name, vaultdir.CutFolder) && bytes.Contains(b, []byte("<gone/p")) {
			return fmt.Errorf("%s still holds a disposed value", name)
		}
		if before, id, is := strings.Cut(strings.TrimSuffix(name, ".stub"), "disposed/"); is && files[before+"sealed/"+id[:2]+"/"+id+".blk"] != nil {
			return fmt.Errorf("the block of %s is still there", name)
		}
	}
	return nil
}

// sound ends the test unless the vault reads as it should, has freed the space, and passes its check.
func (f *fixture) sound() {
	f.T.Helper()
	f.Must(errors.Join(f.mismatch(), f.leftovers()))
	if found := f.findings(); len(found) > 0 {
		f.T.Fatalf("the check finds %v", found)
	}
}

// files returns the names on the disk that contain a text.
func (f *fixture) files(part string) (names []string) {
	for name := range retentiontest.Files(f.T, f.Disk) {
		if strings.Contains(name, part) {
			names = append(names, name)
		}
	}
	return names
}

// scrub returns what one pass finds, on a copy of the vault.
func (f *fixture) scrub() []base.Finding {
	f.T.Helper()
	s, v := vaulttest.OpenScrubbed(f.T, f.Disk.(*fsx.Mem).Clone(), vaulttest.NewScriptClock(), vaulttest.ScriptOptions())
	defer s.Close()
	return vaulttest.ScrubOnce(f.T, v)
}
