// Package tsa obtains and verifies RFC 3161 time-stamp tokens.
//
// A token is an authority's signature over a hash and a time. It shows that the hashed data existed at that time.
// [Parse] only reads a token. Nothing in it may be trusted until [Token.Verify] has succeeded.
//
//	token, err := tsa.Request(ctx, http.DefaultClient, url, tsa.Query{Hash: crypto.SHA256, Digest: digest})
//	chain, err := token.Verify(roots, time.Now())
//
// The messages are encoded by github.com/notaryproject/tspclient-go.
package tsa

import (
	"bytes"
	"context"
	"crypto"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"time"

	"github.com/notaryproject/tspclient-go"
)

// ErrToken means that a token is malformed, is not the one that was requested, or does not verify. The error also
// matches [errors.ErrUnsupported] if the token uses an algorithm that a newer release may know.
var ErrToken = errors.New("invalid time-stamp token")

func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrToken, fmt.Errorf(format, args...))
}

// MaxToken bounds a token in bytes.
const MaxToken = 256 << 10

var hashIDs = map[crypto.Hash]asn1.ObjectIdentifier{
	crypto.SHA256: {2, 16, 840, 1, 101, 3, 4, 2, 1},
	crypto.SHA384: {2, 16, 840, 1, 101, 3, 4, 2, 2},
	crypto.SHA512: {2, 16, 840, 1, 101, 3, 4, 2, 3},
}

// HashID returns the object identifier of SHA-256, SHA-384 or SHA-512, and nil for any other hash.
func HashID(h crypto.Hash) asn1.ObjectIdentifier { return slices.Clone(hashIDs[h]) }

// HashOf is the inverse of [HashID].
func HashOf(id asn1.ObjectIdentifier) (crypto.Hash, error) {
	for h, known := range hashIDs {
		if known.Equal(id) {
			return h, nil
		}
	}
	return 0, fmt.Errorf("the hash algorithm %v is not SHA-256, SHA-384 or SHA-512", id)
}

// Token is a time-stamp token. Do not change its fields.
type Token struct {
	DER    []byte // the CMS ContentInfo
	Hash   crypto.Hash
	Digest []byte // the message imprint
	Time   time.Time
	// Accuracy is how far the true time may be from Time. It is 0 if the token does not say.
	Accuracy time.Duration
	Policy   asn1.ObjectIdentifier
	Nonce    *big.Int // nil if it has none

	signed *tspclient.SignedToken
	unread error // see [envelope]
}

// Parse reads a token, and keeps der. It checks no signature.
func Parse(der []byte) (*Token, error) {
	if len(der) > MaxToken {
		return nil, invalid("it has %d bytes, and the limit is %d", len(der), MaxToken)
	}
	plain, err := plainEnvelope(der)
	if err != nil {
		return nil, invalid("%w", err)
	}
	signed, err := tspclient.ParseSignedToken(plain.der)
	if err != nil {
		return nil, invalid("%w", err)
	}
	for i, cert := range signed.Certificates {
		signed.Certificates[i] = withPSSKey(cert)
	}
	info, err := signed.Info()
	switch {
	case err != nil:
		return nil, invalid("%w", err)
	case info.Version != 1:
		return nil, invalid("its version is %d, not 1", info.Version)
	}
	for _, e := range info.Extensions {
		if e.Critical {
			return nil, invalid("it has the unknown critical extension %v", e.Id)
		}
	}
	t := &Token{DER: der, Digest: info.MessageImprint.HashedMessage, Time: info.GenTime.UTC(), Policy: info.Policy, Nonce: info.Nonce, signed: signed, unread: plain.unread}
	a := info.Accuracy
	if min(a.Seconds, a.Milliseconds, a.Microseconds) < 0 || a.Seconds > 1<<30 || max(a.Milliseconds, a.Microseconds) > 1000 {
		return nil, invalid("its accuracy is out of range")
	}
	t.Accuracy = time.Duration(a.Seconds)*time.Second + time.Duration(a.Milliseconds)*time.Millisecond + time.Duration(a.Microseconds)*time.Microsecond
	if id := info.MessageImprint.HashAlgorithm.Algorithm; isLaterHash(id) {
		return nil, algorithmError(fmt.Sprintf("the hash algorithm %v", id))
	}
	if t.Hash, err = HashOf(info.MessageImprint.HashAlgorithm.Algorithm); err != nil {
		return nil, invalid("%w", err)
	}
	if len(t.Digest) != t.Hash.Size() {
		return nil, invalid("its imprint has %d bytes, but %v has %d", len(t.Digest), t.Hash, t.Hash.Size())
	}
	return t, nil
}

