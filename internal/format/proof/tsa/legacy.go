package tsa

import (
	"bytes"
	"crypto"
	"crypto/rsa"
	"crypto/sha1" // it only names a certificate, as RFC 2634 prescribes
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
)

// RFC 3161 names the signer's certificate in the attribute SigningCertificate, and RFC 5816 adds a second version. The
// library verifies only tokens with the second. OpenSSL and many authorities still write the first. This file verifies those, and
// RSASSA-PSS signatures.

var (
	contentTypeID          = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 3}
	messageDigestID        = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 4}
	signingCertificateID   = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 16, 2, 12}
	signingCertificateV2ID = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 16, 2, 47}
	extendedKeyUsageID     = asn1.ObjectIdentifier{2, 5, 29, 37}
	rsaPSSID               = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 1, 10}
)

func (t *Token) isLegacy() bool {
	return t.signed.SignerInfos[0].SignedAttributes.Get(signingCertificateV2ID, new(asn1.RawValue)) != nil
}

func (t *Token) verifyLegacy(options x509.VerifyOptions) (Chain, error) {
	cert, err := t.signingCertificate()
	if err == nil {
		err = t.checkSignature(cert)
	}
	if err != nil {
		return nil, err
	}
	critical := slices.ContainsFunc(cert.Extensions, func(e pkix.Extension) bool { return e.Id.Equal(extendedKeyUsageID) && e.Critical })
	if !critical || !slices.Equal(cert.ExtKeyUsage, options.KeyUsages) || len(cert.UnknownExtKeyUsage) > 0 { // RFC 3161 section 2.3
		return nil, fmt.Errorf("the certificate %q must have time stamping as its only extended key usage, marked as critical", cert.Subject)
	}
	chains, err := cert.Verify(options)
	if err != nil {
		return nil, err
	}
	return chains[0], nil
}

// usesPSS reports whether the signature is RSASSA-PSS, of which the library accepts only one length of salt.
func (t *Token) usesPSS() bool {
	return t.signed.SignerInfos[0].SignatureAlgorithm.Algorithm.Equal(rsaPSSID)
}

func (t *Token) signingCertificate() (*x509.Certificate, error) {
	if !t.isLegacy() {
		return t.signed.SigningCertificate(&t.signed.SignerInfos[0])
	}
	var named struct {
		Certificates []struct {
			Hash         []byte
			IssuerSerial asn1.RawValue `asn1:"optional"`
		}
		Policies asn1.RawValue `asn1:"optional"`
	}
	if err := t.signed.SignerInfos[0].SignedAttributes.Get(signingCertificateID, &named); err != nil || len(named.Certificates) == 0 {
		return nil, errors.New("it does not name its signing certificate")
	}
	for _, cert := range t.signed.Certificates {
		if sum := sha1.Sum(cert.Raw); bytes.Equal(sum[:], named.Certificates[0].Hash) {
			return cert, nil
		}
	}
	return nil, errors.New("it does not include its signing certificate")
}

// checkSignature follows RFC 5652 section 5.6.
func (t *Token) checkSignature(cert *x509.Certificate) error {
	signer := &t.signed.SignerInfos[0]
	h, err := HashOf(signer.DigestAlgorithm.Algorithm)
	if err != nil {
		return fmt.Errorf("its signature: %w", err)
	}
	var contentType asn1.ObjectIdentifier
	var digest []byte
	if err := errors.Join(signer.SignedAttributes.Get(contentTypeID, &contentType), signer.SignedAttributes.Get(messageDigestID, &digest)); err != nil {
		return fmt.Errorf("its signed attributes: %w", err)
	}
	content := h.New()
	content.Write(t.signed.Content)
	if !contentType.Equal(t.signed.ContentType) || !bytes.Equal(digest, content.Sum(nil)) {
		return errors.New("its signature is for other content")
	}
	attributes, err := asn1.MarshalWithParams(signer.SignedAttributes, "set")
	if err != nil {
		return err
	}
	if key, isRSA := cert.PublicKey.(*rsa.PublicKey); isRSA && t.usesPSS() {
		signed := h.New()
		signed.Write(attributes)
		return rsa.VerifyPSS(key, h, signed.Sum(nil), signer.Signature, &rsa.PSSOptions{SaltLength: rsa.PSSSaltLengthAuto})
	}
	algorithms := map[crypto.Hash]x509.SignatureAlgorithm{crypto.SHA256: x509.SHA256WithRSA, crypto.SHA384: x509.SHA384WithRSA, crypto.SHA512: x509.SHA512WithRSA}
	if cert.PublicKeyAlgorithm == x509.ECDSA {
		algorithms = map[crypto.Hash]x509.SignatureAlgorithm{crypto.SHA256: x509.ECDSAWithSHA256, crypto.SHA384: x509.ECDSAWithSHA384, crypto.SHA512: x509.ECDSAWithSHA512}
	}
	return cert.CheckSignature(algorithms[h], attributes, signer.Signature)
}
