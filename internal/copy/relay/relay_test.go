package relay

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"graven/internal/copy/archive"
	"graven/internal/copy/keybackup"
	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/testkit/archivetest"
)

const prefix = "all/acme/"

// connect returns a way to a server, and a function that waits for its requests.
func connect(t *testing.T, b archive.Bucket, keys keybackup.Place) (_ Dial, wait func()) {
	return connectTo(t, NewServer(b, prefix, keys))
}

func connectTo(t *testing.T, s *Server) (_ Dial, wait func()) {
	var serving sync.WaitGroup
	t.Cleanup(serving.Wait)
	return func(context.Context) (io.ReadWriteCloser, error) {
		fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
		expect(t, err, nil)
		var ends [2]net.Conn
		for i, fd := range fds {
			f := os.NewFile(uintptr(fd), "socket")
			ends[i], err = net.FileConn(f)
			expect(t, errors.Join(err, f.Close()), nil)
		}
		serving.Go(func() { s.Serve(t.Context(), ends[0]) })
		return ends[1], nil
	}, serving.Wait
}

func expect(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got the error %v, expected %v", err, want)
	}
}

func errOf[T any](_ T, err error) error { return err }

func TestBucket(t *testing.T) {
	t.Parallel()
	dial, _ := connect(t, archivetest.New(time.Now), nil)
	b, ctx, data := NewBucket(dial), t.Context(), bytes.Repeat([]byte("0123456789\n"), 100_000)
	lock := archive.Lock{Mode: retention.Governance, Until: time.Now().Add(time.Hour).UTC()}
	o, err := b.Put(ctx, prefix+"log/a", bytes.NewReader(data), archive.PutOptions{Size: int64(len(data)), Lock: lock})
	expect(t, err, nil)
	expect(t, errOf(b.Put(ctx, o.Key, bytes.NewReader(nil), archive.PutOptions{IfNew: true})), archive.ErrExists)
	empty, err := b.Put(ctx, prefix+"z", bytes.NewReader(nil), archive.PutOptions{})
	expect(t, err, nil)
	for length, want := range map[int64][]byte{-1: data[3:], 5: data[3:8]} {
		body, found, err := b.Get(ctx, archive.Object{Key: o.Key}, 3, length)
		expect(t, err, nil)
		if got, err := io.ReadAll(body); errors.Join(err, body.Close()) != nil || found != o || !bytes.Equal(got, want) {
			t.Errorf("read %d bytes of %v: %v", len(got), found, err)
		}
	}
	for range 2 * maxCalls { // a listing that is left frees its connection
		var first archive.Listed
		for first, err = range b.List(ctx, prefix) {
			break
		}
		if err != nil || first.Object != o || first.Size != int64(len(data)) || !first.Current {
			t.Fatalf("listed %+v: %v", first, err)
		}
	}
	if names, err := b.Folders(ctx, prefix); err != nil || !slices.Equal(names, []string{"log"}) {
		t.Errorf("folders %v: %v", names, err)
	}
	if l, err := b.Locking(ctx); err != nil || !l.Enabled {
		t.Errorf("settings %+v: %v", l, err)
	}
	lock.Until, lock.Hold = lock.Until.Add(time.Hour), true
	expect(t, errors.Join(b.Retain(ctx, o, lock, false), b.Hold(ctx, o, true), b.Delete(ctx, empty)), nil)
	expect(t, errOf(b.Lock(ctx, empty)), archive.ErrNoObject)
	expect(t, b.Retain(ctx, o, archive.Lock{Mode: retention.Compliance, Until: time.Now().Add(time.Minute)}, true), base.ErrDenied)
	if got, err := b.Lock(ctx, o); err != nil || got != lock {
		t.Errorf("the lock is %+v: %v", got, err)
	}
}

func TestRelayKeepsToItsPrefix(t *testing.T) {
	t.Parallel()
	behind := archivetest.New(time.Now)
	behind.Before = func(request, key string) error { return fmt.Errorf("%s %s has reached the bucket", request, key) }
	dial, _ := connect(t, behind, nil)
	c, ctx, own := newClient(dial), t.Context(), archive.Object{Key: prefix + "a"}
	for _, key := range []string{
		"", "all/", "all/acme", "all/acme2/a", "all/beta/a", prefix + "../beta/a", prefix + "../", prefix + "/a", prefix + `a\..\..`, prefix + "%2e%2e/a", prefix + "a\n",
	} {
		for op := opGet; op <= opSite; op++ {
			if op != opLocking {
				expect(t, errOf(c.do(ctx, request{Op: op, Object: archive.Object{Key: key}}, nil)), base.ErrDenied)
			}
		}
	}
	expect(t, errOf(c.do(ctx, request{Op: opGet, Object: archive.Object{Key: own.Key, Version: "../a"}}, nil)), base.ErrDenied)
	expect(t, errOf(NewBucket(dial).Put(ctx, "a", bytes.NewReader(make([]byte, 4<<20)), archive.PutOptions{Size: 4 << 20})), base.ErrDenied)
	for _, r := range []request{
		{Object: own},
		{Op: opGet, Object: own, Offset: -1},
		{Op: opGet, Object: own, PutOptions: archive.PutOptions{Size: 1}},
		{Op: opPut, Object: own, PutOptions: archive.PutOptions{Size: -1}},
		{Op: opPut, Object: own, PutOptions: archive.PutOptions{Size: maxObject + 1}},
		{Op: opRetain, Object: own, PutOptions: archive.PutOptions{Lock: archive.Lock{Mode: "other"}}},
		{Op: opGet, Object: archive.Object{Key: prefix + strings.Repeat("a", maxName)}},
		{Op: opGet, Object: archive.Object{Key: strings.Repeat("a", maxLine)}},
	} {
		expect(t, errOf(c.do(ctx, r, nil)), base.ErrInvalid)
	}
}

