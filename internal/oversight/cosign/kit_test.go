package cosign_test

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/local"
	"graven/internal/oversight/cosign"
	"graven/internal/oversight/witness"
	"graven/internal/server"
	"graven/internal/storage/fsx"
)

const (
	token = "a-token-of-the-tests"
	long  = 60_000 // milliseconds that no test waits
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// served is a server over a store.
type served struct {
	t        *testing.T
	dir, url string
	vault    *vault.Vault
	handler  *server.Server
	client   *client.Client
	stop     func()
}

// serve serves the store in a folder; empty: a new one. Without options it asks no witnesses.
func serve(t *testing.T, dir string, o *cosign.Options) *served {
	var store *store.Store
	if dir == "" {
		dir = t.TempDir()
		store = must(local.Create(t.Context(), dir, base.CreateOptions{}, base.Options{}))
	} else {
		store = must(local.Open(t.Context(), dir, base.Options{}))
	}
	options := server.Options{Token: token}
	if o != nil {
		options.Cosigning = cosign.New(*o)
	}
	s := &served{t: t, dir: dir, handler: must(server.New(store, options)), vault: must(store.Vault(t.Context(), "main"))}
	h := httptest.NewServer(s.handler)
	s.url, s.client = h.URL, must(client.New(client.Options{URL: h.URL, Vault: "main", State: client.NoState, VKey: s.vault.VKeys()[0], Token: token}))
	s.stop = sync.OnceFunc(func() {
		h.Close()
		s.handler.Close()
		if o != nil {
			options.Cosigning.Close()
		}
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	})
	return s
}

// wants sends a request, and returns the body of an answer with that status.
func (s *served) wants(status int, method, path, body string) string {
	s.t.Helper()
	r := must(http.NewRequest(method, s.url+path, strings.NewReader(body)))
	r.Header.Set("Authorization", "Bearer "+token)
	if strings.HasPrefix(path, "/values/") {
		r.Header.Set("Idempotency-Key", path)
	}
	a := must(http.DefaultClient.Do(r))
	defer a.Body.Close()
	text := string(must(io.ReadAll(a.Body)))
	if a.StatusCode != status {
		s.t.Fatalf("%s %s: %s, wanted %d: %s", method, path, a.Status, status, text)
	}
	return text
}

func (s *served) put(key string) {
	s.t.Helper()
	s.wants(200, "PUT", "/values/main/"+key, "v")
}

// set puts a policy into force, and returns it as a reader has it.
func (s *served) set(lines string, wait uint64, mirrors ...string) *proof.Policy {
	s.t.Helper()
	text := "# of a test\nlog " + s.vault.VKeys()[0] + "\n" + lines + "\n"
	s.wants(200, "PUT", "/witnesses/main", string(must(json.Marshal(cosign.Change{Policy: text, WaitMillis: wait, Mirrors: mirrors}))))
	return must(proof.ParsePolicy([]byte(text)))
}

// until waits for a status.
func (s *served) until(what string, holds func(cosign.Status) bool) cosign.Status {
	s.t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(5 * time.Millisecond) {
		var st cosign.Status
		if must(0, json.Unmarshal([]byte(s.wants(200, "GET", "/witnesses/main", "")), &st)); holds(st) {
			return st
		}
		if time.Now().After(end) {
			s.t.Fatalf("%s: never; %+v", what, st)
		}
	}
}

func caughtUp(st cosign.Status) bool { return st.Witnessed == st.Size }

// shows wants readers of the log to get all of it, with a policy's quorum.
func (s *served) shows(p *proof.Policy) {
	s.t.Helper()
	head, err := proof.NewPolicyVerifier(p).OpenCheckpoint([]byte(s.wants(200, "GET", "/log/main/checkpoint", "")))
	if size := s.vault.View().Size(); err != nil || head.Size != size {
		s.t.Fatalf("served is size %d of %d, %v", head.Size, size, err)
	}
}

// witnessedAt returns the time that a gate finds in a new proof.
func (s *served) witnessedAt(p *proof.Policy) time.Time {
	s.t.Helper()
	c := must(client.New(client.Options{URL: s.url, State: client.NoState, Vault: "main", Token: token, VKey: s.vault.VKeys()[0]}))
	file := must(c.Prove(s.t.Context(), "k", client.ProveOptions{Cosigned: true})).File
	return must(must(proof.NewPolicyVerifier(p).Verify(file)).CheckAge(time.Now(), time.Hour)).Time
}

func has(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("wanted %q in %.2000s", part, text)
		}
	}
}

// other is a cosigner on loopback, in whose place something else can answer.
type other struct {
	url, line string // line: of a policy
	vkeys     []string
	honest    http.Handler
	instead   atomic.Pointer[http.HandlerFunc]
	asked     atomic.Int64
}

func (s *served) logs() []proof.PolicyLog {
	return []proof.PolicyLog{{Key: must(proof.ParseVKey(s.vault.VKeys()[0]))}}
}

// inMemory is where cosigners run, so that no disk decides whether they answer in time.
func inMemory() base.Host {
	return base.Host{Disk: fsx.NewMem(), Now: time.Now, Rand: rand.Reader}
}

// witness starts one that knows the log by its present key.
func (s *served) witness(name string) *other {
	w := must(witness.Open(inMemory(), witness.Options{Logs: s.logs(), Name: "witness.example/" + name}))
	s.t.Cleanup(func() { _ = w.Close() })
	return s.listen(name, w.VKeys(), w.Handler())
}

func (s *served) listen(name string, vkeys []string, honest http.Handler) *other {
	o := &other{vkeys: vkeys, honest: honest}
	o.does(honest.ServeHTTP)
	h := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		o.asked.Add(1)
		(*o.instead.Load())(w, r)
	}))
	s.t.Cleanup(h.Close)
	o.url, o.line = h.URL, fmt.Sprintf("witness %s %s %s\n", name, vkeys[0], h.URL)
	return o
}

func (o *other) does(h http.HandlerFunc) { o.instead.Store(&h) }

// lags makes it an honest one that is far away.
func (o *other) lags(d time.Duration) {
	o.does(func(w http.ResponseWriter, r *http.Request) {
		time.Sleep(d)
		o.honest.ServeHTTP(w, r)
	})
}

func hangs(_ http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	<-r.Context().Done()
}

func dies(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
