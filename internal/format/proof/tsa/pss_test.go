package tsa

import (
	"bytes"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"math/big"
	"testing"

	"graven/internal/format/proof/tsa/tsatest"
)

// pssRoot returns a root whose key is restricted to RSASSA-PSS. A root's own signature is never checked.
func pssRoot(key *rsa.PrivateKey) *x509.Certificate {
	root := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "PSS root"}, NotBefore: start, NotAfter: start.AddDate(9, 0, 0),
		IsCA: true, BasicConstraintsValid: true,
	}
	der := must(x509.CreateCertificate(rand.Reader, root, root, &key.PublicKey, key))
	plain := append(must(asn1.Marshal(asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 1, 1})), asn1.NullBytes...)
	return must(x509.ParseCertificate(bytes.Replace(der, plain, append(must(asn1.Marshal(rsaPSSID)), 0x30, 0), 1)))
}

func TestRootWithAPSSKey(t *testing.T) {
	key, other := must(rsa.GenerateKey(rand.Reader, 1024)), must(rsa.GenerateKey(rand.Reader, 1024))
	root := pssRoot(key)
	if pssKey(root) == nil {
		t.Fatal("the root has an ordinary key")
	}
	onBothPaths(t, func(t *testing.T, a *tsatest.Authority) {
		salt := byte(32)
		// The authority's own root becomes an intermediate.
		verifyUnder := func(trusted *x509.Certificate, algorithm x509.SignatureAlgorithm) (Chain, error) {
			token, template := must(ask(a)), *a.Root
			template.SignatureAlgorithm = algorithm
			der := must(x509.CreateCertificate(rand.Reader, &template, root, a.Root.PublicKey, key))
			der = bytes.ReplaceAll(der, []byte{0xa2, 3, 2, 1, 32}, []byte{0xa2, 3, 2, 1, salt})
			token.signed.Certificates = append(token.signed.Certificates, must(x509.ParseCertificate(der)))
			return token.Verify([]*x509.Certificate{trusted}, start)
		}
		if chain, err := verifyUnder(root, x509.SHA256WithRSAPSS); err != nil || !chain[len(chain)-1].Equal(root) {
			t.Errorf("got %d certificates, %v", len(chain), err)
		}
		_, err := verifyUnder(root, x509.SHA256WithRSA)
		refused(t, err, "only for RSASSA-PSS")
		_, err = verifyUnder(pssRoot(other), x509.SHA256WithRSAPSS)
		refused(t, err, "unknown authority")
		salt = 20
		_, err = verifyUnder(root, x509.SHA256WithRSAPSS)
		refused(t, err, "a salt as long as the hash")
	})
}
