package server_test

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"

	"graven/internal/engine/vault"
	"graven/internal/server"
	"graven/internal/testkit/tally"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
)

// eventually waits for something that is to become true soon.
func eventually(t *testing.T, what string, is func() bool) {
	t.Helper()
	for end := time.Now().Add(10 * time.Second); !is(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%s: not after 10 seconds", what)
		}
	}
}

// leavesNothing fails the test if goroutines or descriptors are left when it has ended.
func leavesNothing(t *testing.T) {
	files := func() int {
		list, err := os.ReadDir("/proc/self/fd")
		if err != nil {
			return 0 // another system
		}
		return len(list)
	}
	http.DefaultClient.CloseIdleConnections()
	h2.CloseIdleConnections()
	time.Sleep(20 * time.Millisecond)
	goroutines, open := runtime.NumGoroutine(), files()
	t.Cleanup(func() {
		if t.Failed() {
			return
		}
		http.DefaultClient.CloseIdleConnections()
		h2.CloseIdleConnections()
		for end := time.Now().Add(time.Minute); runtime.NumGoroutine() > goroutines || files() > open; time.Sleep(5 * time.Millisecond) {
			if time.Now().After(end) {
				stacks := make([]byte, 1<<20)
				t.Fatalf("%d goroutines and %d descriptors are left, there were %d and %d:\n%s", runtime.NumGoroutine(), files(), goroutines, open, stacks[:runtime.Stack(stacks, true)])
			}
		}
	})
}

