package interop

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"graven/internal/testkit/proctest"
)

// A shipperSite is a server on a small disk, set up as one section of docs/build/events-shippers.md says.
type shipperSite struct {
	t       *testing.T
	section string
	stream  string
	tenant  bool
	dir     string // has the certificates and the shipper's files
	disk    string
	address string
	relp    string // the address for RELP
	path    string // before /events
	token   string // the shipper's, unless it has a certificate
	server  *proctest.Process
	sent    int // events 0 to sent-1 were given to the shipper
}

// A shipper is a running program that sends numbered events, whose text is "event-N".
type shipper struct {
	*proctest.Process
	emit func(n int) error
	// full and down match what the shipper logs if the server's disk is full, and if the server is down.
	// An empty full means that only the server logs the reason.
	full, down string
	// owed returns the events that must be stored, after the last one was emitted. If it is nil, all must be.
	owed func() []int
}

func newShipperSite(t *testing.T, heading string, tenant bool) *shipperSite {
	skipWithout(t, "openssl", "openssl", "version")
	// t.TempDir can be too long for a socket's name, and a gateway, which runs as nobody, cannot enter it.
	dir := sure(os.MkdirTemp("", "shipper"))
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	s := &shipperSite{t: t, tenant: tenant, dir: dir, disk: filepath.Join(dir, "disk"), address: proctest.Address(t), relp: proctest.Address(t)}
	mountTmpfs(t, dir, 1<<30) // so that the shipper's syncs take no time
	sure(0, os.Mkdir(s.disk, 0o755))
	mountTmpfs(t, s.disk, smallDisk)
	if tenant {
		s.path = "/t/acme"
	}
	_, s.section, _ = strings.Cut(string(readFile(t, "../../../docs/build/events-shippers.md")), "\n## "+heading+"\n")
	s.section, _, _ = strings.Cut(s.section, "\n## ")

	ca := &opensslCA{t: t, dir: dir}
	ca.write("empty.cnf", nil)
	ca.certify("ca", "", ecKey, caExtensions...)
	ca.certify("server", "ca", ecKey, "subjectAltName=DNS:graven.example.com,IP:127.0.0.1")
	ca.certify("web1", "ca", ecKey, "subjectAltName=DNS:web1.example.com")
	sure(0, errors.Join(os.Chmod(s.file("ca.pem"), 0o644), os.Chmod(s.file("server.pem"), 0o644), os.Chmod(s.file("server.key"), 0o644)))

	s.write("token", "a-dummy-token-for-shippers")
	s.write("log.vkey", s.shell("graven init"))
	grant := s.block("sh", 0)
	s.stream = regexp.MustCompile(`--prefix events/(\w+)/`).FindStringSubmatch(grant)[1]
	s.token = strings.TrimSpace(s.shell(grant))
	s.start()
	return s
}

func (s *shipperSite) file(name string) string { return filepath.Join(s.dir, name) }

func (s *shipperSite) write(name, text string) string {
	writeFile(s.t, s.file(name), []byte(text))
	return s.file(name)
}

// block returns a code block of the section. changes are pairs of a text that the block must contain, and its replacement.
func (s *shipperSite) block(language string, index int, changes ...string) string {
	s.t.Helper()
	blocks := regexp.MustCompile("(?ms)^```"+language+"\n(.*?)^```$").FindAllStringSubmatch(s.section, -1)
	if index >= len(blocks) {
		s.t.Fatalf("the section has %d blocks of %s, expected %d", len(blocks), language, index+1)
	}
	text := blocks[index][1]
	for i := 0; i < len(changes); i += 2 {
		if !strings.Contains(text, changes[i]) {
			s.t.Fatalf("expected %q in this block:\n%s", changes[i], text)
		}
	}
	return strings.NewReplacer(changes...).Replace(text)
}

// httpBlock is like block, and also replaces the server's address, its certificate authority and the token.
func (s *shipperSite) httpBlock(language string, changes ...string) string {
	s.t.Helper()
	return s.block(language, 0, append(changes, "graven.example.com:7410", s.address+s.path, "/etc/graven", s.dir, "TOKEN", s.token)...)
}

// command returns a command that gets none of the user's settings, such as a proxy.
func (s *shipperSite) command(name string, args ...string) *exec.Cmd {
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Env = s.dir, []string{"HOME=" + s.dir, "TMPDIR=" + s.dir, "PATH=" + os.Getenv("PATH")}
	return cmd
}

// shell runs a graven command: on the store before the server's first start, and then through the server.
func (s *shipperSite) shell(line string) string {
	s.t.Helper()
	flags := "--store disk/acme"
	if s.server != nil {
		flags = "--server https://" + s.address + s.path + " --server-ca ca.pem --token-file token --vkey @log.vkey"
	}
	p := sure(proctest.Launch(s.command("sh", "-c", `graven() { "$0" `+flags+` "$@"; }; `+line, program)))
	if err := p.Wait(); err != nil {
		s.t.Fatalf("%v: %s", err, p.Report())
	}
	return p.Printed()
}

