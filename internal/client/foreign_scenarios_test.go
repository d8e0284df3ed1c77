package client_test

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"

	"graven/internal/client"
	"graven/internal/format/errvalue"
	"graven/internal/format/record"
	"graven/internal/tests/conformance"
)

func (l *language) runScenarios(t *testing.T) {
	t.Run("conditions", l.conditions)
	t.Run("lost answer", l.lostAnswer)
	t.Run("shared state", l.sharedState)
	t.Run("unusable state", l.unusableState)
	knowledgeScenarios(t, l.dial)
	if testing.Short() {
		return // the others start more processes and stores
	}
	t.Run("restart", l.restart)
	t.Run("rollback after a kill", l.rollbackAfterKill)
	t.Run("watch", func(t *testing.T) { watchScenarios(t, l.watch) })
	t.Run("new origin", func(t *testing.T) { newOriginScenario(t, l.dial) })
	t.Run("handovers", l.handovers)
	t.Run("stolen key", l.stolenKey)
	t.Run("cut transfers", l.cutTransfers)
}

func mustWrite(t *testing.T, c verifying, tx *client.Tx) {
	t.Helper()
	if _, err := c.Commit(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
}

func expectValue(t *testing.T, c verifying, key, want string) {
	t.Helper()
	if f, err := c.Get(t.Context(), []byte(key), record.Moment{}); err != nil || string(f.Content) != want {
		t.Errorf("key %q: got %+v, %v; expected %q", key, f, err, want)
	}
}

// refusal returns the error of a read that must not give any data.
func refusal(t *testing.T, c verifying) error {
	t.Helper()
	f, err := c.Get(t.Context(), []byte("a"), record.Moment{})
	if f != nil || err == nil || errors.Is(err, errvalue.ErrNotFound) {
		t.Errorf("got %+v, %v; expected a refusal", f, err)
	}
	return err
}

func (l *language) conditions(t *testing.T) {
	url, vkey := serve(t, filepath.Join(t.TempDir(), "store"))
	c := l.dial(t, url, vkey, "")
	// Each of these has its own escape in a record's line, or makes the key binary.
	for _, key := range []string{"a", "\"\\\n\x00\x7f<&>\u2028😀", "\ufeff../%2F?#", "\xff\xfe"} {
		putIf := func(value string, cond record.Cond) *client.Tx {
			return (&client.Tx{}).Put([]byte(key), client.Bytes([]byte(value)), client.PutOptions{If: &cond})
		}
		mustWrite(t, c, putIf("1", record.Cond{Kind: record.Absent}))
		for _, cond := range []record.Cond{{Kind: record.Absent}, {Kind: record.AtSeq}, {Kind: record.HasValue, Value: record.IDOf(nil)}} {
			if _, err := c.Commit(t.Context(), putIf("no", cond)); connect.CodeOf(err) != connect.CodeFailedPrecondition {
				t.Errorf("key %q, condition %+v: got %v, expected a conflict", key, cond, err)
			}
		}
		mustWrite(t, c, putIf("", record.Cond{Kind: record.HasValue, Value: record.IDOf([]byte("1"))}))
		expectValue(t, c, key, "")
		mustWrite(t, c, (&client.Tx{}).Delete([]byte(key), client.DeleteOptions{If: &record.Cond{Kind: record.Present}}))
		if _, err := c.Get(t.Context(), []byte(key), record.Moment{}); !errors.Is(err, errvalue.ErrNotFound) {
			t.Errorf("the deleted key %q: %v", key, err)
		}
		if versions, err := c.History(t.Context(), []byte(key), record.Moment{}); err != nil || len(versions) != 3 || versions[0].Live {
			t.Errorf("the history of %q: %+v, %v", key, versions, err)
		}
	}
}

// lostAnswer loses the answer to a commit that has succeeded, in three ways in a row.
func (l *language) lostAnswer(t *testing.T) {
	address, vkey := serve(t, filepath.Join(t.TempDir(), "store"))
	to, err := url.Parse(address)
	if err != nil {
		t.Fatal(err)
	}
	var commits atomic.Int32
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		proxy := httputil.NewSingleHostReverseProxy(to)
		if !strings.HasSuffix(r.URL.Path, "/Commit") || commits.Add(1)%2 == 0 {
			proxy.ServeHTTP(w, r)
			return
		}
		answer := httptest.NewRecorder()
		r.Header.Del("Accept-Encoding")
		proxy.ServeHTTP(answer, r)
		switch commits.Load() {
		case 1:
			http.Error(w, "the upstream timed out", http.StatusGatewayTimeout)
			return
		case 3:
			w.Header().Set("Content-Type", answer.Header().Get("Content-Type"))
			w.Header().Set("Content-Length", fmt.Sprint(answer.Body.Len()))
			_, _ = w.Write(answer.Body.Bytes()[:answer.Body.Len()/2])
			_ = http.NewResponseController(w).Flush()
		}
		panic(http.ErrAbortHandler)
	}))
	defer front.Close()
	c := l.dial(t, front.URL, vkey, "").(*foreign)
	for _, loss := range []string{"a gateway's timeout", "half an answer", "a closed connection"} {
		var receipt client.Receipt
		// The request has no id, so the client must choose one and keep it.
		err := c.ask(conformance.Request{Op: "commit", Ops: []conformance.Op{{Op: "put", Key: []byte(loss), Value: []byte("1")}}}, &receipt)
		if err != nil || !receipt.Replayed {
			t.Errorf("%s: got %+v, %v; expected the first receipt again", loss, receipt, err)
		}
		if f, err := dial(t, address, vkey, "").Get(t.Context(), []byte(loss), record.Moment{}); err != nil || f.N != 1 || f.Seq != receipt.Seq {
			t.Errorf("%s: the write did not happen exactly once, in record %d: %+v, %v", loss, receipt.Seq, f, err)
		}
	}
}

