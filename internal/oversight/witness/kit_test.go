package witness

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/storage/fsx"
	"graven/internal/wire/tlog"
)

const witnessName = "witness.example/w1"

// key makes a key that is the same in each run.
func key(t testing.TB, name string, typ byte) proof.KeyPair {
	t.Helper()
	k, err := proof.GenerateKey(name, typ, random(name))
	check(t, err)
	return k
}

func random(seed string) *rand.ChaCha8 {
	return rand.NewChaCha8([32]byte([]byte(fmt.Sprintf("%-32.32s", seed))))
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func policy(t testing.TB, vkeys ...string) (logs []proof.PolicyLog) {
	t.Helper()
	for _, vkey := range vkeys {
		k, err := proof.ParseVKey(vkey)
		check(t, err)
		logs = append(logs, proof.PolicyLog{Key: k})
	}
	return logs
}

// history is what a log may say: one tree, of which each size can be signed.
type history struct {
	t      testing.TB
	signer *proof.Signer
	nodes  map[merkle.NodeID]merkle.Hash
	roots  []merkle.Hash // by size
}

// newHistory makes a history. Two of one log are the same up to the size at which they part.
func newHistory(t testing.TB, origin string, size, parts int, way string) *history {
	t.Helper()
	signer, err := proof.NewSigner(key(t, origin, proof.TypeEd25519).SKey)
	check(t, err)
	h := &history{t: t, signer: signer, nodes: map[merkle.NodeID]merkle.Hash{}, roots: []merkle.Hash{merkle.EmptyRoot()}}
	var tree merkle.Tree
	for i := range size {
		leaf := fmt.Sprint(i)
		if i >= parts {
			leaf += way
		}
		tree.AppendNodes(merkle.LeafHash([]byte(leaf)), func(id merkle.NodeID, hash merkle.Hash) { h.nodes[id] = hash })
		h.roots = append(h.roots, tree.Root())
	}
	return h
}

// ReadHashes implements [merkle.HashReader].
func (h *history) ReadHashes(ids []merkle.NodeID) (hashes []merkle.Hash, err error) {
	for _, id := range ids {
		hash, ok := h.nodes[id]
		if !ok {
			return nil, fmt.Errorf("no node %v", id)
		}
		hashes = append(hashes, hash)
	}
	return hashes, nil
}

func (h *history) head(size uint64) proof.Checkpoint {
	return proof.Checkpoint{Origin: h.signer.Origin(), Size: size, Root: h.roots[size]}
}

func (h *history) note(size uint64) []byte {
	note, err := h.signer.SignCheckpoint(h.head(size))
	check(h.t, err)
	return note
}

// body is an honest submission.
func (h *history) body(old, size uint64) []byte {
	path, err := merkle.ConsistencyProof(old, size, h)
	check(h.t, err)
	return tlog.Submission{Old: old, Path: path, Note: h.note(size)}.Encode()
}

// clock stands still unless it is set.
type clock struct{ time.Time }

func (c *clock) now() time.Time { return c.Time }

func hostOf(disk fsx.Disk, c *clock) base.Host {
	return base.Host{Disk: disk, Now: c.now, Rand: random("witness"), Owner: "a test"}
}

func noon() *clock { return &clock{time.Date(2026, 12, 22, 12, 0, 0, 0, time.UTC)} }

// open opens a witness of some logs until the test ends, or it is closed.
func open(t testing.TB, disk fsx.Disk, c *clock, origins ...string) *Witness {
	t.Helper()
	w, err := tryOpen(t, disk, c, origins...)
	check(t, err)
	return w
}

func tryOpen(t testing.TB, disk fsx.Disk, c *clock, origins ...string) (*Witness, error) {
	t.Helper()
	var vkeys []string
	for _, origin := range origins {
		vkeys = append(vkeys, key(t, origin, proof.TypeEd25519).VKey)
	}
	return Open(hostOf(disk, c), Options{Logs: policy(t, vkeys...), Name: witnessName, Logger: slog.New(slog.DiscardHandler)})
}

// cosigned holds lines against a checkpoint, and returns the time of the signatures.
func cosigned(t testing.TB, w *Witness, lines []byte, head proof.Checkpoint) (seconds uint64) {
	t.Helper()
	sigs, err := proof.ParseSignatures(lines)
	if err != nil || len(sigs) != len(w.vkeys) || len(sigs) != len(newKeys) {
		t.Fatalf("%d signatures of %d keys: %v", len(sigs), len(w.vkeys), err)
	}
	for i, k := range w.vkeys {
		check(t, k.CheckCosignature(head, sigs[i]))
	}
	_, seconds, err = proof.OpenCosigned(append(append(head.Text(), '\n'), lines...), w.vkeys...)
	check(t, err)
	return seconds
}

// status is that of a refusal; 200: it was none, 500: the witness's own trouble.
func status(err error) int {
	var r *Refusal
	switch {
	case err == nil:
		return 200
	case errors.As(err, &r):
		return r.Status
	}
	return 500
}

// withLines puts signature lines below a note.
func withLines(note []byte, lines ...[]byte) []byte {
	return append(bytes.Clone(note), bytes.Join(lines, nil)...)
}
