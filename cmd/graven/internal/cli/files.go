package cli

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"graven/internal/util/filename"
	"graven/internal/util/iox"
	"graven/internal/util/replace"
	"graven/internal/util/timex"
)

// WriteFile writes to a file: beside it first, so that the name never stands
// for half a value, and nothing is left behind if damage is met. What is there
// and is no regular file (a device, a pipe) is written as it is, not replaced.
// Nothing is written into a store or a backup. A replaced file keeps its
// permissions, and a file with another spelling of the name is not replaced.
func WriteFile(ctx context.Context, name string, from io.WriterTo) error {
	return writeFile(ctx, name, from, false)
}

// WritePrivateFile is [WriteFile] for stored data or a secret. A new file is readable only by its owner.
func WritePrivateFile(ctx context.Context, name string, from io.WriterTo) error {
	return writeFile(ctx, name, from, true)
}

func writeFile(ctx context.Context, name string, from io.WriterTo, private bool) error {
	dir, base := filepath.Split(name)
	if info, err := os.Stat(name); err == nil && info.IsDir() || base == "" {
		return Usage("%s is a directory; expected a file name", name)
	} else if err == nil && !info.Mode().IsRegular() {
		return writePipe(ctx, name, from, 0)
	} else if err == nil && isDescriptor(name) {
		return writePipe(ctx, name, from, os.O_APPEND) // the shell has truncated it, if that was asked for
	}
	if err := filename.Check(base); err != nil {
		return err
	}
	if err := Outside("--out", filepath.Dir(name)); err != nil {
		return err
	}
	err := replace.CheckName(replace.Path(dir), base)
	if _, collides := errors.AsType[*replace.CollisionError](err); collides {
		return WithHint(err, "Choose another file name, or use the existing spelling to replace that file.")
	}
	if err != nil {
		return err
	}
	_, err = replace.File(replace.Path(dir), base, replace.Options{LinkTarget: true, Private: private}, func(w io.Writer) error {
		_, err := from.WriteTo(iox.ContextWriter(ctx, w))
		return err
	})
	return err
}

// isDescriptor reports whether name stands for an open file of this process. Such a name is a link
// that belongs to the system and must not be replaced.
func isDescriptor(name string) bool {
	dir := filepath.Dir(name)
	return name == "/dev/stdout" || name == "/dev/stderr" || dir == "/dev/fd" || dir == "/proc/self/fd"
}

// writePipe writes to what is there and is no regular file. It waits for who reads a
// pipe, in both meanings, until ctx ends.
func writePipe(ctx context.Context, name string, from io.WriterTo, flag int) error {
	const again = 50 * time.Millisecond
	for {
		f, err := os.OpenFile(name, os.O_WRONLY|syscall.O_NONBLOCK|flag, 0)
		if errors.Is(err, syscall.ENXIO) { // nobody reads yet
			if err := timex.Sleep(ctx, again); err != nil {
				return err
			}
			continue
		}
		if err != nil {
			return err
		}
		stop := context.AfterFunc(ctx, func() { _ = f.SetWriteDeadline(time.Now()) })
		_, err = from.WriteTo(iox.ContextWriter(ctx, f))
		if !stop() {
			err = ctx.Err()
		}
		return errors.Join(err, f.Close())
	}
}

// WantDirectory refuses a file where a directory is wanted. What is missing is for
// whoever opens it to say.
func WantDirectory(what, name string) error {
	info, err := os.Stat(name)
	switch {
	case err == nil && !info.IsDir():
		return Usage("%s %s is not a directory", what, name)
	case errors.Is(err, syscall.ENOTDIR) && !errors.Is(err, os.ErrNotExist): // Windows has one number for both
		return Usage("%s %s: a component of this path is not a directory", what, name)
	}
	return nil
}

// BytesTo is a value in memory as WriteFile wants it.
type BytesTo []byte

func (b BytesTo) WriteTo(w io.Writer) (int64, error) {
	n, err := w.Write(b)
	return int64(n), err
}
