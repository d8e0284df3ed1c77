package main

import (
	"bytes"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"connectrpc.com/connect"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/local"
	"graven/internal/server"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
)

// nginxSite is a server behind a real nginx that runs both configurations of docs/operate/proxy.md.
type nginxSite struct {
	t                    *testing.T
	dir, token, vkey     string
	minimal, recommended string       // URLs of the proxy, without the prefix
	secure               *http.Client // trusts the certificate of recommended
}

func (s *nginxSite) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *nginxSite) write(name string, data []byte) string {
	s.t.Helper()
	name = filepath.Join(s.dir, name)
	s.check(os.MkdirAll(filepath.Dir(name), 0o700))
	s.check(os.WriteFile(name, data, 0o600))
	return name
}

func startNginxSite(t *testing.T) *nginxSite {
	nginx, err := exec.LookPath("nginx")
	if err != nil {
		if nginx, err = exec.LookPath("/usr/sbin/nginx"); err != nil {
			t.Skip("nginx is not installed")
		}
	}
	s := &nginxSite{t: t, dir: t.TempDir(), token: server.NewToken()}
	store, err := local.Create(t.Context(), filepath.Join(s.dir, "served"), base.CreateOptions{}, base.Options{})
	s.check(err)
	t.Cleanup(func() { s.check(store.Close()) })
	v, err := store.Vault(t.Context(), "main")
	s.check(err)
	s.vkey = v.VKeys()[0]
	handler, err := server.New(store, server.Options{Token: s.token})
	s.check(err)
	t.Cleanup(handler.Close)
	back := httptest.NewUnstartedServer(handler)
	back.Config.Protocols = new(http.Protocols)
	back.Config.Protocols.SetHTTP1(true)
	back.Config.Protocols.SetUnencryptedHTTP2(true)
	back.Start()
	t.Cleanup(back.Close)

	certified := httptest.NewUnstartedServer(nil) // only for its certificate and its client
	certified.EnableHTTP2 = true
	certified.StartTLS()
	t.Cleanup(certified.Close)
	s.secure = certified.Client()
	key, err := x509.MarshalPKCS8PrivateKey(certified.TLS.Certificates[0].PrivateKey)
	s.check(err)
	s.write("tls.key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}))
	cert := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certified.Certificate().Raw})
	s.write("tls.crt", cert)
	s.write("ca.pem", append([]byte("\ufeff"), bytes.ReplaceAll(cert, []byte("\n"), []byte("\r\n"))...)) // as Notepad saves it

	plain, secure := freeAddress(t), freeAddress(t)
	s.minimal, s.recommended = "http://"+plain, "https://"+secure
	page := strings.NewReplacer("127.0.0.1:7410", back.Listener.Addr().String(), "listen 443", "listen "+secure, "/etc/nginx", s.dir).Replace(docsPage(t, "docs/operate/proxy.md"))
	blocks := regexp.MustCompile("(?s)```nginx\n(.*?)```").FindAllStringSubmatch(page, -1)
	if len(blocks) != 2 {
		t.Fatalf("docs/operate/proxy.md has %d nginx blocks, expected 2", len(blocks))
	}
	config := s.write("nginx.conf", fmt.Appendf(nil, `daemon off; master_process off; pid nginx.pid; error_log stderr; events {}
http { access_log off; client_body_temp_path t1; proxy_temp_path t2; fastcgi_temp_path t3; uwsgi_temp_path t4; scgi_temp_path t5;
server { listen %s; %s }
%s }`, plain, blocks[0][1], blocks[1][1]))
	proxy := proctest.Start(t, exec.Command(nginx, "-p", s.dir, "-c", config))
	proxy.Await(t, proctest.Listening(plain))
	proxy.Await(t, proctest.Listening(secure))
	return s
}

// graven runs the command in this process, and returns its standard output.
func (s *nginxSite) graven(args ...string) string {
	s.t.Helper()
	var out, messages bytes.Buffer
	if code := runFor(s.t.Context(), s.t, args, strings.NewReader(""), &out, &messages); code != cli.ExitOK {
		s.t.Fatalf("graven %s: exit code %d\n%s", strings.Join(args, " "), code, &messages)
	}
	return out.String()
}

func TestNginx(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s := startNginxSite(t)
	setEnv(t, "GRAVEN_TOKEN", s.token+"\r") // as $(cat token) leaves a file with CRLF
	setEnv(t, "GRAVEN_SERVER_CA", filepath.Join(s.dir, "ca.pem"))
	value := make([]byte, 3<<20+1) // too large for one request, and for an answer of the typed API
	_, _ = rand.Read(value)        // it never fails
	large := s.write("large", value)
	for i := range 6 { // one transaction of 1.2 MB
		s.write(fmt.Sprint("tree/", i), value[i:200_000+i])
	}
	edge := filepath.Join(s.dir, "edge")
	s.graven("--store", edge, "init")
	s.graven("--store", edge, "put", "large", large)
	for name, url := range map[string]string{"minimal": s.minimal + "/ledger", "recommended": s.recommended + "/ledger"} {
		remote := func(args ...string) string {
			return s.graven(append([]string{"--server", url, "--vkey", s.vkey}, args...)...)
		}
		key := name + "://a/../%2F?b"
		if remote("put", key, large); remote("get", key) != string(value) {
			t.Errorf("%s: another value came back", name)
		}
		remote("import", filepath.Join(s.dir, "tree"), "--prefix", name+"/")
		if log := remote("log"); !strings.Contains(log, name) {
			t.Errorf("%s: the log lacks the new records:\n%s", name, log)
		}
		s.graven("sync", edge, url, "--vault", "main", "--as", name)
		s.graven("sync", url, filepath.Join(s.dir, "pulled"), "--vault", name)
		if s.graven("--store", filepath.Join(s.dir, "pulled"), "--vault", name, "get", "large") != string(value) {
			t.Errorf("%s: the mirror has another value", name)
		}
	}

	// What the recommended configuration adds: a large body with a key in the path, and gRPC.
	put, err := http.NewRequestWithContext(t.Context(), http.MethodPut, s.recommended+"/ledger/values/main/a%2F%2Fb", bytes.NewReader(value))
	s.check(err)
	put.Header.Set("Authorization", "Bearer "+s.token)
	answer, err := s.secure.Do(put)
	s.check(err)
	said, _ := io.ReadAll(answer.Body)
	s.check(answer.Body.Close())
	get := connect.NewRequest(&ledgerpb.GetRequest{Vault: "main", Key: "a//b", WithoutValue: true})
	get.Header().Set("Authorization", "Bearer "+s.token)
	got, err := ledgerpbconnect.NewLedgerServiceClient(s.secure, s.recommended, connect.WithGRPC()).Get(t.Context(), get)
	if err != nil || got.Msg.Entry.GetSize() != uint64(len(value)) {
		t.Errorf("PUT answered %s %s; gRPC answered %v, %v", answer.Status, said, got, err)
	}
}
