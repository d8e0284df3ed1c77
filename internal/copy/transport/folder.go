package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"graven/internal/copy/delta"
	"graven/internal/engine/base"
	"graven/internal/util/oserr"
	"graven/internal/util/textfile"
	"graven/internal/util/timex"
)

// Folder is a directory that somebody carries back and forth between a source and its mirror, as on a
// USB stick. It needs nothing of its file system but plain files:
//
//	<name>.position    what the mirror had when the folder was there last; without it, nothing
//	<name>.delta       what the source has put there for that position
//
// At the source it is a [delta.Target]. At the mirror see [Folder.Deliver].
type Folder struct {
	Dir  string
	Name string // of the mirror
}

const positionSuffix, deltaSuffix = ".position", ".delta"

// Names lists the mirrors of which a directory has something.
func Names(dir string) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		suffix := filepath.Ext(e.Name())
		if name := strings.TrimSuffix(e.Name(), suffix); (suffix == positionSuffix || suffix == deltaSuffix) && base.CheckName(name) == nil {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), err
}

func (f Folder) path(suffix string) string { return filepath.Join(f.Dir, f.Name+suffix) }

// open opens a plain file. A stick may have been anywhere, and hold links and pipes.
func (f Folder) open(suffix string) (*os.File, error) {
	if err := base.CheckName(f.Name); err != nil {
		return nil, err
	}
	if info, err := os.Lstat(f.path(suffix)); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%w: %s is not a regular file; remove it", base.ErrInvalid, f.path(suffix))
	}
	return os.Open(f.path(suffix))
}

// write makes a file anew. The old one goes first, since a stick may not have room for both, and the
// beginning of a delta is worth carrying too.
func (f Folder) write(suffix string, from io.Reader) error {
	if err := os.Remove(f.path(suffix)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	file, err := os.OpenFile(f.path(suffix), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, from)
	if err = errors.Join(err, file.Sync(), file.Close()); oserr.Is(err, syscall.ENOSPC) || oserr.Is(err, syscall.EFBIG) {
		return fmt.Errorf("%w: %w; the part that fit can be delivered, and the next transfer resumes after it", base.ErrFull, err)
	}
	return err
}

// Position implements [delta.Target].
func (f Folder) Position(context.Context) (at delta.Position, err error) {
	file, err := f.open(positionSuffix)
	if errors.Is(err, fs.ErrNotExist) {
		return at, nil
	} else if err != nil {
		return at, err
	}
	defer file.Close()
	text, err := textfile.Read(file, delta.MaxPosition+1)
	if errors.Is(err, textfile.ErrEncoding) || errors.As(err, new(*textfile.LimitError)) {
		err = fmt.Errorf("%w: %w", base.ErrInvalid, err)
	} else if err == nil {
		at, err = delta.ParsePosition(strings.TrimSpace(string(text)))
	}
	if err != nil {
		return at, fmt.Errorf("%s: %w; without that file, the entire vault is written", f.path(positionSuffix), err)
	}
	return at, nil
}

// ReadDelta implements [delta.Target]. The delta takes the place of one that is there.
func (f Folder) ReadDelta(_ context.Context, sent io.Reader) (delta.Report, error) {
	return delta.Report{Vault: f.Name}, f.write(deltaSuffix, sent)
}

// Deliver gives a mirror the delta, if there is one, and removes it if all went well. Whatever has
// happened, it leaves the mirror's position for the next trip.
func (f Folder) Deliver(ctx context.Context, to delta.Target) (Report, error) {
	return f.DeliverWith(ctx, to, Options{})
}

// DeliverWith is [Folder.Deliver] with options. A delta in a file fits only one position, so after a
// break it is sent again from its start.
func (f Folder) DeliverWith(ctx context.Context, to delta.Target, o Options) (r Report, err error) {
	file, err := f.open(deltaSuffix)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	} else if err != nil {
		return r, err
	} else {
		r, err = deliver(ctx, file, to, o)
		if _ = file.Close(); err == nil { // it was only read
			err = os.Remove(f.path(deltaSuffix))
		}
	}
	at, unknown := to.Position(ctx)
	if unknown != nil {
		return r, cmp.Or(err, unknown)
	}
	r.Size = at.Size
	return r, errors.Join(err, f.write(positionSuffix, strings.NewReader(at.String()+"\n")))
}

// deliver sends the delta in a file. It retries after an interruption on the way to a server, but not
// after the mirror's own verdict, such as that the file ends early.
func deliver(ctx context.Context, file *os.File, to delta.Target, o Options) (r Report, err error) {
	t := &tracked{Target: to, progress: o.Progress, records: o.Records}
	for since, pause := time.Now(), shortestPause; ; {
		r.Report, err = t.ReadDelta(ctx, io.NewSectionReader(file, 0, math.MaxInt64))
		r.Carried = t.carried.Load()
		if errors.As(err, new(*retryInParts)) {
			continue
		}
		if !onTheWay(err) || time.Since(since) >= o.Patience {
			return r, err
		}
		if r.Breaks++; o.Broke != nil {
			o.Broke(err)
		}
		if err := timex.Sleep(ctx, min(pause, o.Patience-time.Since(since))); err != nil {
			return r, err
		}
		pause = min(2*pause, longestPause)
	}
}
