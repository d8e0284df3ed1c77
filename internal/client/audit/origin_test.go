package audit_test

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/mod/sumdb/note"

	"graven/internal/client/audit"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/wire/tlog"
)

// tileLog is a log of another program in an object store, which answers 403 for a missing file.
type tileLog struct {
	origin, extension string
	signers           []note.Signer
	size              int    // of the checkpoint
	stored            int    // entries in the tiles; only their partial tiles exist
	salt              string // makes another history
}

func newNoteKey(name string) (note.Signer, string) {
	skey, vkey, err := note.GenerateKey(rand.Reader, name)
	do(err)
	return must(note.NewSigner(skey)), vkey
}

func (l tileLog) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var entries [][]byte
	var leaves []merkle.Hash
	for i := range max(l.size, l.stored) {
		entries = append(entries, fmt.Append(nil, i, l.salt))
		leaves = append(leaves, merkle.LeafHash(entries[i]))
	}
	text := fmt.Sprintf("%s\n%d\n%v\n%s", l.origin, l.size, merkle.RootOf(leaves[:l.size]), l.extension)
	files := map[string][]byte{"checkpoint": must(note.Sign(&note.Note{Text: text}, l.signers...))}
	var above []merkle.Hash
	for first := 0; first < len(leaves); first += merkle.TileWidth {
		index, end := uint64(first/merkle.TileWidth), min(first+merkle.TileWidth, len(leaves))
		files[merkle.TileID{Index: index}.PartialPath(end-first)] = merkle.TileBytes(leaves[first:end])
		files[merkle.EntriesPath(index, end-first)] = tlog.Bundle(entries[first:end])
		if end-first == merkle.TileWidth {
			above = append(above, merkle.RootOf(leaves[first:end]))
			files[merkle.TileID{Level: 1}.PartialPath(len(above))] = merkle.TileBytes(above)
		}
	}
	file, ok := files[strings.TrimPrefix(r.URL.Path, "/")]
	if !ok {
		w.WriteHeader(http.StatusForbidden)
	}
	_, _ = w.Write(file)
}

func tileOptions(t *testing.T, s *site, vkeys ...string) audit.Options {
	o := audit.Options{Dir: t.TempDir(), URLs: []string{s.url}, Depth: audit.Probe, Values: audit.AllValues}
	for _, vkey := range vkeys {
		o.Logs = append(o.Logs, logs(vkey)...)
	}
	return o
}

// findsOfTileLog expects a finding, and removes it after judging a fork as a stranger would.
func findsOfTileLog(t *testing.T, o audit.Options, kind audit.Kind) {
	t.Helper()
	_, err := once(t, o)
	f, ok := errors.AsType[*audit.Finding](err)
	if !ok || f.Kind != kind {
		t.Fatalf("%v, expected %s", err, kind)
	}
	if kind == audit.Fork {
		file := func(name string) []byte { return must(os.ReadFile(filepath.Join(f.Dir, name))) }
		key := must(proof.ParseVKey(strings.TrimSpace(string(file("log.vkey")))))
		_, other := newNoteKey(key.Name())
		if !proof.ShowsFork(file("proof"), file("known"), key) || proof.ShowsFork(file("proof"), file("known"), must(proof.ParseVKey(other))) {
			t.Error("the evidence does not show a fork under exactly the log's key")
		}
	}
	do(os.RemoveAll(f.Dir))
}

func TestAnyOrigin(t *testing.T) {
	signer, vkey := newNoteKey("sum.test")
	stranger, _ := newNoteKey("stranger.test")
	_, unrelated := newNoteKey("unrelated.test")
	for _, origin := range []string{"sum.test", "go.sum database tree", "sum.test - 1+2 é", strings.Repeat("long ", 100)} {
		l := tileLog{origin: origin, extension: "Timestamp: 1\n", signers: []note.Signer{stranger, signer}, size: 3}
		s := newSite(t, l)
		stops(t, tileOptions(t, s, unrelated), audit.ErrKey)
		o := tileOptions(t, s, unrelated, vkey)
		if r := passes(t, o); r.Origin != origin {
			t.Errorf("origin %q, expected %q", r.Origin, origin)
		}
		l.size = 5
		s.show(l)
		passes(t, o)
		o.Logs = nil // the saved key is enough
		passes(t, o)
		renamed, forked := l, l
		renamed.origin, forked.salt = "another log", "x"
		s.show(renamed)
		findsOfTileLog(t, o, audit.Altered)
		s.show(forked)
		findsOfTileLog(t, o, audit.Fork)
	}
}

func TestKeyCannotSignForAnotherKnownLog(t *testing.T) {
	signer, vkey := newNoteKey("a.test")
	_, other := newNoteKey("b.test")
	s := newSite(t, tileLog{origin: "b.test", signers: []note.Signer{signer}, size: 1})
	stops(t, tileOptions(t, s, vkey, other), audit.ErrKey)
}

func TestForbiddenPartialTiles(t *testing.T) {
	signer, vkey := newNoteKey("log.test")
	l := tileLog{origin: "log.test", signers: []note.Signer{signer}, size: 300, stored: 512}
	s := newSite(t, l)
	o := tileOptions(t, s, vkey)
	passes(t, o)
	s.show(except(l, "entries/000", status(http.StatusForbidden)))
	stops(t, o, audit.ErrDenied)
	s.show(except(l, "entries/001", status(http.StatusForbidden)))
	stops(t, o, audit.ErrDenied)
	s.show(except(l, "entries/001", status(http.StatusNotFound)))
	findsOfTileLog(t, o, audit.Lost)
	l.size, l.stored = 290, 0
	s.show(l)
	stops(t, o, audit.ErrDenied) // a cache may have the older checkpoint
	s.show(except(l, "tile/0/001", status(http.StatusNotFound)))
	findsOfTileLog(t, o, audit.Rollback)
}
