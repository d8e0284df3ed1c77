package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"graven/internal/client"
	"graven/internal/format/record"
	"graven/internal/testkit/proxytest"
	"graven/internal/testkit/tally"
)

// behind returns a client that reaches the server at address through n.
func behind(t *testing.T, n *proxytest.Nginx, address, vkey string) *client.Client {
	t.Helper()
	n.Upstream = strings.TrimPrefix(address, "http://")
	front := httptest.NewServer(n)
	t.Cleanup(front.Close)
	return dial(t, front.URL+n.Prefix, vkey, "")
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(b) // it never fails
	return b
}

// roundTrip stores a value and reads it back as a stream.
func roundTrip(t *testing.T, c *client.Client, key string, want []byte) {
	t.Helper()
	v, err := c.Stage(t.Context(), bytes.NewReader(want), int64(len(want)))
	if err != nil {
		t.Fatal(err)
	}
	mustCommit(t, c, (&client.Tx{}).Put([]byte(key), v, client.PutOptions{}))
	f, err := c.Lookup(t.Context(), []byte(key), record.Moment{})
	if err != nil {
		t.Fatal(err)
	}
	r := c.Value(t.Context(), []byte(key), f.Version)
	defer r.Close()
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, want) {
		t.Errorf("key %q: %d of %d bytes, %v", key, len(got), len(want), err)
	}
}

var oddKeys = []string{
	"a/b", "a//b", "/a", "a/", "/", ".", "..", "a/../b", "../../x", "a/./b", "100%", "%2F", "a?b=c&d", "a#b", "a+b c", "a;b", `a\b`, "é", "\xff\xfe", "a\x00b", "a\nb",
}

// manyValues is a transaction of about 400 KB, none of whose values is large.
func manyValues() *client.Tx {
	tx := &client.Tx{}
	for i := range 100 {
		tx.Put(fmt.Append(nil, "many/", i), client.Bytes(randomBytes(4000+i)), client.PutOptions{})
	}
	return tx
}

func TestBehindProxy(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	address, vkey := serve(t, filepath.Join(t.TempDir(), "store"))
	for _, prefix := range []string{"", "/a/ledger"} {
		n := &proxytest.Nginx{Prefix: prefix, MaxBody: 100_000}
		c := behind(t, n, address, vkey)
		for _, key := range oddKeys {
			roundTrip(t, c, key, []byte(prefix+key))
		}
		tx := manyValues()
		if first, again := mustCommit(t, c, tx), mustCommit(t, c, tx); again.Seq != first.Seq || !again.Replayed {
			t.Errorf("the same transaction again is record %d, expected %d", again.Seq, first.Seq)
		}
		roundTrip(t, c, "large", randomBytes(700_000))
		if refused := n.Refused.Load(); refused == 0 || refused > 4 {
			t.Errorf("the proxy refused %d requests; the client should learn its limit once", refused)
		}
	}
}

// TestFollowOutlastsProxyTimeout lets the proxy end the stream before its first message, and after one.
func TestFollowOutlastsProxyTimeout(t *testing.T) {
	t.Parallel()
	address, vkey := serve(t, filepath.Join(t.TempDir(), "store"))
	n := &proxytest.Nginx{Upstream: strings.TrimPrefix(address, "http://"), ReadTimeout: 150 * time.Millisecond}
	patient := &proxytest.Nginx{Upstream: n.Upstream}
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/Follow") {
			n.ServeHTTP(w, r)
		} else {
			patient.ServeHTTP(w, r)
		}
	}))
	defer front.Close()
	c, err := client.New(client.Options{URL: front.URL, Vault: "main", State: client.NoState, VKey: vkey, Token: token, Patience: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	writer, written := dial(t, address, vkey, ""), make(chan error, 1)
	go func() {
		var err error
		for i := 0; i < 2 && err == nil; i++ {
			for target := n.TimedOut.Load() + 2; n.TimedOut.Load() < target && t.Context().Err() == nil; {
				time.Sleep(10 * time.Millisecond)
			}
			_, err = writer.Commit(t.Context(), put("k", "v"))
		}
		written <- err
	}()
	next := uint64(2)
	for r, err := range c.Follow(t.Context(), next) {
		if err != nil {
			t.Fatal(err)
		}
		if r.Record.Seq != next {
			t.Fatalf("expected record %d: %s", next, r.Line)
		}
		if next++; next == 6 {
			break
		}
	}
	if err := <-written; err != nil {
		t.Error(err)
	}
}

func TestProxyErrorsNameTheCause(t *testing.T) {
	t.Parallel()
	_, vkey := serve(t, filepath.Join(t.TempDir(), "store"))
	for status, want := range map[int]string{413: "client_max_body_size", 502: "could not reach", 504: "proxy_read_timeout", 404: "path prefix"} {
		front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "text/html")
			w.WriteHeader(status)
			fmt.Fprint(w, "<html>no</html>")
		}))
		c, err := client.New(client.Options{URL: front.URL, Vault: "main", State: client.NoState, VKey: vkey, Patience: time.Millisecond})
		if err != nil {
			t.Fatal(err)
		}
		_, committed := c.Commit(t.Context(), put("k", "v"))
		_, fetched := c.LogFile(t.Context(), "checkpoint")
		_, followed := follow(t.Context(), c)
		for _, err := range []error{c.Update(t.Context()), committed, fetched, followed} {
			if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "<html>") || errors.Is(err, client.ErrLie) {
				t.Errorf("status %d: %v, expected %q", status, err, want)
			}
		}
		front.Close()
	}
}
