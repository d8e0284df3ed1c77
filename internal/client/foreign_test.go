package client_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"graven/internal/client"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/testkit/tally"
	"graven/internal/tests/conformance"
	"graven/internal/wire/ledgerpb"
)

// TestForeignClients takes the Python and TypeScript clients through the scenarios, and tells them every
// lie of TestLies. Under -short it runs only the quick scenarios in Python; make test-clients runs all.
func TestForeignClients(t *testing.T) {
	tally.FromCI(t)
	t.Run("python", func(t *testing.T) {
		t.Parallel()
		l := language{interpreter: conformance.Python(t), script: "../../clients/python/tests/driver.py", variable: "PYTHONDONTWRITEBYTECODE=1"}
		l.test(t)
	})
	if testing.Short() {
		return // compiling TypeScript takes seconds
	}
	t.Run("typescript", func(t *testing.T) {
		t.Parallel()
		compiled := conformance.Unpack(t, conformance.Pack(t, "../.."))
		l := language{interpreter: conformance.Node(t), script: "../../clients/typescript/test/driver.js", variable: compiled}
		l.test(t)
	})
}

func (l *language) test(t *testing.T) {
	l.stateHome = t.TempDir()
	t.Cleanup(l.kill)
	l.runScenarios(t)
	if testing.Short() {
		return
	}
	t.Run("lies", func(t *testing.T) {
		s := newScene(t)
		t.Run("same answers as Go", func(t *testing.T) { s.compareAnswers(t, l.dial) })
		s.tell(t, slices.Concat(s.lies(), s.findLies()), l.dial)
	})
}

// compareAnswers checks the honest answers themselves. A lie's test only compares a client with itself.
func (s *scene) compareAnswers(t *testing.T, dial dialer) {
	c := dial(t, s.url, s.vkey, "")
	first, err := s.honest.Record(t.Context(), 2)
	if err != nil {
		t.Fatal(err)
	}
	for what, ask := range map[string]question{
		"a key":                      get("a", record.Moment{}),
		"a key after a record":       get("a", record.Moment{At: 4}),
		"a key at a time":            get("a", record.Moment{Time: first.Record.Time}),
		"an absent key":              absent,
		"a stream":                   value,
		"two pages":                  list(record.RangeSubject{Prefix: []byte("wide")}),
		"a list backwards":           list(record.RangeSubject{Prefix: []byte("wide1100/"), Reverse: true, Limit: 1050}),
		"a list between two commits": list(record.RangeSubject{At: s.wide}),
		"a list at a time":           list(record.RangeSubject{Time: first.Record.Time}),
		"the ops of a wide record":   s.ops(nil),
		"the log":                    follow,
		"a history": func(ctx context.Context, c verifying) (text string, err error) {
			versions, err := c.History(ctx, []byte("a"), record.Moment{})
			for _, v := range versions {
				text += fmt.Sprintln(v.Seq, v.N, v.Live, v.Value)
			}
			return text, err
		},
	} {
		want, err := ask(t.Context(), s.honest)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := ask(t.Context(), c); err != nil || got != want {
			t.Errorf("%s: got %.200q, %v; the Go client has %.200q", what, got, err, want)
		}
	}
}

// checkKept checks the state file after a lie: it has not gone back, and its checkpoint is one of
// the real history. If the log has signed the lie, the client may have kept that instead.
func (s *scene) checkKept(t *testing.T, state string, before proof.Checkpoint, signed bool) {
	t.Helper()
	note, err := os.ReadFile(state)
	if err != nil {
		t.Fatal(err)
	}
	kept := checkpointOf(t, note)
	if kept.Size < before.Size {
		t.Errorf("the saved checkpoint went back from size %d to %d", before.Size, kept.Size)
	}
	if signed || kept == before {
		return
	}
	if err := s.honest.Accept(t.Context(), note); err != nil {
		t.Errorf("the saved checkpoint is not one of the real history: %v", err)
	}
}