// dial sends the head of a request, and returns the connection.
func (r *running) dial(t *testing.T, head string) net.Conn {
	t.Helper()
	dial := new(net.Dialer).DialContext
	if r.network != nil {
		dial = r.network.Dial
	}
	c, err := dial(t.Context(), "tcp", r.Listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	if _, err := io.WriteString(c, strings.ReplaceAll(head, "\n", "\r\n")+"\r\n\r\n"); err != nil {
		t.Fatal(err)
	}
	return c
}

// hear reads an answer, and waits for the end of the connection.
func hear(t *testing.T, c net.Conn) (status int, text string) {
	t.Helper()
	_ = c.SetReadDeadline(time.Now().Add(10 * time.Second))
	in := bufio.NewReader(c)
	a, err := http.ReadResponse(in, nil)
	if err != nil {
		t.Fatal(err)
	}
	b, err := io.ReadAll(a.Body)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := in.ReadByte(); errors.Is(err, os.ErrDeadlineExceeded) {
		t.Error("the connection is still open")
	}
	return a.StatusCode, string(b)
}

const asOperator = "\nAuthorization: Bearer " + token

// TestSlowBodies: who stands still is left alone, whoever he is, and who is slow is not.
func TestSlowBodies(t *testing.T) { inFakeTime(t, testSlowBodies) }

func testSlowBodies(t *testing.T) {
	r := startInMemory(t, server.Options{})
	r.handler.SetPause(200 * time.Millisecond)
	before := r.vault.View().Size()
	cases := []struct {
		head   string
		status int
	}{
		{"POST /graven.v1.LedgerService/Get HTTP/1.1\nHost: x\nContent-Type: application/json\nContent-Length: 1000", 401},
		{"PUT /values/main/a HTTP/1.1\nHost: x\nContent-Length: 1000", 401},
		{"PUT /values//a HTTP/1.1\nHost: x\nContent-Length: 1000", 400},
		{"POST /livez HTTP/1.1\nHost: x\nContent-Length: 1000", 405},
		{"GET /values/main/a HTTP/1.1\nHost: x\nContent-Length: 1000" + asOperator, 504},
		{"PUT /values/main/a HTTP/1.1\nHost: x\nContent-Length: 1000" + asOperator, 504},
		{"PUT /values/main/a HTTP/1.1\nHost: x\nTransfer-Encoding: chunked" + asOperator, 504},
		{"POST /graven.v1.LedgerService/Commit HTTP/1.1\nHost: x\nContent-Type: application/json\nContent-Length: 1000" + asOperator, 504},
		{"POST /uploads/main HTTP/1.1\nHost: x\nUpload-Length: 7\nContent-Length: 1000" + asOperator, 400},
	}
	conns := make([]net.Conn, len(cases))
	for i, c := range cases {
		conns[i] = r.dial(t, c.head)
		if _, err := io.WriteString(conns[i], "5\r\nhello"); err != nil {
			t.Fatal(err)
		}
	}
	for i, c := range cases {
		if status, text := hear(t, conns[i]); status != c.status {
			t.Errorf("%.60s: %d, wanted %d: %s", c.head, status, c.status, text)
		}
	}
	if size := r.vault.View().Size(); size != before {
		t.Errorf("%d records, there were %d", size, before)
	}
	from, to := io.Pipe()
	go func() {
		for range 10 {
			time.Sleep(50 * time.Millisecond)
			_, _ = to.Write([]byte("x")) // the answer says whether it came
		}
		_ = to.Close()
	}()
	if a, text := r.do(t, "PUT", "/values/main/a", from); a.StatusCode != 200 {
		t.Errorf("a slow one: %s: %s", a.Status, text)
	}
	eventually(t, "no memory is held", func() bool { return r.handler.Held() == 0 })
}

// zeros is an endless body.
type zeros struct{}

func (zeros) Read(p []byte) (int, error) { clear(p); return len(p), nil }

// TestMemory: many large requests at once take what they may, and no more.
func TestMemory(t *testing.T) {
	tally.FromCI(t)
	inFakeTime(t, testMemory)
}

func testMemory(t *testing.T) {
	const most = 32 << 20
	r := startInMemory(t, server.Options{Memory: most})
	callers := make([]string, 6)
	for i := range callers {
		callers[i] = r.grant(t, server.Grant{Actor: fmt.Sprint("writer ", i), Roles: []string{"append"}})
	}
	body := []byte(`{"vault":"main","ops":[{"append":{"text":"` + strings.Repeat("x", 2<<20) + `"}}]}`)
	var peak int64
	stop, watched := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(watched)
		for {
			peak = max(peak, r.handler.Held())
			select {
			case <-stop:
				return
			case <-time.After(time.Millisecond):
			}
		}
	}()
	var all sync.WaitGroup
	var mu sync.Mutex
	codes := map[int]int{}
	full := make(chan struct{})
	refused := sync.OnceFunc(func() { close(full) })
	send := func(body io.Reader, token string) {
		q, err := http.NewRequestWithContext(t.Context(), "POST", r.URL+ledgerAPI+"Commit", body)
		if err != nil {
			t.Error(err)
			return
		}
		q.Header.Set("Authorization", "Bearer "+token)
		q.Header.Set("Content-Type", "application/json")
		code := 0
		if a, err := r.h2.Do(q); err == nil {
			code = a.StatusCode
			_, _ = io.Copy(io.Discard, a.Body)
			_ = a.Body.Close()
			if code == 503 {
				refused()
			}
			if code == 503 && a.Header.Get("Retry-After") == "" {
				t.Error("nobody says when to come again")
			}
		}
		mu.Lock()
		defer mu.Unlock()
		codes[code]++
	}
	for i := range 30 {
		all.Go(func() {
			from, to := io.Pipe() // so that they are under way together
			go func() {
				_, _ = to.Write(body[:len(body)-1])
				select { // until there is no room for one of them
				case <-full:
				case <-time.After(20 * time.Second):
				}
				time.Sleep(2 * time.Millisecond) // the peak is sampled meanwhile
				_, _ = to.Write(body[len(body)-1:])
				_ = to.Close()
			}()
			send(from, callers[i%len(callers)])
			_ = from.Close()
		})
	}
	all.Wait()
	if codes[200] == 0 || codes[503] == 0 || codes[200]+codes[503] != 30 {
		t.Errorf("answers: %v", codes)
	}
	eventually(t, "no memory is held", func() bool { return r.handler.Held() == 0 })
	close(stop)
	<-watched
	if peak > most+(1<<20) || peak < most/2 {
		t.Errorf("%d bytes were held, wanted up to %d", peak, most)
	}
}

// TestSlowReader: who reads slowly, and without a pause, has all of a long answer.
func TestSlowReader(t *testing.T) {
	tally.FromCI(t)
	inFakeTime(t, testSlowReader)
}

