package local

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/store"
	"graven/internal/format/proof"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/util/timex"
)

// followPause is the shortest time between two looks at a followed vault.
const followPause = 100 * time.Millisecond

// Follow yields a view of a vault in the store in dir, and then a newer view whenever another process
// has published more records. It takes no lock, so it never delays a writer. A view is valid until the
// next iteration. The store is opened read-only, whatever o says.
//
// Each view extends the one before it; otherwise the error is [base.ErrFork]. An error ends the
// sequence, and the end of ctx is such an error.
func Follow(ctx context.Context, dir, vault string, o base.Options) iter.Seq2[*ledger.View, error] {
	o.ReadOnly = true
	return func(yield func(*ledger.View, error) bool) {
		var head proof.Checkpoint
		for failures := 0; ; {
			// The file is read before the vault is opened, so that no later checkpoint is missed.
			seen, _ := readCheckpoint(dir, vault) // opening the vault explains any error
			began := time.Now()
			s, w, err := openUnlocked(ctx, dir, vault, o)
			// Opening a large vault is costly: spend at most half of the time on it.
			pause := max(followPause, time.Since(began))
			switch {
			case err == nil:
				failures = 0
				err = extends(w, head)
				more := err != nil || w.Size() == head.Size || yield(w, nil)
				head = w.Head()
				if err = errors.Join(err, s.Close()); !more {
					return
				}
			case head.Size > 0 && failures < 3:
				// A writer may have replaced files while they were being opened. Real damage persists.
				failures, seen, err = failures+1, nil, nil
			}
			if err == nil {
				err = awaitCheckpoint(ctx, dir, vault, seen, pause)
			}
			if err != nil {
				yield(nil, err)
				return
			}
		}
	}
}

// unlockedDisk makes a reader behave as if a writer held the store, in which case it takes no lock
// and reads up to the published checkpoint.
type unlockedDisk struct{ *osfs.Disk }

// LockShared always reports that the store is locked.
func (unlockedDisk) LockShared(string) (io.Closer, error) { return nil, base.ErrLocked }

func openUnlocked(ctx context.Context, dir, vault string, o base.Options) (*store.Store, *ledger.View, error) {
	h, err := host(dir)
	if errors.Is(err, fs.ErrNotExist) {
		err = base.ErrNoStore
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", dir, err)
	}
	h.Disk = unlockedDisk{h.Disk.(*osfs.Disk)}
	s, err := store.Open(ctx, h, o, scrub.New)
	if s, err = opened(dir, h, s, err); err != nil {
		return nil, nil, err
	}
	v, err := s.Vault(ctx, vault)
	if err != nil {
		return nil, nil, errors.Join(err, s.Close())
	}
	return s, v.View(), nil
}

// extends checks that the log of w begins with the log that had the checkpoint old, if there was one.
func extends(w *ledger.View, old proof.Checkpoint) error {
	if old.Size == 0 {
		return nil
	}
	was, err := w.HeadAt(old.Size)
	if errors.Is(err, base.ErrFuture) || errors.Is(err, base.ErrNotFound) || err == nil && was != old {
		return fmt.Errorf("%w: the log had %d records with root %v, and no longer begins with them", base.ErrFork, old.Size, old.Root)
	}
	return err
}

// awaitCheckpoint waits for pause, and then until the vault's checkpoint file differs from seen.
func awaitCheckpoint(ctx context.Context, dir, vault string, seen []byte, pause time.Duration) error {
	for ; ; pause = followPause {
		if err := timex.Sleep(ctx, pause); err != nil {
			return err
		}
		if now, err := readCheckpoint(dir, vault); err != nil || seen == nil || !bytes.Equal(now, seen) {
			return nil
		}
	}
}

// readCheckpoint returns the start of the vault's checkpoint file, which has the log's size and root.
func readCheckpoint(dir, vault string) ([]byte, error) {
	if err := base.CheckName(vault); err != nil {
		return nil, err
	}
	name := filepath.Join(dir, "vaults", vault, "checkpoint")
	if info, err := os.Lstat(name); err != nil || !info.Mode().IsRegular() {
		return nil, errors.Join(err, fs.ErrInvalid) // opening a pipe would block
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, 4096))
}
