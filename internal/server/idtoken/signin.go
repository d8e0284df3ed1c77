package idtoken

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"golang.org/x/oauth2"
)

// maxExchanges bounds the requests to the provider that are in progress, because anyone can cause one.
const maxExchanges = 16

// SignIn gets ID tokens for people in a browser, by the authorization code flow with PKCE (RFC 7636). It keeps no state
// between the two steps. The token's audience is the client id. It is safe for concurrent use.
//
// The nonce of a request is its code challenge. So a stolen code is useless without the verifier, even if the provider
// ignores PKCE.
type SignIn struct {
	verifier  *Verifier
	secret    string
	exchanges chan struct{}
}

// SignIn returns the flow for a client. secret is empty for a public client.
func (v *Verifier) SignIn(secret string) *SignIn {
	return &SignIn{v, secret, make(chan struct{}, maxExchanges)}
}

// Address returns the provider's page to which the browser goes. challenge is the S256 hash of the browser's verifier.
func (s *SignIn) Address(ctx context.Context, redirect, state, challenge string) (address string, err error) {
	err = s.ask(ctx, redirect, func(_ context.Context, c *oauth2.Config) error {
		address = c.AuthCodeURL(state, oauth2.SetAuthURLParam("nonce", challenge),
			oauth2.SetAuthURLParam("code_challenge", challenge), oauth2.SetAuthURLParam("code_challenge_method", "S256"))
		return nil
	})
	return address, err
}

// Redeem exchanges the code with which the browser has returned for a verified ID token. The error wraps
// [ErrUnavailable] if the provider does not answer.
func (s *SignIn) Redeem(ctx context.Context, redirect, code, verifier string) (token string, err error) {
	err = s.ask(ctx, redirect, func(ctx context.Context, c *oauth2.Config) error {
		answer, err := c.Exchange(ctx, code, oauth2.VerifierOption(verifier))
		if refusal, is := errors.AsType[*oauth2.RetrieveError](err); is && refusal.ErrorCode != "" {
			return fmt.Errorf("the provider has refused the sign-in: %.100s %.300s", refusal.ErrorCode, refusal.ErrorDescription)
		} else if is { // its body may be a whole page
			return fmt.Errorf("%w: its token endpoint gives status %d", ErrUnavailable, refusal.Response.StatusCode)
		} else if err != nil {
			return fmt.Errorf("%w: %v", ErrUnavailable, err)
		}
		if token, _ = answer.Extra("id_token").(string); token == "" {
			return errors.New("the provider's answer has no ID token; allow the scope openid for this client")
		}
		if _, err := s.verifier.Verify(ctx, token); err != nil {
			return err
		}
		claims, err := s.verifier.parse(ctx, token)
		if err == nil && claims.Nonce != oauth2.S256ChallengeFromVerifier(verifier) {
			return errors.New("the ID token belongs to another sign-in")
		}
		return err
	})
	if err != nil {
		return "", err
	}
	return token, nil
}

// ask calls use with the client's configuration, and with a context for requests to the provider.
func (s *SignIn) ask(ctx context.Context, redirect string, use func(context.Context, *oauth2.Config) error) (err error) {
	select {
	case s.exchanges <- struct{}{}:
		defer func() { <-s.exchanges }()
	default:
		return fmt.Errorf("%w: too many sign-ins are waiting for it", ErrUnavailable)
	}
	p := s.verifier.cache.provider
	ctx, cancel := context.WithTimeout(context.WithValue(ctx, oauth2.HTTPClient, p.client), fetchTimeout)
	defer cancel()
	config := p.config.Load()
	if config == nil || time.Now().After(config.expires) {
		if config, err = p.discover(ctx); err != nil {
			return fmt.Errorf("%w: %v", ErrUnavailable, err)
		}
	}
	if !isWebAddress(config.AuthorizationURL) || !isWebAddress(config.TokenURL) {
		return fmt.Errorf("the provider %s offers no sign-in for browsers; log in with a token", p.issuer)
	}
	endpoint := oauth2.Endpoint{AuthURL: config.AuthorizationURL, TokenURL: config.TokenURL, AuthStyle: config.authStyle(s.secret)}
	return use(ctx, &oauth2.Config{
		ClientID: s.verifier.opts.Audience, ClientSecret: s.secret, Endpoint: endpoint, RedirectURL: redirect, Scopes: s.verifier.opts.scopes(),
	})
}

// scopes asks for no more than was configured, because providers refuse a scope that the client is not registered for.
// Only Google requires email or profile after openid.
func (o *Options) scopes() []string {
	scopes := []string{"openid"}
	wanted := strings.Fields(o.Scopes)
	if o.Issuer == "https://accounts.google.com" && !slices.Contains(wanted, "profile") {
		scopes = append(scopes, "email")
	}
	for _, scope := range wanted {
		if !slices.Contains(scopes, scope) {
			scopes = append(scopes, scope)
		}
	}
	return scopes
}

// authStyle says how the client shows its secret. Trying both ways would send a code twice, which providers refuse.
func (c *configuration) authStyle(secret string) oauth2.AuthStyle {
	if secret != "" && (len(c.ClientMethods) == 0 || slices.Contains(c.ClientMethods, "client_secret_basic")) {
		return oauth2.AuthStyleInHeader
	}
	return oauth2.AuthStyleInParams
}

func isWebAddress(text string) bool {
	u, err := url.Parse(text)
	return err == nil && (u.Scheme == "https" || u.Scheme == "http") && u.Host != ""
}
