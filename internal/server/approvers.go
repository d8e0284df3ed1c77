package server

// The rule for approvals compares the names of actors, and the server decides who acts under which name. While approvals
// are on, no caller may get a second name if one of the two is an approver's. That holds for the server's own token too.

import (
	"context"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/people"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/server/access"
)

func refusedForApprovals(format string, args ...any) error {
	return &changeError{error: errreason.ApprovalsOn.Errorf("%w: while approvals are on, %s", base.ErrDenied, fmt.Sprintf(format, args...))}
}

// mayEquip decides whether the actor by may give a credential or a key to an actor, with which it writes or only reads.
func mayEquip(approvers retention.Approvers, by, actor string, writes bool) error {
	switch {
	case by == actor:
	case approvers.Has(actor):
		return refusedForApprovals("only the approver %q can add a credential or a key under that name", actor)
	case approvers.Has(by) && writes:
		return refusedForApprovals("the approver %q cannot let another actor write; ask an admin who is no approver", by)
	}
	return nil
}

// mayGrant covers tokens, certificates, OIDC identities and S3 keys.
func mayGrant(v *vault.Vault, by string, g Grant) error {
	approvers, err := retentionadmin.New(v).Approvers()
	if err != nil {
		return err
	}
	if people.IsGroup(g.Credential) {
		g.Actor = "" // whatever the label is, the members are other actors
	}
	return mayEquip(approvers, by, g.Actor, access.Allows(g.Roles, write))
}

// refuseSecondName keeps an approver from administering a vault under their name as a member of a group. They could get
// that name by revoking their own grant while they keep a token, or by signing in without their address.
func refuseSecondName(v *vault.Vault, id identity, member *Grant) error {
	manages := func(g Grant) bool { return access.Allows(g.Roles, manage) }
	if !manages(*member) && !slices.ContainsFunc(member.parts, manages) {
		return nil
	}
	approvers, err := retentionadmin.New(v).Approvers()
	if err != nil || approvers.IsZero() {
		return err
	}
	w := v.View().In(record.SpaceSystem)
	keys, err := ownGrantKeys(w, id)
	if err != nil {
		return err
	}
	for _, key := range keys {
		names, err := formerNames(w, key)
		if err != nil {
			return err
		}
		if slices.ContainsFunc(names, func(name string) bool { return name != member.Actor && approvers.Has(name) }) {
			return refusedForApprovals("a group cannot make an admin of someone who may be an approver under another name; sign in with a verified e-mail address, or ask for a grant of your own")
		}
	}
	return nil
}

// ownGrantKeys returns the keys at which a person may have had a grant. Without a verified address, any address may be theirs.
func ownGrantKeys(w *ledger.View, id identity) (keys [][]byte, err error) {
	keys = append(keys, []byte(grantPrefix+id.credential))
	if email := id.person.emailCredential(); checkCredential(email) == nil {
		return append(keys, []byte(grantPrefix+email)), nil
	}
	for e, err := range w.List(ledger.Query{Prefix: []byte(grantPrefix + people.Email + id.person.issuer + " "), Deleted: true}) {
		if err != nil {
			return nil, err
		}
		keys = append(keys, slices.Clone(e.Key))
	}
	return keys, nil
}

// formerNames returns the actor of each version of a grant.
func formerNames(w *ledger.View, key []byte) (names []string, err error) {
	for e, err := range w.History(key) {
		var g Grant
		if err == nil && e.Live {
			g, err = readGrant(w, e)
		}
		if err != nil && !nothing(err) {
			return nil, err
		}
		names = append(names, g.Actor)
	}
	return names, nil
}

// keepsApprovers refuses the server's signature for a document that could give the caller a second name.
func (s *Server) keepsApprovers(ctx context.Context, v *vault.Vault, p *proof.Proposal) error {
	approvers, err := retentionadmin.New(v).Approvers()
	if err != nil || approvers.IsZero() {
		return err
	}
	if p.Kind != record.KindPolicy {
		return refusedForApprovals("a change of the authority requires enough signatures without the server's")
	}
	by := Grant{Actor: callerOf(ctx).actor()}
	if !callerOf(ctx).root {
		if by, err = s.grantOf(v, identityOf(ctx)); err != nil {
			return err
		}
	}
	now, next, err := policiesOf(v, p)
	if err != nil {
		return err
	}
	for _, listed := range now.Actors {
		if _, stays := next.Keys(listed.Actor); !stays && approvers.Has(listed.Actor) {
			return refusedForApprovals("the approver %q must stay in the policy", listed.Actor)
		}
	}
	for _, listed := range next.Actors {
		had, _ := now.Keys(listed.Actor)
		if slices.ContainsFunc(listed.Keys, func(key string) bool { return !slices.Contains(had, key) }) {
			if err := mayEquip(approvers, by.Actor, listed.Actor, true); err != nil {
				return err
			}
		}
	}
	return nil
}

// canApprove refuses an approver who has no way to act, because nobody could give them one afterwards.
func (s *Server) canApprove(v *vault.Vault, approvers retention.Approvers) error {
	grants, err := Grants(v)
	if err != nil {
		return err
	}
	policy, _ := v.Policy()
	for _, actor := range approvers.Actors {
		manages := func(g Grant) bool {
			return people.Covers(g.Credential, g.Actor, actor) && g.Prefix == "" && g.live(s.now()) && access.Allows(g.Roles, manage)
		}
		if keys, _ := policy.Keys(actor); actor != admin && len(keys) == 0 && !slices.ContainsFunc(grants, manages) {
			return invalid("the approver %q has neither the admin role nor a key in the policy; run %w first", actor, notice.Run("graven grant ACTOR --role admin"))
		}
	}
	return nil
}
