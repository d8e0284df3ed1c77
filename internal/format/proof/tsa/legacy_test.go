package tsa

import (
	"crypto"
	"crypto/rand"
	"crypto/rsa"
	"crypto/sha256"
	"crypto/x509"
	"encoding/asn1"
	"testing"
)

// OpenSSL 3.0 uses the longest salt that fits, and others one as long as the hash.
func TestPSSWithAnySalt(t *testing.T) {
	token, key := must(ask(newAuthority(false))), must(rsa.GenerateKey(rand.Reader, 1024))
	signer, cert := &token.signed.SignerInfos[0], &x509.Certificate{PublicKey: &key.PublicKey}
	digest := sha256.Sum256(must(asn1.MarshalWithParams(signer.SignedAttributes, "set")))
	signer.SignatureAlgorithm.Algorithm = rsaPSSID
	for _, salt := range []int{rsa.PSSSaltLengthAuto, rsa.PSSSaltLengthEqualsHash, 20} {
		signer.Signature = must(rsa.SignPSS(rand.Reader, key, crypto.SHA256, digest[:], &rsa.PSSOptions{SaltLength: salt}))
		if err := token.checkSignature(cert); err != nil {
			t.Errorf("salt %d: %v", salt, err)
		}
		if signer.Signature[9] ^= 1; token.checkSignature(cert) == nil {
			t.Errorf("salt %d: a changed signature passes", salt)
		}
	}
}
