package timed

import (
	"bytes"
	"crypto/rand"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/proof/anchor"
	"graven/internal/format/proof/saved"
	"graven/internal/format/proof/tsa"
	"graven/internal/format/record"
	"graven/internal/format/state"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func vector(name string) []byte {
	return must(os.ReadFile("../../../../testdata/format/anchors/" + name))
}

func vectorKey(name string) string { return strings.TrimSpace(string(vector(name))) }

func TestVectors(t *testing.T) {
	v, roots := must(proof.NewVerifier(vectorKey("log.vkey"))), must(tsa.ParseCertificates(vector("root.pem")))
	stamped, trust := time.Date(2030, 1, 15, 13, 0, 0, 0, time.UTC), anchor.Trust{Logs: []proof.VKey{must(proof.ParseVKey(vectorKey("anchor.vkey")))}}
	for name, want := range map[string]Dated{
		"present.proof": {"version 1 of the key, in record 7,", 9, 0},
		"absent.proof":  {"the state after record 8, in which the key has no value,", 9, 8},
		"record.proof":  {"record 0", 9, 0},
	} {
		file := vector(name)
		quoted := "> " + strings.ReplaceAll(string(saved.Armor(file)), "\n", "\r\n> ")
		for _, form := range []string{string(file), "\ufeff" + strings.ReplaceAll(string(file), "\n", "\r\n"), strings.TrimSpace(string(file)), "See below.\n" + quoted} {
			r, err := saved.ReadProof(strings.NewReader(form), func(file []byte) (*Result, error) { return Verify(v, file) })
			if err != nil {
				t.Fatalf("%s as %.40q: %v", name, form, err)
			}
			if s, err := r.CheckStamp(roots, stamped.AddDate(0, 6, 0)); err != nil || s.Dated != want || !s.Time.Equal(stamped) {
				t.Errorf("%s: %+v, %v", name, s, err)
			}
			if a, err := r.CheckAnchor(trust); err != nil || a.Size != 11 || a.Index != 3 {
				t.Errorf("%s: %+v, %v", name, a, err)
			}
		}
		plain := must(Verify(v, must(Parse(file)).Proof))
		_, noStamp := plain.CheckStamp(roots, stamped)
		if _, noAnchor := plain.CheckAnchor(trust); noStamp != ErrNoStamp || noAnchor != ErrNoAnchor {
			t.Errorf("%s without its parts: %v, and %v", name, noStamp, noAnchor)
		}
	}
}

func TestChangedFiles(t *testing.T) {
	file := vector("record.proof")
	for i := range file {
		changed := bytes.Clone(file)
		changed[i] ^= 1
		_, flipped := Parse(changed)
		if _, cut := Parse(file[:i]); flipped == nil || !errors.Is(cut, proof.ErrFormat) {
			t.Fatalf("byte %d: flipped %v, cut %v", i, flipped, cut)
		}
	}
	if _, err := Parse(bytes.Replace(file, []byte(" 1\n"), []byte(" 2\n"), 1)); !errors.Is(err, proof.ErrUnknownVersion) {
		t.Errorf("version 2: %v", err)
	}
}

func FuzzParse(f *testing.F) {
	f.Add(vector("present.proof"))
	f.Fuzz(func(t *testing.T, file []byte) {
		if parts, err := Parse(file); err == nil && (parts.Stamp == nil && parts.Anchor == nil || !bytes.Equal(parts.Encode(), file)) {
			t.Errorf("%q has another encoding, or no evidence", file)
		}
	})
}

// The log has stamped two records. Later it signs a state which says that record 1 wrote another value. The proof of the
// key is valid, and only the support shows the lie.
func TestBackdatedValue(t *testing.T) {
	const origin = "liar.example"
	keys, now := must(proof.GenerateKey(origin, proof.TypeEd25519, rand.Reader)), time.Now().UTC()
	put := func(value string) record.Op {
		return record.Op{Kind: record.OpPut, Space: record.SpaceUser, Key: []byte("k"), Value: record.IDOf([]byte(value)), Size: uint64(len(value)), N: 1}
	}
	tx := must(record.New(1, now, &record.Tx{Ops: []record.Op{put("true")}}).Append(nil))
	dated := proof.Checkpoint{Origin: origin, Size: 2, Root: merkle.NodeHash(merkle.Hash{}, merkle.LeafHash(tx))}
	for _, value := range []string{"true", "forged"} {
		op := put(value)
		line, edit := must(op.Append(nil)), state.Map{}.Edit()
		if err := edit.Put(state.Leaf{Key: op.StoredKey(), Digest: record.OpDigest(line), Seq: 1, N: 1, Created: 1, Live: true}); err != nil {
			t.Fatal(err)
		}
		commit := must(record.New(2, now, &record.Commit{Root: dated.Root, State: edit.Map().Root()}).Append(nil))
		leaf := merkle.LeafHash(commit)
		note := must(must(proof.NewSigner(keys.SKey)).SignCheckpoint(proof.Checkpoint{Origin: origin, Size: 3, Root: merkle.NodeHash(dated.Root, leaf)}))
		file := File{
			Proof: must(proof.KeyProof{
				Space: op.Space, Key: op.Key, Op: line, State: must(edit.Map().Prove(op.StoredKey())), Commit: commit, Path: []merkle.Hash{dated.Root}, Checkpoint: note,
			}.Encode()),
			Stamp: &Part{
				Evidence: []byte("unread"), Checkpoint: dated.Text(), Path: []merkle.Hash{leaf},
				Support: proof.OpProof{Evidence: proof.Evidence{Record: tx}, Path: []merkle.Hash{{}, leaf}, Checkpoint: note}.Encode(1),
			},
		}
		v := must(proof.NewVerifier(keys.VKey))
		must(v.Verify(file.Proof))
		if _, err := Verify(v, file.Encode()); (err == nil) != (value == "true") || err != nil && !strings.Contains(err.Error(), "did not write the version") {
			t.Errorf("the %s value: %v", value, err)
		}
	}
}