func TestAFailedBodyStoresNothing(t *testing.T) {
	t.Parallel()
	behind, wrongHash := archivetest.New(time.Now), errors.New("wrong hash")
	dial, wait := connect(t, behind, nil)
	for size := range int64(6) {
		body := io.MultiReader(strings.NewReader("abc"), iotest.ErrReader(wrongHash))
		if _, err := NewBucket(dial).Put(t.Context(), prefix+"a", body, archive.PutOptions{Size: size}); err == nil || size >= 3 && !errors.Is(err, wrongHash) {
			t.Errorf("size %d: %v", size, err)
		}
	}
	if wait(); len(behind.Download()) > 0 {
		t.Error("an object was stored")
	}
}

// piped is a bucket whose only object is what a test writes.
type piped struct {
	archive.Bucket
	body *io.PipeReader
}

func (p piped) Get(ctx context.Context, o archive.Object, _, _ int64) (io.ReadCloser, archive.Object, error) {
	context.AfterFunc(ctx, func() { _ = p.body.Close() })
	return p.body, o, nil
}

// TestDownloadsStream reads the start of an object before its end exists. That end is an error, or the client gives up.
func TestDownloadsStream(t *testing.T) {
	t.Parallel()
	for _, want := range append(slices.Clone(kinds), context.Canceled) {
		r, w := io.Pipe()
		dial, wait := connect(t, piped{body: r}, nil)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		body, _, err := NewBucket(dial).Get(ctx, archive.Object{Key: prefix + "a"}, 0, -1)
		expect(t, err, nil)
		expect(t, errors.Join(errOf(io.WriteString(w, "abc")), errOf(io.ReadFull(body, make([]byte, 3)))), nil)
		if errors.Is(want, context.Canceled) {
			cancel()
		} else {
			w.CloseWithError(want)
		}
		_, err = io.ReadAll(body)
		for _, kind := range kinds {
			if errors.Is(err, kind) != errors.Is(want, kind) || fmt.Sprint(err) != want.Error() {
				t.Errorf("%v arrives as %v, which differs in %v", want, err, kind)
			}
		}
		wait()
	}
}

func TestACutAnswerIsAnOutage(t *testing.T) {
	t.Parallel()
	const whole = "{\"Bytes\":3}\nabc{\"Last\":true}\n"
	for n := range len(whole) {
		expect(t, errOf(io.ReadAll(&call{ctx: t.Context(), in: bufio.NewReader(strings.NewReader(whole[:n]))})), archive.ErrUnavailable)
	}
}

func TestPlace(t *testing.T) {
	t.Parallel()
	behind, err := keybackup.Open(t.TempDir(), nil)
	expect(t, err, nil)
	dial, _ := connect(t, nil, behind)
	p, ctx := NewPlace(dial, "keys"), t.Context()
	_, _, err = p.Read(ctx, "v/a")
	expect(t, err, fs.ErrNotExist)
	expect(t, errors.Join(p.Check(ctx), p.Replace(ctx, "v/a", []byte("one"), "")), nil)
	content, tag, err := p.Read(ctx, "v/a")
	if err != nil || string(content) != "one" {
		t.Fatalf("read %q: %v", content, err)
	}
	expect(t, p.Replace(ctx, "v/a", []byte("two"), tag), nil)
	expect(t, p.Replace(ctx, "v/a", []byte("three"), tag), keybackup.ErrChanged)
	expect(t, p.Replace(ctx, "v/b", make([]byte, keybackup.MaxFile+1), ""), base.ErrInvalid)
	for _, name := range []string{"../beta/a", "/a", ".", "v/.lock"} {
		expect(t, p.Replace(ctx, name, nil, ""), base.ErrDenied)
	}
	expect(t, errOf(NewBucket(dial).Locking(ctx)), base.ErrDenied)
	if names, err := p.List(ctx, "."); err != nil || !slices.Equal(names, []string{"v/a"}) {
		t.Errorf("listed %v: %v", names, err)
	}
}

func FuzzServer(f *testing.F) {
	f.Add(`{"Op":4,"Object":{"key":"all/acme/a"},"Size":3}` + "\nabc\n")
	f.Add(`{"Op":2,"Object":{"key":"all/"}}` + "\n\n")
	f.Fuzz(func(t *testing.T, sent string) {
		behind := archivetest.New(time.Now)
		behind.Before = func(request, key string) error {
			if request != "Locking" && (!strings.HasPrefix(key, prefix) || strings.Contains(key, "/..")) {
				t.Errorf("%s %q has reached the bucket", request, key)
			}
			return nil
		}
		x := &exchange{in: bufio.NewReader(strings.NewReader(sent)), out: io.Discard, cancel: func() {}}
		_ = NewServer(behind, prefix, nil).answer(t.Context(), x)
		x.watching.Wait()
	})
}
