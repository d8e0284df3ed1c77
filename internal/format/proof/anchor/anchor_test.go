package anchor

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newKey(name string, typ byte) proof.KeyPair {
	return must(proof.GenerateKey(name, typ, rand.Reader))
}

func sign(key proof.KeyPair, c proof.Checkpoint) []byte {
	return must(must(proof.NewSigner(key.SKey)).SignCheckpoint(c))
}

var (
	logKey   = newKey("other.example", proof.TypeEd25519)
	trusted  = Trust{Logs: []proof.VKey{must(proof.ParseVKey(logKey.VKey))}}
	anchored = proof.Checkpoint{Origin: "vault.example", Size: 7, Root: merkle.Hash{7}}
	note     = sign(newKey(anchored.Origin, proof.TypeEd25519), anchored)
)

// receiptOf proves that entry is the second of two in the other log.
func receiptOf(entry []byte) []byte {
	head := proof.Checkpoint{Origin: "other.example", Size: 2, Root: merkle.NodeHash(merkle.Hash{1}, merkle.LeafHash(entry))}
	return proof.EncodeRecordProof(entry, 1, []merkle.Hash{{1}}, sign(logKey, head))
}

func putLine(seq uint64, at time.Time, key string) []byte {
	op := record.Op{Kind: record.OpPut, Space: record.SpaceUser, Key: []byte(key), Value: record.IDOf(note), Size: uint64(len(note)), N: 1}
	return must(record.New(seq, at, &record.Tx{Ops: []record.Op{op}}).Append(nil))
}

func TestEntries(t *testing.T) {
	r, err := Verify(receiptOf(note), note, Trust{Logs: trusted.Logs, Clock: true})
	if err != nil || r.Anchored != anchored || r.Index != 1 || r.Record || !r.Recorded.IsZero() || !r.Witnessed.IsZero() {
		t.Errorf("the note itself: %+v, %v", r, err)
	}
	// Anyone can submit such a line to a log that accepts any entry, so its time needs the verifier's consent.
	at := time.Date(2001, 1, 1, 0, 0, 0, 0, time.UTC)
	receipt := receiptOf(putLine(1, at, Key(anchored, note)))
	if r, err := Verify(receipt, note, trusted); err != nil || !r.Record || !r.Recorded.IsZero() {
		t.Errorf("a record, without trust in the clock: %+v, %v", r, err)
	}
	if r, err := Verify(receipt, note, Trust{Logs: trusted.Logs, Clock: true}); err != nil || !r.Recorded.Equal(at) {
		t.Errorf("a record: %+v, %v", r, err)
	}
	for name, receipt := range map[string][]byte{
		"another entry":      receiptOf([]byte("other")),
		"another checkpoint": receiptOf(putLine(1, at, Key(anchored, []byte("other")))),
		"another position":   receiptOf(putLine(2, at, Key(anchored, note))),
		"another index":      bytes.Replace(receipt, []byte("index 1"), []byte("index 0"), 1),
	} {
		if _, err := Verify(receipt, note, trusted); !errors.Is(err, proof.ErrProof) {
			t.Errorf("%s: %v", name, err)
		}
	}
	stranger := must(proof.ParseVKey(newKey("other.example", proof.TypeEd25519).VKey))
	if _, err := Verify(receipt, note, Trust{Logs: []proof.VKey{stranger}}); !errors.Is(err, proof.ErrSignature) {
		t.Errorf("another key: %v", err)
	}
	for length := range len(receipt) {
		if _, err := Verify(receipt[:length], note, trusted); err == nil {
			t.Fatalf("the first %d bytes pass", length)
		}
	}
}

func TestWitnessedTime(t *testing.T) {
	receipt, witnesses := receiptOf(note), "log "+logKey.VKey+"\n"
	head, signed, _ := bytes.Cut(receipt, []byte("\n\n"))
	for name, seconds := range map[string]uint64{"early": 1, "middle": 2000, "late": 3000, "timeless": 0} {
		key := newKey(name, proof.TypeMLDSA44)
		signed = must(must(proof.NewCosigner(key.SKey)).Cosign(signed, seconds))
		witnesses += fmt.Sprintf("witness %s %s\n", name, key.VKey)
	}
	witnesses += "witness silent " + newKey("silent", proof.TypeCosignEd25519).VKey + "\n"
	receipt = slices.Concat(head, []byte("\n\n"), signed)
	verify := func(quorum string) (*Result, error) {
		return Verify(receipt, note, Trust{Witnesses: must(proof.ParsePolicy([]byte(witnesses + quorum + "\n")))})
	}
	for quorum, want := range map[string]time.Time{
		"quorum late": time.Unix(3000, 0),
		"group g 2 early middle late timeless\nquorum g": time.Unix(2000, 0),
		"group g any middle late silent\nquorum g":       time.Unix(2000, 0),
		"group g all early timeless\nquorum g":           {},
		"quorum none":                                    {},
	} {
		if r, err := verify(quorum); err != nil || !r.Witnessed.Equal(want) {
			t.Errorf("%q: %+v (%v), expected %v", quorum, r, err, want)
		}
	}
	if _, err := verify("quorum silent"); !errors.Is(err, proof.ErrQuorum) {
		t.Errorf("without the quorum: %v", err)
	}
	if r, err := Verify(receipt, note, trusted); err != nil || !r.Witnessed.IsZero() {
		t.Errorf("without a policy: %+v, %v", r, err)
	}
}
