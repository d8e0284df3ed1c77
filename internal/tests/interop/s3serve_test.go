package interop

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"graven/internal/testkit/deploy"
)

// s3Token is the server's own token, which is the secret of the access key "admin".
const s3Token = "a-dummy-token-of-the-tests"

// An s3Graven is graven serve with its S3 listener, over a new store with the vault "main".
type s3Graven struct {
	s3Endpoint        // with the server's own key
	api        string // the URL of Graven's own API
	dir        string // has the store, and the files "token" and "log.vkey"
	cert       string // the file with the server's certificate; empty without TLS
	stop       func() // ends the server before the test ends
}

// startS3 starts a server without TLS.
func startS3(t *testing.T) *s3Graven {
	t.Helper()
	g := &s3Graven{dir: t.TempDir()}
	g.start(t, "")
	return g
}

// startS3TLS starts a server with a self-signed certificate.
func startS3TLS(t *testing.T) *s3Graven {
	t.Helper()
	g := &s3Graven{dir: t.TempDir()}
	key := sure(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "interop"}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, DNSNames: []string{"localhost"},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageDigitalSignature,
	}
	der := sure(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))
	g.cert = g.write("tls.crt", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
	keyFile := g.write("tls.key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: sure(x509.MarshalPKCS8PrivateKey(key))}))
	g.start(t, keyFile)
	return g
}

// start serves a new store in the deployment of this run. key is the file with the certificate's key, if there is one.
func (g *s3Graven) start(t *testing.T, key string) {
	t.Helper()
	g.write("log.vkey", []byte(g.local(t, "init")))
	g.write("token", []byte(s3Token))
	d := deploy.Start(t, deploy.Options{
		Program: program, Store: filepath.Join(g.dir, "graven-data"), Token: s3Token, S3: true, Cert: g.cert, Key: key, Env: g.clientEnv(g.s3Endpoint),
		Flags: []string{"--dispose-every", "1d"}, // for lifecycle rules
	})
	g.api, g.s3Endpoint = d.URL, s3Endpoint{d.S3, "admin", s3Token}
	if deploy.Chosen() == deploy.Tenant {
		g.s3Endpoint = g.printedKey(t, g.local(t, "grant", "tenant-key", deploy.TenantName, "--token-file", "token"))
	}
	g.stop = func() {
		if err := d.Stop(); err != nil {
			t.Errorf("stopping graven serve: %v", err)
		}
	}
}

// write creates a file in the server's folder, and returns its path.
func (g *s3Graven) write(name string, content []byte) string {
	path := filepath.Join(g.dir, name)
	sure(0, os.MkdirAll(filepath.Dir(path), 0o700))
	sure(0, os.WriteFile(path, content, 0o600))
	return path
}

// clientEnv is the environment of a program that acts as e. Its caches stay in the test's folder.
func (g *s3Graven) clientEnv(e s3Endpoint) []string {
	env := append(e.env(), "HOME="+g.dir, "AWS_PAGER=")
	if g.cert != "" {
		env = append(env, "AWS_CA_BUNDLE="+g.cert, "SSL_CERT_FILE="+g.cert)
	}
	return env
}

// try runs a program in the server's folder, and returns its standard output and standard error.
func (g *s3Graven) try(t *testing.T, env []string, name string, args ...string) (stdout, stderr string, err error) {
	var out, errs bytes.Buffer
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = g.dir, env, &out, &errs
	err = cmd.Run()
	return out.String(), errs.String(), err
}

// run is try for a program that must succeed.
func (g *s3Graven) run(t *testing.T, env []string, name string, args ...string) string {
	t.Helper()
	stdout, stderr, err := g.try(t, env, name, args...)
	if err != nil {
		t.Fatalf("%s %q: %v\n%s%s", name, args, err, stdout, stderr)
	}
	return stdout
}

// local runs a graven command without the server.
func (g *s3Graven) local(t *testing.T, args ...string) string {
	t.Helper()
	return g.run(t, g.clientEnv(g.s3Endpoint), program, args...)
}

// remote runs a graven command through the server, with the server's own token.
func (g *s3Graven) remote(t *testing.T, args ...string) string {
	t.Helper()
	return g.local(t, g.remoteArgs(args...)...)
}

// remoteArgs returns the arguments with which remote runs a command.
func (g *s3Graven) remoteArgs(args ...string) []string {
	flags := []string{"--server", g.api, "--token-file", "token", "--vkey", "@log.vkey"}
	if g.cert != "" {
		flags = append(flags, "--server-ca", g.cert)
	}
	return append(flags, args...)
}

// grant returns the endpoint with new credentials, which have these roles in the vault "main".
func (g *s3Graven) grant(t *testing.T, actor, roles string) s3Endpoint {
	t.Helper()
	return g.printedKey(t, g.remote(t, "grant", actor, "--role", roles, "--s3"))
}

// printedKey returns the endpoint with the access key that graven grant has printed.
func (g *s3Graven) printedKey(t *testing.T, output string) s3Endpoint {
	t.Helper()
	printed := map[string]string{}
	for _, line := range strings.Fields(output) {
		name, value, _ := strings.Cut(line, "=")
		printed[name] = value
	}
	e := s3Endpoint{g.url, printed["AWS_ACCESS_KEY_ID"], printed["AWS_SECRET_ACCESS_KEY"]}
	if e.accessKey == "" || e.secretKey == "" {
		t.Fatalf("graven grant --s3 printed %q", printed)
	}
	return e
}
