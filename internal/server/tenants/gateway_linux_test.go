package tenants_test

import (
	"bufio"
	"context"
	"crypto/sha256"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"graven/internal/server/tenants"
)

// TestEndlessHeader lets a worker fill the memory of the gateway, which is that of all tenants.
func TestEndlessHeader(t *testing.T) {
	for _, size := range []int{0, 20 << 10} { // long requests take another way
		endlessHeader(t, strings.Repeat("x", size))
	}
}

func endlessHeader(t *testing.T, body string) {
	folder, err := os.MkdirTemp("", "gateway-") // short enough for a socket
	noError(t, err)
	defer os.RemoveAll(folder)
	l, err := net.Listen("unix", filepath.Join(folder, "evil"))
	noError(t, err)
	defer l.Close()
	const much = 4 << 20
	sent := make(chan int, 1)
	go func() {
		n := 0
		defer func() { sent <- n }()
		c, err := l.Accept()
		if err != nil {
			return
		}
		defer c.Close()
		if _, err := http.ReadRequest(bufio.NewReader(c)); err != nil {
			return
		}
		_, err = io.WriteString(c, "HTTP/1.1 200 OK\r\n")
		for line := "X: " + strings.Repeat("x", 1<<10) + "\r\n"; err == nil && n < much; n += len(line) {
			_, err = io.WriteString(c, line)
		}
	}()
	g := &tenants.Gateway{
		Sockets: folder, Share: 3, Logger: slog.New(slog.DiscardHandler), Refuse: http.NotFound,
		Credential: func(*http.Request) (string, error) { return "", nil },
	}
	w := httptest.NewRecorder()
	g.ServeHTTP(w, httptest.NewRequest("PUT", "/t/evil/", strings.NewReader(body)))
	if n := <-sent; w.Code != http.StatusBadGateway || n >= much {
		t.Errorf("a request of %d bytes: status %d after %d bytes of header, wanted %d and less", len(body), w.Code, n, http.StatusBadGateway)
	}
}

// TestToken shows the server's own token to the gateway. The worker must see another in its place.
func TestToken(t *testing.T) {
	folder, err := os.MkdirTemp("", "gateway-")
	noError(t, err)
	defer os.RemoveAll(folder)
	l, err := net.Listen("unix", filepath.Join(folder, evil))
	noError(t, err)
	worker := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, r.Header.Get("Authorization"))
	})}
	defer worker.Close()
	go func() { _ = worker.Serve(l) }()
	digest := sha256.Sum256([]byte(token))
	g := &tenants.Gateway{
		Sockets: folder, Digest: digest[:], Share: 1, Logger: slog.New(slog.DiscardHandler), Refuse: http.NotFound,
		Credential: func(*http.Request) (string, error) { return "", nil },
	}
	const theirs = "SCRAM-SHA-256$4096:hZdzF1uZH0ZKGIBd26fprhkCycdT5JgOdx0MIv3OfGg=$UNyljsqB8apwHOvdF2yM+xEpnZsPVqyaxPwHelqPcXE=:tBcyrdclW6TkK0UPidiMofemhNrNDOk0stCnxQUr0sk="
	for shown, want := range map[string]string{
		"Bearer " + token: "Bearer " + theirs, "bearer " + token: "bearer " + theirs, "Bearer other": "Bearer other", "Basic " + token: "Basic " + token, "": "",
	} {
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/t/evil/", nil)
		r.Header.Set("Authorization", shown)
		if g.ServeHTTP(w, r); w.Body.String() != want {
			t.Errorf("%q became %q, wanted %q", shown, w.Body, want)
		}
	}
	if tenants.TokenOf(token, evil) == tenants.TokenOf(token, good) {
		t.Error("two tenants have the same token")
	}
}

// TestShare lets a worker never answer: others must have connections left.
func TestShare(t *testing.T) {
	folder, err := os.MkdirTemp("", "gateway-") // short enough for a socket
	noError(t, err)
	defer os.RemoveAll(folder)
	l, err := net.Listen("unix", filepath.Join(folder, "dead"))
	noError(t, err)
	defer l.Close()
	const share = 3
	g := &tenants.Gateway{
		Sockets: folder, Share: share, Logger: slog.New(slog.DiscardHandler), Refuse: http.NotFound,
		Credential: func(*http.Request) (string, error) { return "", nil },
	}
	ctx, end := context.WithCancel(t.Context())
	var waiting sync.WaitGroup
	codes := make(chan int, 2*share)
	for range 2 * share {
		waiting.Go(func() {
			w := httptest.NewRecorder()
			g.ServeHTTP(w, httptest.NewRequestWithContext(ctx, "GET", "/t/dead/", nil))
			codes <- w.Code
		})
	}
	for range share {
		if code := <-codes; code != http.StatusServiceUnavailable {
			t.Errorf("status %d, wanted %d", code, http.StatusServiceUnavailable)
		}
	}
	end()
	waiting.Wait()
}

