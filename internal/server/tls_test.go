package server_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/format/record/retention"
	"graven/internal/server"
	"graven/internal/server/idtoken"
)

// authority signs certificates.
type authority struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
	pem  []byte
}

func newAuthority(t *testing.T, name string) *authority {
	t.Helper()
	a := &authority{}
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	pair := a.sign(t, template)
	a.cert, a.key, a.pem = pair.Leaf, pair.PrivateKey.(*ecdsa.PrivateKey), pemOf("CERTIFICATE", pair.Certificate[0])
	return a
}

func pemOf(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

// sign makes a certificate; one that signs itself if there is no authority yet.
func (a *authority) sign(t *testing.T, template *x509.Certificate) tls.Certificate {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template.SerialNumber = big.NewInt(time.Now().UnixNano())
	if template.NotAfter.IsZero() {
		template.NotAfter = time.Now().Add(time.Hour)
	}
	template.NotBefore = template.NotAfter.Add(-2 * time.Hour)
	parent, by := a.cert, a.key
	if parent == nil {
		parent, by = template, key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, by)
	if err != nil {
		t.Fatal(err)
	}
	leaf, err := x509.ParseCertificate(der)
	if err != nil {
		t.Fatal(err)
	}
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

func (a *authority) server(t *testing.T, name string) tls.Certificate {
	return a.sign(t, &x509.Certificate{Subject: pkix.Name{CommonName: name}, DNSNames: []string{"localhost"}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}})
}

func (a *authority) client(t *testing.T, template x509.Certificate) *tls.Certificate {
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	c := a.sign(t, &template)
	return &c
}

func write(t *testing.T, name string, data []byte) {
	t.Helper()
	if err := os.WriteFile(name, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

func writePair(t *testing.T, f server.TLSFiles, c tls.Certificate) {
	t.Helper()
	key, err := x509.MarshalPKCS8PrivateKey(c.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	write(t, f.Cert, pemOf("CERTIFICATE", c.Certificate[0]))
	write(t, f.Key, pemOf("PRIVATE KEY", key))
}

// secured is a server that speaks TLS.
type secured struct {
	*running
	files    server.TLSFiles
	url      string
	root     *x509.CertPool
	reported atomic.Int64
}

func startTLS(t *testing.T, ca, clients *authority) *secured {
	t.Helper()
	dir := t.TempDir()
	s := &secured{running: start(t, server.Options{}), root: x509.NewCertPool()}
	s.files = server.TLSFiles{
		Cert: filepath.Join(dir, "cert"), Key: filepath.Join(dir, "key"), ClientCAs: filepath.Join(dir, "clients"),
		Report: func(error) { s.reported.Add(1) },
	}
	writePair(t, s.files, ca.server(t, "first"))
	write(t, s.files.ClientCAs, clients.pem)
	conf, err := s.files.Config()
	if err != nil {
		t.Fatal(err)
	}
	h := httptest.NewUnstartedServer(s.handler)
	h.TLS, h.EnableHTTP2 = conf, true
	h.Config.ErrorLog = nil
	h.StartTLS()
	t.Cleanup(h.Close)
	s.url = "https://localhost:" + h.URL[strings.LastIndexByte(h.URL, ':')+1:]
	s.root.AddCert(ca.cert)
	return s
}

// get asks over a connection of its own. It returns the name of the server's certificate.
func (s *secured) get(t *testing.T, path, token string, cert *tls.Certificate, most uint16) (status int, name string, err error) {
	t.Helper()
	conf := &tls.Config{RootCAs: s.root, MaxVersion: most}
	if cert != nil {
		conf.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return cert, nil } // whoever is asked for
	}
	transport := &http.Transport{TLSClientConfig: conf, ForceAttemptHTTP2: true}
	defer transport.CloseIdleConnections()
	q, err := http.NewRequestWithContext(t.Context(), "GET", s.url+path, nil)
	if err != nil {
		t.Fatal(err)
	}
	if token != "" {
		q.Header.Set("Authorization", "Bearer "+token)
	}
	a, err := transport.RoundTrip(q)
	if err != nil {
		return 0, "", err
	}
	defer a.Body.Close()
	_, err = io.Copy(io.Discard, a.Body)
	return a.StatusCode, a.TLS.PeerCertificates[0].Subject.CommonName, err
}

// TestTLSFiles: what changes on disk is taken, and what is broken is not.
func TestTLSFiles(t *testing.T) {
	server.SetLookAgain(t, time.Millisecond)
	ca, clients, others := newAuthority(t, "servers"), newAuthority(t, "clients"), newAuthority(t, "others")
	s := startTLS(t, ca, clients)
	shows := func(want string) {
		t.Helper()
		time.Sleep(5 * time.Millisecond)
		if status, name, err := s.get(t, "/livez", "", nil, 0); err != nil || status != 200 || name != want {
			t.Errorf("%d, certificate %q, %v; wanted %q", status, name, err, want)
		}
	}
	shows("first")
	if _, _, err := s.get(t, "/livez", "", nil, tls.VersionTLS12); err == nil {
		t.Error("TLS 1.2 is spoken")
	}
	writePair(t, s.files, ca.server(t, "second"))
	shows("second")
	next := s.files
	next.Cert, next.Key = next.Cert+".new", next.Key+".new"
	writePair(t, next, ca.server(t, "third"))
	if err := os.Rename(next.Cert, s.files.Cert); err != nil {
		t.Fatal(err)
	}
	shows("second") // the key is another one now
	if err := os.Rename(next.Key, s.files.Key); err != nil {
		t.Fatal(err)
	}
	shows("third")
	before := s.reported.Load()
	write(t, s.files.Cert, []byte("-----BEGIN"))
	for range 5 {
		shows("third")
	}
	if n := s.reported.Load() - before; n != 1 {
		t.Errorf("one broken file was reported %d times", n)
	}
	if err := os.Remove(s.files.Cert); err != nil {
		t.Fatal(err)
	}
	shows("third")
	writePair(t, s.files, ca.server(t, "fourth"))
	shows("fourth")
	// A file may be there and be of no use until somebody lets it be read, which changes
	// neither its time nor its length.
	writePair(t, next, ca.server(t, "fifth"))
	good, err := os.ReadFile(next.Key)
	if err != nil {
		t.Fatal(err)
	}
	then := time.Now().Add(-time.Hour)
	for _, key := range [][]byte{make([]byte, len(good)), good} {
		shows("fourth")
		write(t, s.files.Key, key)
		if err := os.Chtimes(s.files.Key, then, then); err != nil {
			t.Fatal(err)
		}
		_ = os.Rename(next.Cert, s.files.Cert) // the first time
	}
	shows("fifth")

	// Client authorities too.
	s.grantTo(t, "cert:dns:robot")
	ours, theirs := clients.client(t, x509.Certificate{DNSNames: []string{"robot"}}), others.client(t, x509.Certificate{DNSNames: []string{"robot"}})
	knows := func(cert *tls.Certificate, want bool) {
		t.Helper()
		time.Sleep(5 * time.Millisecond)
		status, _, err := s.get(t, "/values/main/a", "", cert, 0)
		if known := err == nil && status == 404; known != want || err == nil && status == 200 {
			t.Errorf("%d, %v; known: %v, wanted %v", status, err, known, want)
		}
	}
	knows(ours, true)
	knows(theirs, false)
	write(t, s.files.ClientCAs, []byte("nothing"))
	knows(ours, true)
	write(t, s.files.ClientCAs, others.pem)
	knows(ours, false)
	knows(theirs, true)
}

func (r *running) grantTo(t *testing.T, credential string) {
	t.Helper()
	if _, err := (server.Grant{Credential: credential, Actor: "someone", Roles: []string{"read"}}).Put(t.Context(), r.vault, retention.Change{Actor: "a test"}); err != nil {
		t.Fatal(err)
	}
}

// TestClientCertificates: a certificate is who its first name says, if one of ours signed it.
func TestClientCertificates(t *testing.T) {
	t.Parallel()
	ca, clients, others := newAuthority(t, "servers"), newAuthority(t, "clients"), newAuthority(t, "others")
	s := startTLS(t, ca, clients)
	for _, name := range []string{"cn:name", "dns:dns.example", "email:a@example", "uri:spiffe://x/y"} {
		s.grantTo(t, "cert:"+name)
	}
	uri, _ := url.Parse("spiffe://x/y")
	old := x509.Certificate{DNSNames: []string{"dns.example"}, NotAfter: time.Now().Add(-time.Minute)}
	for what, c := range map[string]struct {
		cert   *tls.Certificate
		token  string
		status int // 0: no connection
	}{
		"none":                     {nil, "", 401},
		"a common name":            {clients.client(t, x509.Certificate{Subject: pkix.Name{CommonName: "name"}}), "", 404},
		"a host":                   {clients.client(t, x509.Certificate{Subject: pkix.Name{CommonName: "x"}, DNSNames: []string{"dns.example"}}), "", 404},
		"an address":               {clients.client(t, x509.Certificate{EmailAddresses: []string{"a@example"}}), "", 404},
		"a URI":                    {clients.client(t, x509.Certificate{URIs: []*url.URL{uri}, DNSNames: []string{"x"}}), "", 404},
		"a second name":            {clients.client(t, x509.Certificate{DNSNames: []string{"x", "dns.example"}}), "", 401},
		"another name":             {clients.client(t, x509.Certificate{DNSNames: []string{"DNS.example"}}), "", 401},
		"a host as a common name":  {clients.client(t, x509.Certificate{Subject: pkix.Name{CommonName: "dns.example"}}), "", 401},
		"no name":                  {clients.client(t, x509.Certificate{}), "", 401},
		"a wrong token beside it":  {clients.client(t, x509.Certificate{DNSNames: []string{"dns.example"}}), "wrong", 401},
		"an old one":               {clients.client(t, old), "", 0},
		"of others":                {others.client(t, x509.Certificate{DNSNames: []string{"dns.example"}}), "", 0},
		"of who signs for servers": {ca.client(t, x509.Certificate{DNSNames: []string{"dns.example"}}), "", 0},
		"for servers": {func() *tls.Certificate {
			c := clients.sign(t, &x509.Certificate{DNSNames: []string{"dns.example"}, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}})
			return &c
		}(), "", 0},
	} {
		if status, _, err := s.get(t, "/values/main/a", c.token, c.cert, 0); status != c.status {
			t.Errorf("%s: %d, %v; wanted %d", what, status, err, c.status)
		}
	}
}

// provider is an OpenID Connect provider, as small as one can be.
type provider struct {
	*httptest.Server
	key *ecdsa.PrivateKey
	id  string
}

func newProvider(t *testing.T) *provider {
	p := &provider{}
	p.change(t, "1")
	p.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if strings.HasPrefix(r.URL.Path, "/.well-known/") {
			fmt.Fprintf(w, `{"issuer":%q,"jwks_uri":"%s/keys","id_token_signing_alg_values_supported":["ES256"]}`, p.URL, p.URL)
			return
		}
		public, err := p.key.PublicKey.Bytes()
		if err != nil {
			t.Error(err)
			return
		}
		fmt.Fprintf(w, `{"keys":[{"kty":"EC","crv":"P-256","alg":"ES256","use":"sig","kid":%q,"x":%q,"y":%q}]}`, p.id, raw64(public[1:33]), raw64(public[33:]))
	}))
	t.Cleanup(p.Close)
	return p
}

