package main

import (
	"encoding/json"
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/local"
	"graven/internal/server"
)

// fetchParty is a store with its own origin, key and token. It can be served on one address again and again.
type fetchParty struct {
	scratchStore
	name, key, token, tokenFile string

	listening *httptest.Server
	vault     *vault.Vault // while it is served
	stop      func()

	mu      sync.Mutex
	handler http.Handler
	// meddle sees each request first, and returns true if it has answered.
	meddle func(w http.ResponseWriter, r *http.Request, honest http.Handler) bool
	shown  map[string]bool // the credentials that requests had
}

func newFetchParties(t *testing.T) (a, b, c *fetchParty) {
	return newFetchParty(t, "a"), newFetchParty(t, "b"), newFetchParty(t, "c")
}

func newFetchParty(t *testing.T, name string) *fetchParty {
	p := &fetchParty{scratchStore: scratchStore{t, filepath.Join(t.TempDir(), name)}, name: name, stop: func() {}, shown: map[string]bool{}}
	p.key = "@" + saveFile(t, name+".vkey", p.ok("", "init", "--origin", name+".example/main"))
	p.token = name + fixtureToken
	p.tokenFile = saveFile(t, name+".token", p.token)
	p.listening = httptest.NewUnstartedServer(p)
	t.Cleanup(func() {
		p.listening.Close()
		p.stop()
	})
	return p
}

func (p *fetchParty) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	p.shown[strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")] = true
	handler, meddle := p.handler, p.meddle
	p.mu.Unlock()
	if meddle == nil || !meddle(w, r, handler) {
		handler.ServeHTTP(w, r)
	}
}

func (p *fetchParty) setMeddle(meddle func(http.ResponseWriter, *http.Request, http.Handler) bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.meddle = meddle
}

// serve serves the store in dir, instead of the one that was served.
func (p *fetchParty) serve(dir string) {
	p.stop()
	store, err := local.Open(p.t.Context(), dir, base.Options{SnapshotCommits: -1, SnapshotEvery: -1, ScrubPeriod: -1})
	cli.Must(err)
	p.vault, err = store.Vault(p.t.Context(), "main")
	cli.Must(err)
	handler, err := server.New(store, server.Options{Token: p.token})
	cli.Must(err)
	p.stop = sync.OnceFunc(func() {
		handler.Close()
		cli.Must(store.Close())
	})
	p.mu.Lock()
	p.handler = handler
	p.mu.Unlock()
	if p.listening.URL == "" {
		p.listening.Start()
	}
}

// serveTLS returns the file with the server's certificate.
func (p *fetchParty) serveTLS() string {
	p.listening.Config.ErrorLog = log.New(io.Discard, "", 0) // some handshakes must fail
	p.listening.StartTLS()
	p.serve(p.dir)
	return saveFile(p.t, "ca.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.listening.Certificate().Raw})))
}

// set writes keys and values in one transaction while the store is served. An empty value deletes its key.
func (p *fetchParty) set(pairs ...string) {
	tx := &vault.Tx{}
	for ; len(pairs) > 0; pairs = pairs[2:] {
		if pairs[1] == "" {
			tx.Delete([]byte(pairs[0]), vault.DeleteOptions{})
		} else {
			tx.Put([]byte(pairs[0]), vault.Bytes([]byte(pairs[1])), vault.PutOptions{})
		}
	}
	_, err := p.vault.Commit(p.t.Context(), tx)
	cli.Must(err)
}

// fetch is a command line that fetches from the party.
func (p *fetchParty) fetch(words ...string) []string {
	return append([]string{"fetch", p.listening.URL, "--vkey", p.key, "--source-token-file", p.tokenFile}, words...)
}

// custody returns the file with the chain of custody of a key.
func (p *fetchParty) custody(key string, words ...string) string {
	p.t.Helper()
	return saveFile(p.t, "value.custody", p.ok("", append([]string{"prove", key, "--custody"}, words...)...))
}

func (p *fetchParty) wantValue(key, want string) {
	p.t.Helper()
	if got := p.ok("", "get", key); got != want {
		p.t.Errorf("%s of %s is %.60q, expected %.60q", key, p.name, got, want)
	}
}

// wantNoWrite runs a command line, which must not change the party's log.
func (p *fetchParty) wantNoWrite(words []string, code int, texts ...string) {
	p.t.Helper()
	before := p.ok("", "checkpoint")
	p.wantRun("", words, code, texts...)
	if after := p.ok("", "checkpoint"); after != before {
		p.t.Errorf("graven %q has written to the log", words)
	}
}

// wantLinks verifies a chain of custody. want has "origin:key" for each link, with "?" after one that is not trusted.
func wantLinks(t *testing.T, want string, words ...string) {
	t.Helper()
	code, stdout, stderr := runWords(t, append([]string{"verify", "-o", "json"}, words...)...)
	var said struct {
		Links []struct {
			Origin, Key string
			Trusted     bool
		}
		AllTrusted bool `json:"all_trusted"`
	}
	if err := json.Unmarshal([]byte(stdout), &said); err != nil || code != cli.ExitOK {
		t.Fatalf("verify %q: exit code %d: %s%s", words, code, stdout, stderr)
	}
	var got []string
	for _, l := range said.Links {
		got = append(got, strings.TrimSuffix(l.Origin, ".example/main")+":"+l.Key+map[bool]string{false: "?"}[l.Trusted])
	}
	if strings.Join(got, " ") != want || said.AllTrusted == strings.Contains(want, "?") {
		t.Errorf("verify %q: links %q, all_trusted %v; expected %q", words, got, said.AllTrusted, want)
	}
}

// forkEvidence returns the name of the saved evidence, without its extension.
func forkEvidence(t *testing.T) string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(envOf(t).Get("XDG_STATE_HOME"), "graven/logs/*/checkpoint.fork-*.known"))
	if err != nil || len(names) != 1 {
		t.Fatalf("evidence: %q, %v", names, err)
	}
	return strings.TrimSuffix(names[0], ".known")
}
