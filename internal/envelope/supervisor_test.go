//go:build linux || darwin || freebsd

package envelope

import (
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/envelope/wire"
	"graven/internal/testkit/tally"
)

func TestMain(m *testing.M) {
	RunIfWorker()
	os.Exit(m.Run())
}

func newFolder(t *testing.T, origin string) Folder {
	t.Helper()
	f := Folder(filepath.Join(t.TempDir(), "envelope"))
	if _, err := f.Init(t.Context(), InitOptions{Origin: origin}); err != nil {
		t.Fatal(err)
	}
	return f
}

// mockGuest assembles a module that answers every request with empty data, but runs onCommit for a commit.
// It imports wait, receive and send, in that order, and fourth the WASI function wasi, of type (i32).
func mockGuest(wasi, onCommit string) []byte {
	sized := func(s string) string { return string(binary.AppendUvarint(nil, uint64(len(s)))) + s }
	imported := func(module, name, kind string) string { return sized(module) + sized(name) + "\x00" + kind }
	const (
		wait    = "\x41\x20\x41\x32\x10\x00"                        // push the address 32, and wait(50)
		receive = "\x22\x00\x45\x0d\x00\x20\x00\x10\x01"            // repeat if nothing came; receive(32, length)
		isKind2 = "\x41\x25\x2d\x00\x00\x41\x02\x46"                // load8(37) == 2
		reply   = "\x41\x06\x41\x26\x28\x00\x00\x36\x00\x00" + send // copy the request's id to the frame at 0
	)
	code := "\x01\x01\x7f\x03\x40" + wait + receive + isKind2 + "\x04\x40" + onCommit + "\x0b" + reply + "\x0c\x00\x0b\x0b"
	return []byte("\x00asm\x01\x00\x00\x00" +
		"\x01" + sized("\x04\x60\x01\x7f\x01\x7f\x60\x02\x7f\x7f\x00\x60\x01\x7f\x00\x60\x00\x00") + // types
		"\x02" + sized("\x04"+imported("graven", "wait", "\x00")+imported("graven", "receive", "\x01")+
		imported("graven", "send", "\x01")+imported("wasi_snapshot_preview1", wasi, "\x02")) +
		"\x03" + sized("\x01\x03") + "\x05" + sized("\x01\x00\x01") + // one function, and one page of memory
		"\x07" + sized("\x02"+sized("_start")+"\x00\x04"+sized("memory")+"\x02\x00") +
		"\x0a" + sized("\x01"+sized(code)) +
		"\x0b" + sized("\x01\x00\x41\x00\x0b"+sized(string(wire.Append(nil, 0, &wire.Data{})))))
}

// send is the code for send(0, 14), which sends the frame in a mock guest's data.
const send = "\x41\x00\x41\x0e\x10\x02"

func TestFailingGuestIsRestarted(t *testing.T) {
	tally.FromCI(t)
	for _, c := range []struct {
		name, onCommit, want string
		timeout              time.Duration
	}{
		{name: "trap", onCommit: "\x00", want: "the guest trapped: wasm error: unreachable"},
		{name: "exit", onCommit: "\x41\x03\x10\x03", want: "the guest exited with status 3"},
		{name: "hang", onCommit: "\x03\x40\x0c\x00\x0b", want: "the guest did not answer within 200ms", timeout: 200 * time.Millisecond},
		{name: "memory", onCommit: "\x41\x80\x20\x40\x00\x00", want: "the guest exceeded its memory limit of 128 MiB"},
		{name: "bad address", onCommit: "\x41\x7f\x41\x0e\x10\x02", want: "outside its memory"},
		{name: "wrong type of reply", want: "the guest broke the protocol"},
		{name: "stale id", onCommit: "\x41\x09\x41\x09\x3a\x00\x00" + send, want: "with the id 9, which answers no request"},
		{name: "huge frame", onCommit: "\x41\x00\x41\x7f\x3a\x00\x00" + send, want: "a frame announces"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			g, err := Start(t.Context(), newFolder(t, ""), Options{
				Wasm: mockGuest("proc_exit", c.onCommit), Cache: filepath.Join(t.TempDir(), "cache"), Memory: MinMemory, Timeout: c.timeout,
			})
			if err != nil {
				t.Fatal(err)
			}
			defer g.Close()
			if _, err = g.Do(t.Context(), &wire.Commit{}); !errors.Is(err, base.ErrUnknown) || !strings.Contains(err.Error(), c.want) {
				t.Errorf("got %v, expected an unknown outcome with %q", err, c.want)
			}
			// With a short timeout, a busy machine can make the new guest look hung too.
			for end := time.Now().Add(2 * time.Minute); err != nil; time.Sleep(10 * time.Millisecond) {
				if _, err = g.Do(t.Context(), &wire.Checkpoint{}); err != nil && time.Now().After(end) {
					t.Fatalf("no guest answers: %v", err)
				}
			}
		})
	}
}

