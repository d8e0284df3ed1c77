package main

// The servers whose safeguards TestEverySafeguardBreaks breaks.

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/record/retention"
	"graven/internal/local"
	"graven/internal/maintenance/scrub"
	"graven/internal/server"
	"graven/internal/testkit/anchortest"
	"graven/internal/testkit/proctest"
)

const (
	brokenVault  = "payroll"
	watchedToken = "the-token-of-the-watched-server"
	aDay         = 24 * time.Hour
)

// watchedSite is a running server as its monitors see it.
type watchedSite struct {
	t       *testing.T
	dir     string
	server  *proctest.Process
	remote  []string // the flags that send a command to it
	metrics string   // URL
	cut     sync.Map // the names of the ways to outside services that are cut now

	signer   *proctest.Process
	cluster  *machines
	oldGrant string // a token whose grant of 90 days has five left
}

func newWatchedSite(t *testing.T) *watchedSite {
	dir, err := os.MkdirTemp("", "watched") // a gateway may run as another user, who cannot enter t.TempDir
	cli.Must(err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	cli.Must(os.Chmod(dir, 0o755))
	s := &watchedSite{t: t, dir: dir}
	cli.Must(os.WriteFile(s.path("token"), []byte(watchedToken), 0o600))
	return s
}

// require does not panic, which would leave the servers of the other sites running.
func (s *watchedSite) require(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *watchedSite) path(name string) string { return filepath.Join(s.dir, name) }

// local runs a command on the broken vault in the store's folder.
func (s *watchedSite) local(args ...string) string {
	s.t.Helper()
	return strings.TrimSpace(mustRun(s.t, s.path("store"), append(args, "--vault", brokenVault)...))
}

// ask runs a command through the server, and returns its output and its exit code.
func (s *watchedSite) ask(args ...string) (string, int) {
	var out, notes watchedOutput
	code := runOnStore(s.t, "unused", append(args, s.remote...), &out, &notes)
	if out.String() == "" {
		return notes.String(), code
	}
	return out.String(), code
}

func (s *watchedSite) must(args ...string) {
	s.t.Helper()
	if out, code := s.ask(append(args, "--vault", brokenVault)...); code != cli.ExitOK {
		s.t.Fatalf("graven %q: exit code %d: %s", args, code, out)
	}
}

func (s *watchedSite) get(address string) string {
	answer, err := http.Get(address)
	s.require(err)
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	s.require(err)
	return string(text)
}

// way puts a switch in front of an outside service. While it is cut, it refuses the requests whose path contains only.
func (s *watchedSite) way(name, only string, service http.Handler) string {
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, isCut := s.cut.Load(name); isCut && strings.Contains(r.URL.Path, only) {
			http.Error(w, "the way is cut", http.StatusForbidden) // which no client retries by itself
			return
		}
		service.ServeHTTP(w, r)
	}))
	s.t.Cleanup(front.Close)
	return front.URL
}

func proxyTo(address string) http.Handler {
	to, err := url.Parse(address)
	cli.Must(err)
	return &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(to)
			r.Out.Host = r.In.Host // which S3 clients sign
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	}
}

// edgeFlags give a server or a gateway a certificate and an OIDC provider, whose keys expire after a second.
func (s *watchedSite) edgeFlags() []string {
	writeServerPEM(s.path("tls.pem"), 365*aDay)
	s.trust()
	issuer := s.way("provider", "", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		fmt.Fprintf(w, `{"issuer":"http://%s","jwks_uri":"http://%[1]s/keys","keys":[]}`, r.Host)
	}))
	return []string{"--tls-cert", s.path("tls.pem"), "--tls-key", s.path("tls.pem"), "--oidc-issuer", issuer, "--oidc-audience", "graven"}
}

// trust adds the present certificate to those that commands accept.
func (s *watchedSite) trust() {
	trusted, _ := os.ReadFile(s.path("trusted.pem")) // there is none at first
	s.require(os.WriteFile(s.path("trusted.pem"), append(trusted, readFile(s.t, s.path("tls.pem"))...), 0o600))
}

