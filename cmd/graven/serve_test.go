package main

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/proctest"
)

// serving is a server in a process of its own.
type serving struct{ URL, Token, S3, SQL string }

// ready returns an error unless the server says that it is ready.
func (s serving) ready() error {
	a, err := http.Get(s.URL + "/readyz")
	if err != nil {
		return err
	}
	defer a.Body.Close()
	text, err := io.ReadAll(a.Body)
	if a.StatusCode != http.StatusOK {
		return fmt.Errorf("%s is not ready: %s", s.URL, text)
	}
	return err
}

func (s serving) do(t *testing.T, method, path string, body io.Reader) (int, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, s.URL+path, body)
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+s.Token)
	if body != nil {
		r.Header.Set("Expect", "100-continue") // the body is read only when a handler asks for it
	}
	a, err := (&http.Transport{ExpectContinueTimeout: proctest.Limit, DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Body.Close()
	b, err := io.ReadAll(a.Body)
	if err != nil {
		t.Fatal(err)
	}
	return a.StatusCode, string(b)
}

// TestServe: a server answers what was asked before its end, ends well, and what it
// acknowledged is there.
func TestServe(t *testing.T) {
	t.Parallel()
	store := filepath.Join(t.TempDir(), "store")
	mustRun(t, store, "init")
	cmd, s := startServer(t, store, "serve", "--listen", "127.0.0.1:0")
	if s.Token == "" {
		t.Fatalf("it says %+v", s)
	}
	if code, text := s.do(t, "PUT", "/values/main/a", strings.NewReader("before")); code != http.StatusOK {
		t.Fatalf("%d: %s", code, text)
	}
	slow, in := io.Pipe()
	answered := make(chan int, 1)
	go func() {
		code, _ := s.do(t, "PUT", "/values/main/slow", slow)
		answered <- code
	}()
	if _, err := io.WriteString(in, "one half "); err != nil {
		t.Fatal(err)
	}
	if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	proctest.Eventually(t, func() error {
		if s.ready() == nil {
			return errors.New("the server has not begun to stop")
		}
		return nil
	})
	if _, err := io.WriteString(in, "and the other"); err != nil {
		t.Fatal(err)
	}
	if err := in.Close(); err != nil {
		t.Fatal(err)
	}
	if code := <-answered; code != http.StatusOK {
		t.Errorf("a request that was under way: %d", code)
	}
	if err := cmd.Wait(); err != nil {
		t.Errorf("its end: %v", err)
	}
	if got := mustRun(t, store, "get", "slow") + mustRun(t, store, "get", "a"); got != "one half and the otherbefore" {
		t.Errorf("%q", got)
	}
}

// TestServeRefuses what would let others in.
func TestServeRefuses(t *testing.T) {
	t.Parallel()
	store := filepath.Join(t.TempDir(), "store")
	mustRun(t, store, "init")
	open, short := filepath.Join(t.TempDir(), "open"), filepath.Join(t.TempDir(), "short")
	if err := os.WriteFile(open, []byte("0123456789abcdef"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(short, []byte("0123"), 0o600); err != nil {
		t.Fatal(err)
	}
	for says, args := range map[string][]string{
		"requires TLS":          {"--listen", "0.0.0.0:0"},
		"openssl req":           {"--listen", ":0"},
		"an address and a port": {"--listen", "localhost"},
		"chmod 600":             {"--token-file", open},
		"ASCII without spaces":  {"--token-file", short},
	} {
		if out, code := tryRun(t, store, append([]string{"serve"}, args...)...); code != cli.ExitUsage || !strings.Contains(out, says) {
			t.Errorf("%q: exit code %d: %s", args, code, out)
		}
	}
}