func TestPendingRequestsAreBounded(t *testing.T) {
	for name, c := range map[string]struct{ value, fit int }{"number": {0, pendingRequests}, "bytes": {pendingBytes / 4, 4}} {
		p, m := newPending(), &wire.Commit{Ops: []wire.Op{{Value: make([]byte, c.value)}}}
		var sent []*request
		for !p.full() && len(sent) <= c.fit {
			sent = append(sent, &request{message: m, reply: make(chan result, 1)})
			p.add(nil, sent[len(sent)-1], time.Now())
		}
		if len(sent) != c.fit {
			t.Fatalf("%s: %d requests fit, expected %d", name, len(sent), c.fit)
		}
		if err := p.answer(2, &wire.Receipt{}); err != nil || p.full() || len(p.space) != 1 || len(sent[1].reply) != 1 {
			t.Errorf("%s: a reply did not reach its caller, or made no space: %v", name, err)
		}
		if p.answer(2, &wire.Receipt{}) == nil {
			t.Errorf("%s: a second reply was accepted", name)
		}
		if p.abandon(errors.New("gone")); !errors.Is((<-sent[0].reply).err, base.ErrUnknown) {
			t.Errorf("%s: a lost commit is not reported as unknown", name)
		}
	}
}

func TestGuestWithAFileImportDoesNotStart(t *testing.T) {
	_, err := Start(t.Context(), newFolder(t, ""), Options{Wasm: mockGuest("path_open", ""), Cache: filepath.Join(t.TempDir(), "cache")})
	if err == nil || !strings.Contains(err.Error(), `"path_open" is not exported`) {
		t.Errorf("got %v", err)
	}
}

func TestCacheIsPrivateAndChecked(t *testing.T) {
	folder, o := newFolder(t, ""), Options{Wasm: mockGuest("proc_exit", ""), Cache: filepath.Join(t.TempDir(), "cache")}
	compiles := func() bool {
		t.Helper()
		var log strings.Builder
		o.Log = &log
		g, err := Start(t.Context(), folder, o)
		if err == nil {
			err = g.Close()
		}
		if err != nil {
			t.Fatal(err)
		}
		return strings.Contains(log.String(), "compiling")
	}
	if got := []bool{compiles(), compiles()}; !slices.Equal(got, []bool{true, false}) {
		t.Errorf("the first two starts compiled: %v", got)
	}
	files, _ := filepath.Glob(filepath.Join(o.Cache, "*", "wazero-*"))
	if len(files) != 1 {
		t.Fatalf("the cache has %q", files)
	}
	compiled, _ := filepath.Glob(filepath.Join(files[0], "*")) // there are none where wazero interprets
	for _, name := range append(compiled, filepath.Join(files[0], "other")) {
		if err := os.WriteFile(name, []byte("damaged"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if !compiles() {
		t.Error("a damaged entry was used")
	}
	if err := os.Chmod(o.Cache, 0o777); err != nil {
		t.Fatal(err)
	}
	if g, err := Start(t.Context(), folder, o); err == nil {
		t.Errorf("a cache that others can write was used: %v", g.Close())
	} else if !strings.Contains(err.Error(), "mode 700") {
		t.Error(err)
	}
}
