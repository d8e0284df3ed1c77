package server_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/record/retention"
	"graven/internal/server"
	"graven/internal/testkit/tally"
)

// pattern is bytes that follow from where they stand. It implements [io.Reader].
type pattern struct{ at, size int64 }

func (p *pattern) Read(b []byte) (int, error) {
	if p.at >= p.size {
		return 0, io.EOF
	}
	b = b[:min(int64(len(b)), p.size-p.at)]
	for i := 0; i < len(b); {
		var word [8]byte
		n := uint64(p.at) / 8
		binary.LittleEndian.PutUint64(word[:], (n+1)*0x9E3779B97F4A7C15^n>>3)
		copied := copy(b[i:], word[p.at%8:])
		i += copied
		p.at += int64(copied)
	}
	return len(b), nil
}

// cutter is a line to a server that is cut when so many bytes have gone over it.
type cutter struct {
	net.Listener
	mu   sync.Mutex
	left []int64 // before each cut that is to come
	cuts int
}

func newCutter(t *testing.T, to string, left []int64) *cutter {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	c := &cutter{Listener: l, left: left}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			from, err := l.Accept()
			if err != nil {
				return
			}
			server, err := net.Dial("tcp", to)
			if err != nil {
				_ = from.Close()
				continue
			}
			go func() { _, _ = io.Copy(from, struct{ io.Reader }{server}); _ = from.Close() }()
			go func() {
				defer server.Close()
				defer from.Close()
				c.pass(server, from)
			}()
		}
	}()
	return c
}

func (c *cutter) pass(to io.Writer, from io.Reader) {
	buf := make([]byte, 32<<10)
	for {
		n, err := from.Read(buf)
		c.mu.Lock()
		cut := false
		if len(c.left) > 0 {
			if c.left[0] -= int64(n); c.left[0] < 0 {
				cut, c.left = true, c.left[1:]
				c.cuts++
				n /= 2
			}
		}
		c.mu.Unlock()
		if _, werr := to.Write(buf[:n]); err != nil || werr != nil || cut {
			return
		}
	}
}

// begin begins an upload.
func (r *running) begin(t *testing.T, as string, length int64) (path, id string) {
	t.Helper()
	a, text := r.do(t, "POST", "/uploads/main", nil, "Authorization", "Bearer "+as, "Upload-Length", fmt.Sprint(length), "Tus-Resumable", "1.0.0")
	if a.StatusCode != http.StatusCreated {
		t.Fatalf("%s: %s", a.Status, text)
	}
	path = a.Header.Get("Location")
	return path, path[strings.LastIndexByte(path, '/')+1:]
}

func (r *running) send(t *testing.T, as, path string, offset int64, body io.Reader) (status int, text string) {
	t.Helper()
	a, text := r.do(t, "PATCH", path, body, "Authorization", "Bearer "+as, "Upload-Offset", fmt.Sprint(offset), "Content-Type", "application/offset+octet-stream")
	return a.StatusCode, text
}

// use commits an upload.
func (r *running) use(t *testing.T, as, vault, key, id string) said {
	t.Helper()
	end, _ := r.ask(t, as, ledgerAPI+"Commit", fmt.Sprintf(`{"vault":%q,"id":"use of %s","ops":[{"put":{"key":%q,"upload":%q}}]}`, vault, key, key, id))
	return end
}

// watchMemory tells how much the program has grown at most since the call.
func watchMemory() (grown func() int64) {
	sample := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	now := func() int64 {
		metrics.Read(sample)
		return int64(sample[0].Value.Uint64() - sample[1].Value.Uint64())
	}
	first, peak := now(), int64(0)
	stop, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		for {
			peak = max(peak, now())
			select {
			case <-stop:
				return
			case <-time.After(5 * time.Millisecond):
			}
		}
	}()
	return func() int64 {
		close(stop)
		<-ended
		return peak - first
	}
}

