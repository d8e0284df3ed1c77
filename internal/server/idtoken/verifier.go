package idtoken

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"
)

var (
	// ErrUnavailable means that a token could not be checked because the provider's keys could not
	// be fetched. The token may be valid.
	ErrUnavailable = errors.New("the OIDC provider is not responding")
	// ErrOptions means that no token could ever be valid with the given [Options].
	ErrOptions = errors.New("invalid OIDC settings")
)

// algorithms are the signature algorithms that a provider may use. All of them have public keys.
var algorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// Options name a provider and the tokens to accept from it.
type Options struct {
	// Issuer is the provider's URL, exactly as in the iss claim of its tokens.
	Issuer string
	// Audience must be in the aud claim of a token.
	Audience string
	// Logger is told when the provider fails and when it recovers. It may be nil.
	Logger *slog.Logger
	// Parties lists the other clients that the azp claim may name, separated by spaces. If it is empty, azp may name
	// another client only in a token whose only audience is Audience.
	Parties string
	// Scopes lists what a [SignIn] asks for besides openid, separated by spaces.
	Scopes string
}

// Claims are what a valid token says about its bearer.
type Claims struct {
	Subject string
	Expires time.Time
}

// A Verifier checks the ID tokens of one provider. It is safe for concurrent use.
type Verifier struct {
	opts  Options
	cache *keyCache
}

// New returns a verifier without contacting the provider. Fetches end when ctx does. They use the
// HTTP client that [oidc.ClientContext] has put in ctx, if there is one. Errors wrap [ErrOptions].
func New(ctx context.Context, o Options) (*Verifier, error) {
	if o.Audience == "" {
		return nil, fmt.Errorf("%w: an audience is required; without one, every token from the provider would be accepted", ErrOptions)
	}
	if !isWebAddress(o.Issuer) {
		return nil, fmt.Errorf("%w: issuer %q: expected a URL such as https://login.example.com", ErrOptions, o.Issuer)
	}
	o.Logger = cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	return &Verifier{o, newKeyCache(ctx, newProvider(ctx, o.Issuer), o.Logger.With("issuer", o.Issuer))}, nil
}

// Close ends the fetches in progress and waits for them.
func (v *Verifier) Close() { v.cache.close() }

// Prefetch fetches the provider's keys before the first token needs them. If ctx ends first, the
// fetch continues in the background. The error wraps [ErrOptions] if the provider names another
// issuer, and [ErrUnavailable] if it fails.
func (v *Verifier) Prefetch(ctx context.Context) error {
	_, err := v.cache.current(ctx)
	return err
}

// LastFetch returns when the provider's keys were last fetched, or the zero time, and the error of the last attempt. It does
// not wait. If that attempt has failed or the keys have expired, it starts a fetch for the next call, so that a monitor
// also learns of a failure and of its end while no tokens arrive.
func (v *Verifier) LastFetch() (succeeded time.Time, err error) { return v.cache.lastFetch() }

// Verify checks a token's signature, issuer, audience, authorized party and period of validity, and refuses logout
// tokens. It waits a few seconds at most for the provider, and then returns an error that wraps [ErrUnavailable].
func (v *Verifier) Verify(ctx context.Context, token string) (Claims, error) {
	signed, err := jose.ParseSignedCompact(token, algorithms)
	if err != nil {
		return Claims{}, fmt.Errorf("malformed ID token: %w", err)
	}
	// The claims come first, so that a token that is refused anyway never causes a fetch.
	t, err := v.parse(ctx, token)
	if err != nil {
		return Claims{}, err
	}
	if err := v.opts.checkPurpose(signed.Signatures[0].Header, t); err != nil {
		return Claims{}, err
	}
	claims, arrived := Claims{t.Subject, t.Expiry}, time.Now()
	keys, err := v.cache.current(ctx)
	if err != nil {
		return Claims{}, err
	}
	if keys.verifies(signed) {
		return claims, nil
	}
	if keys.received.Before(arrived) { // the provider may have published a new key since
		if keys, err = v.cache.newerThan(ctx, keys); err != nil {
			return Claims{}, err
		}
		if keys.verifies(signed) {
			return claims, nil
		}
	}
	header := signed.Signatures[0].Header
	return Claims{}, fmt.Errorf("the ID token's signature (algorithm %s, key id %.80q) matches none of the provider's current keys", header.Algorithm, header.KeyID)
}

// parse checks everything in a token except its signature.
func (v *Verifier) parse(ctx context.Context, token string) (*oidc.IDToken, error) {
	config := &oidc.Config{ClientID: v.opts.Audience, InsecureSkipSignatureCheck: true}
	for _, name := range algorithms {
		config.SupportedSigningAlgs = append(config.SupportedSigningAlgs, string(name))
	}
	return oidc.NewVerifier(v.opts.Issuer, nil, config).Verify(ctx, token)
}
