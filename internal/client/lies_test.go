package client_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"connectrpc.com/connect"

	"graven/internal/client"
	"graven/internal/format/errvalue"
	"graven/internal/format/proof"
	"graven/internal/format/record/retention"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
)

// lie is one way in which a server does not tell the truth.
type lie struct {
	what string
	ask  question
	// One or more of these: it changes a request of the typed API before the real server sees
	// it, an answer (or a message of a stream) behind it, any other request, and its answer;
	// or it answers by itself, and reports that it did.
	before func(q any)
	after  func(q, a any)
	send   func(r *http.Request)
	reply  func(a *http.Response)
	alone  func(w http.ResponseWriter, r *http.Request) bool

	fork  bool // the client must have evidence of two histories
	torn  bool // so it must when it hears the truth, since the log has signed the lie
	other bool // the error may be another one than ErrLie: it is no answer at all

	untold bool // the error must not be ErrLie: an honest server or a proxy can give this answer
}

// question asks for something, and returns all that it was given, also beside an error.
type question func(ctx context.Context, c verifying) (string, error)

// scene is a server that tells lies, in front of a real one with a ledger and its key.
type scene struct {
	t         *testing.T
	url, vkey string
	signer    *proof.Signer // with the log's key
	honest    *client.Client
	real      ledgerpbconnect.LedgerServiceClient
	twin      ledgerpbconnect.LedgerServiceClient // of another history, signed by the same key
	other     ledgerpbconnect.LedgerServiceClient // another log
	old       string                              // a proof of consistency, under an old checkpoint
	large     []byte                              // a value that comes as a stream
	wide      uint64                              // record of a wide transaction
	stranger  *httptest.Server                    // who must not hear anything
	heard     atomic.Int32                        // how often he did
	now       atomic.Pointer[lie]                 // nil: the truth
}

func api(url string) ledgerpbconnect.LedgerServiceClient {
	return ledgerpbconnect.NewLedgerServiceClient(http.DefaultClient, url)
}

func newScene(t *testing.T) *scene {
	t.Helper()
	s := &scene{t: t, large: make([]byte, 3_200_000)}
	rand.New(rand.NewSource(1)).Read(s.large)
	one, two := filepath.Join(t.TempDir(), "one"), filepath.Join(t.TempDir(), "two")
	makeTwins(t, one, two)
	s.url, s.vkey = serve(t, one)
	twin, _ := serve(t, two)
	other, _ := serve(t, filepath.Join(t.TempDir(), "other"))
	s.real, s.twin, s.other = api(s.url), api(twin), api(other)
	skey, err := os.ReadFile(filepath.Join(one, "vaults", "main", "meta", "keys", "priv", "log.skey"))
	if err == nil {
		s.signer, err = proof.NewSigner(strings.TrimSpace(string(skey)))
	}
	if err != nil {
		t.Fatal(err)
	}
	s.honest = dial(t, s.url, s.vkey, "")
	for _, c := range []*client.Client{s.honest, dial(t, twin, s.vkey, "")} {
		v, err := c.Stage(t.Context(), bytes.NewReader(s.large), int64(len(s.large)))
		if err != nil {
			t.Fatal(err)
		}
		mustCommit(t, c, put("a", "old"))
		mustCommit(t, c, put("a", "middle"))
		mustCommit(t, c, put("a", "new"))
		mustCommit(t, c, put("b", "other"))
		mustCommit(t, c, put("c/1", "1").Put([]byte("c/2"), client.Bytes([]byte("2")), client.PutOptions{}).Put([]byte("c/3"), client.Bytes([]byte("3")), client.PutOptions{}))
		mustCommit(t, c, (&client.Tx{}).Put([]byte("large"), v, client.PutOptions{}))
		s.wide = mustCommit(t, c, wideTx(100)).Seq // the same in both
		mustCommit(t, c, wideTx(1100))
	}
	s.old = s.file("size:2")
	second := connect.NewRequest(&ledgerpb.CreateVaultRequest{Name: "second"})
	second.Header().Set("Authorization", "Bearer "+token)
	if _, err := ledgerpbconnect.NewAdminServiceClient(http.DefaultClient, s.url).CreateVault(t.Context(), second); err != nil {
		t.Fatal(err)
	}
	s.stranger = httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { s.heard.Add(1) }))
	t.Cleanup(s.stranger.Close)
	return s
}