// sharedState has a Go client and a foreign one use one state file.
func (l *language) sharedState(t *testing.T) {
	s := &scene{t: t}
	s.url, s.vkey = serve(t, filepath.Join(t.TempDir(), "store"))
	state := filepath.Join(t.TempDir(), "checkpoint")
	other := dial(t, s.url, s.vkey, state)
	mustCommit(t, other, put("a", "0"))
	c := l.dial(t, s.url, s.vkey, state)
	for i := range 3 {
		mustCommit(t, other, put("a", fmt.Sprint(i)))
		expectValue(t, c, "a", fmt.Sprint(i))
		mustWrite(t, c, put("b", "1"))
		known, _ := c.Checkpoint()
		if kept, _ := dial(t, s.url, s.vkey, state).Checkpoint(); kept != known || known.Size == 0 {
			t.Errorf("the file has %v, but the client knows %v", kept, known)
		}
	}
}

// unusableState checks that a client never continues without the checkpoint that it should have.
func (l *language) unusableState(t *testing.T) {
	url, vkey := serve(t, filepath.Join(t.TempDir(), "store"))
	mustCommit(t, dial(t, url, vkey, ""), put("a", "1"))
	otherURL, otherKey := serve(t, filepath.Join(t.TempDir(), "other"))
	otherLog := mustCommit(t, dial(t, otherURL, otherKey, ""), put("a", "1")).Note
	for what, content := range map[string][]byte{"rubbish": []byte("rubbish"), "nothing": nil, "another log's checkpoint": otherLog} {
		state := filepath.Join(t.TempDir(), "checkpoint")
		if err := os.WriteFile(state, content, 0o600); err != nil {
			t.Fatal(err)
		}
		if c, err := l.open(t, url, vkey, state); err == nil && refusal(t, c) == nil {
			t.Errorf("a state file with %s was accepted", what)
		}
		if kept, err := os.ReadFile(state); err != nil || !bytes.Equal(kept, content) {
			t.Errorf("a state file with %s was replaced: %q, %v", what, kept, err)
		}
	}

	folder := t.TempDir()
	c := l.dial(t, url, vkey, filepath.Join(folder, "checkpoint"))
	mustWrite(t, c, put("a", "2"))
	// A file in the place of the folder stops root too.
	if err := errors.Join(os.Rename(folder, folder+".away"), os.WriteFile(folder, nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	tx := put("a", "3")
	if r, err := c.Commit(t.Context(), tx); r != nil || err == nil || errors.Is(err, client.ErrLie) {
		t.Errorf("with a checkpoint that cannot be saved: %+v, %v", r, err)
	}
	if err := errors.Join(os.Remove(folder), os.Rename(folder+".away", folder)); err != nil {
		t.Fatal(err)
	}
	mustWrite(t, c, tx) // the client may have failed before it sent the first request, or after
	if f, err := c.Get(t.Context(), []byte("a"), record.Moment{}); err != nil || string(f.Content) != "3" || f.N != 3 {
		t.Errorf("the write did not happen exactly once: %+v, %v", f, err)
	}
}

// restart kills the client's process, and then shows the next one a shorter history and a fork.
func (l *language) restart(t *testing.T) {
	one, two := filepath.Join(t.TempDir(), "one"), filepath.Join(t.TempDir(), "two")
	makeTwins(t, one, two)
	url, vkey := serve(t, one)
	twin, _ := serve(t, two)
	state := filepath.Join(t.TempDir(), "checkpoint")
	c := l.dial(t, url, vkey, state)
	mustWrite(t, c, put("a", "1"))
	mustWrite(t, c, put("a", "2"))
	known, _ := c.Checkpoint()
	l.kill()

	for _, history := range []string{"shorter", "equally long", "longer"} {
		mustCommit(t, dial(t, twin, vkey, ""), put("a", "forged"))
		err := refusal(t, l.dial(t, twin, vkey, state))
		var fork *client.ForkError
		switch {
		case history == "shorter": // the server may itself refuse a client that knows more
		case errors.As(err, &fork):
			checkEvidence(t, vkey, state, fork)
		default:
			t.Errorf("another history that is %s: got %v, expected a fork", history, err)
		}
	}
	c = l.dial(t, url, vkey, state)
	if now, _ := c.Checkpoint(); now != known {
		t.Errorf("after a restart the client knows %v, expected %v", now, known)
	}
	expectValue(t, c, "a", "2")
}

// rollbackAfterKill kills a client with the default state as soon as a call has returned. The next one is shown the
// store as it was one commit before.
func (l *language) rollbackAfterKill(t *testing.T) {
	for _, last := range []string{"put", "get"} {
		one, two := filepath.Join(t.TempDir(), "one"), filepath.Join(t.TempDir(), "two")
		makeTwins(t, one, two)
		url, vkey := serve(t, one)
		older, _ := serve(t, two)
		c := l.dial(t, older, vkey, "default")
		if err := c.Update(t.Context()); err != nil { // the older copy is accepted until then
			t.Fatal(err)
		}
		if c = l.dial(t, url, vkey, "default"); last == "put" {
			mustWrite(t, c, put("a", "1"))
		} else {
			mustCommit(t, dial(t, url, vkey, ""), put("a", "1"))
			expectValue(t, c, "a", "1")
		}
		l.kill()
		if err := refusal(t, l.dial(t, older, vkey, "default")); !errors.Is(err, client.ErrLie) {
			t.Errorf("killed after a %s: got %v, expected a lie", last, err)
		}
		expectValue(t, l.dial(t, url, vkey, "default"), "a", "1")
	}
}

// handovers changes the log's key once, and then twice between two requests.
func (l *language) handovers(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "store")
	create(t, dir)
	v, url := hosted(t, dir)
	first, state := v.VKeys()[0], filepath.Join(t.TempDir(), "checkpoint")
	c := l.dial(t, url, first, state)
	mustWrite(t, c, put("a", "0"))
	for _, rotations := range []int{1, 2} {
		for range rotations {
			if _, err := v.Rotate(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		mustWrite(t, c, put("a", fmt.Sprint(rotations)))
		if c.VKey() != v.VKeys()[0] {
			t.Errorf("the client trusts %s, but the log has %s", c.VKey(), v.VKeys()[0])
		}
	}
	l.kill()
	for what, next := range map[string]verifying{
		"after a restart":            l.dial(t, url, first, state),
		"that is given the new key":  l.dial(t, url, v.VKeys()[0], state),
		"in Go, with the same files": dial(t, url, first, state),
		"without a state":            l.dial(t, url, first, ""),
	} {
		expectValue(t, next, "a", "2")
		if next.VKey() != v.VKeys()[0] {
			t.Errorf("a client %s trusts %s, but the log has %s", what, next.VKey(), v.VKeys()[0])
		}
	}
}

// stolenKey has a thief continue a copy of the store with the key from before a handover.
func (l *language) stolenKey(t *testing.T) {
	dir, stolen := filepath.Join(t.TempDir(), "store"), filepath.Join(t.TempDir(), "stolen")
	makeTwins(t, dir, stolen)
	v, url := hosted(t, dir)
	copied, thief := hosted(t, stolen)
	first := v.VKeys()[0]
	for range 10 { // so that the thief's history is the longer one
		mustCommit(t, dial(t, thief, first, ""), put("a", "forged"))
	}
	before, after := filepath.Join(t.TempDir(), "before"), filepath.Join(t.TempDir(), "after")
	mustWrite(t, l.dial(t, url, first, before), put("a", "1"))
	if _, err := v.Rotate(t.Context()); err != nil {
		t.Fatal(err)
	}
	mustWrite(t, l.dial(t, url, first, after), put("a", "2"))
	expectLie := func(what, vkey, state string) {
		c := l.dial(t, thief, vkey, state)
		for range 2 {
			if err := refusal(t, c); !errors.Is(err, client.ErrLie) {
				t.Errorf("%s: %v", what, err)
			}
		}
	}
	expectLie("the old key after a handover", first, after)
	expectLie("the old key for a client that was given the new one", v.VKeys()[0], "")

	if _, err := copied.Rotate(t.Context()); err != nil {
		t.Fatal(err)
	}
	expectLie("the thief's handover after the real one", first, after)
	expectLie("the thief's handover before the real one", first, before)
	for _, state := range []string{before, after} {
		expectValue(t, l.dial(t, url, first, state), "a", "2")
	}
}

// cutTransfers breaks the connection again and again during an upload and a download.
func (l *language) cutTransfers(t *testing.T) {
	url, vkey := serve(t, filepath.Join(t.TempDir(), "store"))
	front := cutting(t, url, 700_001, nil, nil)
	c := l.dial(t, front, vkey, "")
	want := randomBytes(3_200_000)
	mustWrite(t, c, (&client.Tx{}).Put([]byte("large"), client.Bytes(want), client.PutOptions{}))
	got, err := value(t.Context(), c)
	if err != nil || got != string(want) {
		t.Errorf("read %d bytes that differ from the %d written: %v", len(got), len(want), err)
	}
}