// start starts the server, and waits until it takes events. Until then, every answer must be one that shippers retry.
func (s *shipperSite) start() {
	where := []string{"--store", "disk/acme", "--relp-stream", "main/" + s.stream}
	if s.tenant {
		where = []string{"--tenants", s.disk, "--relp-stream", "acme/main/" + s.stream}
	}
	s.server = proctest.Start(s.t, s.command(program, append([]string{
		"serve", "--listen", s.address, "--relp-listen", s.relp, "--drain", "0s", "--token-file", "token",
		"--tls-cert", s.file("server.pem"), "--tls-key", s.file("server.key"), "--tls-client-ca", s.file("ca.pem"),
	}, where...)...))
	secure := &tls.Config{RootCAs: x509.NewCertPool()}
	secure.RootCAs.AppendCertsFromPEM(readFile(s.t, s.file("ca.pem")))
	header := http.Header{"Authorization": {"Bearer " + s.token}}
	if strings.Contains(s.block("sh", 0), "--cert") {
		secure.Certificates, header = []tls.Certificate{sure(tls.LoadX509KeyPair(s.file("web1.pem"), s.file("web1.key")))}, http.Header{}
	}
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: secure, DisableKeepAlives: true}, Timeout: proctest.Limit}
	s.server.Await(s.t, func() error {
		request := sure(http.NewRequest(http.MethodPost, "https://"+s.address+s.path+"/events/main/"+s.stream, nil))
		request.Header = header
		response, err := client.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if response.StatusCode == http.StatusOK {
			return nil
		}
		body, _ := io.ReadAll(response.Body) // only for the message
		if response.StatusCode != http.StatusServiceUnavailable || response.Header.Get("Retry-After") == "" {
			s.t.Fatalf("the starting server answered %s, expected 503 with Retry-After: %s", response.Status, body)
		}
		return fmt.Errorf("%s: %s", response.Status, body)
	})
}

// kill sends SIGKILL. A gateway and its workers end with their supervisor.
func (s *shipperSite) kill() {
	s.server.Kill()
	proctest.Eventually(s.t, func() error {
		if proctest.Listening(s.address)() == nil || proctest.Listening(s.relp)() == nil {
			return errors.New("the killed server still listens")
		}
		return nil
	})
}

// fillDisk takes the space that is free now.
func (s *shipperSite) fillDisk() {
	filler := sure(os.OpenFile(filepath.Join(s.disk, "filler"), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600))
	defer filler.Close()
	if _, err := filler.Write(make([]byte, freeBytes(s.disk))); err != nil && !errors.Is(err, syscall.ENOSPC) {
		s.t.Fatal(err)
	}
}

var eventNumber = regexp.MustCompile(`\bevent-(\d+)\b`)

func eventNumbers(text string) map[int]bool {
	numbers := map[int]bool{}
	for _, m := range eventNumber.FindAllStringSubmatch(text, -1) {
		numbers[sure(strconv.Atoi(m[1]))] = true
	}
	return numbers
}

// stored returns the events that the section's search finds. The command verifies them with the log's key.
// Its exit code is 3 until the shipper has created the stream.
func (s *shipperSite) stored() map[int]bool {
	s.t.Helper()
	return eventNumbers(s.shell(strings.TrimSpace(s.block("sh", 1)) + " || [ $? = 3 ]"))
}

func (s *shipperSite) emit(p *shipper, count int) {
	s.t.Helper()
	for range count {
		if err := p.emit(s.sent); err != nil {
			s.t.Fatalf("event %d: %v", s.sent, err)
		}
		s.sent++
	}
}

// emitUntil emits events until a condition holds.
func (s *shipperSite) emitUntil(p *shipper, what string, done func() bool) {
	s.t.Helper()
	p.Await(s.t, func() error {
		if s.emit(p, 10); !done() {
			return fmt.Errorf("expected %s", what)
		}
		return nil
	})
}

// flow emits events until one of them is stored.
func (s *shipperSite) flow(p *shipper) {
	s.t.Helper()
	first := s.sent
	s.emitUntil(p, "a new event in the stream", func() bool {
		for n := range s.stored() {
			if n >= first {
				return true
			}
		}
		return false
	})
}

// logs returns a condition: a process logs a match of pattern from now on.
func logs(p *proctest.Process, pattern string) func() bool {
	from, expression := len(p.Logged()), regexp.MustCompile(pattern)
	return func() bool { return expression.MatchString(p.Logged()[from:]) }
}

// disturb fills the disk and kills the server while the shipper sends. Each fault lasts until the shipper has met it.
func (s *shipperSite) disturb(p *shipper) {
	s.flow(p)

	refused := logs(p.Process, p.full)
	if p.full == "" {
		refused = logs(s.server, "closed a RELP connection.*503.*disk full")
	}
	s.emitUntil(p, "a refusal because of the full disk", func() bool {
		s.fillDisk()
		return refused()
	})
	sure(0, os.Remove(filepath.Join(s.disk, "filler")))
	s.flow(p)

	noticed := logs(p.Process, p.down)
	s.emit(p, 300) // so that the kill is likely to interrupt a request
	s.kill()
	s.emitUntil(p, "a failed connection in the shipper's log", noticed)
	s.start()
	s.flow(p)

	var present map[int]bool
	proctest.Eventually(s.t, func() error {
		owed := make([]int, s.sent)
		for n := range owed {
			owed[n] = n
		}
		if p.owed != nil {
			owed = p.owed()
		}
		present = s.stored()
		var missing []int
		for _, n := range owed {
			if !present[n] {
				missing = append(missing, n)
			}
		}
		if len(missing) == 0 {
			return nil
		}
		err := fmt.Errorf("%d of %d events are missing, among them %v", len(missing), len(owed), missing[:min(len(missing), 20)])
		if p.Ended() {
			s.t.Fatal(err)
		}
		return err
	})
	s.t.Logf("%d of %d events are stored", len(present), s.sent)
}