func (p *provider) change(t *testing.T, id string) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	p.key, p.id = key, id
}

func raw64(b []byte) string { return base64.RawURLEncoding.EncodeToString(b) }

// token signs claims; with an algorithm of "none" it does not.
func (p *provider) token(t *testing.T, algorithm string, claims map[string]any) string {
	t.Helper()
	body, err := json.Marshal(claims)
	if err != nil {
		t.Fatal(err)
	}
	text := raw64(fmt.Appendf(nil, `{"alg":%q,"kid":%q}`, algorithm, p.id)) + "." + raw64(body)
	if algorithm == "none" {
		return text + "."
	}
	sum := sha256.Sum256([]byte(text))
	r, s, err := ecdsa.Sign(rand.Reader, p.key, sum[:])
	if err != nil {
		t.Fatal(err)
	}
	return text + "." + raw64(append(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32))...))
}

// TestProviderAway: a good token is not called a bad one while its provider does not answer.
func TestProviderAway(t *testing.T) {
	t.Parallel()
	p := newProvider(t)
	p.Close()
	o, err := server.StartOIDC(t.Context(), idtoken.Options{Issuer: p.URL, Audience: "graven"})
	if err != nil {
		t.Fatal(err)
	}
	r := start(t, server.Options{OIDC: o})
	r.grantTo(t, "oidc:"+p.URL+" ann")
	good := p.token(t, "ES256", map[string]any{"iss": p.URL, "sub": "ann", "aud": "graven", "exp": time.Now().Add(time.Hour).Unix()})
	if a, text := r.do(t, "GET", "/values/main/a", nil, "Authorization", "Bearer "+good); a.StatusCode != 503 {
		t.Errorf("%s: %s", a.Status, text)
	}
}

