package admin

import (
	"errors"
	"testing"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/internal/format/record/retention"
	"graven/internal/local"
	"graven/internal/testkit/retentiontest"
)

func TestSyncResumesAfterADisposal(t *testing.T) {
	ctx, dir, f := t.Context(), t.TempDir(), &retentiontest.Fixture{T: t}
	write := func(do func()) {
		store, err := local.OpenOrCreate(ctx, dir, graven.CreateOptions{}, graven.Options{})
		f.Must(err)
		f.Vault, err = store.Vault(ctx, "main")
		f.Must(err)
		do()
		f.Must(store.Close())
	}
	write(func() {
		f.Class("people", "none", retention.Governance, true)
		f.Put("scan", make([]byte, 600_000), "people", "ann")
	})
	source := &syncSource{a: &cli.App{}, dir: dir, name: "main"}
	f.Must(source.open(ctx))
	defer source.close()
	write(func() {
		_, err := f.Vault.Retention().Shred(ctx, retention.ShredRequest{DataSubject: "ann"})
		f.Must(err)
		_, err = f.Vault.Retention().Dispose(ctx, retention.DisposeRequest{})
		f.Must(err)
	})
	mirrors, err := local.OpenForSync(ctx, t.TempDir(), graven.Options{})
	f.Must(err)
	defer mirrors.Close()
	mirror := mirrors.Mirror("main", graven.SyncOptions{})
	if _, err := graven.Sync(ctx, source, mirror); !errors.Is(err, graven.ErrInterrupted) {
		t.Fatalf("with the old view: %v", err)
	}
	if r, err := graven.Sync(ctx, source, mirror); err != nil || r.Size < f.Vault.View().Size() {
		t.Errorf("the next attempt: %+v, %v", r, err)
	}
}
