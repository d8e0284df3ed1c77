package archive_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"graven/internal/copy/archive"
	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/tally"
	"graven/internal/testkit/vaulttest"
)

// metered counts the bytes of log and blocks that are read. With breakAfter, each such body breaks after so many.
type metered struct {
	archive.Objects
	breakAfter int64

	mu    sync.Mutex
	bytes int
}

func (m *metered) Write(p []byte) (int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.bytes += len(p)
	return len(p), nil
}

func (m *metered) Get(ctx context.Context, o archive.Object, offset, length int64) (io.ReadCloser, archive.Object, error) {
	body, found, err := m.Objects.Get(ctx, o, offset, length)
	if err != nil || !strings.Contains(o.Key, "/log/") && !strings.Contains(o.Key, "/blocks/") {
		return body, found, err
	}
	in := io.TeeReader(body, m)
	if m.breakAfter != 0 {
		in = io.MultiReader(io.LimitReader(in, m.breakAfter), iotest.ErrReader(archive.ErrUnavailable))
	}
	return io.NopCloser(in), found, nil
}

// elsewhere returns a fixture for another disk, with the same bucket, clock and values.
func (f *fixture) elsewhere() *fixture {
	return &fixture{Fixture: &retentiontest.Fixture{T: f.T, Disk: fsx.NewMem(), Clock: f.Clock}, bucket: f.bucket, values: f.values}
}

// restoreHere restores the vault main as a new process would. It also returns the keys that are reported as lost.
func (f *fixture) restoreHere(from archive.Objects, o backup.RestoreOptions) (*backup.RestoreReport, map[string]bool, error) {
	saved, err := archive.OpenDamaged(ctx, from, place.Prefix, time.Time{})
	if err != nil {
		return nil, nil, err
	}
	files, err := saved.Remains(ctx, "main")
	if err != nil {
		return nil, nil, err
	}
	defer files.Close()
	files.Bucket = place.Bucket
	return f.restoreFiles(files, o)
}

func (f *fixture) restoreFiles(files backup.Reader, o backup.RestoreOptions) (*backup.RestoreReport, map[string]bool, error) {
	store, err := store.OpenForRestore(ctx, f.Host(), base.Options{}, scrub.New)
	f.Must(err)
	defer store.Close()
	lost := map[string]bool{}
	o.Update, o.Resume, o.Lost = true, true, func(_ uint64, op *record.Op) { lost[string(op.Key)] = true }
	r, err := backup.Restore(ctx, store, files, o)
	return r, lost, err
}

// openRestored opens the vault with access to the bucket. It first adopts it with the keys of another, unless that is nil.
func (f *fixture) openRestored(keysOf *fixture) {
	f.T.Helper()
	host := f.Host()
	host.Archive = func(location string, p []byte, off int64) error {
		l, err := archive.ParseLocation(location)
		f.Must(err)
		body, _, err := f.bucket.Get(ctx, l.Object, off, int64(len(p)))
		if err == nil {
			_, err = io.ReadFull(body, p)
		}
		return err
	}
	store, err := store.Open(ctx, host, base.Options{SnapshotCommits: -1, SnapshotEvery: -1}, scrub.New)
	f.Must(err)
	f.T.Cleanup(func() { _ = store.Close() })
	if f.Store = store; keysOf != nil {
		o := vault.AdoptOptions{NothingNewer: true}
		for _, key := range retentiontest.Files(f.T, fsx.Under(keysOf.Disk, "vaults/main/meta/keys/priv")) {
			o.Keys = append(o.Keys, strings.TrimSpace(string(key)))
		}
		_, err = store.Adopt(ctx, "main", o)
		f.Must(err)
	}
	f.Vault, err = store.Vault(ctx, "main")
	f.Must(err)
}

// expectValues demands that the lost values read as damage, and that all others are intact.
func (f *fixture) expectValues(lost map[string]bool) {
	f.T.Helper()
	for key, want := range f.values {
		got, err := retentiontest.Get(f.Vault.View(), key)
		if lost[key] && (!errors.Is(err, base.ErrDamaged) || errors.Is(err, base.ErrNotFound)) || !lost[key] && !bytes.Equal(got, want) {
			f.T.Fatalf("%s, lost %v, reads as %.30q, %v", key, lost[key], got, err)
		}
	}
}

func (f *fixture) expectCheck(damaged bool) {
	f.T.Helper()
	if r, err := check.Run(ctx, f.Store, "main", check.Options{}); err != nil || r.Damaged() != damaged {
		f.T.Fatalf("the check gives %+v, %v", r, err)
	}
}

// putWide writes so many keys at once that the op lines are in a block.
func (f *fixture) putWide() {
	tx := &vault.Tx{}
	for i := range 6 {
		key := fmt.Sprint(strings.Repeat("wide", 200), i)
		f.values[key] = []byte(marker(fmt.Sprint("wide", i%2)))
		tx.Put([]byte(key), vault.Bytes(f.values[key]), vault.PutOptions{})
	}
	_, err := f.Vault.Commit(ctx, tx)
	f.changed(0, err)
}

