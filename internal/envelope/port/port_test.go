package port

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"testing"

	"graven/internal/storage/fsx"
)

type stream struct {
	io.Reader
	io.Writer
}

func TestErrorsKeepTheirMeaning(t *testing.T) {
	for i, err := range []error{
		fs.ErrInvalid, fs.ErrNotExist, fs.ErrExist, fsx.ErrNotRegular, fsx.ErrFolder, fsx.ErrNotFolder, fsx.ErrNotEmpty,
		fsx.ErrLocked, fsx.ErrNoSpace, fsx.ErrTooManyFiles, fsx.ErrReadOnly, fsx.ErrNoLinks, fs.ErrPermission,
	} {
		if got := ErrnoOf(fmt.Errorf("wrapped: %w", err)); got != Errno(-7-i) || !errors.Is(got, err) {
			t.Errorf("%v has the number %d, want %d", err, got, -7-i)
		}
	}
	if ErrnoOf(errors.New("other")) != ErrIO || !errors.Is(Errno(-99), fsx.ErrIO) {
		t.Error("an unknown error must be a failure of the device")
	}
}

func TestNewDiskRefusesAnotherVersion(t *testing.T) {
	if _, err := NewDisk(func(Op, int64, int64, []byte, []byte) int64 { return int64(ErrVersion) }); !errors.Is(err, ErrVersion) {
		t.Errorf("got %v", err)
	}
}

func TestBrokenStreams(t *testing.T) {
	request := Request{Op: OpWrite, A: 1, In: []byte("data")}.Append(nil)
	for n := 1; n < len(request); n++ {
		err := Serve(stream{bytes.NewReader(request[:n]), io.Discard}, func(Op, int64, int64, []byte, []byte) int64 {
			t.Errorf("a request of %d bytes was delivered", n)
			return 0
		})
		if !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("a request of %d bytes: %v", n, err)
		}
	}
	// The first reply has more bytes than were asked for. The rest must not be taken for replies.
	replies := append([]byte{0, 0, 0, 0, 0, 0, 0, 16}, make([]byte, 16)...)
	call := Dial(stream{bytes.NewReader(replies), io.Discard})
	for range 2 {
		if got := call(OpRead, 1, 0, nil, make([]byte, 4)); got != int64(ErrIO) {
			t.Errorf("result %d", got)
		}
	}
}

func FuzzReadRequest(f *testing.F) {
	f.Add(Request{Op: OpRead, A: 1, B: -1, In: []byte("in"), Out: MaxData}.Append(nil))
	f.Add([]byte{Version, 1, 0xff, 0xff})
	f.Fuzz(func(t *testing.T, p []byte) {
		r, err := ReadRequest(bytes.NewReader(p), make([]byte, MaxData))
		if again := r.Append(nil); err == nil && (!bytes.HasPrefix(p, again) || len(again) > MaxMessage) {
			t.Errorf("%x was read as %x", p, again)
		}
	})
}

func FuzzPage(f *testing.F) {
	f.Add([]byte("\x01\x01a\x00\x02b\x00"))
	f.Add([]byte("\x00\x01b\x00\x01a\x00"))
	f.Add([]byte("\x01"))
	f.Fuzz(func(t *testing.T, page []byte) {
		list, more, err := appendPage(nil, page)
		if err != nil {
			return
		}
		if more && len(list) == 0 {
			t.Error("the listing would never end")
		}
		if n := PutPage(make([]byte, len(page)+MinPage), list); n != len(page) {
			t.Errorf("%d bytes were read as %v, which takes %d", len(page), list, n)
		}
	})
}
