package relay

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"graven/internal/copy/archive"
	"graven/internal/copy/backup"
	"graven/internal/engine/base"
)

// TestFolderErrors sends bad names and bad backups. cmd/graven tests those that succeed.
func TestFolderErrors(t *testing.T) {
	t.Parallel()
	root, s, ctx := t.TempDir(), NewServer(nil, prefix, nil), t.Context()
	dial, wait := connectTo(t, s)
	f, round := NewFolder(dial, "acme"), archive.Round{Names: []string{"main", "more"}}
	if _, err := f.Begin(ctx, round); err == nil {
		t.Fatal("a server without a folder has begun a round")
	}
	wait()
	s.OfferFolder(archive.NewFolder(root, "acme", root))
	backup := func(name string, output io.Reader) error {
		return errOf(f.Backup(ctx, backup.Source{Name: name, Ask: func(context.Context, []byte) (io.ReadCloser, error) { return io.NopCloser(output), nil }}))
	}
	expect(t, errOf(f.Begin(ctx, archive.Round{Names: []string{"main", "../../beta"}})), base.ErrInvalid)
	expect(t, errOf(f.Begin(ctx, round)), nil)
	expect(t, backup("../../beta", nil), base.ErrInvalid)
	expect(t, backup("main", iotest.ErrReader(base.ErrBusy)), base.ErrBusy)                     // it is asked twice
	expect(t, backup("main", strings.NewReader(strings.Repeat("x\n", 2<<20))), base.ErrDamaged) // the reply comes early
	expect(t, errOf(os.Stat(filepath.Join(root, "beta"))), os.ErrNotExist)
}
