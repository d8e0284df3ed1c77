package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"graven/cmd/graven/internal/cli"
	"graven/internal/server/storesocket"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

func TestUploadsEndWithTheirLocalCommand(t *testing.T) {
	t.Parallel()
	s := newScratchStore(t)
	startServer(t, s.dir, "serve", "--listen", "127.0.0.1:0", "--drain", "0s")
	connect := func(session bool) *storesocket.Client {
		c, err := storesocket.Find(t.Context(), s.dir, "ann")
		if err == nil && session {
			err = c.Begin(t.Context())
		}
		cli.Must(err)
		t.Cleanup(c.Close)
		return c
	}
	ask := func(c *storesocket.Client, method, path string) (status int, location string) {
		r, err := http.NewRequestWithContext(t.Context(), method, storesocket.URL+path, nil)
		cli.Must(err)
		r.Header.Set("Tus-Resumable", "1.0.0")
		if method == http.MethodPost {
			r.Header.Set("Upload-Length", "10")
		}
		answer, err := c.RoundTrip(r)
		cli.Must(err)
		cli.Must(answer.Body.Close())
		return answer.StatusCode, "/uploads/main/" + filepath.Base(answer.Header.Get("Location"))
	}
	const mostOfACaller = 32
	command, other := connect(true), connect(false)
	var upload string
	for range mostOfACaller + 1 {
		var status int
		if status, upload = ask(command, http.MethodPost, "/uploads/main"); status != http.StatusCreated {
			t.Fatalf("a command's upload gives status %d", status)
		}
	}
	for i := range mostOfACaller + 1 {
		if status, _ := ask(other, http.MethodPost, "/uploads/main"); (status == http.StatusCreated) != (i < mostOfACaller) {
			t.Fatalf("upload %d without a session gives status %d", i, status)
		}
	}
	if status, _ := ask(other, http.MethodHead, upload); status != http.StatusOK {
		t.Fatalf("while the command runs, its upload has status %d", status)
	}
	command.Close()
	proctest.Eventually(t, func() error {
		if status, _ := ask(other, http.MethodHead, upload); status != http.StatusNotFound {
			return fmt.Errorf("after the command, its upload has status %d", status)
		}
		return nil
	})
}

func TestALocalWriteWaitsForAServerThatStarts(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := newScratchStore(t)
	server, _ := startServer(t, s.dir, "serve", "--listen", "127.0.0.1:0", "--drain", "0s")
	note := filepath.Join(s.dir, storesocket.NoteFile)
	cli.Must(os.Rename(note, note+".later"))
	defer time.AfterFunc(1500*time.Millisecond, func() { cli.Must(os.Rename(note+".later", note)) }).Stop()
	s.ok("v", "put", "k", "--lock-wait", "5m")

	cli.Must(server.Process.Signal(syscall.SIGSTOP))
	// Until all its threads have stopped, it may answer the greeting. The write would then wait for good.
	cli.Must(unix.Waitid(unix.P_PID, server.Process.Pid, nil, unix.WSTOPPED, nil))
	said, code := tryRun(t, s.dir, "delete", "k")
	cli.Must(server.Process.Signal(syscall.SIGCONT))
	if code != cli.ExitUnavailable || !strings.Contains(said, "has not answered within") || s.ok("", "get", "k") != "v" {
		t.Errorf("beside a paused server: exit code %d: %s", code, said)
	}
}

func TestALostAnswerIsExplained(t *testing.T) {
	t.Parallel()
	s := newScratchStore(t)
	token := saveFile(t, "token", fixtureToken)
	_, at := startServer(t, s.dir, "serve", "--listen", "127.0.0.1:0", "--drain", "0s", "--token-file", token)
	behind, err := url.Parse(at.URL)
	cli.Must(err)
	forward := httputil.NewSingleHostReverseProxy(behind)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(strings.ToLower(r.URL.Path), "dispos") {
			_, _ = io.Copy(io.Discard, r.Body)
			panic(http.ErrAbortHandler)
		}
		forward.ServeHTTP(w, r)
	}))
	defer proxy.Close()
	said, code := tryRun(t, "", "dispose", "--server", proxy.URL, "--token-file", token, "--vkey", logKeyOf(s))
	if code != cli.ExitUnavailable || !strings.Contains(said, "may be in force") {
		t.Errorf("exit code %d: %s", code, said)
	}
}