// TestCutLine sends a large value over a line that is cut ten times.
func TestCutLine(t *testing.T) {
	tally.FromCI(t)
	defer debug.SetGCPercent(debug.SetGCPercent(100)) // the bound on memory is for the runtime's default
	size := int64(256 << 20)
	switch {
	case os.Getenv("GRAVEN_DEEP") != "":
		size = 5 << 30
	case testing.Short():
		size = 32 << 20
	}
	leavesNothing(t)
	r := start(t, server.Options{})
	path, id := r.begin(t, token, size)
	const cuts = 10
	left := make([]int64, cuts)
	for i := range left {
		left[i] = 1 + rand.N(size/cuts/2)
	}
	line := newCutter(t, r.Listener.Addr().String(), left)
	grown := watchMemory()
	client := &http.Client{Transport: &http.Transport{}}
	tries := 0
	for offset := int64(0); offset < size; tries++ {
		if tries > 5*cuts {
			t.Fatalf("%d of %d bytes after %d tries", offset, size, tries)
		}
		a, _ := r.do(t, "HEAD", path, nil)
		at, err := strconv.ParseInt(a.Header.Get("Upload-Offset"), 10, 64)
		if err != nil || at < offset {
			t.Fatalf("%s: %v", a.Status, a.Header)
		}
		offset = at
		q, err := http.NewRequestWithContext(t.Context(), "PATCH", "http://"+line.Addr().String()+path, &pattern{at: offset, size: size}) // its own: the last may still be read
		if err != nil {
			t.Fatal(err)
		}
		q.ContentLength = size - offset
		q.Header.Set("Authorization", "Bearer "+token)
		q.Header.Set("Upload-Offset", fmt.Sprint(offset))
		if a, err := client.Do(q); err == nil {
			_ = a.Body.Close()
			if a.StatusCode == http.StatusNoContent {
				break
			}
			if a.StatusCode != http.StatusConflict { // more had arrived than the line said
				t.Fatal(a.Status)
			}
		}
	}
	client.CloseIdleConnections()
	if end := r.use(t, token, "main", "large", id); end.Code != "" {
		t.Fatal(end)
	}
	more := grown()
	t.Logf("%d MiB, %d cuts, %d tries, %d MiB more memory", size>>20, line.cuts, tries, more>>20)
	if line.cuts != cuts || more > 200<<20 {
		t.Errorf("%d cuts, %d MiB more memory", line.cuts, more>>20)
	}
	want, got := sha256.New(), sha256.New()
	_, _ = io.Copy(want, &pattern{size: size}) // neither fails
	e, err := r.vault.View().Get([]byte("large"))
	if err != nil {
		t.Fatal(err)
	}
	value, err := r.vault.View().Value(e)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := value.WriteTo(got); err != nil || !bytes.Equal(want.Sum(nil), got.Sum(nil)) || e.Size != uint64(size) {
		t.Errorf("another value came: %d bytes, %v", e.Size, err)
	}
}

// TestTwoSenders: of two who send the same part, one is heard.
func TestTwoSenders(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	const size, part = 4 << 20, 1 << 20
	path, id := r.begin(t, token, size)
	value, _ := io.ReadAll(&pattern{size: size})
	for at := int64(0); at < size; at += part {
		var both sync.WaitGroup
		codes := make([]int, 2)
		for i := range codes {
			both.Go(func() { codes[i], _ = r.send(t, token, path, at, bytes.NewReader(value[at:at+part])) })
		}
		both.Wait()
		if codes[0]+codes[1] != http.StatusNoContent+http.StatusConflict {
			t.Fatalf("at %d: %v", at, codes)
		}
	}
	if end := r.use(t, token, "main", "a", id); end.Code != "" {
		t.Fatal(end)
	}
	if _, text := r.do(t, "GET", "/values/main/a", nil); text != string(value) {
		t.Errorf("%d other bytes came", len(text))
	}
}