func (s *watchedSite) reach(address, tokenFile string) {
	s.remote = []string{"--server", strings.Replace(address, "127.0.0.1", "localhost", 1), "--token-file", tokenFile, "--trust-first-key"}
	if strings.HasPrefix(address, "https:") {
		s.remote = append(s.remote, "--server-ca", s.path("trusted.pem"))
	}
}

func (s *watchedSite) serve(env []string, flags ...string) {
	cmd := command(s.t, s.path("store"), append(flags, "serve", "--listen", "127.0.0.1:0", "--debug-listen", "127.0.0.1:0", "--token-file", s.path("token"), "--drain", "0s", "-o", "json")...)
	cmd.Env = append(cmd.Env, env...)
	s.server = proctest.Start(s.t, cmd)
	var at struct{ URL, Debug string }
	s.server.Decode(s.t, &at)
	s.metrics = at.Debug + "/metrics"
	s.reach(at.URL, s.path("token"))
}

// createOldStore creates both vaults 85 days ago, with a grant of that day.
func (s *watchedSite) createOldStore() {
	ctx, then := s.t.Context(), time.Now().Add(-85*aDay)
	s.require(os.Mkdir(s.path("store"), 0o700))
	host, err := local.Host(s.path("store"))
	s.require(err)
	host.Now = func() time.Time { return then }
	store, err := store.Create(ctx, host, base.CreateOptions{}, base.Options{}, scrub.New)
	s.require(err)
	v, err := store.CreateVault(ctx, base.CreateOptions{Vault: brokenVault})
	s.require(err)
	s.oldGrant = server.NewToken()
	_, err = server.Grant{Credential: server.TokenCredential(s.oldGrant), Actor: "ann", Roles: []string{"read"}, Expires: then.Add(90 * aDay)}.Put(ctx, v, retention.Change{Actor: "test"})
	s.require(err)
	s.require(store.Close())
	mustRun(s.t, s.path("store"), "retention", "confirm-clock", "--reason", "test")
	s.local("retention", "confirm-clock", "--reason", "test")
}

// startEquipped starts a server with every background job and every outside service. Only the broken vault has attesters.
func startEquipped(t *testing.T) *watchedSite {
	s := newWatchedSite(t)
	s.createOldStore()
	vkey, _, _ := strings.Cut(s.local("key"), "\n")
	s.local("retention", "set", "brief", "--encrypt", "--keep", "1y")
	s.local("put", "name", saveFile(t, "name", "Ann"))
	s.local("put", "chart", saveFile(t, "chart", "private"), "--class", "brief")

	authority := newStampAuthority(t)
	s.local("timestamp", "set", "--tsa", s.way("authority", "", authority), "--tsa-root", authority.root, "--every", "1s")
	other := anchortest.New(t)
	s.local("anchor", "set", "--log", s.way("anchor", "", other), "--anchor-key", other.Key, "--every", "5s")
	logs := "log " + vkey + "\n"
	notary := proctest.Start(t, command(t, "", "witness", "--dir", s.path("witness"), "--name", "witness.example/w", "--logs", saveFile(t, "logs", logs+"quorum none\n"), "--listen", "127.0.0.1:0", "-o", "json"))
	var witness struct {
		URL   string
		VKeys []string
	}
	notary.Decode(t, &witness)
	s.local("witnesses", "set", saveFile(t, "policy", fmt.Sprintf("%switness w %s %s\nquorum w\n", logs, witness.VKeys[0], s.way("witness", "", proxyTo(witness.URL)))))

	s.require(os.Rename(s.path("store/vaults/"+brokenVault+"/meta/keys/priv"), s.path("signer")))
	mustRun(t, "", "signer", "accept", "--dir", s.path("signer"), s.path("store/vaults/"+brokenVault+"/checkpoint"))
	s.signer = startSigner(t, s.path("signer"), s.path("signer.sock"))

	mustRun(t, s.path("bucket"), "init")
	key := parseS3Key(t, mustRun(t, s.path("bucket"), "grant", "archive", "--role", "admin", "--s3"))
	_, bucket := serveS3(t, s.path("bucket"))
	keys, err := os.MkdirTemp("/dev/shm", "keys") // on the store's own disk it would get a warning
	if err != nil {
		t.Skipf("the key backup needs a second file system: %v", err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(keys) })
	s.require(os.Symlink(keys, s.path("disk")))
	recovery := saveFile(t, "recovery.pub", mustRun(t, "", "keygen", "--type", "recovery", "--out", s.path("recovery.key")))
	s.serve([]string{
		"AWS_ENDPOINT_URL=" + s.way("bucket", brokenVault, proxyTo(bucket.S3)), "AWS_EC2_METADATA_DISABLED=true",
		"AWS_ACCESS_KEY_ID=" + key.id, "AWS_SECRET_ACCESS_KEY=" + key.secret,
	}, append(s.edgeFlags(),
		"--signer-socket", s.path("signer.sock"), "--archive", "s3://main/ledger", "--archive-every", "500ms", "--evict-above", "1GiB",
		"--key-backup", s.path("disk/keys"), "--recovery-key", recovery, "--shred-every", "2s", "--dispose-every", "1h", "--renew-every", "1h",
		"--sql-listen", "127.0.0.1:0", "--s3-listen", "127.0.0.1:0", "--relp-listen", "127.0.0.1:0", "--tls-client-ca", s.path("trusted.pem"),
	)...)
	return s
}

