package vaulttest

import (
	"testing"

	"graven/internal/engine/rules"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
)

// enactGroup puts a proposal into force, in a group of its own.
func (s *Script) Enact(p *proof.Proposal) (*vault.Receipt, error) {
	s.T.Helper()
	r, err := s.Vault.EncodeProposal(p)
	if err != nil {
		return nil, err
	}
	receipts, err := GroupOf(s.Vault, r)
	return receipts[0], err
}

// Propose proposes a change of the authority.
func (s *Script) Propose(c rules.AuthorityChange) *proof.Proposal {
	s.T.Helper()
	p, err := s.Vault.ProposeAuthority(c)
	if err != nil {
		s.T.Fatal(err)
	}
	return p
}

// Rotate gives the vault new keys.
func (s *Script) Rotate() *vault.Receipt {
	s.T.Helper()
	r, err := s.Enact(s.Propose(rules.AuthorityChange{NewKeys: true}))
	if err != nil {
		s.T.Fatal(err)
	}
	return r
}

func VerifierOf(t testing.TB, vkey string) *proof.Verifier {
	t.Helper()
	v, err := proof.NewVerifier(vkey)
	if err != nil {
		t.Fatal(err)
	}
	return v
}