// TestUploadsOfOthers: an upload is for its caller and its vault, and for as long as he may write.
func TestUploadsOfOthers(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	other, err := r.store.CreateVault(t.Context(), base.CreateOptions{Vault: "other"})
	if err != nil {
		t.Fatal(err)
	}
	mine := r.grant(t, server.Grant{Actor: "me", Roles: []string{"append"}})
	if _, err := (server.Grant{Credential: server.TokenCredential(mine), Actor: "me", Roles: []string{"append"}}).Put(t.Context(), other, retention.Change{Actor: "a test"}); err != nil {
		t.Fatal(err)
	}
	path, id := r.begin(t, mine, 4)
	for _, c := range []struct {
		as, path string
		offset   int64
		body     string
		status   int
		says     string
	}{
		{token, path, 0, "abcd", 404, "start a new upload"},
		{mine, strings.Replace(path, "main", "other", 1), 0, "abcd", 404, "start a new upload"},
		{mine, path, 1, "bcd", 409, "0 bytes have arrived"},
		{mine, path, -1, "abcd", 409, "0 bytes have arrived"},
		{mine, path, 0, "ab", 204, ""},
		{mine, path, 0, "ab", 409, "2 bytes have arrived"},
		{mine, path, 2, "cdef", 400, "longer"},
		{mine, path, 2, "cd", 204, ""},
		{mine, path, 4, "", 204, ""},
	} {
		if status, text := r.send(t, c.as, c.path, c.offset, strings.NewReader(c.body)); status != c.status || !strings.Contains(text, c.says) {
			t.Errorf("%+v: %d: %s", c, status, text)
		}
		if c.offset == 0 && c.status == 204 {
			if end := r.use(t, mine, "main", "early", id); end.Code != "invalid_argument" || !strings.Contains(end.Message, "2 of 4") {
				t.Errorf("before it is all there: %+v", end)
			}
		}
	}
	for as, vault := range map[string]string{token: "main", mine: "other"} {
		if end := r.use(t, as, vault, "a", id); end.Code != "not_found" {
			t.Errorf("used by another, or elsewhere: %+v", end)
		}
	}
	for range 2 { // the same request again happens once, and another may use the value too
		for _, key := range []string{"a", "b"} {
			if end := r.use(t, mine, "main", key, id); end.Code != "" {
				t.Errorf("%s: %+v", key, end)
			}
		}
	}
	if e, err := r.vault.View().Get([]byte("a")); err != nil || e.N != 1 || e.Size != 4 {
		t.Errorf("%+v, %v", e, err)
	}
	path, id = r.begin(t, mine, 4)
	if _, err := server.Revoke(t.Context(), r.vault, retention.Change{Actor: "a test"}, server.TokenCredential(mine)); err != nil {
		t.Fatal(err)
	}
	if status, text := r.send(t, mine, path, 0, strings.NewReader("abcd")); status != 403 {
		t.Errorf("who may write no more: %d: %s", status, text)
	}
	if end := r.use(t, mine, "main", "c", id); end.Code != "permission_denied" {
		t.Errorf("who may write no more: %+v", end)
	}
}

// TestManyUploads: those that are used make room, and nobody takes all of it.
func TestManyUploads(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	for i := range 70 {
		path, id := r.begin(t, token, 1)
		if status, text := r.send(t, token, path, 0, strings.NewReader("x")); status != 204 {
			t.Fatalf("%d: %d: %s", i, status, text)
		}
		if end := r.use(t, token, "main", fmt.Sprint(i), id); end.Code != "" {
			t.Fatalf("%d: %+v", i, end)
		}
	}
	greedy := r.grant(t, server.Grant{Actor: "greedy", Roles: []string{"append"}})
	for i := 0; ; i++ {
		a, text := r.do(t, "POST", "/uploads/main", nil, "Authorization", "Bearer "+greedy, "Upload-Length", "1")
		if a.StatusCode == 503 && i > 0 {
			break
		}
		if a.StatusCode != 201 || i > 100 {
			t.Fatalf("%d: %s: %s", i, a.Status, text)
		}
	}
	path, _ := r.begin(t, token, 1)
	if a, _ := r.do(t, "DELETE", path, nil); a.StatusCode != 204 {
		t.Error(a.Status)
	}
	if a, _ := r.do(t, "HEAD", path, nil); a.StatusCode != 404 {
		t.Error(a.Status)
	}
	r.handler.Close()
}

