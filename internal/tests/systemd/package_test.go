//go:build systemd && linux

package systemd

import (
	"crypto/x509"
	"errors"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"graven/internal/format/formatgate"
	"graven/internal/format/proof/tsa"
	"graven/internal/format/proof/tsa/tsatest"
	"graven/internal/testkit/proctest"
)

const (
	current = "current" // stands for the version of this source
	floor   = string(formatgate.Floor)
)

// debs builds the package of each version once.
var debs = map[string]func() (string, error){}

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "graven-packages")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	debs[floor] = sync.OnceValues(func() (string, error) { return proctest.BuildDeb(dir, floor) })
	debs[current] = sync.OnceValues(func() (string, error) {
		if given := os.Getenv("GRAVEN_DEB"); given != "" {
			return given, nil
		}
		return proctest.BuildDeb(dir, "")
	})
	m.Run()
}

// deb copies the package of a version to the machine, and returns its path there.
func (m *machine) deb(version string) string {
	built, err := debs[version]()
	if errors.Is(err, proctest.ErrNoHistory) {
		m.t.Skip(err)
	}
	m.must(err)
	content, err := os.ReadFile(built)
	m.must(err)
	m.must(os.WriteFile(filepath.Join(m.dir, "share", version+".deb"), content, 0o644))
	return "/share/" + version + ".deb"
}

// install returns what the package's scripts have printed.
func (m *machine) install(version string) string {
	m.t.Helper()
	return m.run("dpkg -i " + m.deb(version) + " 2>&1")
}

// page returns a page of docs/operate.
func (m *machine) page(name string) string {
	text, err := os.ReadFile("../../../docs/operate/" + name)
	m.must(err)
	return string(text)
}

// block is a block of code in a page.
type block struct{ language, text string }

func blocksOf(page string) (blocks []block) {
	for _, found := range regexp.MustCompile("(?s)```(\\w+)\n(.*?)\n```").FindAllStringSubmatch(page, -1) {
		blocks = append(blocks, block{found[1], found[2]})
	}
	return blocks
}

// blockWith returns the first block of a page that contains a text.
func (m *machine) blockWith(page, text string) string {
	for _, b := range blocksOf(m.page(page)) {
		if strings.Contains(b.text, text) {
			return b.text
		}
	}
	m.t.Fatalf("%s has no block with %q", page, text)
	return ""
}

const settings = "/etc/graven/graven.toml"

// set replaces the line of a setting, which may be a comment.
func (m *machine) set(line string) {
	m.t.Helper()
	name, _, _ := strings.Cut(line, " ")
	text := m.run("cat " + settings)
	old := regexp.MustCompile(`(?m)^#?` + name + ` = .*$`)
	if !old.MatchString(text) {
		m.t.Fatalf("graven.toml has no line for %s", name)
	}
	m.write(settings, old.ReplaceAllLiteralString(text, line)+"\n")
}

// certify writes a new tls.crt and tls.key to a folder. A key that exists keeps its owner and its mode.
func (m *machine) certify(dir string) {
	m.run("mkdir -p " + dir + `
		openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN=localhost \
			-addext subjectAltName=IP:127.0.0.1 -keyout new.key -out ca.crt
		cp new.key ` + dir + `/tls.key
		cp ca.crt ` + dir + `/tls.crt`)
}

// probe is a script that succeeds if a port serves the certificate of the last certify, and is ready.
func probe(port string) string {
	return "curl -fsS --cacert ca.crt https://127.0.0.1:" + port + "/readyz"
}

// remote begins a command to the server of the production page.
const remote = "graven --server https://127.0.0.1:7410 --server-ca ca.crt --token-file /etc/graven/token --vkey @ledger.vkey "

// startAuthority runs a time-stamp authority until the next reboot, and returns its URL.
func (m *machine) startAuthority() string {
	authority := tsatest.New(time.Now)
	m.write("/etc/ssl/ledger/tsa.pem", string(tsa.EncodeCertificates([]*x509.Certificate{authority.Root})))
	l := m.listen("127.0.0.1:0")
	server := &http.Server{Handler: authority}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(l) }) // until it is closed
	m.t.Cleanup(func() {
		_ = server.Close()
		serving.Wait()
	})
	return "http://" + l.Addr().String() + "/tsr"
}

// followProductionPage installs a version, and leaves the token of the page's user in the file alice.
func (m *machine) followProductionPage(version string) {
	m.t.Helper()
	m.run("chmod 755 /mnt/backup")
	m.certify("/etc/ssl/ledger")
	page := regexp.MustCompile(`--tsa \S+`).ReplaceAllString(m.page("production.md"), "--tsa "+m.startAuthority())
	page, _, _ = strings.Cut(page, "\n## The service\n")
	var out string
	for _, b := range blocksOf(page) {
		for line := range strings.SplitSeq(b.text, "\n") {
			switch {
			case b.language == "toml":
				m.set(line)
			case strings.HasPrefix(line, "apt install ./graven_"):
				m.run("cp " + m.deb(version) + " " + strings.Fields(line)[2] + "\n" + line)
			case strings.Contains(line, " grant "):
				m.run("umask 077; " + line + " >alice")
			case strings.HasPrefix(line, "systemctl "):
				m.run(line)
				m.run(probe("7410"))
				m.awaitBackup() // the page says to wait
			default:
				out = m.run(line)
			}
		}
	}
	if !strings.Contains(out, "ok: the drill passed") {
		m.t.Fatalf("the page ends with: %s", out)
	}
}

// awaitBackup waits until the server has made a backup of its keys and records.
func (m *machine) awaitBackup() {
	m.t.Helper()
	m.await(remote + `status -o json | grep '"recoveryPoint":{"size":[1-9]'`)
}