func testSlowReader(t *testing.T) {
	r := startInMemory(t, server.Options{})
	r.handler.SetPause(300 * time.Millisecond)
	tx := &vault.Tx{}
	for i := range 50_000 {
		tx.Put(fmt.Appendf(nil, "%0200d", i), vault.Bytes(nil), vault.PutOptions{})
	}
	receipt, err := r.vault.Commit(t.Context(), tx)
	if err != nil {
		t.Fatal(err)
	}
	q, err := http.NewRequestWithContext(t.Context(), "GET", fmt.Sprint(r.URL, "/records/main/", receipt.Seq), nil)
	if err != nil {
		t.Fatal(err)
	}
	q.Header.Set("Authorization", "Bearer "+token)
	a, err := r.h2.Do(q)
	if err != nil {
		t.Fatal(err)
	}
	defer a.Body.Close()
	lines, part := 0, make([]byte, 64<<10)
	for err == nil {
		time.Sleep(4 * time.Millisecond)
		var n int
		n, err = io.ReadFull(a.Body, part)
		lines += strings.Count(string(part[:n]), "\n")
	}
	if lines != 50_000 {
		t.Errorf("%d lines: %v", lines, err)
	}
}

// TestShare: one caller who fills what he may have leaves the rest to others, and gets it back
// when he takes too long.
func TestShare(t *testing.T) { inFakeTime(t, testShare) }

func testShare(t *testing.T) {
	r := startInMemory(t, server.Options{Memory: 8 << 20})
	r.handler.SetPause(500 * time.Millisecond)
	busy := r.grant(t, server.Grant{Actor: "busy", Roles: []string{"append"}})
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	answers := make(chan int, 30)
	for range cap(answers) {
		go func() {
			from, to := io.Pipe()
			go func() {
				_, err := to.Write(make([]byte, 512<<10))
				for err == nil { // never a pause, and never an end
					time.Sleep(50 * time.Millisecond)
					_, err = to.Write([]byte("x"))
				}
			}()
			q, _ := http.NewRequestWithContext(ctx, "POST", r.URL+ledgerAPI+"Commit", from)
			q.Header.Set("Authorization", "Bearer "+busy)
			q.Header.Set("Content-Type", "application/json")
			a, err := r.h2.Do(q)
			if err != nil {
				answers <- 0
				return
			}
			_ = a.Body.Close()
			_ = from.Close()
			answers <- a.StatusCode
		}()
	}
	eventually(t, "he has his share", func() bool { return r.handler.Held() > 1<<20 })
	if end, _ := r.ask(t, token, ledgerAPI+"Commit", `{"vault":"main","ops":[{"append":{"text":"x"}}]}`); end.Code != "" {
		t.Errorf("another caller: %+v", end)
	}
	if held := r.handler.Held(); held > 3<<20 {
		t.Errorf("%d bytes are held", held)
	}
	codes := map[int]int{}
	for range cap(answers) {
		codes[<-answers]++
	}
	if codes[503] == 0 || codes[504] == 0 || codes[503]+codes[504] != cap(answers) {
		t.Errorf("answers: %v", codes)
	}
	eventually(t, "no memory is held", func() bool { return r.handler.Held() == 0 })
}

// allocated is how much memory was ever asked for.
func allocated() int64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.TotalAlloc)
}

// TestEndlessBody: what never ends is refused when it is longer than any request.
func TestEndlessBody(t *testing.T) {
	tally.FromCI(t)
	leavesNothing(t)
	r := start(t, server.Options{})
	for _, c := range []*http.Client{http.DefaultClient, h2} {
		q, err := http.NewRequestWithContext(t.Context(), "POST", r.URL+ledgerAPI+"Commit", zeros{})
		if err != nil {
			t.Fatal(err)
		}
		q.Header.Set("Authorization", "Bearer "+token)
		q.Header.Set("Content-Type", "application/json")
		a, err := c.Do(q)
		if err != nil {
			continue // it was cut off while it sent, which HTTP/1 may show as an error
		}
		text, _ := io.ReadAll(a.Body)
		_ = a.Body.Close()
		if a.StatusCode != 400 || !strings.Contains(string(text), "over the limit") {
			t.Errorf("%s: %s", a.Status, text)
		}
	}
	eventually(t, "no memory is held", func() bool { return r.handler.Held() == 0 })
}

// showing shows a token in streams.
type showing struct{ token string }

func (s showing) WrapUnary(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		r.Header().Set("Authorization", "Bearer "+s.token)
		return next(ctx, r)
	}
}

func (s showing) WrapStreamingClient(next connect.StreamingClientFunc) connect.StreamingClientFunc {
	return func(ctx context.Context, spec connect.Spec) connect.StreamingClientConn {
		c := next(ctx, spec)
		c.RequestHeader().Set("Authorization", "Bearer "+s.token)
		return c
	}
}

