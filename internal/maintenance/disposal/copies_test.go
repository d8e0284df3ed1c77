package disposal_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"graven/internal/copy/backup"
	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/vaulttest"
)

// mirror opens the fixture's disk for a sync, unless it is open.
func (f *fixture) mirror() *delta.Mirror {
	if f.Store == nil {
		s, err := store.OpenForSync(ctx, f.host(), f.options(), scrub.New)
		f.Must(err)
		f.T.Cleanup(func() { _ = s.Close() }) // the test may have closed it
		f.Store = s
	}
	return delta.NewMirror(f.Store, "main", delta.Options{})
}

func (f *fixture) syncTo(m *fixture) (err error) {
	if _, err = delta.Sync(ctx, delta.SourceOf(f.Vault), m.mirror()); err == nil {
		m.Vault, err = m.Store.Vault(ctx, "main")
	}
	return err
}

func (f *fixture) deltaFor(m *fixture) []byte {
	at, err := m.mirror().Position(ctx)
	f.Must(err)
	var sent bytes.Buffer
	f.Must(delta.Write(ctx, f.Vault, &sent, at))
	return sent.Bytes()
}

func (f *fixture) repair(from fsx.Disk) {
	f.T.Helper()
	f.Must(f.Store.Close())
	r, err := vaulttest.Repair(f.Disk, from)
	if err != nil || r.Failed() {
		f.T.Fatalf("the repair: %v, %+v", err, r)
	}
	f.open()
}

func TestBackupRestoreAndRepair(t *testing.T) {
	f := expired(t)
	f.Must(f.Vault.SealBlocks(ctx, []string{"plain", "secret"}))
	saved := fsx.NewMem()
	_, err := backup.Run(ctx, f.Store, "main", saved, backup.Options{})
	f.Must(err)
	before := saved.Clone()
	f.dispose(false)
	_, err = backup.Run(ctx, f.Store, "main", saved, backup.Options{})
	f.Must(errors.Join(err, f.on(saved).leftovers()))
	if manifest := vaulttest.ReadAll(saved, "backup.txt"); !bytes.HasPrefix(manifest, []byte("# graven-backup 4\n")) {
		t.Errorf("the manifest begins with %.20q", manifest)
	}
	f.on(vaulttest.MustRestore(t, saved)).open().sound()

	for _, from := range []fsx.Disk{before, saved} {
		f.repair(from)
		f.sound()
		stubs := f.files("blocks/disposed/") // not those that the first repair set aside
		f.Must(f.Store.Close())
		vaulttest.HurtAt(t, f.Disk, stubs[1], 250)
		s, err := store.Open(ctx, f.host(), f.options(), scrub.New)
		f.Must(err)
		if f.Store = s; !strings.Contains(fmt.Sprint(f.findings()), strings.TrimPrefix(stubs[1], folder)) {
			t.Errorf("the check finds %v, expected %s", f.findings(), stubs[1])
		}
		f.Must(f.Disk.Remove(stubs[0])) // only now, because a lost block can end a check before it reaches the other stub
		f.repair(from)
		f.sound()
	}
}

func TestMirrors(t *testing.T) {
	f := newFixture(t)
	f.Class("plain", "1d", retention.Compliance, false)
	f.Class("secret", "1d", retention.Compliance, true)
	f.put("gone/p", text("gone/p", 100), "plain", "")
	partly, fully, cut, fresh := f.on(fsx.NewMem()), f.on(fsx.NewMem()), f.on(fsx.NewMem()), f.on(fsx.NewMem())
	f.Must(errors.Join(f.syncTo(partly), f.syncTo(cut))) // they have the beginning of a block
	f.fill("gone/p", "plain", "")
	f.fill("gone/s", "secret", "anna")
	f.fill("kept/", "", "")
	f.close("plain")
	f.Must(f.syncTo(fully))
	delta := f.deltaFor(cut)
	if _, err := cut.mirror().ReadDelta(ctx, io.LimitReader(bytes.NewReader(delta), int64(len(delta)/3))); !errors.Is(err, base.ErrInterrupted) {
		t.Fatalf("a third of a delta gives %v", err) // its goal is before the disposal
	}
	f.Clock.Pass(2 * day)
	f.dispose(false)
	f.put("kept/last", text("last", 10), "", "")
	if delta := f.deltaFor(fresh); !bytes.HasPrefix(delta, []byte("graven-delta 2 ")) {
		t.Errorf("the delta begins with %.20q", delta)
	}
	for _, m := range []*fixture{partly, fully, cut, fresh} {
		f.Must(f.syncTo(m))
		m.sound()
	}
	second := f.on(fsx.NewMem())
	f.Must(errors.Join(fresh.syncTo(second), second.Store.Close()))
	second.open().sound()
}

