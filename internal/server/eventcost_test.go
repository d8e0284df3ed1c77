package server_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"graven/internal/server"
	"graven/internal/testkit/hostile"
)

func TestCompressedEventsCostAMultipleOfTheirSize(t *testing.T) {
	const size = 128 << 10
	// A resource with the attribute k=v, and one record with the body b.
	const logs = "\x0a\x15" + "\x0a\x0a\x0a\x08\x0a\x01k\x12\x03\x0a\x01v" + "\x12\x07\x12\x05\x2a\x03\x0a\x01b"
	r, rng := start(t, server.Options{}), rand.New(rand.NewPCG(81, 7))
	r.do(t, http.MethodPost, "/events/main/app", strings.NewReader("first"))
	for _, row := range []struct {
		path, mediaType string
		inputs          hostile.Inputs
	}{
		{"app/v1/logs", "application/x-protobuf", hostile.Proto(rng, []byte(logs), size/4)},
		{"app", "text/plain", hostile.Malformed(rng, hostile.Patterns(size,
			"«x\n»", "«[]»", "[«{},»{}]", "[{}«,0»]", "[«{\n},»{}]", `{"time":[«0,»0]}`, `{«"":0,»"a":0}`, `[{"a":«[»«]»}]`,
			`{"kind":"EventList","items":[«0,»0]}`, `{"kind":[«"",»"EventList"],"items":[]}`))},
	} {
		for name, body := range row.inputs {
			compressed, status := packed(bytes.NewReader(body)), 0
			taken := hostile.Allocated(func() {
				a, _ := r.do(t, http.MethodPost, "/events/main/"+row.path, strings.NewReader(compressed), "Content-Type", row.mediaType)
				status = a.StatusCode
			})
			if status >= http.StatusInternalServerError || taken > 64*size+4<<20 {
				t.Errorf("%s with %q: status %d, and %d bytes take %d", row.path, name, status, len(body), taken)
			}
		}
	}
}

func TestEventsAreChargedToTheirCaller(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{Memory: 4 << 20})
	blank := packed(strings.NewReader(strings.Repeat("\n", 2<<20)))
	if a, said := r.do(t, http.MethodPost, "/events/main/app", strings.NewReader(blank)); a.StatusCode != http.StatusRequestEntityTooLarge {
		t.Errorf("a body that can never fit gets %d %s", a.StatusCode, said)
	}
	var hourly strings.Builder
	for hour := range 600 {
		fmt.Fprintf(&hourly, `{"ts":%d}`+"\n", 1_000_000_000+3600*hour)
	}
	r.do(t, http.MethodPost, "/events/main/app", nil)
	before := r.vault.View().Seq()
	for _, expected := range []string{`"replayed":false`, `"replayed":true`} {
		if _, said := r.do(t, http.MethodPost, "/events/main/app", strings.NewReader(hourly.String()), "Idempotency-Key", "k"); !strings.Contains(said, expected) {
			t.Errorf("the answer is %s", said)
		}
	}
	if records := r.vault.View().Seq() - before; records < 4 || r.eventsOf(t, "app") != hourly.String() {
		t.Errorf("expected each event once, in two transactions with their commits; there are %d records", records)
	}
}

// leavingBody is the end of a request whose caller leaves after it.
type leavingBody struct{ leave func() }

func (l leavingBody) Read([]byte) (int, error) {
	l.leave()
	return 0, io.EOF
}

func TestEventsOfACallerThatLeftAreNotDecoded(t *testing.T) {
	const size = 16 << 20
	r, body := start(t, server.Options{}), packed(strings.NewReader(strings.Repeat("x\n", size/2)))
	ctx, leave := context.WithCancel(t.Context())
	defer leave()
	q := httptest.NewRequestWithContext(ctx, http.MethodPost, r.URL+"/events/main/app", io.MultiReader(strings.NewReader(body), leavingBody{leave}))
	q.Header.Set("Authorization", "Bearer "+token)
	taken := hostile.Allocated(func() { r.handler.ServeHTTP(httptest.NewRecorder(), q) })
	if ctx.Err() == nil || taken > size/2 {
		t.Errorf("the request takes %d bytes after %v", taken, ctx.Err())
	}
}
