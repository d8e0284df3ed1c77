package charttest

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

var (
	program  string   // the graven binary
	imageEnv []string // the variables that the image sets
)

func TestMain(m *testing.M) {
	syscall.Umask(0o022) // as in a container
	dir, err := os.MkdirTemp("", "graven-chart-")
	if err == nil {
		defer os.RemoveAll(dir)
		err = buildImage(dir)
	}
	if err != nil {
		panic(err)
	}
	m.Run()
}

func buildImage(dir string) error {
	program = filepath.Join(dir, "graven")
	if out, err := exec.Command("go", "build", "-C", repository, "-o", program, "./cmd/graven").CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	dockerfile, err := os.ReadFile(repository + "/deploy/Dockerfile")
	if err != nil {
		return err
	}
	for _, line := range regexp.MustCompile(`(?m)^ENV (.*)$`).FindAllStringSubmatch(string(dockerfile), -1) {
		imageEnv = append(imageEnv, line[1])
	}
	return os.Chmod(dir, 0o755)
}

// A site stands in for a Kubernetes namespace. Pod N listens on podIP(N), and the client Service on 127.0.0.1.
type site struct {
	t       *testing.T
	dir     string
	values  string // the ports and the group that this machine allows
	release *release
	secrets map[string]map[string][]byte

	mu   sync.Mutex // guards pods against the Service
	pods map[int]*server
}

func podIP(ordinal int) string { return fmt.Sprint("127.0.0.", ordinal+2) }

func newSite(t *testing.T) *site {
	t.Parallel()
	dir, err := os.MkdirTemp(filepath.Dir(program), "site-") // other users cannot enter t.TempDir
	must(t, err)
	must(t, os.Chmod(dir, 0o755))
	s := &site{t: t, dir: dir, pods: map[int]*server{}, secrets: map[string]map[string][]byte{
		"graven-token": {"token": []byte(rand.Text() + "\n")},
		"graven-tls":   certificate(t),
		"recovery":     recoveryFile(t, "pub"), "private-recovery-key": recoveryFile(t, "key"),
	}}
	// Holding a port on 127.0.0.1 keeps other tests from choosing it for their pods.
	var ports []any
	for i := range 3 {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		must(t, err)
		t.Cleanup(func() { l.Close() })
		ports = append(ports, l.Addr().(*net.TCPAddr).Port)
		if i == 0 {
			served := make(chan struct{})
			go func() { s.serveClients(l); close(served) }()
			t.Cleanup(func() { l.Close(); <-served })
		}
	}
	group := 2000 // not the user's own group
	if os.Geteuid() != 0 {
		group = os.Getegid()
	}
	s.values = fmt.Sprintf("{ports: {api: %d, peer: %d, sql: %d, debug: 1024}, podSecurityContext: {fsGroup: %d}, drainSeconds: 0, secrets: {recoveryKey: recovery}}", append(ports, group)...)
	return s
}

// recoveryFile returns a Secret with one half of the recovery key that the command's tests use.
func recoveryFile(t *testing.T, half string) map[string][]byte {
	text, err := os.ReadFile(repository + "/cmd/graven/testdata/recovery/test." + half)
	must(t, err)
	return map[string][]byte{"recovery." + half: text}
}

func (s *site) newDir() string {
	dir, err := os.MkdirTemp(s.dir, "")
	must(s.t, err)
	must(s.t, os.Chmod(dir, 0o755))
	return dir
}

// install renders the chart and provisions its claims. Running pods are left as they are.
func (s *site) install(values ...string) {
	s.t.Helper()
	s.release = renderAs(s.t, s.release != nil, append([]string{s.values}, values...)...)
	for _, claim := range s.release.claims {
		s.provision(claim.Name)
	}
	if job := s.release.creation; job != nil {
		s.provision("store-graven-0")
		s.runJob(job.Spec.Template)
	}
}

// resolve replaces the DNS names that Kubernetes would have for the release with addresses.
func (s *site) resolve(text string) string {
	r := s.release
	for i := range int(*r.servers.Spec.Replicas) {
		text = strings.ReplaceAll(text, fmt.Sprintf("%s-%d.%s.%s.svc.cluster.local", r.servers.Name, i, r.headless.Name, namespace), podIP(i))
	}
	text = strings.ReplaceAll(text, "//"+r.client.Name+"."+namespace+".svc:", "//127.0.0.1:")
	if strings.Contains(text, ".svc") {
		s.t.Fatalf("%s has a name that Kubernetes would not resolve", text)
	}
	return text
}

// serveClients is the client Service. It passes each connection to a pod that is ready.
func (s *site) serveClients(l net.Listener) {
	var connections sync.WaitGroup
	defer connections.Wait()
	for {
		client, err := l.Accept()
		if err != nil {
			return
		}
		s.mu.Lock()
		pods := slices.Collect(maps.Values(s.pods))
		s.mu.Unlock()
		connections.Go(func() {
			defer client.Close()
			i := slices.IndexFunc(pods, func(p *server) bool { return p.passes(p.spec.ReadinessProbe) })
			if i < 0 {
				return
			}
			pod, err := net.Dial("tcp", pods[i].address("https"))
			if err != nil {
				return
			}
			connections.Go(func() { _, _ = io.Copy(pod, client); pod.Close() })
			_, _ = io.Copy(client, pod)
		})
	}
}

// local runs Graven on the administrator's machine.
func (s *site) local(args ...string) {
	s.t.Helper()
	s.retry(func() (string, error) {
		cmd := exec.CommandContext(s.t.Context(), program)
		for _, arg := range args {
			cmd.Args = append(cmd.Args, s.resolve(arg))
		}
		cmd.Dir, cmd.Env = s.dir, []string{"HOME=" + s.dir}
		return output(cmd, "")
	})
}

// createSecret is kubectl create secret generic NAME --from-file=DIR.
func (s *site) createSecret(name, dir string) {
	s.t.Helper()
	files, err := os.ReadDir(filepath.Join(s.dir, dir))
	must(s.t, err)
	s.secrets[name] = map[string][]byte{}
	for _, f := range files {
		s.secrets[name][f.Name()], err = os.ReadFile(filepath.Join(s.dir, dir, f.Name()))
		must(s.t, err)
	}
}

// noted returns the words after prefix, of each command in the release's notes that starts with it.
func (s *site) noted(prefix string) (commands [][]string) {
	s.t.Helper()
	for line := range strings.Lines(strings.ReplaceAll(s.release.notes, "\\\n", "")) {
		if rest, ok := strings.CutPrefix(strings.TrimSpace(line), prefix); ok {
			rest, _, _ = strings.Cut(rest, " >")
			commands = append(commands, strings.Fields(rest))
		}
	}
	if len(commands) == 0 {
		s.t.Fatalf("the notes have no command %q:\n%s", prefix, s.release.notes)
	}
	return commands
}

// certificate returns the contents of a TLS Secret for the client Service.
func certificate(t *testing.T) map[string][]byte {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	must(t, err)
	template := &x509.Certificate{NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(24 * time.Hour), IPAddresses: []net.IP{{127, 0, 0, 1}}}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	must(t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	must(t, err)
	cert = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert})
	return map[string][]byte{"tls.crt": cert, "ca.crt": cert, "tls.key": pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})}
}