func (s showing) WrapStreamingHandler(next connect.StreamingHandlerFunc) connect.StreamingHandlerFunc {
	return next
}

func (r *running) client(token string) ledgerpbconnect.LedgerServiceClient {
	return ledgerpbconnect.NewLedgerServiceClient(cmp.Or(r.h2, h2), r.URL, connect.WithInterceptors(showing{token}))
}

func appending(text string) *ledgerpb.CommitRequest {
	return &ledgerpb.CommitRequest{Vault: "main", Ops: []*ledgerpb.Op{{Op: &ledgerpb.Op_Append{Append: &ledgerpb.Append{Value: &ledgerpb.Append_Text{Text: text}}}}}}
}

// TestStreamLimits: there are so many streams and no more, and who does not read his is left.
func TestStreamLimits(t *testing.T) {
	tally.FromCI(t)
	inFakeTime(t, testStreamLimits)
}

func testStreamLimits(t *testing.T) {
	r := startInMemory(t, server.Options{Streams: 3})
	r.handler.SetPause(300 * time.Millisecond)
	var all sync.WaitGroup
	for i := range 1000 { // 3 MB of log, more than windows and buffers hold
		all.Go(func() {
			tx := &vault.Tx{}
			for _, part := range []string{"a", "b", "c"} {
				tx.Put(fmt.Appendf(nil, "%s/%s/%d", strings.Repeat("k", 1000), part, i), vault.Bytes(nil), vault.PutOptions{})
			}
			if _, err := r.vault.Commit(t.Context(), tx); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	var open []net.Conn
	message := "\x00\x00\x00\x00\x10" + `{"vault":"main"}`
	for range 3 {
		c := r.dial(t, "POST "+ledgerAPI+"Follow HTTP/1.1\nHost: x\nContent-Type: application/connect+json\nContent-Length: 21"+asOperator)
		if _, err := io.WriteString(c, message); err != nil {
			t.Fatal(err)
		}
		open = append(open, c)
	}
	eventually(t, "three streams", func() bool { return r.handler.Open() == 3 })
	if end, _ := r.ask(t, token, ledgerAPI+"Follow", `{"vault":"main"}`); end.Code != "unavailable" {
		t.Errorf("the fourth stream: %+v", end)
	}
	eventually(t, "who does not read is left", func() bool { return r.handler.Open() == 0 && r.handler.Held() == 0 })
	if end, _ := r.ask(t, token, ledgerAPI+"Follow", `{"vault":"main"}`); end.Code != "" {
		t.Errorf("a stream later: %+v", end)
	}
	for _, c := range open {
		_ = c.Close()
	}
}

// TestEndOfStreams: a server that is to end lets no stream keep it.
func TestEndOfStreams(t *testing.T) { inFakeTime(t, testEndOfStreams) }

func testEndOfStreams(t *testing.T) {
	r := startInMemory(t, server.Options{})
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	s := r.client(token).CommitStream(ctx)
	if err := s.Send(appending("x")); err != nil {
		t.Fatal(err)
	}
	if a, err := s.Receive(); err != nil || a.Receipt == nil {
		t.Fatal(a, err)
	}
	f, err := r.client(token).Follow(ctx, connect.NewRequest(&ledgerpb.FollowRequest{Vault: "main"}))
	if err != nil || !f.Receive() {
		t.Fatal(err, f.Err())
	}
	r.handler.Drain()
	if _, err := s.Receive(); connect.CodeOf(err) != connect.CodeUnavailable {
		t.Errorf("commits: %v", err)
	}
	for f.Receive() {
	}
	if connect.CodeOf(f.Err()) != connect.CodeUnavailable {
		t.Errorf("the log: %v", f.Err())
	}
	_ = f.Close()
	_ = s.CloseRequest()
	_ = s.CloseResponse()
}

// TestRate: each caller has his own pace, over one connection too.
func TestRate(t *testing.T) { inFakeTime(t, testRate) }

func testRate(t *testing.T) {
	r := startInMemory(t, server.Options{Rate: 20})
	reader := r.grant(t, server.Grant{Actor: "reader", Roles: []string{"read"}})
	refused := 0
	for range 60 {
		if a, _ := r.do(t, "GET", "/values/main/a", nil); a.StatusCode == 503 {
			refused++
		}
	}
	if refused < 20 {
		t.Errorf("%d of 60 were refused", refused)
	}
	if a, _ := r.do(t, "GET", "/values/main/a", nil, "Authorization", "Bearer "+reader); a.StatusCode != 404 {
		t.Errorf("another caller: %s", a.Status)
	}
	time.Sleep(100 * time.Millisecond)
	s := r.client(token).CommitStream(t.Context())
	began := time.Now()
	for range 20 {
		if err := s.Send(appending("x")); err != nil {
			t.Fatal(err)
		}
		if a, err := s.Receive(); err != nil || a.Receipt == nil {
			t.Fatal(a, err)
		}
	}
	if took := time.Since(began); took < 500*time.Millisecond {
		t.Errorf("20 transactions of a stream took %v", took)
	}
	_ = s.CloseRequest()
	_ = s.CloseResponse()
}

// TestCancelledCommits: whenever a client goes, a transaction is there as a whole or not at all,
// and one that was acknowledged stays.
func TestCancelledCommits(t *testing.T) {
	leavesNothing(t)
	r := start(t, server.Options{})
	c := r.client(token)
	const tries = 200
	var known [tries]bool
	var all sync.WaitGroup
	for i := range tries {
		all.Go(func() {
			patience := rand.N(40 * time.Millisecond)
			if i%50 < 2 { // both outcomes occur on any machine
				patience = time.Duration(i%50) * time.Hour
			}
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			put := func(key string) *ledgerpb.Op {
				return &ledgerpb.Op{Op: &ledgerpb.Op_Put{Put: &ledgerpb.Put{Key: key, Value: &ledgerpb.Put_Text{Text: fmt.Sprint(i)}}}}
			}
			_, err := c.Commit(ctx, connect.NewRequest(&ledgerpb.CommitRequest{Vault: "main", Ops: []*ledgerpb.Op{put(fmt.Sprint("a", i)), put(fmt.Sprint("b", i))}}))
			known[i] = err == nil
		})
		if i%20 == 0 {
			all.Wait()
		}
	}
	all.Wait()
	written, acknowledged := 0, 0
	for i := range tries {
		a, err1 := r.vault.View().Get(fmt.Append(nil, "a", i))
		b, err2 := r.vault.View().Get(fmt.Append(nil, "b", i))
		if (err1 == nil) != (err2 == nil) || a.Seq != b.Seq || known[i] && err1 != nil {
			t.Errorf("transaction %d, acknowledged: %v: %v, %v", i, known[i], err1, err2)
		}
		if err1 == nil {
			written++
		}
		if known[i] {
			acknowledged++
		}
	}
	t.Logf("%d tries, %d written, %d acknowledged", tries, written, acknowledged)
	if acknowledged == tries || written == 0 {
		t.Errorf("this test cancels nothing, or all: %d of %d", acknowledged, tries)
	}
}

// While expensive reads wait for their turn, others are answered, and who may not read is
// refused without one.
func TestTurns(t *testing.T) {
	r := start(t, server.Options{})
	seq := r.put(t, "a", "1")
	writer := r.grant(t, server.Grant{Actor: "writer", Roles: []string{"append"}})
	expensive := map[string]string{
		"Prove": `{"vault":"main","subject":"a"}`,
		"Diff":  fmt.Sprintf(`{"vault":"main","from":{"seq":"%d"}}`, seq),
	}
	done := r.handler.TakeTurns()
	if end, _ := r.ask(t, token, ledgerAPI+"Get", `{"vault":"main","key":"a"}`); end.Code != "" {
		t.Errorf("Get: %+v", end)
	}
	for method, body := range expensive {
		if end, _ := r.ask(t, writer, ledgerAPI+method, body); end.Code != "permission_denied" {
			t.Errorf("%s of who may not: %+v", method, end)
		}
		if a, _ := r.do(t, "POST", ledgerAPI+method, strings.NewReader(body), "Content-Type", "application/json", "Connect-Timeout-Ms", "100"); a.StatusCode != http.StatusGatewayTimeout {
			t.Errorf("%s without a turn: %s", method, a.Status)
		}
	}
	done()
	for method, body := range expensive {
		if end, _ := r.ask(t, token, ledgerAPI+method, body); end.Code != "" {
			t.Errorf("%s: %+v", method, end)
		}
	}
}
