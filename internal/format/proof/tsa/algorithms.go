package tsa

import (
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
)

// algorithmError is about a token that may be valid, but that this program cannot verify.
type algorithmError string

func (e algorithmError) Error() string {
	return fmt.Sprintf("the time stamp was not verified, because this program does not know %s; a newer release may have accepted it, so upgrade Graven", string(e))
}

func (algorithmError) Unwrap() []error { return []error{ErrToken, errors.ErrUnsupported} }

// isLaterHash reports whether a hash is in NIST's arc for SHA-2 and its successors, and is not known here. MD5 and SHA-1
// are outside that arc, and no release will accept them.
func isLaterHash(id asn1.ObjectIdentifier) bool {
	_, err := HashOf(id)
	return err != nil && len(id) == 9 && slices.Equal(id[:8], []int{2, 16, 840, 1, 101, 3, 4, 2})
}

// unknownAlgorithm returns an [algorithmError] if that explains why a token does not verify, or nil. It goes by the key
// in the certificate, which the token names by its hash, because nothing covers the identifier of the signature.
func (t *Token) unknownAlgorithm() error {
	cert, err := t.signingCertificate()
	if err != nil {
		return nil
	}
	switch digest := t.signed.SignerInfos[0].DigestAlgorithm.Algorithm; {
	case cert.PublicKeyAlgorithm != x509.RSA && cert.PublicKeyAlgorithm != x509.ECDSA:
		return algorithmError(fmt.Sprintf("the type of the key of %q", cert.Subject))
	case cert.SignatureAlgorithm == x509.UnknownSignatureAlgorithm && !hasUnusualPSS(cert):
		return algorithmError(fmt.Sprintf("the signature algorithm of the certificate %q", cert.Subject))
	case isLaterHash(digest):
		return algorithmError(fmt.Sprintf("the hash algorithm %v", digest))
	}
	return nil
}
