package server

import (
	"sync"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/server/safeguards"
)

// grantInUseFor is how long a grant counts as in use after a request.
const grantInUseFor = 8 * 24 * time.Hour

// expiringGrants remembers which of the grants that expire soon have been used since the process started.
type expiringGrants struct {
	mu   sync.Mutex
	used map[string]map[string]grantUse // by vault and credential
}

type grantUse struct{ last, expires time.Time }

func (u grantUse) isOver(now time.Time) bool {
	return now.Sub(u.last) > grantInUseFor || !now.Before(u.expires)
}

// noteUse is called for every request, and does nothing for most grants.
func (s *Server) noteUse(v *vault.Vault, grants ...Grant) {
	for i := range grants {
		if g := &grants[i]; !g.Expires.IsZero() {
			s.assessor.grants.note(v.Name(), g, s.now())
		}
	}
}

func (e *expiringGrants) note(vault string, g *Grant, now time.Time) {
	if !g.live(now) || g.Expires.Sub(now) > safeguards.Notice+grantInUseFor {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.used == nil {
		e.used = map[string]map[string]grantUse{}
	}
	if e.used[vault] == nil {
		e.used[vault] = map[string]grantUse{}
	}
	before := len(e.used[vault])
	e.used[vault][g.Credential] = grantUse{now, g.Expires}
	const sweepEvery = 1024 // new entries, for a server that nobody asks for its status
	if after := len(e.used[vault]); after > before && after%sweepEvery == 0 {
		e.sweep(vault, now)
	}
}

// sweep forgets what is over, and returns the other credentials. The caller holds e.mu.
func (e *expiringGrants) sweep(vault string, now time.Time) (credentials []string) {
	for credential, use := range e.used[vault] {
		if use.isOver(now) {
			delete(e.used[vault], credential)
		} else {
			credentials = append(credentials, credential)
		}
	}
	return credentials
}

// inUse returns those grants as they are now, so that one which was renewed or revoked no longer counts.
func (e *expiringGrants) inUse(v *vault.Vault, now time.Time) (grants []safeguards.Grant) {
	e.mu.Lock()
	credentials := e.sweep(v.Name(), now)
	e.mu.Unlock()
	for _, credential := range credentials {
		g, err := GrantTo(v, credential)
		if err != nil || g.Expires.IsZero() { // damage has its own check
			continue
		}
		one := safeguards.Grant{Actor: g.Actor, Expires: g.Expires}
		if then, err := v.View().At(g.Seq); err == nil {
			one.Granted, _ = then.Time() // without it, the grant counts as long-lived
		}
		grants = append(grants, one)
	}
	return grants
}
