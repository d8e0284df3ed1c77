package server

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/people"
	"graven/internal/server/idtoken"
)

// OIDC knows people by the ID tokens of an OpenID Connect provider. What they may do stands in
// the vaults, as for others: see [Grant].
type OIDC struct {
	issuer   string
	verifier *idtoken.Verifier
}

// startWait is how long StartOIDC waits for the provider, in order to report a wrong issuer at once.
const startWait = time.Second

// StartOIDC succeeds while the provider is down. ID tokens then get [base.ErrBusy] until the provider
// answers. Its keys are cached as its responses allow: see package [idtoken]. Fetches end when ctx
// does. Errors wrap [base.ErrInvalid].
func StartOIDC(ctx context.Context, o idtoken.Options) (*OIDC, error) {
	v, err := idtoken.New(ctx, o)
	if err != nil {
		return nil, invalid("%v", err)
	}
	soon, cancel := context.WithTimeout(ctx, startWait)
	defer cancel()
	if err := v.Prefetch(soon); errors.Is(err, idtoken.ErrOptions) {
		v.Close()
		return nil, invalid("%s", strings.TrimPrefix(err.Error(), idtoken.ErrUnavailable.Error()+": "))
	}
	return &OIDC{o.Issuer, v}, nil
}

// SignIn returns the flow by which a browser gets an ID token, with the audience as its client id. secret is empty for
// a public client.
func (o *OIDC) SignIn(secret string) *idtoken.SignIn { return o.verifier.SignIn(secret) }

// LastFetch is [idtoken.Verifier.LastFetch].
func (o *OIDC) LastFetch() (succeeded time.Time, err error) { return o.verifier.LastFetch() }

// verify returns the identity of whoever shows an ID token. The error is [base.ErrBusy] if the
// provider's keys are needed for that, and cannot be had.
func (o *OIDC) verify(ctx context.Context, token string) (identity, error) {
	claims, err := o.verifier.Verify(ctx, token)
	if errors.Is(err, idtoken.ErrUnavailable) {
		return identity{}, fmt.Errorf("%w: %v", base.ErrBusy, err) // not %w: a timeout here is not the request's
	}
	if err != nil {
		return identity{}, err
	}
	credential := people.Subject + o.issuer + " " + claims.Subject
	payload := strings.Split(token, ".")[1] // a verified token has three parts
	return identity{credential, claims.Expires, personOf(credential, payload)}, nil
}

// ofToken is verify of what may be an ID token: it is a JWT, and ours have no dot. Zero: it is none.
func (o *OIDC) ofToken(ctx context.Context, token string) (identity, error) {
	if o == nil || strings.Count(token, ".") != 2 {
		return identity{}, nil
	}
	return o.verify(ctx, token)
}
