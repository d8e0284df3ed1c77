package mirror

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/storage/fsx"
	"graven/internal/wire/tlog"
)

const origin = "a.example/log"

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// history is a log in memory. All of one origin have one key.
type history struct {
	signer  *proof.Signer
	entries [][]byte
	leaves  []merkle.Hash
	tiles   sync.Map // by path; the upper levels take long to compute
}

// newHistory makes one whose entries end with a text from an index on.
func newHistory(origin string, size, from int, text string) *history {
	h := &history{signer: must(proof.NewSigner(must(proof.GenerateKey(origin, proof.TypeEd25519, rand.NewChaCha8(sha256.Sum256([]byte(origin))))).SKey))}
	for i := range size {
		h.entries = append(h.entries, fmt.Append(nil, i))
		if i >= from {
			h.entries[i] = append(h.entries[i], text...)
		}
	}
	h.leaves = leavesOf(h.entries)
	return h
}

// file is a [tlog.Log].
func (h *history) file(path string) ([]byte, error) {
	id, width, entries, err := merkle.ParseTilePath(path)
	first, span := int(id.Index)*merkle.TileWidth, 1<<(8*id.Level)
	if entries {
		return tlog.Bundle(h.entries[first:][:width]), err
	}
	if tile, ok := h.tiles.Load(path); ok {
		return bytes.Clone(tile.([]byte)), err
	}
	var hashes []merkle.Hash
	for i := range width {
		hashes = append(hashes, merkle.RootOf(h.leaves[(first+i)*span:][:span]))
	}
	h.tiles.Store(path, merkle.TileBytes(hashes))
	return merkle.TileBytes(hashes), err
}

func (h *history) head(size uint64) proof.Checkpoint {
	return proof.Checkpoint{Origin: h.signer.Origin(), Size: size, Root: merkle.RootOf(h.leaves[:size])}
}

func (h *history) body(start, end uint64, ticket []byte) []byte {
	return must(tlog.Log(h.file).Body(tlog.Upload{Origin: h.signer.Origin(), Start: start, End: end, Ticket: ticket}))
}

// tested is a mirror that requests reach without a network.
type tested struct {
	*Mirror
	t testing.TB
}

func hostOf(disk fsx.Disk) base.Host {
	return base.Host{Disk: disk, Now: time.Now, Rand: rand.NewChaCha8(sha256.Sum256(fmt.Append(nil, rand.Uint64()))), Owner: "a test"}
}

func open(t testing.TB, disk fsx.Disk) tested {
	t.Helper()
	o := Options{Name: "mirror.example/m1"}
	for _, origin := range []string{origin, "b.example/log"} {
		o.Logs = append(o.Logs, proof.PolicyLog{Key: must(proof.ParseVKey(newHistory(origin, 0, 0, "").signer.VKey()))})
	}
	m, err := Open(hostOf(disk), o)
	check(t, err)
	return tested{m, t}
}

func (m tested) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	m.Handler().ServeHTTP(w, r)
	return w.Result(), nil
}

func (m tested) peer() *tlog.Peer {
	return &tlog.Peer{URL: "http://mirror.example", Keys: m.vkeys, HTTP: &http.Client{Transport: m}}
}

// announce makes a checkpoint the pending one.
func (m tested) announce(head proof.Checkpoint, note []byte, log tlog.Log) error {
	_, err := m.peer().AddCheckpoint(m.t.Context(), head, note, func(old uint64) ([]merkle.Hash, error) {
		return merkle.ConsistencyProof(old, head.Size, log.Hashes(head.Size))
	})
	if err == nil {
		m.t.Error("a pending checkpoint was signed")
	}
	if errors.Is(err, tlog.ErrUnsigned) {
		return nil
	}
	return err
}

func (m tested) pend(h *history, size uint64) error {
	return m.announce(h.head(size), must(h.signer.SignCheckpoint(h.head(size))), h.file)
}

// bring has a size cosigned.
func (m tested) bring(h *history, size uint64) error {
	if err := m.pend(h, size); err != nil {
		return err
	}
	_, err := m.peer().AddEntries(m.t.Context(), h.head(size), h.file)
	return err
}

func (m tested) ask(method, path string, body io.Reader, headers ...string) (int, []byte) {
	r := httptest.NewRequest(method, path, body)
	r.Header.Set("Content-Type", tlog.EntriesType)
	for pair := range slices.Chunk(headers, 2) {
		r.Header.Set(pair[0], pair[1])
	}
	a := must(m.RoundTrip(r))
	return a.StatusCode, must(io.ReadAll(a.Body))
}

func (m tested) get(path string) (int, []byte) {
	return m.ask("GET", "/"+tlog.OriginHash(origin)+"/"+path, nil)
}

// post demands a status of add-entries.
func (m tested) post(why string, want int, body []byte, headers ...string) (info tlog.Info) {
	m.t.Helper()
	status, said := m.ask("POST", tlog.AddEntriesPath, bytes.NewReader(body), headers...)
	if status != want {
		m.t.Fatalf("%s: %d, wanted %d: %s", why, status, want, said)
	}
	if status == 202 || status == 409 {
		info = must(tlog.ParseInfo(said))
	}
	return info
}

// serves holds all files under the mirror's checkpoint against a history, and returns its size.
func (m tested) serves(h *history) uint64 {
	m.t.Helper()
	status, note := m.get("checkpoint")
	if status == 404 {
		return 0
	}
	head, _, err := proof.OpenCosigned(note, m.vkeys...)
	if _, unsigned := proof.OpenCheckpoint(note, must(proof.ParseVKey(h.signer.VKey()))); err != nil || unsigned != nil || head != h.head(head.Size) {
		m.t.Fatalf("its checkpoint: %v, %v: %.200s", err, unsigned, note)
	}
	for level := range uint8(3) {
		for id := (merkle.TileID{Level: level}); id.Width(head.Size) > 0; id.Index++ {
			paths := []string{id.PartialPath(id.Width(head.Size)), id.PartialPath(1)}
			if level == 0 {
				paths = append(paths, merkle.EntriesPath(id.Index, id.Width(head.Size)), merkle.EntriesPath(id.Index, 1))
			}
			for _, path := range paths {
				if status, got := m.get(path); !bytes.Equal(got, must(h.file(path))) {
					m.t.Fatalf("%s at size %d: %d, %.80q", path, head.Size, status, got)
				}
			}
		}
	}
	return head.Size
}

func statusOf(err error) int {
	if no, is := errors.AsType[*tlog.RefusedError](err); is {
		return no.Status
	}
	return 0
}

// flip changes the last bit but some of a file.
func flip(t testing.TB, disk fsx.Disk, name string, fromEnd int64) {
	t.Helper()
	f, b := must(fsx.NewDir(disk, fsx.Rules{{Pattern: "**", Verbs: fsx.Append}}).Append(name, false)), []byte{0}
	at := must(f.Size()) - fromEnd
	must(f.ReadAt(b, at))
	must(f.WriteAt([]byte{b[0] ^ 1}, at))
	check(t, f.Close())
}
