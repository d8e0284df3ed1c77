package matrix

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"net"
	"net/http"
	"os"
	"sync"
	"testing"
	"time"
)

// certifiedName is the name by which a grant selects the tests' certificate.
const certifiedName = "shipper.example"

// testTLS has one self-signed certificate, which is the authority, the server's and the client's. It suits both ends.
var testTLS = sync.OnceValue(func() *tls.Config {
	key := ed25519.NewKeyFromSeed([]byte(rand.Text() + rand.Text())[:ed25519.SeedSize])
	template := &x509.Certificate{
		DNSNames: []string{certifiedName}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		panic(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		panic(err)
	}
	pool := x509.NewCertPool()
	pool.AddCert(leaf)
	return &tls.Config{
		Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}},
		RootCAs:      pool, ClientCAs: pool, ClientAuth: tls.RequireAndVerifyClientCert,
	}
})

// httpClient trusts the tests' certificate, and shows none.
var httpClient = sync.OnceValue(func() *http.Client {
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = &tls.Config{RootCAs: testTLS().RootCAs}
	return &http.Client{Transport: transport, Timeout: longEnough}
})

// secure makes the nodes serve TLS from their next start, and the commands trust them.
func (s *site) secure(t *testing.T) {
	own := testTLS().Certificates[0]
	der, err := x509.MarshalPKCS8PrivateKey(own.PrivateKey)
	must(t, err)
	cert := s.write(t, "tls.crt", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: own.Certificate[0]})))
	key := s.write(t, "tls.key", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})))
	must(t, errors.Join(os.Chmod(cert, 0o644), os.Chmod(key, 0o644))) // the gateway of tenants may be another user
	s.env = append(s.env, "SSL_CERT_FILE="+cert)
	for _, n := range s.nodes {
		n.flags = append(n.flags, "--tls-cert", cert, "--tls-key", key, "--tls-client-ca", cert)
	}
}
