package transport

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"graven/internal/engine/base"
	"graven/internal/storage/fsx"
	"graven/internal/util/timex"
)

// Disk is the vault's log and blocks as a copy for [repair.Run], which reads of it only
// what it needs, and verifies that. It works until ctx ends. A request whose line breaks is sent again a few times.
func (r *Remote) Disk(ctx context.Context) fsx.Disk {
	return fsx.ReadOnly(&disk{Disk: fsx.NewMem(), ctx: ctx, remote: r})
}

// disk reads from a server. The one in it is empty, and is there for what would change something.
type disk struct {
	fsx.Disk
	ctx    context.Context
	remote *Remote
}

const (
	window   = 256 << 10 // bytes of a file that are asked for at a time
	maxNames = 256 << 20 // bytes of the list of a folder: more stubs than a backup can hold
	getTries = 8
)

func (d *disk) get(name, part string, most int64) ([]byte, http.Header, error) {
	for try := 1; ; try++ {
		var body bytes.Buffer
		h, err := d.remote.ask(d.ctx, request{path: "files/" + (&url.URL{Path: name}).EscapedPath(), bytes: part, answer: &body, most: most})
		if errors.Is(err, base.ErrNotFound) {
			err = &fs.PathError{Op: "open", Path: name, Err: fs.ErrNotExist}
		}
		if most == window && body.Len() > 0 {
			err = nil // a shorter one will do
		}
		if !errors.Is(err, base.ErrInterrupted) || try == getTries {
			return body.Bytes(), h, err
		}
		_ = timex.Sleep(d.ctx, shortestPause*time.Duration(try)) // the next attempt sees that the context has ended
	}
}

func (d *disk) ReadDir(name string) (entries []fsx.Entry, err error) {
	text, _, err := d.get(name+"/", "", maxNames)
	if err != nil {
		return nil, err
	}
	for line := range strings.FieldsSeq(string(text)) {
		name, isFolder := strings.CutSuffix(line, "/")
		entries = append(entries, fsx.Entry{Name: name, Dir: isFolder, Regular: !isFolder})
	}
	return entries, nil
}

func (d *disk) Stat(name string) (fsx.Info, error) {
	first, h, err := d.get(name, "0-0", 1)
	if err != nil || len(first) == 0 {
		return fsx.Info{Regular: true}, err
	}
	size, err := strconv.ParseUint(strings.TrimPrefix(h.Get("Content-Range"), "bytes 0-0/"), 10, 53)
	if err != nil {
		return fsx.Info{}, fmt.Errorf("%w: %s did not report the size of %s; a proxy may be dropping the Range header", base.ErrInvalid, d.remote.URL, name)
	}
	return fsx.Info{Regular: true, Size: int64(size)}, nil
}

func (d *disk) Open(name string, _ fsx.Mode) (fsx.File, error) {
	info, err := d.Stat(name)
	if err != nil {
		return nil, err
	}
	return fsx.Reading(io.NewSectionReader(&file{disk: d, name: name}, 0, info.Size), info.Size), nil
}

// file keeps the window that was read last.
type file struct {
	disk *disk
	name string

	mu    sync.Mutex // guards what follows
	start int64
	held  []byte
}

func (f *file) ReadAt(p []byte, off int64) (n int, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for n < len(p) {
		at := off + int64(n)
		if at < f.start || at >= f.start+int64(len(f.held)) {
			held, _, err := f.disk.get(f.name, fmt.Sprintf("%d-%d", at, at+window-1), window)
			if err != nil || len(held) == 0 {
				return n, cmp.Or(err, io.ErrUnexpectedEOF)
			}
			f.start, f.held = at, held
		}
		n += copy(p[n:], f.held[at-f.start:])
	}
	return n, nil
}
