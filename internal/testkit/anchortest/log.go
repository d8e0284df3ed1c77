// Package anchortest has a C2SP tlog-tiles log for tests, which takes entries at /add and can be made to fail or lie.
package anchortest

import (
	"crypto/rand"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"golang.org/x/mod/sumdb/note"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record/anchoring"
)

// Origin names the log. Its key has another name, as C2SP allows.
const Origin = "other.example/log"

// Log is a log of fewer than 256 entries on a loopback address. It is safe for concurrent use.
type Log struct {
	anchoring.Log
	signer note.Signer

	mu        sync.Mutex
	leaves    []merkle.Hash
	cosign    func([]byte) []byte
	intercept func(w http.ResponseWriter, r *http.Request) (answered bool)
}

// New starts a log with three entries, until the test ends.
func New(t testing.TB) *Log {
	skey, vkey, err := note.GenerateKey(rand.Reader, "other.example/key")
	l := &Log{leaves: []merkle.Hash{{1}, {2}, {3}}}
	if err == nil {
		l.signer, err = note.NewSigner(skey)
	}
	if err != nil {
		t.Fatal(err)
	}
	listening := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		l.mu.Lock()
		intercept := l.intercept
		l.mu.Unlock()
		if intercept == nil || !intercept(w, r) {
			l.ServeHTTP(w, r)
		}
	}))
	t.Cleanup(listening.Close)
	l.URL, l.Key = listening.URL, vkey
	return l
}

// Intercept lets fn see each request first. With nil the log is honest again.
func (l *Log) Intercept(fn func(w http.ResponseWriter, r *http.Request) (answered bool)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.intercept = fn
}

// Cosign lets fn add signatures to each checkpoint.
func (l *Log) Cosign(fn func(note []byte) []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cosign = fn
}

// Submitted returns how many entries were added.
func (l *Log) Submitted() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.leaves) - 3
}

// ServeHTTP gives the honest answer.
func (l *Log) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	entry, _ := io.ReadAll(r.Body)
	l.mu.Lock()
	defer l.mu.Unlock()
	_, width, _, badTile := merkle.ParseTilePath(strings.TrimPrefix(r.URL.Path, "/"))
	switch {
	case r.Method == http.MethodPost && r.URL.Path == "/add":
		fmt.Fprint(w, len(l.leaves))
		l.leaves = append(l.leaves, merkle.LeafHash(entry))
	case r.URL.Path == "/checkpoint":
		head := proof.Checkpoint{Origin: Origin, Size: uint64(len(l.leaves)), Root: merkle.RootOf(l.leaves)}
		signed, _ := note.Sign(&note.Note{Text: string(head.Text())}, l.signer) // the text is valid
		if l.cosign != nil {
			signed = l.cosign(signed)
		}
		_, _ = w.Write(signed)
	case badTile == nil && width <= len(l.leaves):
		_, _ = w.Write(merkle.TileBytes(l.leaves[:width]))
	default:
		http.NotFound(w, r)
	}
}
