package fsx_test

import (
	"crypto/sha256"
	"errors"
	"io"
	"testing"

	"graven/internal/storage/fsx"
	"graven/internal/util/iox"
)

func TestHash(t *testing.T) {
	t.Parallel()
	dir := fsx.NewDir(fsx.NewMem(), fsx.Rules{{Pattern: "*", Verbs: fsx.Publish}})
	content := make([]byte, 200<<10)
	for i := range content {
		content[i] = byte(i % 251)
	}
	if err := dir.PublishBytes("file", content); err != nil {
		t.Fatal(err)
	}
	for _, limit := range []int64{0, 1, 64<<10 + 1, 200 << 10, fsx.WholeFile} {
		want := content[:min(limit, int64(len(content)))]
		var watched iox.Counter
		sum, n, err := dir.Hash("file", limit, &watched)
		if err != nil || sum != sha256.Sum256(want) || n != int64(len(want)) || int64(watched) != n {
			t.Errorf("limit %d: hash %x of %d bytes, %d watched, error %v; expected the hash of %d bytes", limit, sum, n, watched, err, len(want))
		}
	}
	stop := iox.WriterFunc(func([]byte) (int, error) { return 0, io.ErrClosedPipe })
	if _, _, err := dir.Hash("file", fsx.WholeFile, stop); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("got %v, expected the watcher's error", err)
	}
}