// TestIDTokens: an ID token is who its provider says, if it was made for this server.
func TestIDTokens(t *testing.T) {
	t.Parallel()
	p, other := newProvider(t), newProvider(t)
	o, err := server.StartOIDC(t.Context(), idtoken.Options{Issuer: p.URL, Audience: "graven"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := server.StartOIDC(t.Context(), idtoken.Options{Issuer: p.URL, Audience: ""}); err == nil {
		t.Error("tokens for everybody would do")
	}
	r := start(t, server.Options{OIDC: o})
	r.grantTo(t, "oidc:"+p.URL+" ann")
	claims := func(change ...any) map[string]any {
		c := map[string]any{"iss": p.URL, "sub": "ann", "aud": "graven", "exp": time.Now().Add(time.Hour).Unix(), "iat": time.Now().Unix()}
		for i := 0; i < len(change); i += 2 {
			c[change[i].(string)] = change[i+1]
		}
		return c
	}
	good := p.token(t, "ES256", claims())
	for what, c := range map[string]struct {
		token  string
		status int
	}{
		"a good one":         {good, 404},
		"of somebody else":   {p.token(t, "ES256", claims("sub", "bob")), 401},
		"for another server": {p.token(t, "ES256", claims("aud", "other")), 401},
		"for two":            {p.token(t, "ES256", claims("aud", []string{"other", "graven"})), 404},
		"of yesterday":       {p.token(t, "ES256", claims("exp", time.Now().Add(-24*time.Hour).Unix())), 401},
		"without an end":     {p.token(t, "ES256", claims("exp", 0)), 401},
		"of tomorrow":        {p.token(t, "ES256", claims("nbf", time.Now().Add(24*time.Hour).Unix())), 401},
		"another issuer":     {p.token(t, "ES256", claims("iss", other.URL)), 401},
		"another's key":      {other.token(t, "ES256", claims()), 401},
		"not signed":         {p.token(t, "none", claims()), 401},
		"another algorithm":  {p.token(t, "HS256", claims()), 401},
		"changed":            {good[:len(good)-24] + strings.Repeat("A", 24), 401},
		"no token":           {"a.b.c", 401},
	} {
		if a, text := r.do(t, "GET", "/values/main/a", nil, "Authorization", "Bearer "+c.token); a.StatusCode != c.status {
			t.Errorf("%s: %s, wanted %d: %s", what, a.Status, c.status, text)
		}
	}
	p.change(t, "2")
	// go-oidc lets a request share a fetch of the keys that has just ended, and that one predates the change.
	eventually(t, "the provider's new key is accepted", func() bool {
		a, _ := r.do(t, "GET", "/values/main/a", nil, "Authorization", "Bearer "+p.token(t, "ES256", claims()))
		return a.StatusCode == 404
	})
}

func TestCertificatesInUse(t *testing.T) {
	ca, dir := newAuthority(t, "ca"), t.TempDir()
	files := server.TLSFiles{Cert: filepath.Join(dir, "crt"), Key: filepath.Join(dir, "key"), ClientCAs: filepath.Join(dir, "ca")}
	first, second := ca.server(t, "first"), ca.sign(t, &x509.Certificate{NotAfter: time.Now().Add(90 * time.Minute)})
	writePair(t, files, first)
	write(t, files.ClientCAs, append(pemOf("CERTIFICATE", second.Certificate[0]), pemOf("CERTIFICATE", first.Certificate[0])...))
	loaded, err := files.Load()
	if err != nil {
		t.Fatal(err)
	}
	expect := func(when string, inUse tls.Certificate, notice time.Duration, fails bool) {
		t.Helper()
		failed := loaded.Reload() != nil
		all := loaded.Certificates()
		if c := all[0]; !c.Expires.Equal(inUse.Leaf.NotAfter) || c.Notice != notice || (c.Err != nil) != fails || failed != fails || !all[1].Expires.Equal(second.Leaf.NotAfter) {
			t.Errorf("%s: %+v", when, all)
		}
	}
	expect("at the start", first, 0, false)
	write(t, files.Key, []byte("half a key"))
	expect("after a failed renewal", first, 0, true)
	writePair(t, files, second)
	expect("after a renewal", second, 30*time.Minute, false)
}
