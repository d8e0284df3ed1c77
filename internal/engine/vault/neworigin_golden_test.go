package vault_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/testkit/vaulttest"
)

func TestGoldenNewOrigin(t *testing.T) {
	t.Parallel()
	d := newDisaster(t)
	recovered := vaulttest.ReadAll(d.restored, "vaults/main/checkpoint")
	r, err := newOriginIn(d.restored, 20, vault.NewOriginOptions{Reason: "fire", Origin: "example.com/second", Newest: [][]byte{d.lost.Checkpoint}})
	if err != nil {
		t.Fatal(err)
	}
	s := reopened(t, d.restored)
	defer s.Close()
	alice, aliceKey := vaulttest.ActorKey(t, "alice", proof.TypeEd25519)
	if _, err := s.SetPolicy(func(p *record.Policy) { p.Actors = []record.PolicyActor{{Actor: "alice", Keys: []string{aliceKey}}} }); err != nil {
		t.Fatal(err)
	}
	tx := vaulttest.Put("next", "3")
	tx.ID = "one"
	seq := s.Group(vaulttest.Signed(tx, "alice", alice))[0].Seq
	w := s.Vault.View()
	handover, err1 := prove.Handover(w)
	signed, err2 := prove.Signed(w, seq)

	// The same records, in a tree whose other leaves differ.
	wrong := proof.HandoverProof{Succession: w.Authority().Succession(), Path: make([]merkle.Hash, 3)}
	leaves := []merkle.Hash{merkle.LeafHash(wrong.Records[0]), merkle.LeafHash(wrong.Records[1])}
	root, _, err3 := merkle.MultiRoot([]uint64{0, r.Loss.Size}, r.Loss.Size+1, leaves, wrong.Path)
	wrong.Checkpoint, err = w.Authority().Hands.Signer.SignCheckpoint(proof.Checkpoint{Origin: r.Head.Origin, Size: r.Loss.Size + 1, Root: root})
	if err := errors.Join(err, err1, err2, err3); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string][]byte{
		"old.vkey": []byte(d.oldKey + "\n"), "new.vkey": []byte(r.VKeys[0] + "\n"), "recovered": recovered, "lost": d.lost.Checkpoint,
		"handover": handover, "handover-wrong-root": wrong.Encode(), "signed": signed,
	} {
		file := filepath.Join("../../../testdata/format/origin", name)
		if *vaulttest.Update {
			if err := os.WriteFile(file, want, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := os.ReadFile(file); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s differs from what the program writes: %v", file, err)
		}
	}

	_, err = vaulttest.VerifierOf(t, d.oldKey).Verify(handover)
	if e, is := errors.AsType[*proof.NewOriginError](err); !is || e.Handover == nil || e.LogKey != r.VKeys[0] || e.Loss != r.Loss {
		t.Errorf("the handover with the old key: %v", err)
	}
	v := vaulttest.VerifierOf(t, r.VKeys[0])
	if result, err := v.Verify(signed); err != nil || result.CheckActor(aliceKey) != nil {
		t.Errorf("the signed transaction: %v", err)
	}
	if _, err := v.Verify(wrong.Encode()); !errors.Is(err, proof.ErrProof) || !strings.Contains(err.Error(), "continues from root") {
		t.Errorf("a wrong root: %v", err)
	}
}
