package client_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"

	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/format/errvalue"
	"graven/internal/format/record"
	"graven/internal/local"
	"graven/internal/server"
	"graven/internal/testkit/tally"
)

const token = "a-token-of-the-tests"

// serve offers the store in a directory, which it makes if need be.
func serve(t *testing.T, dir string) (url, vkey string) {
	t.Helper()
	store, err := local.Open(t.Context(), dir, base.Options{})
	if errors.Is(err, base.ErrNoStore) || errors.Is(err, os.ErrNotExist) {
		store, err = local.Create(t.Context(), dir, base.CreateOptions{}, base.Options{})
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() }) // a test may have closed it
	h, err := server.New(store, server.Options{Token: token})
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewServer(h)
	t.Cleanup(s.Close)
	v, err := store.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	return s.URL, v.VKeys()[0]
}

// create makes a store that nobody has open.
func create(t *testing.T, dir string) {
	t.Helper()
	store, err := local.Create(t.Context(), dir, base.CreateOptions{}, base.Options{})
	if err == nil {
		err = store.Close()
	}
	if err != nil {
		t.Fatal(err)
	}
}

func dial(t *testing.T, url, vkey, state string) *client.Client {
	t.Helper()
	c, err := client.New(client.Options{URL: url, Vault: "main", VKey: vkey, Token: token, State: cmp.Or(state, client.NoState), Patience: time.Second})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func put(key, value string) *client.Tx {
	return (&client.Tx{}).Put([]byte(key), client.Bytes([]byte(value)), client.PutOptions{Type: "text/plain"})
}

func mustCommit(t *testing.T, c *client.Client, tx *client.Tx) *client.Receipt {
	t.Helper()
	r, err := c.Commit(t.Context(), tx)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// TestClient writes and reads, forgets nothing between two lives, and is not confused by itself
// when it does many things at a time.
func TestClient(t *testing.T) {
	tally.FromCI(t)
	state := filepath.Join(t.TempDir(), "checkpoint")
	url, vkey := serve(t, filepath.Join(t.TempDir(), "store"))
	c := dial(t, url, vkey, state)
	tx := put("a", "1")
	first := mustCommit(t, c, tx)
	if again := mustCommit(t, c, tx); again.Seq != first.Seq {
		t.Errorf("the same transaction again is record %d, not %d", again.Seq, first.Seq)
	}
	if _, err := c.Commit(t.Context(), (&client.Tx{}).Put([]byte("a"), client.Bytes(nil), client.PutOptions{If: &record.Cond{Kind: record.Absent}})); connect.CodeOf(err) != connect.CodeFailedPrecondition {
		t.Errorf("a condition that does not hold: %v", err)
	}
	var all sync.WaitGroup
	for g := range 8 {
		all.Go(func() {
			for i := range 20 {
				key, value := fmt.Sprintf("g%d/%02d", g, i), fmt.Sprint(g, i)
				if _, err := c.Commit(context.Background(), put(key, value)); err != nil {
					t.Error(err)
					return
				}
				if f, err := c.Get(context.Background(), []byte(key), record.Moment{}); err != nil || string(f.Content) != value || f.N != 1 {
					t.Errorf("%s: %+v, %v", key, f, err)
					return
				}
			}
		})
	}
	all.Wait()
	if _, err := c.Get(t.Context(), []byte("b"), record.Moment{}); !errors.Is(err, errvalue.ErrNotFound) {
		t.Errorf("an absent key: %v", err)
	}
	if keys := listed(t, c, record.RangeSubject{Prefix: []byte("g3/")}); len(keys) != 20 {
		t.Errorf("%d keys, wanted 20", len(keys))
	}
	before, _ := c.Checkpoint()
	if now, _ := dial(t, url, vkey, state).Checkpoint(); before.Size < 160 || now != before {
		t.Errorf("the next client knows %v, this one %v", now, before)
	}
	wide := &client.Tx{}
	for i := range 200 {
		wide.Put(fmt.Appendf(nil, "wide/%d", i), client.Bytes([]byte("v")), client.PutOptions{})
	}
	mustCommit(t, c, wide)
}

// listed are the keys of a range.
func listed(t *testing.T, c *client.Client, s record.RangeSubject) (keys []string) {
	t.Helper()
	for e, err := range c.List(t.Context(), s, client.ListOptions{}) {
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, string(e.Key))
	}
	return keys
}

// TestCutAnswer: the answer to a commit is lost in the middle. It is sent again, and happened once.
func TestCutAnswer(t *testing.T) {
	url, vkey := serve(t, filepath.Join(t.TempDir(), "store"))
	requests := 0
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		q, err := http.NewRequestWithContext(r.Context(), r.Method, url+r.URL.Path, r.Body)
		if err != nil {
			t.Error(err)
			return
		}
		q.Header = r.Header
		a, err := http.DefaultTransport.RoundTrip(q)
		if err != nil {
			t.Error(err)
			return
		}
		defer a.Body.Close()
		b, err := io.ReadAll(a.Body)
		if err != nil {
			t.Error(err)
			return
		}
		maps.Copy(w.Header(), a.Header)
		w.WriteHeader(a.StatusCode)
		if requests++; requests == 2 { // the first one fetches a checkpoint
			b = b[:len(b)/2]
		}
		_, _ = w.Write(b)
	}))
	defer s.Close()
	mustCommit(t, dial(t, s.URL, vkey, ""), put("a", "1"))
	if f, err := dial(t, url, vkey, "").Get(t.Context(), []byte("a"), record.Moment{}); err != nil || f.N != 1 || requests != 3 {
		t.Errorf("%d requests: %+v, %v", requests, f, err)
	}
}

// TestLongestKey is the last of a page.
func TestLongestKey(t *testing.T) {
	url, vkey := serve(t, filepath.Join(t.TempDir(), "store"))
	c := dial(t, url, vkey, "")
	long := strings.Repeat("k", record.MaxKey)
	mustCommit(t, c, put(long, "1").Put([]byte("z"), client.Bytes(nil), client.PutOptions{}))
	next, _ := record.KeyBehind([]byte(long))
	if keys := listed(t, c, record.RangeSubject{From: next, Limit: 1}); len(keys) != 1 || keys[0] != "z" {
		t.Errorf("%q", keys)
	}
}

// TestLongInline: a value that should have been staged is refused here, and the server is not
// accused.
func TestLongInline(t *testing.T) {
	url, vkey := serve(t, filepath.Join(t.TempDir(), "store"))
	c := dial(t, url, vkey, "")
	long := client.Bytes(make([]byte, client.MaxInline+1))
	for what, tx := range map[string]*client.Tx{
		"a put":     wideTx(100).Put([]byte("a"), long, client.PutOptions{}),
		"an append": wideTx(100).Append(long, ""),
	} {
		if _, err := c.Commit(t.Context(), tx); err == nil || errors.Is(err, client.ErrLie) || !strings.Contains(err.Error(), "stage larger values") {
			t.Errorf("%s: %v", what, err)
		}
	}
	mustCommit(t, c, wideTx(100).Append(client.Bytes(make([]byte, client.MaxInline)), ""))
}
