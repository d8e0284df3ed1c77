package server_test

import (
	"archive/tar"
	"crypto/rand"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"graven/internal/engine/store"
	"graven/internal/server"
	ledger "graven/internal/server/reads"
	"graven/internal/testkit/tally"
)

func sumOf(list []ledger.Read) (items, bytes uint64) {
	for _, e := range list {
		items, bytes = items+e.Count, bytes+e.Bytes
	}
	return items, bytes
}

func filesIn(t *testing.T, archive string) (n uint64) {
	t.Helper()
	for files := tar.NewReader(strings.NewReader(archive)); ; n++ {
		if _, err := files.Next(); errors.Is(err, io.EOF) {
			return n
		} else if err != nil {
			t.Fatal(err)
		}
	}
}

func TestDownloadsAreRecordedWithTheirBytes(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.put(t, "a", strings.Repeat("a", 100_000), "b", "b")
	recordReads(t, r.vault, false)
	_, names := r.do(t, "GET", "/sync/main/files/log/", nil)
	if e := events(t, r.store)[0]; e.Count != 1 || e.Bytes != uint64(len(names))-1 {
		t.Errorf("the folder has %q, but is recorded as %+v", names, e.Event)
	}
	file := "/sync/main/files/log/" + strings.TrimSpace(names)
	for _, c := range []struct {
		method, path, how string
		headers           []string
	}{
		{method: "GET", path: "/packages/main", how: "AuditPackage"},
		{method: "GET", path: "/sync/main/delta", how: "Sync"},
		{method: "GET", path: file, how: "Sync"},
		{method: "GET", path: file, how: "Sync", headers: []string{"Range", "bytes=10-29"}},
		{method: "POST", path: "/backups/main", how: "Backup"},
	} {
		before := len(events(t, r.store))
		answer, body := r.do(t, c.method, c.path, nil, c.headers...)
		list := events(t, r.store)[before:]
		if answer.StatusCode >= 300 || answer.Header.Get("Graven-Read") == "" || len(list) != 1 || list[0].How != c.how {
			t.Fatalf("%s gives %s with %.200q, and the events %+v", c.path, answer.Status, body, list)
		}
		items := uint64(1)
		switch c.how {
		case "AuditPackage":
			items = filesIn(t, body)
		case "Backup":
			body = strings.TrimSuffix(body, `{"done":true}`+"\n")
		}
		if e := list[0]; e.Count != items || e.Bytes != uint64(len(body)) {
			t.Errorf("%s has %d items and %d bytes, but is recorded with %d and %d", c.path, items, len(body), e.Count, e.Bytes)
		}
	}
}

// watchedClient compares each write with the read ledger, and leaves after a number of bytes.
type watchedClient struct {
	http.ResponseWriter
	t           *testing.T
	store       *store.Store
	skip        int // earlier events
	got, leaves uint64
}

func (c *watchedClient) Write(p []byte) (int, error) {
	if c.got >= c.leaves {
		return 0, io.ErrClosedPipe
	}
	c.got += uint64(len(p))
	if _, counted := sumOf(events(c.t, c.store)[c.skip:]); c.got > 2*counted {
		c.t.Errorf("%d bytes have left, but the read ledger has %d", c.got, counted)
	}
	return len(p), nil
}

func TestALongDownloadIsRecordedInParts(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	r := unstarted(t, server.Options{})
	value := make([]byte, 20<<20)
	rand.Read(value)
	for part := range slices.Chunk(value, 256<<10) {
		r.put(t, "scan", string(part))
	}
	recordReads(t, r.vault, true)
	for _, leaves := range []uint64{1 << 40, 6 << 20} {
		c := &watchedClient{ResponseWriter: httptest.NewRecorder(), t: t, store: r.store, skip: len(events(t, r.store)), leaves: leaves}
		q := httptest.NewRequest("GET", "/sync/main/delta", nil)
		q.Header.Set("Authorization", "Bearer "+token)
		q.Header.Set("Graven-Purpose", "mirror")
		r.handler.ServeHTTP(c, q)
		list := events(t, r.store)[c.skip:]
		items, bytes := sumOf(list)
		complete := leaves > c.got
		if items != 1 || bytes < c.got || complete && bytes != c.got || c.got < min(leaves, 20<<20) || len(list) < 2 || len(list) > 5 {
			t.Fatalf("%d bytes have left, and %d events have %d items and %d bytes", c.got, len(list), items, bytes)
		}
		for i, e := range list {
			if e.IsContinuation() != (i > 0) || e.Purpose != "mirror" || !e.Touches([]byte("scan")) {
				t.Errorf("event %d is %+v", i, e.Event)
			}
		}
	}
}

func TestADownloadThatCannotBeRecordedSendsNothing(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.put(t, "a", "a secret")
	recordReads(t, r.vault, false)
	r.do(t, "GET", "/values/main/a", nil)
	own, err := r.store.Vault(t.Context(), "main.reads")
	if err != nil {
		t.Fatal(err)
	}
	policy, number := own.Policy()
	policy.Once = []string{"actor/"}
	if _, err := own.SetPolicy(t.Context(), policy, number); err != nil {
		t.Fatal(err)
	}
	for path, method := range map[string]string{"/packages/main": "GET", "/sync/main/delta": "GET", "/backups/main": "POST"} {
		answer, body := r.do(t, method, path, nil)
		if answer.StatusCode < 400 || strings.Contains(body, "a secret") || strings.Count(body, "could not be recorded") != 1 {
			t.Errorf("%s gives %s with %.300q", path, answer.Status, body)
		}
	}
}
