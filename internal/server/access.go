package server

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/server/access"
	"graven/internal/server/reads"
	"graven/internal/server/storesocket"
)

type action = access.Action

const look, write, read, proveRight, readLog, manage, override = access.Look, access.Write, access.Read, access.Prove, access.ReadLog, access.Manage, access.Override

// Roles are what a grant can give. Nobody may do what is not said here:
//
//	append  write. Nothing is answered but that it was written
//	read    keys, values and proofs
//	prove   proofs: hashes, keys and sizes, and no values
//	audit   everything, and change nothing
//	admin   everything, except what governance allows
//
// The role governance lets an admin weaken a retention class in governance mode. Alone it allows nothing.
//
// With a prefix it is so for the keys that begin with it. A proof names some keys beside those
// that it is about, so then nobody gets one whose grant does not name the role prove, and who
// does gets those of the newest state alone: the others hold whole transactions.
var Roles = slices.Clone(access.Roles)

// caller is who sends a request, by what he showed.
type caller struct {
	credential string // empty: nothing, or the server's own token
	root       bool   // the server's own token, or the store's owner
	owner      bool   // see access_owner.go
	claim      string // the name that the owner gives
	// address tells anonymous callers apart. It is zero for all others.
	address netip.Addr
}

// errNobody: nobody, or somebody unknown, asks. It does not say which: see [Refuse].
var errNobody = errors.New(`the credential is unknown, revoked, expired or missing; send the header "Authorization: Bearer <token>" with an access token for this server`)

// identify returns the caller of a request, and the lease that ends when its credential expires. It
// does not check permissions, but returns errNobody for a caller that has none at all.
func (s *Server) identify(r *http.Request) (caller, *lease, error) {
	if claim, isOwner := storesocket.Caller(r.Context()); isOwner {
		return caller{root: true, owner: true, claim: claim}, nil, nil
	}
	if s.opts.Gateway != "" {
		if credential := r.Header.Get(s.opts.Gateway); credential != "" {
			return s.known(r.Context(), decodeIdentity(credential))
		}
	}
	if token, ok := bearerOf(r); ok {
		return s.bearer(r.Context(), token)
	}
	if id := clientCertificate(r); id.credential != "" {
		return s.known(r.Context(), id)
	}
	return caller{}, nil, errNobody
}

// bearer finds out who shows a token.
func (s *Server) bearer(ctx context.Context, token string) (caller, *lease, error) {
	sum := sha256.Sum256([]byte(token))
	if subtle.ConstantTimeCompare(sum[:], s.token[:]) == 1 {
		return caller{root: true}, nil, nil
	}
	id, err := s.opts.OIDC.ofToken(ctx, token)
	if errors.Is(err, base.ErrBusy) {
		return caller{}, nil, err
	}
	if err != nil {
		return caller{}, nil, fmt.Errorf("%w: %w", errNobody, err)
	}
	if id.credential == "" {
		id.credential = TokenCredential(token)
	}
	who, term, err := s.known(ctx, id)
	if errors.Is(err, errNobody) && id.person != nil && id.person.groupsOmitted() {
		err = fmt.Errorf("%w: the provider left the groups out of this ID token; have it send only the groups that are assigned to this application, or use roles", err)
	}
	return who, term, err
}

// Refuse answers like a server that does not know who asks: where a gateway has no server to ask.
func Refuse(w http.ResponseWriter, r *http.Request) { refuseAs(w, r, errNobody) }

// bearerOf is the token that a request shows.
func bearerOf(r *http.Request) (string, bool) {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	return token, strings.EqualFold(scheme, "Bearer")
}

// shutFor is how long a vault that could not be opened is not tried again, but for who shows the
// server's own token: others could keep the store busy with it.
const shutFor = time.Minute

// shut is why a vault could not be opened, and when that was.
type shut struct {
	err error
	at  time.Time
}

// lasts is shorter for a full disk, which can end at any time while shippers wait.
func (s shut) lasts() time.Duration {
	if errors.Is(s.err, base.ErrFull) {
		return 2 * time.Second
	}
	return shutFor
}

// vault opens a vault.
func (s *Server) vault(ctx context.Context, name string, root bool) (*vault.Vault, error) {
	if last, ok := s.shut.Load(name); ok && !root && s.now().Sub(last.(shut).at) < last.(shut).lasts() {
		return nil, last.(shut).err
	}
	v, err := s.find(ctx, name)
	switch {
	case err == nil:
		s.shut.Delete(name)
		if c := s.opts.Cosigning; c != nil {
			c.Follow(v)
		}
		if schedule := s.opts.Timestamps; schedule != nil {
			schedule.Follow(v)
		}
	case s.opts.Cluster != nil: // the node opens its vaults by itself, and asking costs it nothing
	case ctx.Err() == nil && !errors.Is(err, base.ErrNoVault) && !errors.Is(err, base.ErrUnfinished) && !errors.Is(err, base.ErrFuture): // who has gone, or is ahead, says nothing about the vault
		s.shut.Store(name, shut{err, s.now()})
	}
	return v, err
}

// known refuses a credential that has expired, or that no vault grants anything. Its owner's body is
// not read.
func (s *Server) known(ctx context.Context, id identity) (caller, *lease, error) {
	if err := id.check(s.now()); err != nil {
		return caller{}, nil, err
	}
	g, err := s.recentGrant(ctx, id)
	if err != nil {
		return caller{}, nil, err
	}
	return caller{credential: id.credential}, &lease{s: s, id: id, until: g.Expires}, nil
}