// TestARestoreResumes interrupts a restore at each request, also within files, and lets the archive grow meanwhile.
func TestARestoreResumes(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.fill("a", "")
	f.backup()
	early := f.bucket.Clone()
	f.put("b", "", 3000)
	size := f.backup().Size
	whole := &metered{Objects: f.bucket}
	f.mustRestore(whole)
	for n := 0; ; n += tally.Cases(3, 1, 1) {
		g, from := f.elsewhere(), &metered{Objects: early, breakAfter: 2500}
		hook, failed := failFrom(n)
		early.Before = hook
		if _, _, err := g.restoreHere(from, backup.RestoreOptions{}); *failed != isOutage(err) || !*failed && err != nil {
			t.Fatalf("request %d: %v", n, err)
		}
		from.Objects = f.bucket
		r, _, err := g.restoreHere(from, backup.RestoreOptions{})
		// A finished restore does not lend its open blocks to sealed ones.
		if f.Must(err); r.Size != size || *failed && from.bytes != whole.bytes || from.bytes > whole.bytes+3000 {
			t.Fatalf("request %d: size %d of %d, with %d bytes downloaded instead of %d", n, r.Size, size, from.bytes, whole.bytes)
		}
		if left, _ := g.Disk.ReadDir("vaults"); len(left) != 1 {
			t.Fatalf("request %d: the store has %v", n, left)
		}
		if !*failed {
			tally.Add(t, tally.FailedCalls, n/tally.Cases(3, 1, 1))
			return
		}
	}
}

// TestPowerCutDuringARestore also covers a vault that got its name before all of it was durable: the second run verifies it.
func TestPowerCutDuringARestore(t *testing.T) {
	f := newFixture(t)
	f.put("a", "", 9000)
	f.backup()
	g := f.elsewhere()
	mem := g.Disk.(*fsx.Mem)
	mem.Record()
	_, _, err := g.restoreHere(f.bucket, backup.RestoreOptions{})
	f.Must(err)
	vaulttest.EachCrash(t, mem, 1, func(state *fsx.CrashState, _ int) error {
		after := f.elsewhere()
		after.Disk = state.Disk
		_, _, err := after.restoreHere(f.bucket, backup.RestoreOptions{})
		return err
	})
}

func TestKeptDownloadsAreNotTrusted(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.fill("a", "")
	f.backup()
	g := f.elsewhere()
	if _, _, err := g.restoreHere(&metered{Objects: f.bucket, breakAfter: -1}, backup.RestoreOptions{}); !isOutage(err) {
		t.Fatalf("with bodies that never begin: %v", err)
	}
	stage := fsx.NewDir(fsx.Under(g.Disk, "vaults/.new-copy-main"), fsx.Rules{{Pattern: "**", Verbs: fsx.Replace}})
	for i, v := range f.under("") {
		f.Must(stage.Replace(strings.TrimPrefix(v.Key, place.Prefix), make([]byte, len(v.Data)+i%3-1)))
	}
	_, _, err := g.restoreHere(f.bucket, backup.RestoreOptions{})
	f.Must(err)
	g.openRestored(nil)
	g.expectValues(nil)
	g.expectCheck(false)
}

// meeting answers for a sealed block only once another one is asked for.
type meeting struct {
	archive.Objects
	second sync.Once
	first  chan struct{}
	met    chan struct{}
}

func (m *meeting) Get(ctx context.Context, o archive.Object, offset, length int64) (io.ReadCloser, archive.Object, error) {
	if strings.Contains(o.Key, "/sealed/") {
		select {
		case m.first <- struct{}{}:
			<-m.met
		default:
			m.second.Do(func() { close(m.met) })
		}
	}
	return m.Objects.Get(ctx, o, offset, length)
}

func TestDownloadsOverlap(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.fill("a", "")
	f.backup()
	f.mustRestore(&meeting{Objects: f.bucket, first: make(chan struct{}, 1), met: make(chan struct{})})
}

func TestLeaveBlocks(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.Class("main", "1y", retention.Compliance, false)
	f.put("first", "", 3900)
	f.putWide()
	f.fill("a", "")
	f.put("huge", "", 200_000)
	f.backup()
	whole, ranges, g := &metered{Objects: f.bucket}, &metered{Objects: f.bucket}, f.elsewhere()
	f.mustRestore(whole)
	r, _, err := g.restoreHere(ranges, backup.RestoreOptions{LeaveBlocks: true})
	if f.Must(err); r.LeftBlocks < 4 || int64(whole.bytes-ranges.bytes) < r.LeftBytes*9/10 {
		t.Fatalf("%d of %d bytes were downloaded for %+v", ranges.bytes, whole.bytes, r)
	}

	f.bucket.Before, _ = failFrom(0)
	g.openRestored(f)
	g.put("later", "", 3000) // which needs the retention facts
	if _, err := retentiontest.Get(g.Vault.View(), "first"); !isOutage(err) {
		t.Errorf("a read during an outage: %v", err)
	}
	f.bucket.Before = nil
	g.expectValues(nil)
	g.expectCheck(false)
	g.backup()
	g.mustRestore(g.bucket)
}
