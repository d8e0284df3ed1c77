package admin

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"io"
	"testing"

	s3archive "graven/internal/copy/archive"
	"graven/internal/copy/backup"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/retentiontest"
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

// disposals returns a vault with a block for each of four people, and a function that disposes of the next of two.
func disposals(t *testing.T) (*retentiontest.Fixture, func()) {
	f := retentiontest.New(t, base.Options{})
	f.Class("people", "none", retention.Governance, true)
	for _, name := range []string{"ann", "bob", "cy", "dan"} {
		value, err := f.Vault.StageFor(t.Context(), bytes.NewReader(bytes.Repeat([]byte(name), 600<<10)), "people") // in a block of its own
		f.Must(err)
		tx := &vault.Tx{Class: "people", DataSubject: name}
		tx.Put([]byte(name), value, vault.PutOptions{})
		_, err = f.Vault.Commit(t.Context(), tx)
		f.Must(err)
	}
	f.Must(f.Vault.Publish())
	due := []string{"bob", "dan"}
	return f, func() {
		if len(due) == 0 {
			return
		}
		_, err := retentionadmin.New(f.Vault).Shred(t.Context(), retention.ShredRequest{DataSubject: due[0], Change: retentiontest.By})
		f.Must(err)
		due = due[1:]
		r, err := disposal.RetentionOf(f.Vault).Dispose(t.Context(), retention.DisposeRequest{Change: retentiontest.By})
		if f.Must(err); len(r.Disposed) == 0 {
			t.Error("nothing was disposed of")
		}
	}
}

// interrupted returns a vault that calls during once each backup has begun to arrive.
func interrupted(v *vault.Vault, during func()) backup.Source {
	source := s3archive.Source(v)
	ask := source.Ask
	source.Ask = func(ctx context.Context, request []byte) (io.ReadCloser, error) {
		body, err := ask(ctx, request)
		return struct {
			io.Reader
			io.Closer
		}{io.TeeReader(body, &afterFirstWrite{io.Discard, during}), body}, err
	}
	return source
}

func TestAStreamOutlastsADisposal(t *testing.T) {
	for _, remote := range []bool{false, true} {
		f, dispose := disposals(t)
		var out bytes.Buffer
		stream, o := &tarStream{ctx: t.Context()}, backup.Options{}
		var err error
		if remote {
			stream.w = tar.NewWriter(&out)
			_, err = backup.ReceiveStream(t.Context(), interrupted(f.Vault, dispose), stream, o)
		} else {
			stream.w = tar.NewWriter(&afterFirstWrite{&out, dispose})
			_, err = backup.ToStream(t.Context(), f.Store, "main", stream, o)
		}
		if err != nil || out.Len() < (3+3+2+3)*600<<10 {
			t.Errorf("remote %v: the stream has %d bytes: %v", remote, out.Len(), err)
		}
		if _, err := retentiontest.Get(f.Vault.View(), "bob"); !errors.Is(err, retention.ErrErased) {
			t.Errorf("remote %v: the vault was not disposed of meanwhile: %v", remote, err)
		}
	}
}

func TestAFolderOutlastsDisposals(t *testing.T) {
	f, dispose := disposals(t)
	folder := fsx.NewMem()
	for range 3 {
		_, err := backup.Receive(t.Context(), interrupted(f.Vault, dispose), folder, backup.Options{Verify: true})
		f.Must(err)
		if _, err := f.Restored(folder).Vault.View().Get([]byte("cy")); err != nil {
			t.Error(err)
		}
	}
}

func TestACopyIsRepeatedOnlyAfterADisposal(t *testing.T) {
	disposed := errreason.BlockDisposed.Errorf("%w", base.ErrBusy)
	results := []error{disposed, disposed, base.ErrBusy, nil}
	_, err := despiteDisposals(func(string, backup.Options) (_ *backup.Report, err error) {
		err, results = results[0], results[1:]
		return nil, err
	})("main", backup.Options{})
	if !errors.Is(err, base.ErrBusy) || len(results) != 1 {
		t.Errorf("got %v, with %d attempts left", err, len(results))
	}
}