// Chain is the certificate of an authority, followed by its issuers up to a trusted one.
type Chain []*x509.Certificate

// Name returns the subject of the authority's certificate.
func (c Chain) Name() string { return c[0].Subject.String() }

// Expires returns when the first certificate of the chain expires.
func (c Chain) Expires() time.Time {
	return slices.MinFunc(c, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }).NotAfter
}

// Verify checks the token's signature, and that its certificate is for time stamps only and leads to one of roots.
// The certificates must have been valid at the token's time, and still be at the time at. The system's roots are never
// used.
func (t *Token) Verify(roots []*x509.Certificate, at time.Time) (Chain, error) {
	options := x509.VerifyOptions{Roots: x509.NewCertPool(), CurrentTime: t.Time, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageTimeStamping}}
	for _, root := range roots {
		options.Roots.AddCert(withPSSKey(root))
	}
	options.Intermediates = x509.NewCertPool()
	for _, cert := range t.signed.Certificates {
		options.Intermediates.AddCert(cert)
	}
	var chain Chain
	var err error
	if t.isLegacy() || t.usesPSS() {
		chain, err = t.verifyLegacy(options)
	} else {
		chain, err = t.signed.Verify(context.Background(), options)
	}
	if err == nil && len(roots) > 1 {
		chain, err = longestChain(chain[0], options)
	}
	if err == nil {
		err = t.checkPSSKeys(chain)
	}
	switch {
	case err != nil && t.unknownAlgorithm() != nil:
		return nil, t.unknownAlgorithm()
	case err != nil && t.unread != nil:
		return nil, invalid("%w; one of its certificates cannot be read: %w", err, t.unread)
	case errors.As(err, new(x509.UnknownAuthorityError)) && slices.ContainsFunc(t.signed.Certificates, hasUnusualPSS):
		return nil, invalid("%w; an RSASSA-PSS signature on a certificate must use SHA-256, SHA-384 or SHA-512, and a salt as long as the hash", err)
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return nil, invalid("%w; it needs the certificate of %s among the trusted roots", err, t.missingIssuer())
	case err != nil:
		return nil, invalid("%w", err)
	case chain[0].KeyUsage != 0 && chain[0].KeyUsage&(x509.KeyUsageDigitalSignature|x509.KeyUsageContentCommitment) == 0:
		return nil, invalid("the key usage of the certificate %q does not allow signatures", chain.Name())
	case at.After(chain.Expires()):
		return nil, invalid("a certificate of %q expired at %s, before %s", chain.Name(), chain.Expires().Format(time.RFC3339), at.UTC().Format(time.RFC3339))
	}
	return chain, nil
}

// longestChain returns the chain that expires last. A root that was issued again, or cross-signed, gives several.
func longestChain(cert *x509.Certificate, options x509.VerifyOptions) (Chain, error) {
	chains, err := cert.Verify(options)
	if err != nil {
		return nil, err
	}
	return slices.MaxFunc(chains, func(a, b []*x509.Certificate) int { return Chain(a).Expires().Compare(Chain(b).Expires()) }), nil
}

// missingIssuer names the issuer at which the token's own certificates end.
func (t *Token) missingIssuer() string {
	cert, err := t.signingCertificate()
	if err != nil {
		return "its issuer"
	}
	for range t.signed.Certificates {
		if i := slices.IndexFunc(t.signed.Certificates, func(c *x509.Certificate) bool { return bytes.Equal(c.RawSubject, cert.RawIssuer) }); i >= 0 {
			cert = t.signed.Certificates[i]
		}
	}
	return fmt.Sprintf("%q", cert.Issuer)
}