// anyGrantOf returns a live grant of an identity, from any vault. For an edge it is zero.
func (s *Server) anyGrantOf(ctx context.Context, id identity) (Grant, error) {
	credential := id.credential
	if last, ok := s.seen.Load(credential); ok { // mostly the vault that it is about
		if v, err := s.vault(ctx, last.(string), false); err == nil {
			if g, err := s.grantOf(v, id); err == nil && g.live(s.now()) {
				return g, nil
			}
		}
		s.seen.Delete(credential)
	}
	if _, listed := s.edge(credential, ""); listed {
		return Grant{}, nil
	}
	names, err := s.store.Vaults(ctx)
	if err != nil {
		return Grant{}, err
	}
	nobody := errNobody
	for _, name := range append(vanishedVaults(s.store), names...) {
		v, err := s.vault(ctx, name, false)
		if ctx.Err() != nil {
			return Grant{}, ctx.Err()
		}
		if err != nil { // it says why to who asks for it
			continue
		}
		g, err := s.grantOf(v, id)
		if err == nil && g.live(s.now()) {
			s.seen.Store(credential, name)
			return g, nil
		}
		if err != nil && !nothing(err) {
			nobody = err
		}
	}
	return Grant{}, nobody
}

// desk is a vault as a caller has it before him. Whatever is done to the vault goes through
// [desk.vault], which decides.
type desk struct {
	access.Desk
	who   caller
	grant Grant
	lease *lease // that relies on grant; nil: none does
	now   time.Time
	body  *body // of the request; nil: there is none
	tells bool  // whoever reads here calls [Guest.Show] before he shows something
}

// desk opens a vault for a caller. To whom nothing is granted there it does not say
// whether it exists.
func (s *Server) desk(ctx context.Context, name string) (*desk, error) {
	if name == "" {
		return nil, invalid("vault: a name is required")
	}
	if err := leaseOf(ctx).check(); err != nil {
		return nil, err
	}
	d := &desk{who: callerOf(ctx), now: s.now()}
	d.body, _ = ctx.Value(bodyKey{}).(*body)
	v, err := s.vault(ctx, name, d.who.root)
	if err == nil && !d.who.root {
		grants := v
		if of, self := reads.Of(name); self { // who may audit a vault may see who has read it
			if grants, err = s.vault(ctx, of, false); err != nil {
				return nil, s.noGrant(ctx, name, err)
			}
		}
		if d.grant, err = s.grantOf(grants, identityOf(ctx)); err != nil && !nothing(err) && !s.opts.PublicLogs {
			return nil, err
		}
		// A CommitStream may write to several vaults, so it does not end with the grant in one.
		if err == nil && d.grant.live(d.now) && (d.body == nil || !d.body.patient) {
			d.lease = leaseOf(ctx)
			d.lease.use(grants.Name(), &d.grant)
		}
	}
	if err != nil && !d.who.root && (!s.opts.PublicLogs || v == nil) {
		return nil, s.noGrant(ctx, name, err)
	}
	if v == nil {
		return nil, err
	}
	if !d.who.root && d.grant.live(d.now) { // the server's own token can still save what is readable
		if err := refuseVanished(s.store, name); err != nil {
			return nil, err
		}
	}
	if err := s.reach(ctx, v); err != nil {
		return nil, err
	}
	if err := d.who.checkClaim(v); err != nil {
		return nil, err
	}
	s.position(ctx, v.View().Size())
	rights := d.grant.rights(d.now)
	rights.Root, rights.Public = d.who.root, s.opts.PublicLogs
	d.Desk = access.NewDesk(v, rights)
	return d, nil
}

// vault returns the vault if the caller may do something to the keys that begin with a
// prefix; nil: to all of it.
func (d *desk) vault(a action, prefix []byte) (*vault.Vault, error) {
	v, err := d.May(a, prefix)
	if a != read && a != readLog && a != proveRight {
		return v, err
	}
	if owing := d.owe(); err == nil && owing != nil {
		return nil, owing
	}
	return v, err
}

// actor is the caller's name in the records that he writes.
func (d *desk) actor() string {
	if d.who.root {
		return d.who.actor()
	}
	return d.grant.Actor
}

// reader is the caller's name in the record of its reads.
func (d *desk) reader() string {
	if d.who.root {
		return admin
	}
	return d.grant.Actor
}

// certificateName is the name in the certificate that a client has shown and that one of the
// server's client authorities signed, behind its kind: its first URI, DNS name or e-mail address,
// or else its common name. Empty: there is none. An authority may let people choose a common name
// that looks like a host.
func certificateName(state *tls.ConnectionState) string {
	if state == nil || len(state.VerifiedChains) == 0 {
		return ""
	}
	c := state.PeerCertificates[0]
	switch {
	case len(c.URIs) > 0:
		return "uri:" + c.URIs[0].String()
	case len(c.DNSNames) > 0:
		return "dns:" + c.DNSNames[0]
	case len(c.EmailAddresses) > 0:
		return "email:" + c.EmailAddresses[0]
	case c.Subject.CommonName != "":
		return "cn:" + c.Subject.CommonName
	}
	return ""
}

type callerKey struct{}

func callerOf(ctx context.Context) caller {
	who, _ := ctx.Value(callerKey{}).(caller)
	return who
}
