package server

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"graven/internal/engine/base"
)

// identity is a credential that a client has proven to hold, and the time at which that proof ends.
type identity struct {
	credential string
	expires    time.Time // zero: never
	person     *person   // nil unless the proof is an ID token
}

// check refuses an identity that has expired.
func (id identity) check(now time.Time) error {
	if id.expires.IsZero() || now.Before(id.expires) {
		return nil
	}
	what := "ID token"
	if strings.HasPrefix(id.credential, "cert:") {
		what = "client certificate"
	}
	return &expiredError{what, id.expires}
}

// expiredError is errNobody for a caller whose credential was valid before.
type expiredError struct {
	what string
	at   time.Time
}

func (e *expiredError) Error() string {
	return fmt.Sprintf("the %s expired at %s; connect again with a new one", e.what, e.at.UTC().Format(time.RFC3339))
}

func (e *expiredError) Unwrap() error { return errNobody }

// expiresPrefix begins an identity that expires, on its way from a gateway: "expires=SECONDS CREDENTIAL".
// The time has no header of its own, because a client can make a proxy drop a header by naming it in
// Connection.
const expiresPrefix = "expires="

// claimsPrefix begins the payload of an ID token, between the time and the credential.
const claimsPrefix = "claims="

// encode returns the identity as a gateway sends it.
func (id identity) encode() string {
	if id.expires.IsZero() {
		return id.credential
	}
	claims := ""
	if id.person != nil {
		claims = claimsPrefix + id.person.payload + " "
	}
	return fmt.Sprintf("%s%d %s%s", expiresPrefix, id.expires.Unix(), claims, id.credential)
}

// decodeIdentity reverses encode. It leaves malformed text as a credential that no grant can name.
func decodeIdentity(text string) identity {
	rest, expires := strings.CutPrefix(text, expiresPrefix)
	number, credential, _ := strings.Cut(rest, " ")
	seconds, err := strconv.ParseInt(number, 10, 64)
	if !expires || err != nil || credential == "" {
		return identity{credential: text}
	}
	id := identity{credential: credential, expires: time.Unix(seconds, 0)}
	if rest, hasClaims := strings.CutPrefix(credential, claimsPrefix); hasClaims {
		payload, credential, _ := strings.Cut(rest, " ")
		id.credential, id.person = credential, personOf(credential, payload)
	}
	return id
}

// certificateIdentity returns the identity in a connection's client certificate, or zero. It expires
// with the first certificate of its chain that does.
func certificateIdentity(state *tls.ConnectionState) identity {
	name := certificateName(state)
	if name == "" {
		return identity{}
	}
	id := identity{credential: "cert:" + name}
	for _, chain := range state.VerifiedChains {
		first := slices.MinFunc(chain, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
		if first.NotAfter.After(id.expires) {
			id.expires = first.NotAfter
		}
	}
	return id
}

// shownIdentity returns the identity in a request's ID token or client certificate, or zero. The only
// error is [base.ErrBusy].
func shownIdentity(r *http.Request, o *OIDC) (identity, error) {
	if token, ok := bearerOf(r); ok {
		return tokenIdentity(r.Context(), token, o)
	}
	return certificateIdentity(r.TLS), nil
}

// tokenIdentity is shownIdentity for a token.
func tokenIdentity(ctx context.Context, token string, o *OIDC) (identity, error) {
	id, err := o.ofToken(ctx, token)
	if !errors.Is(err, base.ErrBusy) {
		err = nil // the server behind the gateway says that nobody knows this token
	}
	return id, err
}

// GatewayCredential is what a client has shown that only TLS and the provider of ID tokens can tell.
// Empty: nothing. The error is [base.ErrBusy] if the provider does not answer. The result says when the
// ID token or certificate expires, and the server that gets it in the header [Options.Gateway] ends the
// request at that time. It also has the token's claims, which grants to groups and addresses require.
func GatewayCredential(r *http.Request, o *OIDC) (string, error) {
	id, err := shownIdentity(r, o)
	return id.encode(), err
}

// GatewayTokenCredential is [GatewayCredential] for a token that did not come in a request, such as
// the password of a SQL client. The result is for [Server.GatewayGuest].
func GatewayTokenCredential(ctx context.Context, token string, o *OIDC) (string, error) {
	id, err := tokenIdentity(ctx, token, o)
	return id.encode(), err
}

// CloseExpiredConnections closes a connection after its next response once its client certificate has
// expired. TLS presents a certificate only in the handshake, so a client that kept the connection would
// be refused even after renewing its certificate.
func CloseExpiredConnections(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if certificateIdentity(r.TLS).check(time.Now()) != nil {
			w.Header().Set("Connection", "close")
			w = closingWriter{w}
		}
		next.ServeHTTP(w, r)
	})
}

// closingWriter sets "Connection: close" again for handlers that reset the header to report an error.
type closingWriter struct{ http.ResponseWriter }

func (w closingWriter) WriteHeader(status int) {
	w.Header().Set("Connection", "close")
	w.ResponseWriter.WriteHeader(status)
}

// Flush implements [http.Flusher], which streams need.
func (w closingWriter) Flush() { _ = http.NewResponseController(w.ResponseWriter).Flush() }

// Unwrap lets [http.ResponseController] reach the connection.
func (w closingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
