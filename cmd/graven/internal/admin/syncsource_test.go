package admin

import (
	"errors"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/local"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/retentiontest"
)

func TestSyncResumesAfterADisposal(t *testing.T) {
	ctx, dir, f := t.Context(), t.TempDir(), &retentiontest.Fixture{T: t}
	write := func(do func()) {
		store, err := local.OpenOrCreate(ctx, dir, base.CreateOptions{}, base.Options{})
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
		_, err := retentionadmin.New(f.Vault).Shred(ctx, retention.ShredRequest{DataSubject: "ann"})
		f.Must(err)
		_, err = disposal.RetentionOf(f.Vault).Dispose(ctx, retention.DisposeRequest{})
		f.Must(err)
	})
	mirrors, err := local.OpenForSync(ctx, t.TempDir(), base.Options{})
	f.Must(err)
	defer mirrors.Close()
	mirror := delta.NewMirror(mirrors, "main", delta.Options{})
	if _, err := delta.Sync(ctx, source, mirror); !errors.Is(err, base.ErrInterrupted) {
		t.Fatalf("with the old view: %v", err)
	}
	if r, err := delta.Sync(ctx, source, mirror); err != nil || r.Size < f.Vault.View().Size() {
		t.Errorf("the next attempt: %+v, %v", r, err)
	}
}
