package idtoken

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
	"golang.org/x/oauth2"
)

// maxDocument bounds the provider's configuration and its key set, in bytes.
const maxDocument = 1 << 20

// provider fetches the two documents of an OpenID Connect provider. It is safe for concurrent use.
type provider struct {
	issuer string
	client *http.Client
	config atomic.Pointer[configuration] // nil: it must be fetched before the keys
}

// configuration is the part of a discovery document that is needed to get and verify tokens.
type configuration struct {
	Issuer     string   `json:"issuer"`
	KeysURL    string   `json:"jwks_uri"`
	Algorithms []string `json:"id_token_signing_alg_values_supported"`

	AuthorizationURL string   `json:"authorization_endpoint"`
	TokenURL         string   `json:"token_endpoint"`
	ClientMethods    []string `json:"token_endpoint_auth_methods_supported"`

	expires time.Time
}

// keySet is one answer of the provider. It is immutable.
type keySet struct {
	keys       []jose.JSONWebKey
	algorithms []string
	received   time.Time
	lifetime   time.Duration // from received
}

//safeguard:sign_in
func newProvider(ctx context.Context, issuer string) *provider {
	client, ok := ctx.Value(oauth2.HTTPClient).(*http.Client)
	if !ok {
		client = http.DefaultClient
	}
	return &provider{issuer: issuer, client: client}
}

// discover fetches the provider's configuration (OpenID Connect Discovery 1.0, section 4).
func (p *provider) discover(ctx context.Context) (*configuration, error) {
	c := new(configuration)
	url := strings.TrimSuffix(p.issuer, "/") + "/.well-known/openid-configuration"
	if _, err := p.get(ctx, url, c); err != nil {
		return nil, err
	}
	if c.Issuer == "" || c.KeysURL == "" {
		return nil, fmt.Errorf("GET %s: the response lacks issuer or jwks_uri", url)
	}
	if c.Issuer != p.issuer {
		return nil, fmt.Errorf("%w: the provider at %q calls itself %.200q; the issuer must match exactly", ErrOptions, p.issuer, c.Issuer)
	}
	if len(c.Algorithms) == 0 {
		c.Algorithms = []string{string(jose.RS256)} // which every provider must support
	}
	c.expires = time.Now().Add(maxLifetime)
	p.config.Store(c)
	return c, nil
}

// fetchKeys fetches the provider's key set (RFC 7517, section 5).
func (p *provider) fetchKeys(ctx context.Context) (_ *keySet, err error) {
	config := p.config.Load()
	if config == nil || time.Now().After(config.expires) {
		if config, err = p.discover(ctx); err != nil {
			return nil, err
		}
	}
	var document struct {
		Keys []json.RawMessage `json:"keys"`
	}
	header, err := p.get(ctx, config.KeysURL, &document)
	if err == nil && document.Keys == nil {
		err = fmt.Errorf("GET %s: the response is not a JSON Web Key Set", config.KeysURL)
	}
	if err != nil {
		p.config.CompareAndSwap(config, nil) // the keys may have moved
		return nil, err
	}
	now := time.Now()
	set := &keySet{algorithms: config.Algorithms, received: now, lifetime: lifetime(header, now)}
	for _, raw := range document.Keys {
		// A key of an unknown type must not make the others unusable.
		var key jose.JSONWebKey
		if key.UnmarshalJSON(raw) == nil && key.Use != "enc" {
			set.keys = append(set.keys, key)
		}
	}
	return set, nil
}

// get decodes the JSON at a URL, and returns the header of the response.
func (p *provider) get(ctx context.Context, url string, into any) (http.Header, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	request.Close = true // the next fetch must not inherit a connection that has gone silent
	response, err := p.client.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("GET %s: status %d", url, response.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(response.Body, maxDocument+1))
	if err == nil && len(body) > maxDocument {
		err = errors.New("the response is larger than 1 MiB")
	}
	if err == nil {
		err = json.Unmarshal(body, into)
	}
	if err != nil {
		return nil, fmt.Errorf("GET %s: %w", url, err)
	}
	return response.Header, nil
}

// verifies reports whether one of the keys has signed a token.
func (s *keySet) verifies(token *jose.JSONWebSignature) bool {
	header := token.Signatures[0].Header // the compact form has exactly one
	if !slices.Contains(s.algorithms, header.Algorithm) {
		return false
	}
	return slices.ContainsFunc(s.keys, func(key jose.JSONWebKey) bool {
		if header.KeyID != "" && header.KeyID != key.KeyID {
			return false
		}
		_, err := token.Verify(&key)
		return err == nil
	})
}
