package admin

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"

	"graven"
	"graven/internal/format/errreason"
	"graven/internal/fsx"
	s3archive "graven/internal/service/archive"
	"graven/internal/testkit/retentiontest"
	"graven/record/retention"
)

// afterFirstWrite runs a function once its writer has got some bytes.
type afterFirstWrite struct {
	io.Writer
	run func()
}

func (w *afterFirstWrite) Write(p []byte) (int, error) {
	if run := w.run; run != nil {
		w.run = nil
		run()
	}
	return w.Writer.Write(p)
}

func TestABackupContinuesAfterADisposal(t *testing.T) {
	f, folder := retentiontest.New(t, graven.Options{}), fsx.NewMem()
	f.Class("people", "none", retention.Governance, true)
	for _, name := range []string{"ann", "bob", "cy", "dan"} {
		value, err := f.Vault.StageFor(t.Context(), bytes.NewReader(bytes.Repeat([]byte(name), 600<<10)), "people") // in a block of its own
		f.Must(err)
		tx := &graven.Tx{Class: "people", DataSubject: name}
		tx.Put([]byte(name), value, graven.PutOptions{})
		_, err = f.Vault.Commit(t.Context(), tx)
		f.Must(err)
	}
	f.Must(f.Vault.Publish())
	source := s3archive.Source(f.Vault)
	due := []string{"bob", "dan"} // a copy from a server gets over one disposal by itself
	ask, dispose := source.Ask, func() {
		if len(due) == 0 {
			return
		}
		_, err := f.Vault.Retention().Shred(t.Context(), retention.ShredRequest{DataSubject: due[0], Change: retentiontest.By})
		f.Must(err)
		due = due[1:]
		r, err := f.Vault.Retention().Dispose(t.Context(), retention.DisposeRequest{Change: retentiontest.By})
		if f.Must(err); len(r.Disposed) == 0 {
			t.Error("nothing was disposed of")
		}
	}
	source.Ask = func(ctx context.Context, request []byte) (io.ReadCloser, error) {
		body, err := ask(ctx, request)
		seen := &afterFirstWrite{io.Discard, dispose}
		return struct {
			io.Reader
			io.Closer
		}{io.TeeReader(body, seen), body}, err
	}
	var results []error
	_, err := despiteDisposals(func(_ string, o graven.BackupOptions) (*graven.BackupReport, error) {
		r, err := source.Backup(t.Context(), folder, o)
		results = append(results, err)
		return r, err
	})("main", graven.BackupOptions{LedgerOnly: true})
	if err != nil || len(results) != 2 || !errors.Is(results[0], errreason.BlockDisposed) {
		t.Fatalf("the attempts give %v", results)
	}
	if _, err := f.Restored(folder).Vault.View().Get([]byte("cy")); err != nil {
		t.Error(err)
	}
}