// A mirror publishes nothing, and loses nothing, for a source that leaves values out.
func TestMirrorRefusesUnrecordedPlaceholder(t *testing.T) {
	f := expired(t)
	f.dispose(false)
	m := f.on(fsx.NewMem())
	f.Must(f.syncTo(m))
	size, value := m.Vault.View().Size(), text("left out", 200)
	f.Put("left out", value, "long", "")
	line := fmt.Sprintf("disposed %v 200\n", vault.Bytes(value).ID())
	forged := bytes.Replace(f.deltaFor(m), fmt.Appendf(nil, "artifacts 204\n200\n%s", value), fmt.Appendf(nil, "artifacts %d\n%s", len(line), line), 1)
	if _, err := m.mirror().ReadDelta(ctx, bytes.NewReader(forged)); !errors.Is(err, base.ErrDamaged) || !strings.Contains(err.Error(), "without a record") {
		t.Fatalf("the forged delta gives %v", err)
	}
	f.Must(m.Store.Close())
	m.Store = nil
	if err := f.syncTo(m); !errors.Is(err, base.ErrDamaged) {
		t.Fatalf("the next sync gives %v", err)
	}
	m.use(m.Store)
	if got, err := retentiontest.Get(m.Vault.View(), "kept/5"); m.Vault.View().Size() != size || len(got) != 100 {
		t.Fatalf("the mirror shows %d records, expected %d; a value gives %v", m.Vault.View().Size(), size, err)
	}
}

// elder lets a replica catch up from a vault.
type elder struct{ *vault.Vault }

func (e elder) Head(context.Context) ([]byte, error) { return e.Vault.Head(), nil }

func (e elder) Lines(_ context.Context, from uint64) ([]byte, error) { return e.Vault.Lines(from) }

func (e elder) Artifacts(_ context.Context, ids []record.ID) ([][]byte, error) {
	return e.Vault.Artifacts(ids)
}

func (e elder) Ended(_ context.Context, class string, number uint64) (uint64, bool, error) {
	count, ended := e.Vault.Ended(class, number)
	return count, ended, nil
}

func (e elder) Block(_ context.Context, b record.Block) (fsx.File, error) { return e.OpenBlock(b) }

func TestReplicaCatchesUp(t *testing.T) {
	f := newFixture(t)
	f.Class("plain", "1d", retention.Compliance, false)
	f.put("gone/p", text("gone/p", 100), "plain", "")
	f.Must(f.Store.Close())
	log := &vaulttest.DecidedLog{}
	r := &vaulttest.Replica{Script: &vaulttest.Script{T: t}, Log: log, Mem: f.Disk.(*fsx.Mem).Clone(), Part: &vaulttest.Part{Log: log}}
	r.Part.All = []*vaulttest.Replica{r}
	f.open().fill("gone/p", "plain", "")
	f.fill("kept/", "", "")
	f.close("plain")
	f.Clock.Pass(2 * day)
	f.dispose(false)
	f.Must(r.Open())
	f.Must(r.Vault.CatchUp(ctx, elder{f.Vault}))
	g := f.on(r.Mem)
	g.use(r.Store)
	g.sound()
}