// startOnSmallDisk starts a plain server on a file system that a test can fill.
func startOnSmallDisk(t *testing.T) *watchedSite {
	s := newWatchedSite(t)
	s.require(os.Mkdir(s.path("store"), 0o700))
	if err := syscall.Mount("graven-test", s.path("store"), "tmpfs", 0, "size=256m,mode=700"); err != nil {
		t.Skipf("a small disk needs the right to mount a tmpfs (CAP_SYS_ADMIN): %v", err)
	}
	t.Cleanup(func() { s.require(syscall.Unmount(s.path("store"), syscall.MNT_DETACH)) })
	mustRun(t, s.path("store"), "init")
	mustRun(t, s.path("store"), "vault", "create", brokenVault)
	s.serve(nil)
	return s
}

// startWatchedNode starts three nodes, and watches the first.
func startWatchedNode(t *testing.T) *watchedSite {
	s, debug := newWatchedSite(t), freeAddress(t)
	s.cluster = newMachines(t, "a", "b", "c")
	s.cluster.ask("a", "vault", "create", brokenVault)
	a := s.cluster.nodes["a"]
	s.cluster.stop(a, syscall.SIGTERM)
	cmd := s.cluster.command(a)
	cmd.Args = append(cmd.Args, "--debug-listen", debug, "--max-grant-age", "1m")
	s.server, s.metrics = proctest.Start(t, cmd), "http://"+debug+"/metrics"
	s.server.Line(t)
	s.reach("http://"+a.api, s.cluster.path("token"))
	return s
}

// startWatchedTenant starts a gateway, and watches its tenant.
func startWatchedTenant(t *testing.T) *watchedSite {
	s, debug := newWatchedSite(t), freeAddress(t)
	m := startTenants(t, []string{"acme"}, nil, append(s.edgeFlags(), "--debug-listen", debug)...)
	s.server, s.metrics = m.cmd, "http://"+debug+"/t/acme/metrics"
	s.reach(m.URL+"/t/acme", saveFile(t, "token", tenantsToken))
	s.require(os.Chmod(s.remote[3], 0o600))
	s.server.Await(t, func() error {
		if out, code := s.ask("vault", "create", brokenVault); code != cli.ExitOK {
			return fmt.Errorf("the tenant is not served yet: %s", out)
		}
		return nil
	})
	return s
}

// replaceCertificate makes the server load another certificate.
func (s *watchedSite) replaceCertificate(life time.Duration) {
	writeServerPEM(s.path("tls.pem"), life)
	s.trust()
	s.require(os.Chtimes(s.path("tls.pem"), time.Now(), time.Now()))
}
