package audit_test

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/client/audit"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/local"
	"graven/internal/server"
)

const token = "a-token-of-the-tests"

var depths = []audit.Depth{audit.Probe, audit.Transitions, audit.Replay}

// must is for what sets a test up.
func must[T any](v T, err error) T {
	do(err)
	return v
}

func do(err error) {
	if err != nil {
		panic(err)
	}
}

// site is an address at which whoever answers may change.
type site struct {
	url     string
	handler atomic.Pointer[http.Handler]
}

func newSite(t *testing.T, h http.Handler) *site {
	s := &site{}
	s.show(h)
	web := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { (*s.handler.Load()).ServeHTTP(w, r) }))
	t.Cleanup(web.Close)
	s.url = web.URL
	return s
}

func (s *site) show(h http.Handler) { s.handler.Store(&h) }

// options are for an audit of its vault main.
func (s *site) options(t *testing.T, vkey string, depth audit.Depth) audit.Options {
	return audit.Options{Dir: t.TempDir(), URLs: []string{s.url + "/log/main"}, Logs: logs(vkey), Token: token, Depth: depth, Patience: time.Millisecond}
}

func logs(vkey string) []proof.PolicyLog {
	return []proof.PolicyLog{{Key: must(proof.ParseVKey(vkey))}}
}

// except has another handler answer where a path has some text.
func except(h http.Handler, text string, other http.HandlerFunc) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, text) {
			other(w, r)
			return
		}
		h.ServeHTTP(w, r)
	})
}

func status(code int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }
}

// editing changes the bodies of such answers in place.
func editing(h http.Handler, text string, edit func([]byte)) http.Handler {
	return except(h, text, func(w http.ResponseWriter, r *http.Request) {
		r.Header.Del("Accept-Encoding")
		a := httptest.NewRecorder()
		h.ServeHTTP(a, r)
		edit(a.Body.Bytes())
		maps.Copy(w.Header(), a.Header())
		w.WriteHeader(a.Code)
		_, _ = w.Write(a.Body.Bytes())
	})
}

// ledger is a real store with a real server.
type ledger struct {
	http.Handler
	t     *testing.T
	dir   string
	store *store.Store
	vault *vault.Vault
	vkey  string // the first
}

func newLedger(t *testing.T) *ledger {
	l := &ledger{t: t, dir: t.TempDir()}
	l.serve(must(local.Create(t.Context(), l.dir, base.CreateOptions{}, base.Options{})))
	l.vkey = l.vault.VKeys()[0]
	return l
}

func (l *ledger) serve(store *store.Store) {
	l.t.Cleanup(func() { _ = store.Close() }) // it may be closed
	l.store, l.vault = store, must(store.Vault(l.t.Context(), "main"))
	l.Handler = must(server.New(store, server.Options{Token: token}))
}

// twin is a copy with the same keys.
func (l *ledger) twin() *ledger {
	twin := &ledger{t: l.t, dir: l.t.TempDir(), vkey: l.vkey}
	do(l.store.Close())
	do(os.CopyFS(twin.dir, os.DirFS(l.dir)))
	for _, key := range must(filepath.Glob(filepath.Join(twin.dir, "vaults/main/meta/keys/priv/*"))) {
		do(os.Chmod(key, 0o600))
	}
	for _, each := range []*ledger{l, twin} {
		each.serve(must(local.Open(l.t.Context(), each.dir, base.Options{})))
	}
	return twin
}

// put writes keys in one transaction, each with a value that tells of it.
func (l *ledger) put(keys ...string) (seq uint64) {
	tx := &vault.Tx{Actor: "alice"}
	for _, key := range keys {
		tx.Put([]byte(key), vault.Bytes([]byte("the value of "+key)), vault.PutOptions{})
	}
	return must(l.vault.Commit(l.t.Context(), tx)).Seq
}

func numbered(prefix string, n int) (keys []string) {
	for i := range n {
		keys = append(keys, fmt.Sprint(prefix, i))
	}
	return keys
}

// once is the life of an auditor that makes one round. It returns the last report.
func once(t *testing.T, o audit.Options) (last audit.Report, err error) {
	o.Report = func(r audit.Report) { last = r }
	a, err := audit.Open(o)
	if err != nil {
		return last, err
	}
	defer a.Close()
	err = a.Once(t.Context())
	return last, err
}

func passes(t *testing.T, o audit.Options) audit.Report {
	t.Helper()
	r, err := once(t, o)
	if err != nil {
		t.Fatalf("%s: %v", o.Depth, err)
	}
	return r
}

// stops wants a round unfinished, and nobody accused.
func stops(t *testing.T, o audit.Options, why error) audit.Report {
	t.Helper()
	r, err := once(t, o)
	if !errors.Is(err, why) || len(kept(o, "finding")) > 0 {
		t.Fatalf("%v, wanted %v", err, why)
	}
	return r
}

// kept lists files in the folders of the logs.
func kept(o audit.Options, pattern string) []string {
	return must(filepath.Glob(filepath.Join(o.Dir, "logs", "*", pattern)))
}

// finds wants a finding, and judges its folder as a stranger would.
func finds(t *testing.T, o audit.Options, kind audit.Kind, words string) *audit.Finding {
	t.Helper()
	var f *audit.Finding
	if _, err := once(t, o); !errors.As(err, &f) || f.Kind != kind || !strings.Contains(f.What, words) {
		t.Fatalf("%s: %v, wanted %s with %q", o.Depth, err, kind, words)
	}
	file := func(name string) []byte {
		b, _ := os.ReadFile(filepath.Join(f.Dir, name))
		return b
	}
	if report := string(file("report.txt")); strings.Contains(report, "This is evidence") != kind.Evidence() {
		t.Errorf("the report: %s", report)
	}
	v := must(proof.NewVerifier(strings.TrimSpace(string(file("log.vkey")))))
	if h := file("handover"); h != nil {
		v = must(v.Follow(h))
	}
	known := must(v.OpenKept(file("known")))
	switch r, err := v.Verify(file("proof")); {
	case kind == audit.Broken:
		if !errors.Is(err, proof.ErrDamaged) || !strings.Contains(err.Error(), words) {
			t.Errorf("a verifier says: %v", err)
		}
	case kind == audit.Fork:
		if err != nil || !errors.Is(r.CheckOld(known), proof.ErrProof) {
			t.Errorf("a verifier sees no fork: %v", err)
		}
	case file("proof") != nil && err != nil:
		t.Errorf("the proof of the record: %v", err)
	}
	return f
}
