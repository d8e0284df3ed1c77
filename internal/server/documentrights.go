package server

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// mayEnact decides whether a caller who manages a vault may put a document into force.
//
// The server adds the signature of the log's key to every document. Only its own token can use that signature freely,
// except against approvals. An admin can use it for a policy that weakens nothing. Every other change needs enough
// signatures without it.
func (s *Server) mayEnact(ctx context.Context, v *vault.Vault, p *proof.Proposal) error {
	who := callerOf(ctx)
	if p.Kind == record.KindWitness {
		return s.mayEnactWitnesses(who, p)
	}
	authority, _ := v.Authority()
	if proof.VerifyDocument(&authority, p.Message(), p.Sigs) == nil {
		return nil
	}
	if err := s.keepsApprovers(ctx, v, p); err != nil || who.root {
		return err
	}
	what := "changes the authority"
	if p.Kind == record.KindPolicy {
		now, next, err := policiesOf(v, p)
		if err != nil {
			return err
		}
		if what = weakening(now, next); what == "" {
			return nil
		}
	}
	return &changeError{error: fmt.Errorf("%w: this %s, which requires the server's own token, or a proposal that enough authority keys have signed", base.ErrDenied, what)}
}

// policiesOf returns the policy that a proposal replaces, which must be in force, and the proposed one.
func policiesOf(v *vault.Vault, p *proof.Proposal) (_, next *record.Policy, err error) {
	now, number := v.Policy()
	if number+1 != p.Number {
		return nil, nil, notInForce(p.Kind, p.Number-1, number)
	}
	if next, err = record.ParsePolicy(p.Text); err != nil {
		return nil, nil, invalid("policy: %v", err)
	}
	return &now, next, nil
}

// mayEnactWitnesses has the rules of PUT /witnesses/. The server sends requests to the addresses in the document.
func (s *Server) mayEnactWitnesses(who caller, p *proof.Proposal) error {
	if !who.root {
		return fmt.Errorf("%w: only the server's own token can change a vault's witnesses", base.ErrDenied)
	}
	if doc, err := record.ParseWitnesses(p.Text); s.opts.Cosigning == nil && err == nil && len(doc.Policy) > 1 { // more than `quorum none`
		return invalid(noCosigning)
	}
	return nil
}

// weakening describes a protection that one policy has and the next lacks. It is empty if there is none.
func weakening(now, next *record.Policy) string {
	for _, prefix := range now.Once {
		if !slices.ContainsFunc(next.Once, func(wider string) bool { return strings.HasPrefix(prefix, wider) }) {
			return fmt.Sprintf("removes the write-once rule for %q", prefix)
		}
	}
	for _, who := range now.Actors {
		keys, listed := next.Keys(who.Actor)
		if !listed {
			return fmt.Sprintf("removes the actor %q from the policy", who.Actor)
		}
		if slices.ContainsFunc(keys, func(key string) bool { return !slices.Contains(who.Keys, key) }) {
			return fmt.Sprintf("gives the actor %q another key", who.Actor)
		}
	}
	switch {
	case now.Refuse && !next.Refuse:
		return "lets actors write that the policy does not list"
	case now.Refuse && len(next.Actors) > len(now.Actors):
		return "adds an actor to a policy that refuses all others"
	case now.Reads != "" && next.Reads == "", now.Reads == "strict" && next.Reads != "strict":
		return "records fewer reads"
	case now.Purpose && !next.Purpose:
		return "allows reads without a purpose"
	case slices.ContainsFunc(now.Classes, func(class string) bool { return !slices.Contains(next.Classes, class) }):
		return "removes a retention class"
	}
	return ""
}
