package storesocket

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"time"

	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/storepath"
	"graven/internal/util/timex"
)

// maxTail is how much of a log's end is searched for a commit line, in bytes.
const maxTail = 64 << 10

// AwaitPublished is [Client.Publish] for a writer that has no socket for this user, such as a tenant's worker or a program
// that embeds the store. It waits until each vault's checkpoint covers what its log has now, which includes every
// acknowledged write. It also returns when hasWriter is false, because a reader then sees the whole log.
func AwaitPublished(ctx context.Context, store string, hasWriter func() bool) error {
	dir := os.DirFS(store)
	vaults, _ := fs.Glob(dir, storepath.Vaults+"/[^.]*") // the pattern is valid
	written := make([]uint64, len(vaults))
	for i, vault := range vaults {
		if _, err := fs.Stat(dir, path.Join(vault, storepath.Mirror)); err != nil { // a mirror acknowledges only what it has published
			written[i] = writtenSize(dir, vault)
		}
	}
	for i, vault := range vaults {
		for lags(dir, vault, written[i]) && hasWriter() {
			if timex.Sleep(ctx, 20*time.Millisecond) != nil {
				return fmt.Errorf("vault %q has %d records, and its checkpoint covers fewer", path.Base(vault), written[i])
			}
		}
	}
	return nil
}

// lags is false for a checkpoint that cannot be read. Opening the vault reports that.
func lags(dir fs.FS, vault string, size uint64) bool {
	text, _ := fs.ReadFile(dir, path.Join(vault, storepath.Checkpoint))
	note, err := proof.ParseNote(text)
	if err != nil {
		return false
	}
	head, err := proof.ParseCheckpointText(note.Text)
	return err == nil && head.Size < size
}

// writtenSize returns the number of records up to the log's last commit line, or 0.
func writtenSize(dir fs.FS, vault string) uint64 {
	files, _ := fs.Glob(dir, path.Join(vault, storepath.LogFiles))
	for _, name := range slices.Backward(files[max(0, len(files)-2):]) { // the newest may still be empty
		lines := bytes.Split(tailOf(dir, name), []byte("\n"))
		for _, line := range slices.Backward(lines[:len(lines)-1]) {
			if frame, err := record.ParseFrame(line); err == nil && frame.Kind == record.KindCommit {
				return frame.Seq + 1
			}
		}
	}
	return 0
}

func tailOf(dir fs.FS, name string) []byte {
	info, err := fs.Stat(dir, name)
	if err != nil || !info.Mode().IsRegular() { // opening a pipe would wait
		return nil
	}
	f, err := dir.Open(name)
	if err != nil {
		return nil
	}
	defer f.Close()
	tail := make([]byte, min(info.Size(), maxTail))
	n, _ := f.(io.ReaderAt).ReadAt(tail, info.Size()-int64(len(tail)))
	return tail[:n]
}