// TestSlowBodies has strangers promise short bodies that never come. Others must be answered meanwhile.
func TestSlowBodies(t *testing.T) {
	folder, err := os.MkdirTemp("", "gateway-") // short enough for a socket
	noError(t, err)
	defer os.RemoveAll(folder)
	l, err := net.Listen("unix", filepath.Join(folder, good))
	noError(t, err)
	worker := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _, _ = io.Copy(w, r.Body) })}
	defer worker.Close()
	go func() { _ = worker.Serve(l) }()
	const slow = 100 // more than a worker has at a time
	var arrived sync.WaitGroup
	arrived.Add(slow)
	g := &tenants.Gateway{
		Sockets: folder, Share: 2 * slow, Patience: time.Hour, Logger: slog.New(slog.DiscardHandler), Refuse: http.NotFound,
		Credential: func(r *http.Request) (string, error) {
			if r.Header.Get("Slow") != "" {
				arrived.Done()
			}
			return "", nil
		},
	}
	server := httptest.NewServer(g)
	defer server.Close()
	for range slow {
		c, err := net.Dial("tcp", server.Listener.Addr().String())
		noError(t, err)
		defer c.Close()
		_, err = io.WriteString(c, "POST /t/"+good+"/ HTTP/1.1\r\nHost: x\r\nSlow: 1\r\nContent-Length: 9\r\n\r\n")
		noError(t, err)
	}
	arrived.Wait()
	client := &http.Client{Timeout: 2 * time.Minute}
	for range 10 { // until the last of them have gone on, too
		answer, err := client.Post(server.URL+"/t/"+good+"/", "text/plain", strings.NewReader("quick"))
		noError(t, err)
		text, err := io.ReadAll(answer.Body)
		noError(t, err)
		noError(t, answer.Body.Close())
		if string(text) != "quick" {
			t.Errorf("the worker heard %q", text)
		}
	}
}

// TestMetricsElsewhere asks for metrics with a name that leads out of the folder of sockets.
func TestMetricsElsewhere(t *testing.T) {
	folder, err := os.MkdirTemp("", "gateway-") // short enough for a socket
	noError(t, err)
	defer os.RemoveAll(folder)
	noError(t, os.Mkdir(filepath.Join(folder, "s"), 0o700))
	for _, name := range []string{"other", "s/" + good} {
		l, err := net.Listen("unix", filepath.Join(folder, name))
		noError(t, err)
		worker := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, name) })}
		defer worker.Close()
		go func() { _ = worker.Serve(l) }()
	}
	g := &tenants.Gateway{Sockets: filepath.Join(folder, "s"), Logger: slog.New(slog.DiscardHandler)}
	mux := http.NewServeMux()
	mux.HandleFunc("GET "+tenants.Prefix+"{tenant}/metrics", g.Metrics)
	for name, want := range map[string]int{good: http.StatusOK, "%2e%2e%2fother": http.StatusNotFound} {
		w := httptest.NewRecorder()
		if mux.ServeHTTP(w, httptest.NewRequest("GET", "/t/"+name+"/metrics", nil)); w.Code != want {
			t.Errorf("%s: status %d, %s; wanted %d", name, w.Code, w.Body, want)
		}
	}
}

// TestIDToken: a worker hears who a client is, and does not get what shows that to other tenants too.
func TestIDToken(t *testing.T) {
	folder, err := os.MkdirTemp("", "gateway-") // short enough for a socket
	noError(t, err)
	defer os.RemoveAll(folder)
	l, err := net.Listen("unix", filepath.Join(folder, evil))
	noError(t, err)
	worker := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { _ = r.Header.Write(w) })}
	defer worker.Close()
	go func() { _ = worker.Serve(l) }()
	g := &tenants.Gateway{
		Sockets: folder, Share: 1, Logger: slog.New(slog.DiscardHandler), Refuse: http.NotFound,
		Credential: func(*http.Request) (string, error) { return "oidc:somebody", nil },
	}
	w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/t/evil/", nil)
	r.Header.Set("Authorization", "Bearer a.b.c")
	if g.ServeHTTP(w, r); !strings.Contains(w.Body.String(), "oidc:somebody") || strings.Contains(w.Body.String(), "a.b.c") {
		t.Errorf("the worker hears %s", w.Body)
	}
}

// TestStandstill has clients who neither send what they promised nor read what they asked for. Each must lose his place.
func TestStandstill(t *testing.T) {
	folder, err := os.MkdirTemp("", "gateway-") // short enough for a socket
	noError(t, err)
	defer os.RemoveAll(folder)
	l, err := net.Listen("unix", filepath.Join(folder, good))
	noError(t, err)
	worker := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		for range 1 << 10 { // more than all buffers on the way take
			if _, err := w.Write(make([]byte, 64<<10)); err != nil {
				return
			}
		}
	})}
	defer worker.Close()
	go func() { _ = worker.Serve(l) }()
	g := &tenants.Gateway{
		Sockets: folder, Share: 1, Patience: 200 * time.Millisecond, Logger: slog.New(slog.DiscardHandler), Refuse: http.NotFound,
		Credential: func(*http.Request) (string, error) { return "", nil },
	}
	over := make(chan struct{}, 2)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer func() { _ = recover(); over <- struct{}{} }() // the proxy gives an answer up by a panic
		g.ServeHTTP(w, r)
	}))
	defer server.Close()
	for name, text := range map[string]string{
		"who does not send": "POST /t/" + good + "/ HTTP/1.1\r\nHost: x\r\nContent-Length: 9\r\n\r\n",
		"who does not read": "GET /t/" + good + "/ HTTP/1.1\r\nHost: x\r\n\r\n",
	} {
		c, err := net.Dial("tcp", server.Listener.Addr().String())
		noError(t, err)
		_, err = io.WriteString(c, text)
		noError(t, err)
		select {
		case <-over:
		case <-time.After(10 * time.Second):
			t.Errorf("%s has his place for ever", name)
		}
		noError(t, c.Close())
	}
}
