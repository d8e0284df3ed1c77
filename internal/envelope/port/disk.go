package port

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"graven/internal/storage/fsx"
)

// listPage is the output buffer for listings, in bytes. Most folders fit into one.
const listPage = 8 << 10

// disk sends each call of an fsx.Disk as a message. It has no state of its own.
type disk struct{ call Call }

// NewDisk agrees on the version with the host, and returns the disk behind call.
func NewDisk(call Call) (fsx.Disk, error) {
	if result := call(OpHello, Version, 0, nil, nil); result < 0 {
		return nil, fmt.Errorf("storage port, version %d: %w", Version, Errno(result))
	}
	return disk{call}, nil
}

// send sends a message whose input is one or two strings.
func (d disk) send(op Op, a, b int64, out []byte, in ...string) (int64, error) {
	result := int64(ErrInvalid)
	if fits(in[0]) && fits(in[len(in)-1]) {
		result = d.call(op, a, b, []byte(strings.Join(in, "\x00")), out)
	}
	if len(out) > 0 && result > int64(len(out)) {
		result = int64(ErrMessage)
	}
	if result >= 0 {
		return result, nil
	}
	name := in[0]
	if op == OpLink || op == OpRename {
		name += " to " + in[1]
	}
	return 0, &fs.PathError{Op: op.String(), Path: name, Err: Errno(result)}
}

// fits reports whether a string can be part of an input.
func fits(s string) bool { return len(s) <= MaxName && strings.IndexByte(s, 0) < 0 }

func (d disk) do(op Op, a int64, in ...string) error {
	_, err := d.send(op, a, 0, nil, in...)
	return err
}

func (d disk) Open(name string, mode fsx.Mode) (fsx.File, error) {
	rights, how := AllRights, int64(Existing)
	switch mode {
	case fsx.Read:
		rights = RightRead | RightSync
	case fsx.ReadWrite:
	case fsx.Create:
		how = Create
	case fsx.CreatePrivate:
		how = CreatePrivate
	default:
		return nil, &fs.PathError{Op: "open", Path: name, Err: ErrInvalid}
	}
	handle, err := d.send(OpOpen, int64(rights), how, nil, name)
	if err != nil {
		return nil, err
	}
	return &file{d.call, handle, name}, nil
}

func (d disk) Link(old, new string) error   { return d.do(OpLink, 0, old, new) }
func (d disk) Rename(old, new string) error { return d.do(OpRename, 0, old, new) }
func (d disk) Remove(name string) error     { return d.do(OpRemove, 0, name) }
func (d disk) SyncDir(name string) error    { return d.do(OpSyncDir, 0, name) }

func (d disk) Mkdir(name string, private bool) error {
	return d.do(OpMkdir, int64(flag(private, 1)), name)
}

func (d disk) ReadDir(name string) ([]fsx.Entry, error) {
	var list []fsx.Entry
	page := make([]byte, listPage)
	for after := ""; ; after = list[len(list)-1].Name {
		n, err := d.send(OpList, 0, 0, page, name, after)
		if err != nil {
			return nil, err
		}
		var more bool
		if list, more, err = appendPage(list, page[:n]); err != nil {
			return nil, &fs.PathError{Op: "list", Path: name, Err: err}
		}
		if !more {
			return list, nil
		}
		if len(page) < MaxData {
			page = make([]byte, MaxData)
		}
	}
}

func (d disk) Stat(name string) (fsx.Info, error) {
	out := make([]byte, StatBytes)
	if _, err := d.send(OpStat, 0, 0, out, name); err != nil {
		return fsx.Info{}, err
	}
	return parseStat(out), nil
}

func (d disk) Lock(name, text string) (io.Closer, error) {
	return d.lock(0, name, text[:min(len(text), MaxName)])
}

func (d disk) LockShared(name string) (io.Closer, error) { return d.lock(1, name, "") }

func (d disk) lock(shared int64, name, text string) (io.Closer, error) {
	handle, err := d.send(OpLock, shared, 0, nil, name, text)
	if errors.Is(err, ErrLocked) {
		owner, _ := fsx.NewDir(d, nil).ReadFile(name, MaxName) // an unknown owner is allowed
		return nil, &fsx.LockedError{Name: name, Owner: strings.TrimSpace(string(owner))}
	}
	if err != nil {
		return nil, err
	}
	return &file{d.call, handle, name}, nil
}

// CopyOnWrite implements fsx.CopyOnWriter.
func (d disk) CopyOnWrite(folder string) (copies bool, free int64, err error) {
	n, err := d.send(OpSpace, 0, 0, nil, folder)
	return n > 0, max(n-1, 0), err
}
