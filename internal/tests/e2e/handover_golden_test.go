package e2e_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"graven/internal/engine/prove"
	"graven/internal/engine/rules"
	"graven/internal/format/proof"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/vaulttest"
)

// TestGoldenHandover holds the files of testdata/format/handover against what the program writes for a vault with
// fixed randomness whose keys have changed twice, and against what a verifier takes.
func TestGoldenHandover(t *testing.T) {
	s := vaulttest.NewScript(t, fsx.NewMem(), vaulttest.Small)
	old := s.Vault.VKeys()[0]
	s.Rotate()
	_, alice := vaulttest.ActorKey(t, "alice", proof.TypeEd25519)
	proposal := s.Propose(rules.AuthorityChange{Add: []string{alice}}).Encode()
	p, err := proof.ParseProposal(proposal)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Enact(p); err != nil {
		t.Fatal(err)
	}
	s.Rotate()
	handover, err := prove.Handover(s.Vault.View())
	if err != nil {
		t.Fatal(err)
	}
	files := map[string][]byte{
		"old.vkey": []byte(old + "\n"), "proposal": proposal, "handover": handover,
		"handover-next-version": bytes.Replace(handover, []byte("graven-proof 1"), []byte("graven-proof 2"), 1),
	}
	for name, want := range files {
		file := filepath.Join("../../../testdata/format/handover", name)
		if *vaulttest.Update {
			if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, want, 0o644)); err != nil {
				t.Fatal(err)
			}
		}
		if got, err := os.ReadFile(file); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s is\n%s\nthe program writes\n%s\n%v", file, got, want, err)
		}
	}
	for name, want := range map[string]error{"handover": nil, "handover-next-version": proof.ErrUnknownVersion} {
		v, err := proof.NewVerifier(old)
		if err == nil {
			_, err = v.Follow(files[name])
		}
		if !errors.Is(err, want) {
			t.Errorf("%s: %v, wanted %v", name, err, want)
		}
	}
	s.Close()
}