// TestCloseDuringUpload: a server that ends tells who is sending, keeps nothing, and hangs nowhere.
func TestCloseDuringUpload(t *testing.T) {
	leavesNothing(t)
	r := start(t, server.Options{})
	path, id := r.begin(t, token, 100<<20)
	from, to := io.Pipe()
	sent := make(chan error, 1)
	go func() {
		_, err := io.Copy(to, &pattern{size: 20 << 20})
		r.handler.Close()
		for err == nil {
			_, err = to.Write(make([]byte, 1<<20))
		}
		sent <- err
	}()
	if status, text := r.send(t, token, path, 0, from); status != 404 || !strings.Contains(text, "start a new upload") {
		t.Errorf("%d: %s", status, text)
	}
	_ = from.CloseWithError(errors.New("over"))
	if err := <-sent; err == nil {
		t.Error("it all went somewhere")
	}
	if end := r.use(t, token, "main", "a", id); end.Code != "not_found" {
		t.Errorf("%+v", end)
	}
	if a, text := r.do(t, "POST", "/uploads/main", nil, "Upload-Length", "1"); a.StatusCode != 503 {
		t.Errorf("another: %s: %s", a.Status, text)
	}
	r.handler.Close() // a second time
}

// TestClosedStore: what comes when the store is closed already is refused, and nothing hangs.
func TestClosedStore(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{SQL: enters})
	whole, id := r.begin(t, token, 4)
	if status, text := r.send(t, token, whole, 0, strings.NewReader("abcd")); status != 204 {
		t.Fatalf("%d: %s", status, text)
	}
	path, _ := r.begin(t, token, 1<<20)
	if err := r.store.Close(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	go func() {
		<-ctx.Done()
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			panic("it hangs")
		}
	}()
	if status, text := r.send(t, token, path, 0, &pattern{size: 1 << 20}); status != 503 {
		t.Errorf("%d: %s", status, text)
	}
	if end := r.use(t, token, "main", "a", id); end.Code != "unavailable" {
		t.Errorf("%+v", end)
	}
	for route, e := range entries {
		if strings.Contains(route, " /cluster/") || route == "GET /status" {
			continue // they ask no store
		}
		if end := r.try(t, token, route, "main", e); end.Code != "unavailable" {
			t.Errorf("%s: %+v", route, end)
		}
	}
	r.handler.Close()
}

// TestSameUploads: two callers send the same value, and one gives it up.
func TestSameUploads(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	r := start(t, server.Options{})
	const size = 9 << 20
	for _, last := range []int{0, 1} {
		var paths, ids [2]string
		for i := range paths {
			paths[i], ids[i] = r.begin(t, token, size+int64(last))
			if status, text := r.send(t, token, paths[i], 0, &pattern{size: size + int64(last)}); status != 204 {
				t.Fatalf("%d: %s", status, text)
			}
		}
		if a, _ := r.do(t, "DELETE", paths[1-last], nil); a.StatusCode != 204 {
			t.Fatal(a.Status)
		}
		if end := r.use(t, token, "main", fmt.Sprint(last), ids[last]); end.Code != "" {
			t.Errorf("%+v", end)
		}
		if a, text := r.do(t, "GET", fmt.Sprint("/values/main/", last), nil); a.StatusCode != 200 || len(text) != size+last {
			t.Errorf("%s: %d bytes", a.Status, len(text))
		}
	}
}

// TestIdleUploads: an upload that nobody goes on with ends, also if no other begins.
func TestIdleUploads(t *testing.T) { inFakeTime(t, testIdleUploads) }

func testIdleUploads(t *testing.T) {
	r := startInMemory(t, server.Options{})
	r.handler.SetUploadIdle(200 * time.Millisecond)
	r.begin(t, token, 7)
	r.begin(t, token, 7)
	if n := r.handler.Uploads(); n != 2 {
		t.Fatalf("%d uploads", n)
	}
	eventually(t, "they are forgotten", func() bool { return r.handler.Uploads() == 0 })
	r.begin(t, token, 7)
	eventually(t, "the next one too", func() bool { return r.handler.Uploads() == 0 })
}
