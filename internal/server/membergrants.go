package server

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/people"
	"graven/internal/format/record"
)

// identityOf returns all that the caller of a request has proven. A [caller] has only the credential, so that limits
// and uploads belong to the person, whichever token they show.
func identityOf(ctx context.Context) identity {
	if l := leaseOf(ctx); l != nil {
		return l.id
	}
	return identity{credential: callerOf(ctx).credential}
}

// grantOf returns an identity's grant in a vault, which may have expired. [nothing] tells a missing grant from a failure.
//
// The grant to the credential decides, or else that to the verified address, or else those to the person's groups. An
// own grant decides even if it has expired or cannot be read, because it may be there to restrict the person.
func (s *Server) grantOf(v *vault.Vault, id identity) (Grant, error) {
	g, err := s.grantTo(v, id.credential)
	if id.person == nil || !errors.Is(err, base.ErrNotFound) {
		s.noteUse(v, g)
		return g, err
	}
	if email := id.person.emailCredential(); checkCredential(email) == nil {
		if g, err := GrantTo(v, email); !errors.Is(err, base.ErrNotFound) {
			s.noteUse(v, g)
			return g, err
		}
	}
	grants, err := groupGrants(v, id.person)
	if err != nil {
		return Grant{}, err
	}
	if len(grants) == 0 {
		return Grant{}, base.ErrNotFound
	}
	s.noteUse(v, grants...)
	g = joinGrants(grants, s.now())
	if err := refuseSecondName(v, id, &g); err != nil {
		return Grant{}, err
	}
	return g, nil
}

// groupGrants returns the grants to claims that a person has, each under the person's name.
func groupGrants(v *vault.Vault, p *person) (grants []Grant, err error) {
	w, prefix := v.View().In(record.SpaceSystem), grantPrefix+people.Claim+p.issuer+" "
	for e, err := range w.List(ledger.Query{Prefix: []byte(prefix)}) {
		if err != nil {
			return nil, err
		}
		path, value, _ := strings.Cut(string(e.Key[len(prefix):]), "=")
		if !hasClaim(p.claims, path, value) {
			continue
		}
		g, err := readGrant(w, e)
		if nothing(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		g.Actor = people.MemberName(p.issuer, p.subject)
		grants = append(grants, g)
	}
	return grants, nil
}

// joinGrants returns one grant whose parts are the live ones of a list. It expires with the first of them, and must
// then be resolved again. Its other fields are those of one part, so code that ignores the parts allows too little.
func joinGrants(grants []Grant, now time.Time) Grant {
	live := slices.DeleteFunc(slices.Clone(grants), func(g Grant) bool { return !g.live(now) })
	switch len(live) {
	case 0:
		return grants[0]
	case 1:
		return live[0]
	}
	joined := slices.MaxFunc(live, func(a, b Grant) int {
		withRoles := min(len(a.Roles), 1) - min(len(b.Roles), 1)
		return cmp.Or(withRoles, len(b.Prefix)-len(a.Prefix), len(a.RoleActions())-len(b.RoleActions()))
	})
	for _, g := range live {
		if !g.Expires.IsZero() && joined.live(g.Expires) {
			joined.Expires = g.Expires
		}
	}
	joined.parts = live
	return joined
}

// joinedTableLimits returns what several grants allow in SQL. The role read of one and append of another allow SELECT
// and INSERT, and not every statement as they do within one grant.
func joinedTableLimits(parts []Grant) *TableLimits {
	joined, eachProves := new(TableLimits), true
	for _, part := range parts {
		limits := part.tableLimits()
		joined.Tables = append(joined.Tables, limits.Tables...)
		joined.Keys = joined.Keys || limits.Keys
		if part.Prefix == "" && limits.Proofs {
			joined.Proofs = true
		}
		if len(part.Tables) > 0 && !limits.Proofs {
			eachProves = false
		}
	}
	if eachProves && slices.ContainsFunc(parts, func(g Grant) bool { return len(g.Tables) > 0 }) {
		joined.Proofs = true
	}
	return joined
}
