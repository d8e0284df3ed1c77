package main

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/proctest"
)

// writeServerPEM writes a certificate with its key, and returns a client that trusts only that one. The file always has
// the same size and time, so only a signal makes a server read it again.
func writeServerPEM(name string, life time.Duration) *tls.Config {
	public, key, err := ed25519.GenerateKey(nil)
	cli.Must(err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"localhost"}, NotBefore: time.Unix(0, 0), NotAfter: time.Now().Add(life)}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	cli.Must(err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	cli.Must(err)
	text := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...)
	cli.Must(os.WriteFile(name, text, 0o644))
	cli.Must(os.Chmod(name, 0o644)) // a gateway may run as another user
	cli.Must(os.Chtimes(name, time.Unix(1, 0), time.Unix(1, 0)))
	client := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "localhost"}
	client.RootCAs.AppendCertsFromPEM(text)
	return client
}

func handshakeWith(address string, client *tls.Config) error {
	u, err := url.Parse(address)
	if err != nil { // RELP has no scheme
		u = &url.URL{Host: address}
	}
	conn, err := net.Dial("tcp", u.Host)
	if err != nil {
		return err
	}
	defer conn.Close()
	cli.Must(conn.SetDeadline(time.Now().Add(proctest.Limit)))
	if u.Scheme == "postgres" { // SSLRequest; after a failure, the handshake fails too
		_, _ = conn.Write([]byte{0, 0, 0, 8, 4, 210, 22, 47})
		_, _ = conn.Read(make([]byte, 1))
	}
	return tls.Client(conn, client).Handshake()
}

func hangUpAndAwait(t *testing.T, p *proctest.Process, text string) {
	t.Helper()
	before := len(p.Logged())
	cli.Must(p.Process.Signal(syscall.SIGHUP))
	p.Await(t, func() error {
		if !strings.Contains(p.Logged()[before:], text) {
			return fmt.Errorf("%q was not logged", text)
		}
		return nil
	})
}

func TestHangupReloadsCertificates(t *testing.T) {
	t.Parallel()
	s := newScratchStore(t)
	dir, err := os.MkdirTemp("", "hangup") // other users cannot enter t.TempDir
	cli.Must(err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	cli.Must(os.Chmod(dir, 0o755))
	file := filepath.Join(dir, "tls.pem")
	const server = "drain = 0\nsql-listen = '127.0.0.1:0'\ns3-listen = '127.0.0.1:0'\n"
	watcher := fmt.Sprintf("dir = 'w'\nname = 'w'\nlogs = %q", saveFile(t, "logs", "log "+strings.Fields(s.ok("", "key"))[0]+"\nquorum none\n"))
	for _, c := range []struct{ command, settings, listeners string }{
		{"serve", server + fmt.Sprintf("relp-listen = '127.0.0.1:0'\ntls-client-ca = %q", file), "url sql s3 relp"},
		{"serve", server + fmt.Sprintf("tenants = %q", t.TempDir()), "url sql s3"},
		{"witness", watcher, "url"},
		{"mirror", watcher, "url"},
	} {
		client := writeServerPEM(file, time.Hour)
		config := saveFile(t, "graven.toml", fmt.Sprintf("listen = '127.0.0.1:0'\ntls-cert = %q\ntls-key = %[1]q\n%s", file, c.settings))
		p := proctest.Start(t, command(t, s.dir, c.command, "--config", config, "-o", "json"))
		var said map[string]any
		p.Decode(t, &said)
		connect := func(when string) {
			for name := range strings.FieldsSeq(c.listeners) {
				if err := handshakeWith(fmt.Sprint(said[name]), client); err != nil {
					t.Errorf("%s, %s, %s: %v\n%s", c.command, name, when, err, p.Logged())
				}
			}
		}
		connect("at first")
		client = writeServerPEM(file, time.Hour)
		hangUpAndAwait(t, p, "reloaded")
		connect("renewed")
		writeServerPEM(file, -time.Hour)
		hangUpAndAwait(t, p, "has expired")
		cli.Must(os.Truncate(file, 100))
		hangUpAndAwait(t, p, "PEM data")
		connect("after bad files")
		if err := p.Stop(); err != nil {
			t.Error(err)
		}
	}
}

func TestHangupWithoutCertificates(t *testing.T) {
	t.Parallel()
	server, _ := serveS3(t, newScratchStore(t).dir)
	dir := t.TempDir()
	mustRun(t, "", "keygen", "log", "--out", filepath.Join(dir, "log.skey"))
	for _, p := range []*proctest.Process{server, startSigner(t, dir, filepath.Join(dir, "s"))} {
		hangUpAndAwait(t, p, "no --tls-cert")
		if err := p.Stop(); err != nil {
			t.Error(err)
		}
	}
}