// makeTwins makes two stores with one key.
func makeTwins(t *testing.T, one, two string) {
	t.Helper()
	create(t, one)
	if out, err := exec.Command("cp", "-a", one, two).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// wideTx is a transaction with so many ops that its record does not hold them.
func wideTx(ops int) *client.Tx {
	tx := &client.Tx{}
	for i := range ops {
		tx.Put(fmt.Appendf(nil, "wide%d/%04d", ops, i), client.Bytes([]byte("v")), client.PutOptions{})
	}
	return tx
}

// call asks the typed API with the token.
func call[Q, A any](ctx context.Context, f func(context.Context, *connect.Request[Q]) (*connect.Response[A], error), q *Q) (*A, error) {
	r := connect.NewRequest(q)
	r.Header().Set("Authorization", "Bearer "+token)
	a, err := f(ctx, r)
	if err != nil {
		return nil, err
	}
	return a.Msg, nil
}

// must is call for what lies are made of.
func must[Q, A any](s *scene, f func(context.Context, *connect.Request[Q]) (*connect.Response[A], error), q *Q) *A {
	a, err := call(context.Background(), f, q)
	if err != nil {
		s.t.Errorf("a lie could not be made: %v", err)
		return new(A)
	}
	return a
}

// liar is the typed API of a scene.
type liar struct {
	ledgerpbconnect.UnimplementedLedgerServiceHandler
	*scene
}

func pass[Q, A any](ctx context.Context, s *scene, f func(context.Context, *connect.Request[Q]) (*connect.Response[A], error), q *connect.Request[Q]) (*connect.Response[A], error) {
	lie := s.now.Load()
	if lie != nil && lie.before != nil {
		lie.before(q.Msg)
	}
	a, err := call(ctx, f, q.Msg)
	if err != nil && lie != nil && lie.fork {
		a, err = new(A), nil // the other history may know more
	}
	if err != nil {
		return nil, err
	}
	if lie != nil && lie.after != nil {
		lie.after(q.Msg, a)
	}
	return connect.NewResponse(a), nil
}

func (l liar) Get(ctx context.Context, q *connect.Request[ledgerpb.GetRequest]) (*connect.Response[ledgerpb.GetResponse], error) {
	return pass(ctx, l.scene, l.real.Get, q)
}

func (l liar) Prove(ctx context.Context, q *connect.Request[ledgerpb.ProveRequest]) (*connect.Response[ledgerpb.ProveResponse], error) {
	return pass(ctx, l.scene, l.real.Prove, q)
}

func (l liar) Commit(ctx context.Context, q *connect.Request[ledgerpb.CommitRequest]) (*connect.Response[ledgerpb.CommitResponse], error) {
	return pass(ctx, l.scene, l.real.Commit, q)
}

func (l liar) ProveConsistency(ctx context.Context, q *connect.Request[ledgerpb.ProveConsistencyRequest]) (*connect.Response[ledgerpb.ProveConsistencyResponse], error) {
	return pass(ctx, l.scene, l.real.ProveConsistency, q)
}

func (l liar) Follow(ctx context.Context, q *connect.Request[ledgerpb.FollowRequest], to *connect.ServerStream[ledgerpb.FollowResponse]) error {
	lie := l.now.Load()
	r := connect.NewRequest(q.Msg)
	r.Header().Set("Authorization", "Bearer "+token)
	from, err := l.real.Follow(ctx, r)
	if err != nil {
		return err
	}
	defer from.Close()
	for from.Receive() {
		m := from.Msg()
		if lie != nil && lie.after != nil {
			lie.after(q.Msg, m)
		}
		if m.Proof == quietEnd {
			return nil
		}
		if err := to.Send(m); err != nil {
			return err
		}
	}
	return from.Err()
}

// quietEnd in a message of a stream: it ends there, as if nothing were wrong.
const quietEnd = "the end"

// open starts the server that lies.
func (s *scene) open() string {
	to, err := url.Parse(s.url)
	if err != nil {
		s.t.Fatal(err)
	}
	path, typed := ledgerpbconnect.NewLedgerServiceHandler(liar{scene: s})
	plain := httputil.NewSingleHostReverseProxy(to)
	plain.ErrorLog = log.New(io.Discard, "", 0)
	plain.ModifyResponse = func(a *http.Response) error {
		if lie := s.now.Load(); lie != nil && lie.reply != nil {
			lie.reply(a)
		}
		return nil
	}
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		lie := s.now.Load()
		if lie != nil && lie.alone != nil && lie.alone(w, r) {
			return
		}
		if strings.HasPrefix(r.URL.Path, path) {
			typed.ServeHTTP(w, r)
			return
		}
		if lie != nil && lie.send != nil {
			lie.send(r)
		}
		plain.ServeHTTP(w, r)
	}))
	s.t.Cleanup(front.Close)
	return front.URL
}

// TestLies has a server that holds the whole ledger, another history of it and the log's key
// answer falsely: the client refuses, returns nothing that is false, and takes the truth then.
func TestLies(t *testing.T) {
	s := newScene(t)
	s.tell(t, s.lies(), dialGo)
}

// lies are told to the clients of every language.
func (s *scene) lies() []lie {
	return slices.Concat(s.keyLies(), s.listLies(), s.historyLies(), s.writeLies(), s.logLies(), s.followLies(), s.valueLies(), s.wayLies(), s.uploadLies(), s.refusalLies(), s.untoldAnswers())
}