// inCodecOf converts an answer that was written for protobuf to JSON, if the request uses JSON.
func inCodecOf(r *http.Request, kind, text string) (string, string) {
	if kind != "application/proto" || !strings.HasPrefix(r.Header.Get("Content-Type"), "application/json") {
		return kind, text
	}
	if text == "" {
		text = "{}"
	}
	return "application/json", text
}

// showSigned returns a client for which the log has signed tx in place of the record r. The Go
// client is simply handed tx. The others fetch the record themselves, so the server must prove it,
// and to a new client: one that knows the real history would stop at the fork.
func (s *scene) showSigned(c verifying, r *proof.RecordProven, tx *record.Tx) verifying {
	f, ok := c.(*foreign)
	if !ok {
		return c
	}
	forged := r.Record
	forged.Body = tx
	line, err := forged.Append(nil)
	if err != nil {
		f.t.Fatal(err)
	}
	signed := &ledgerpb.CommitResponse{Proof: s.file(fmt.Sprint("record:", r.Seq))}
	s.sign(&ledgerpb.CommitRequest{KnownSize: 1}, signed, func(string) string { return string(line) })
	lie := *s.now.Load()
	lie.after = on(func(_ *ledgerpb.ProveRequest, a *ledgerpb.ProveResponse) { a.Proof, a.Consistency = signed.Proof, "" })
	s.now.Store(&lie)
	fresh := f.dial(f.t, f.url, s.vkey, "")
	if _, err := fresh.Prove(f.t.Context(), fmt.Sprint("record:", r.Seq), client.ProveOptions{}); err != nil {
		f.t.Errorf("the forged record was refused before its ops were read: %v", err)
	}
	return fresh
}

func (l liar) Find(ctx context.Context, q *connect.Request[ledgerpb.FindRequest], to *connect.ServerStream[ledgerpb.FindResponse]) error {
	r := connect.NewRequest(q.Msg)
	r.Header().Set("Authorization", "Bearer "+token)
	from, err := l.real.Find(ctx, r)
	if err != nil {
		return err
	}
	defer from.Close()
	for from.Receive() {
		if lie := l.now.Load(); lie != nil && lie.after != nil {
			lie.after(q.Msg, from.Msg())
		}
		if err := to.Send(from.Msg()); err != nil {
			return err
		}
	}
	return from.Err()
}

// findLies are for the foreign clients alone, which prove single ops. Package client reads whole records; see TestLiesAboutFind.
func (s *scene) findLies() []lie {
	find := func(_ context.Context, c verifying) (text string, err error) {
		var hits []entry
		err = c.(*foreign).ask(conformance.Request{Op: "find", ID: record.IDOf([]byte("2")).String()}, &hits)
		for _, hit := range hits {
			text += fmt.Sprintln(hit.Seq, hit.Op, string(hit.Key))
		}
		return text, err
	}
	hit := func(change func(m *ledgerpb.FindResponse)) func(q, a any) {
		return on(func(_ *ledgerpb.FindRequest, m *ledgerpb.FindResponse) { change(m) })
	}
	return []lie{
		{what: "a hit in a record that wrote another value", ask: find, after: hit(func(m *ledgerpb.FindResponse) { m.Seq, m.Op, m.Key, m.Key64 = 2, 0, "a", nil })},
		{what: "a hit in another op of the record", ask: find, after: hit(func(m *ledgerpb.FindResponse) { m.Op, m.Key, m.Key64 = 2, "c/3", nil })},
		{what: "a hit in an op that does not exist", ask: find, other: true, after: hit(func(m *ledgerpb.FindResponse) { m.Op = 9 })},
		{what: "a hit in a record that does not exist", ask: find, other: true, after: hit(func(m *ledgerpb.FindResponse) { m.Seq = 1 << 40 })},
		{what: "a hit with the proof of another record", ask: find, after: s.instead("record:2")},
	}
}
