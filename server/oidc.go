package server

import (
	"context"
	"fmt"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"

	"graven"
)

// OIDC knows people by the ID tokens of an OpenID Connect provider. What they may do stands in
// the vaults, as for others: see [Grant].
type OIDC struct {
	issuer   string
	verifier *oidc.IDTokenVerifier
}

// NewOIDC asks a provider for its keys, and again when they change. Tokens must be made for
// the audience. The keys are fetched as long as ctx lives.
func NewOIDC(ctx context.Context, issuer, audience string) (*OIDC, error) {
	if audience == "" {
		return nil, invalid("oidc: an audience is required; without one, every token from the provider would be accepted")
	}
	p, err := oidc.NewProvider(ctx, issuer)
	if err != nil {
		return nil, fmt.Errorf("oidc: provider %s: %w", issuer, err)
	}
	return &OIDC{issuer, p.Verifier(&oidc.Config{ClientID: audience})}, nil
}

// Verify returns the credential of whoever shows an ID token. The error is [graven.ErrBusy] if the
// provider's keys are wanted for that, and cannot be had.
func (o *OIDC) Verify(ctx context.Context, token string) (credential string, err error) {
	t, err := o.verifier.Verify(ctx, token)
	if err != nil && strings.Contains(err.Error(), "fetching keys") { // the library keeps no more of it than the text
		return "", fmt.Errorf("%w: the OIDC provider is not responding: %w", graven.ErrBusy, err)
	}
	if err != nil {
		return "", err
	}
	return "oidc:" + o.issuer + " " + t.Subject, nil
}

// ofToken is Verify of what may be an ID token: it is a JWT, and ours have no dot. Empty: it is none.
func (o *OIDC) ofToken(ctx context.Context, token string) (credential string, err error) {
	if o == nil || strings.Count(token, ".") != 2 {
		return "", nil
	}
	return o.Verify(ctx, token)
}