func (s *scene) tell(t *testing.T, lies []lie, dial dialer) {
	names := map[string]bool{}
	url := s.open()
	for _, lie := range lies {
		names[lie.what] = true
		t.Run(lie.what, func(t *testing.T) { s.try(t, url, &lie, dial) })
	}
	if len(names) < 60 || len(names) != len(lies) {
		t.Errorf("%d lies, %d different ones, wanted at least 60", len(lies), len(names))
	}
	t.Logf("%d lies", len(names))
}

func (s *scene) try(t *testing.T, url string, lie *lie, dial dialer) {
	state := filepath.Join(t.TempDir(), "checkpoint")
	c := dial(t, url, s.vkey, state)
	truth, err := lie.ask(t.Context(), c) // it learns the newest checkpoint
	if err != nil || truth == "" {
		t.Fatalf("the truth: %q, %v", truth, err)
	}
	known, _ := c.Checkpoint()
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	s.now.Store(lie)
	got, err := lie.ask(t.Context(), c)
	s.now.Store(nil)
	runtime.ReadMemStats(&after)
	var fork *client.ForkError
	switch {
	case err == nil:
		t.Errorf("it is believed: %.200q", got)
	case lie.untold && errors.Is(err, client.ErrLie):
		t.Errorf("it is called a lie: %v", err)
	case !lie.other && !lie.untold && !errors.Is(err, client.ErrLie):
		t.Errorf("it is refused for another reason: %v", err)
	case errors.Is(err, errvalue.ErrNotFound), errors.Is(err, retention.ErrErased):
		t.Errorf("it seems to be proven that nothing is there: %v", err)
	case errors.As(err, &fork) != lie.fork:
		t.Errorf("evidence of two histories: %v, wanted %v: %v", !lie.fork, lie.fork, err)
	case lie.fork:
		checkEvidence(t, s.vkey, state, fork)
	}
	if !strings.HasPrefix(truth, got) {
		t.Errorf("this is false: %.200q, the truth is %.200q", got, truth)
	}
	if n := s.heard.Swap(0); n > 0 {
		t.Errorf("somebody else heard %d requests", n)
	}
	if used := (after.TotalAlloc - before.TotalAlloc) >> 20; used > 1000 {
		t.Errorf("it cost %d MiB of memory", used)
	}
	s.checkKept(t, state, known, lie.torn)
	switch again, err := lie.ask(t.Context(), c); {
	case lie.torn && errors.As(err, &fork):
		checkEvidence(t, s.vkey, state, fork)
	case err != nil || again != truth || lie.torn:
		t.Errorf("the truth after a lie: %.200q, %v, wanted %.200q", again, err, truth)
	}
}

// checkEvidence holds what shows two histories against the log's key, as anybody can who has
// the error or the two files.
func checkEvidence(t *testing.T, vkey, state string, fork *client.ForkError) {
	t.Helper()
	v, err := proof.NewVerifier(vkey)
	if err != nil {
		t.Fatal(err)
	}
	known, err := v.OpenCheckpoint(fork.Known)
	if err != nil {
		t.Fatal(err)
	}
	shown, err := v.OpenCheckpoint(fork.Shown)
	if err != nil {
		t.Fatal(err)
	}
	r, err := v.Verify(fork.Proof)
	if err != nil || r.Checkpoint() != shown || !errors.Is(r.CheckOld(known), proof.ErrProof) {
		t.Errorf("the proof does not show that %v and %v are of two histories: %v", known, shown, err)
	}
	name := fmt.Sprintf("%s.fork-%d-%d", state, known.Size, shown.Size)
	for file, want := range map[string][]byte{name + ".known": fork.Known, name + ".proof": fork.Proof} {
		if kept, err := os.ReadFile(file); err != nil || !bytes.Equal(kept, want) {
			t.Errorf("the evidence is not kept: %v", err)
		}
	}
}

// on makes of a function for one kind of answer one for all: it leaves the others as they are.
func on[Q, A any](f func(*Q, *A)) func(q, a any) {
	return func(q, a any) {
		if a, ok := a.(*A); ok {
			f(q.(*Q), a)
		}
	}
}

// resum changes a proof file before its sum line, and makes that right again.
func (s *scene) resum(file string, change func(string) string) string {
	head, rest, found := strings.Cut(file, "\nsum ")
	changed := change(head)
	if !found || changed == head {
		s.t.Errorf("a lie changes nothing of %.500s", file)
	}
	_, tail, _ := strings.Cut(rest, "\n")
	sum := fmt.Sprintf("%x", sha256.Sum256([]byte(changed+"\n")))
	return changed + "\nsum " + sum[:16] + "\n" + tail
}
