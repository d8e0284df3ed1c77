package tsa

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"fmt"
	"slices"
)

// RFC 4055 section 1.2 lets a certificate restrict an RSA key to RSASSA-PSS, by giving it another algorithm identifier.
// Package x509 verifies such signatures, but does not read such keys.

// pssKey returns the RSAPublicKey of a certificate whose key is restricted in that way, or nil.
func pssKey(cert *x509.Certificate) []byte {
	var info struct {
		Algorithm pkix.AlgorithmIdentifier
		Key       asn1.BitString
	}
	if _, err := asn1.Unmarshal(cert.RawSubjectPublicKeyInfo, &info); err != nil || !info.Algorithm.Algorithm.Equal(rsaPSSID) {
		return nil
	}
	return info.Key.RightAlign()
}

// withPSSKey returns a copy of such a certificate that has its key, and any other certificate as it is.
func withPSSKey(cert *x509.Certificate) *x509.Certificate {
	if cert.PublicKey != nil {
		return cert
	}
	key, err := x509.ParsePKCS1PublicKey(pssKey(cert))
	if err != nil {
		return cert
	}
	usable := *cert
	usable.PublicKey, usable.PublicKeyAlgorithm = key, x509.RSA
	return &usable
}

// hasUnusualPSS reports whether another certificate has signed this one with parameters that package x509 does not accept.
func hasUnusualPSS(cert *x509.Certificate) bool {
	var signed struct {
		Content   asn1.RawValue
		Algorithm pkix.AlgorithmIdentifier
	}
	_, err := asn1.Unmarshal(cert.Raw, &signed)
	return err == nil && signed.Algorithm.Algorithm.Equal(rsaPSSID) && cert.SignatureAlgorithm == x509.UnknownSignatureAlgorithm &&
		!slices.Equal(cert.RawIssuer, cert.RawSubject)
}

// checkPSSKeys refuses a chain in which a restricted key has made another kind of signature.
func (t *Token) checkPSSKeys(chain Chain) error {
	signedWithPSS := t.usesPSS()
	for _, cert := range chain {
		if !signedWithPSS && pssKey(cert) != nil {
			return fmt.Errorf("the key of %q is only for RSASSA-PSS, but has made another kind of signature", cert.Subject)
		}
		signedWithPSS = slices.Contains([]x509.SignatureAlgorithm{x509.SHA256WithRSAPSS, x509.SHA384WithRSAPSS, x509.SHA512WithRSAPSS}, cert.SignatureAlgorithm)
	}
	return nil
}
