package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/client"
	"graven/internal/format/errvalue"
	"graven/internal/format/record"
	"graven/internal/testkit/tally"
)

// TestPast reads a vault as it was.
func TestPast(t *testing.T) {
	url, vkey := serve(t, filepath.Join(t.TempDir(), "store"))
	c := dial(t, url, vkey, "")
	mustCommit(t, c, put("a", "old").Put([]byte("b"), client.Bytes([]byte("1")), client.PutOptions{}))
	first, _ := c.Checkpoint()
	time.Sleep(2 * time.Millisecond)
	between := time.Now()
	time.Sleep(2 * time.Millisecond)
	mustCommit(t, c, put("a", "new").Delete([]byte("b"), client.DeleteOptions{}))
	for what, at := range map[string]record.Moment{"at a seq": {At: first.Size - 1}, "at a time": {Time: between}} {
		if f, err := c.Get(t.Context(), []byte("a"), at); err != nil || string(f.Content) != "old" || f.N != 1 {
			t.Errorf("%s: %+v, %v", what, f, err)
		}
		if keys := listed(t, c, record.RangeSubject{At: at.At, Time: at.Time.UTC().Round(0)}); !slices.Equal(keys, []string{"a", "b"}) {
			t.Errorf("%s: keys %q", what, keys)
		}
		if h, err := c.History(t.Context(), []byte("b"), record.Moment{At: at.At, Time: at.Time.UTC().Round(0)}); err != nil || len(h) != 1 || !h[0].Live {
			t.Errorf("%s: history %+v, %v", what, h, err)
		}
	}
	for _, at := range []record.Moment{{}, {Time: time.Now().Add(time.Hour)}} { // nothing is later yet
		if f, err := c.Get(t.Context(), []byte("a"), at); err != nil || string(f.Content) != "new" {
			t.Errorf("now: %+v, %v", f, err)
		}
	}
	if h, err := c.History(t.Context(), []byte("b"), record.Moment{}); err != nil || len(h) != 2 || h[0].Live {
		t.Errorf("history %+v, %v", h, err)
	}
	if _, err := c.History(t.Context(), []byte("never"), record.Moment{}); !errors.Is(err, errvalue.ErrNotFound) {
		t.Errorf("no history: %v", err)
	}
}

// TestLongList: what is written between two pages is on neither.
func TestLongList(t *testing.T) {
	url, vkey := serve(t, filepath.Join(t.TempDir(), "store"))
	c := dial(t, url, vkey, "")
	tx := &client.Tx{}
	for i := range 1500 {
		tx.Put(fmt.Appendf(nil, "%04d", i), client.Bytes(nil), client.PutOptions{})
	}
	mustCommit(t, c, tx)
	for _, reverse := range []bool{false, true} {
		n := 0
		for _, err := range c.List(t.Context(), record.RangeSubject{Reverse: reverse, Limit: 1400}, client.ListOptions{}) {
			if err != nil {
				t.Fatal(err)
			}
			if n++; n == 1000 {
				mustCommit(t, dial(t, url, vkey, ""), put(fmt.Sprint("1200+", reverse), "").Put(fmt.Append(nil, "0300+", reverse), client.Bytes(nil), client.PutOptions{}))
			}
		}
		if n != 1400 {
			t.Errorf("%d keys", n)
		}
	}
	if keys := listed(t, c, record.RangeSubject{}); len(keys) != 1504 || !slices.IsSorted(keys) {
		t.Errorf("%d keys", len(keys))
	}
}

// TestFollow reads the log as it grows, and from the middle.
func TestFollow(t *testing.T) {
	url, vkey := serve(t, filepath.Join(t.TempDir(), "store"))
	c := dial(t, url, vkey, "")
	mustCommit(t, c, put("a", "1"))
	for from := range uint64(5) {
		seq := from
		for r, err := range c.Follow(t.Context(), from) {
			if err != nil {
				t.Fatal(err)
			}
			if f, err := record.ParseFrame(r.Line); err != nil || f.Seq != seq || r.Seq != seq {
				t.Fatalf("record %d is %s: %v", seq, r.Line, err)
			}
			if seq++; seq == 4 {
				mustCommit(t, c, put("b", "2"))
			}
			if seq == 6 {
				break
			}
		}
		if from == 4 {
			break
		}
	}
}

// cutting is a server behind a line that is cut after so many bytes of values, each way.
func cutting(t *testing.T, to string, every int64, before func(*http.Request), after func(*http.Response)) string {
	t.Helper()
	u, err := url.Parse(to)
	if err != nil {
		t.Fatal(err)
	}
	p := httputil.NewSingleHostReverseProxy(u)
	p.ErrorLog = log.New(io.Discard, "", 0)
	p.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
	p.ModifyResponse = func(a *http.Response) error {
		if after != nil {
			after(a)
		}
		if strings.HasPrefix(a.Request.URL.Path, "/values/") && a.ContentLength > every {
			a.Body = struct {
				io.Reader
				io.Closer
			}{io.MultiReader(io.LimitReader(a.Body, every), broken{}), a.Body}
		}
		return nil
	}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if before != nil {
			before(r)
		}
		if r.Method == "PATCH" && r.ContentLength > every {
			r.Body = io.NopCloser(io.MultiReader(io.LimitReader(r.Body, every), broken{}))
		}
		p.ServeHTTP(w, r)
	}))
	t.Cleanup(s.Close)
	return s.URL
}

type broken struct{}

func (broken) Read([]byte) (int, error) { return 0, io.ErrUnexpectedEOF }

// TestLargeValues go in and come out over a line that is cut again and again.
func TestLargeValues(t *testing.T) {
	tally.FromCI(t)
	direct, vkey := serve(t, filepath.Join(t.TempDir(), "store"))
	value := make([]byte, 9<<20+17)
	rand.New(rand.NewSource(1)).Read(value)
	c := dial(t, cutting(t, direct, 512<<10, nil, nil), vkey, "")
	v, err := c.Stage(t.Context(), bytes.NewReader(value), int64(len(value)))
	if err != nil {
		t.Fatal(err)
	}
	wide := (&client.Tx{}).Put([]byte("large"), v, client.PutOptions{})
	for i := range 100 {
		wide.Put(fmt.Appendf(nil, "beside/%d", i), client.Bytes(nil), client.PutOptions{})
	}
	mustCommit(t, c, wide)
	f, err := c.Get(t.Context(), []byte("large"), record.Moment{})
	if err != nil || !bytes.Equal(f.Content, value) {
		t.Fatalf("Get does not give the value: %v", err)
	}
	got, err := io.ReadAll(c.Value(t.Context(), []byte("large"), f.Version))
	if err != nil || !bytes.Equal(got, value) {
		t.Errorf("%d bytes: %v", len(got), err)
	}
	r, err := c.Record(t.Context(), f.Seq)
	if err != nil {
		t.Fatal(err)
	}
	ops, err := c.Ops(t.Context(), f.Seq, r.Record.Body.(*record.Tx))
	if err != nil || len(ops) != 101 {
		t.Fatalf("%d ops: %v", len(ops), err)
	}
	if got, err := io.ReadAll(c.ValueOf(t.Context(), f.Seq, 0, &ops[0])); err != nil || !bytes.Equal(got, value) {
		t.Errorf("%d bytes: %v", len(got), err)
	}
	short := io.NewSectionReader(bytes.NewReader(value), 0, 1<<20)
	if _, err := c.Stage(t.Context(), short, 2<<20); !errors.Is(err, io.EOF) {
		t.Errorf("a file that became shorter: %v", err)
	}
}
