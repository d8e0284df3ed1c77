package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// packagedMachine stands in for a machine with the .deb. Its paths are below a temporary folder, its ports are free ones
// on loopback, and the service's user is nobody. It imitates apt and systemctl with the package's scripts and unit.
type packagedMachine struct {
	t     *testing.T
	root  string
	user  *user.User
	moved *strings.Replacer
}

func newPackagedMachine(t *testing.T) *packagedMachine {
	tally.FromCI(t)
	t.Parallel()
	nobody, noUser := user.Lookup("nobody")
	_, noRunuser := exec.LookPath("runuser")
	_, noSetpriv := exec.LookPath("setpriv")
	if os.Geteuid() != 0 || errors.Join(noUser, noRunuser, noSetpriv) != nil {
		t.Skip("running as the service's user requires root, the user nobody, runuser and setpriv")
	}
	root := t.TempDir()
	pairs := []string{
		"-u graven", "-u nobody", "chown graven", "chown nobody", "chgrp graven", "chgrp " + nobody.Gid,
		`-o "$user" -g "$user"`, "-o nobody -g " + nobody.Gid, "groupadd ", "true ", "useradd ", "true ",
		":7410", "127.0.0.1:0", ":7411", ":0", "/usr/local/bin/", root + "/usr/bin/",
	}
	for _, top := range []string{"/etc/", "/mnt/", "/run/", "/usr/", "/var/"} {
		pairs = append(pairs, top, root+top)
	}
	m := &packagedMachine{t, root, nobody, strings.NewReplacer(pairs...)}
	m.must(errors.Join(os.Chmod(filepath.Dir(root), 0o755), os.Chmod(root, 0o755), os.Mkdir(root+"/root", 0o700)))
	m.run(`mkdir -p /etc/graven /etc/ssl/ledger /mnt/backup /usr/bin /usr/lib/systemd/system /var/lib
		program=$(command -v graven)
		ln -L "$program" /usr/bin/graven || cp "$program" /usr/bin/graven
		chmod 755 /usr/bin/graven`)
	return m
}

func (m *packagedMachine) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *packagedMachine) shell(script string) *exec.Cmd {
	cmd := exec.Command("sh", "-ec", "umask 022\n"+script)
	cmd.Dir = m.root + "/root"
	cmd.Env = []string{"PATH=" + m.root + "/usr/bin:" + os.Getenv("PATH"), "HOME=" + cmd.Dir}
	return cmd
}

// run runs a script as root, and returns its standard output.
func (m *packagedMachine) run(script string) string {
	m.t.Helper()
	p, err := proctest.Launch(m.shell(m.moved.Replace(script)))
	m.must(err)
	if err := p.Wait(); err != nil {
		m.t.Fatalf("%v\n%s%s", err, p.Printed(), p.Report())
	}
	return p.Printed()
}

func (m *packagedMachine) read(name string) string { return string(readFile(m.t, m.root+name)) }

func (m *packagedMachine) write(name, text string) {
	m.must(errors.Join(os.WriteFile(m.root+name, []byte(text), 0o644), os.Chmod(m.root+name, 0o644)))
}

func (m *packagedMachine) install() {
	m.run(docsPage(m.t, "packaging/nfpm/preinstall"))
	m.write("/etc/graven/graven.toml", m.moved.Replace(deployed(m.t, "graven.toml")))
	m.write("/usr/lib/systemd/system/graven.service", m.moved.Replace(deployed(m.t, "graven.service")))
	m.run(docsPage(m.t, "packaging/nfpm/postinstall"))
}

// set replaces the line of a setting, which may be a comment.
func (m *packagedMachine) set(line string) {
	name, _, _ := strings.Cut(line, " ")
	text, old := m.read("/etc/graven/graven.toml"), regexp.MustCompile(`(?m)^#?`+name+` = .*$`)
	if !old.MatchString(text) {
		m.t.Fatalf("graven.toml has no line for %s", name)
	}
	m.write("/etc/graven/graven.toml", old.ReplaceAllLiteralString(text, m.moved.Replace(line)))
}

// start runs graven as in the last ExecStart of a unit or a drop-in, as the service's user.
func (m *packagedMachine) start(file string) (server *proctest.Process, url string) {
	lines := regexp.MustCompile(`(?m)^(?:ExecStart=|  )(\S+/graven .+)$`).FindAllStringSubmatch(m.read(file), -1)
	server = proctest.Start(m.t, m.shell(fmt.Sprintf("cd /; umask 077; CREDENTIALS_DIRECTORY=%s/run/credentials\nexec setpriv --reuid %s --regid %s --clear-groups %s",
		m.root, m.user.Uid, m.user.Gid, lines[len(lines)-1][1])))
	return server, server.Fields(m.t, "url")["url"]
}

// TestDocsProduction follows the page line by line, and then uses what it promises.
func TestDocsProduction(t *testing.T) {
	m, authority := newPackagedMachine(t), newStampAuthority(t)
	secrets(t, m.root+"/etc/ssl/ledger")
	m.must(os.Chmod(m.root+"/etc/ssl/ledger/tls.crt", 0o644))
	m.write("/etc/ssl/ledger/tsa.pem", string(readFile(t, authority.root)))
	page := regexp.MustCompile(`--tsa \S+`).ReplaceAllString(docsPage(t, "docs/operate/production.md"), "--tsa "+authority.url)

	var server *proctest.Process
	var url, token, out string
	remote := func(tokenFile, words string) string {
		return m.run("graven --server " + url + " --server-ca /etc/ssl/ledger/tls.crt --vkey @ledger.vkey --token-file " + tokenFile + " " + words)
	}
	lines := map[string]int{}
	for _, block := range regexp.MustCompile("(?s)```(\\w+)\n(.*?)\n```").FindAllStringSubmatch(page, -1) {
		for line := range strings.SplitSeq(block[2], "\n") {
			lines[block[1]]++
			switch {
			case block[1] == "toml":
				m.set(line)
			case strings.ContainsAny(line, ";&|"):
				t.Fatalf("%s is more than one command", line)
			case strings.HasPrefix(line, "apt install ./graven_"):
				m.install()
			case line == "systemctl enable --now graven":
				server, url = m.start("/usr/lib/systemd/system/graven.service")
				server.Await(t, func() error { // the page says to wait
					if !regexp.MustCompile(`"recoveryPoint":\{"size":[1-9]`).MatchString(remote("/etc/graven/token", "status -o json")) {
						return errors.New("there is no recovery point")
					}
					return nil
				})
			case strings.Contains(line, " grant "):
				token = m.run(line)
			default:
				out = m.run(line)
			}
		}
	}
	if lines["sh"] > 8 || !strings.Contains(out, "ok: the drill passed") {
		t.Fatalf("the page has %d commands, and ends with: %s", lines["sh"], out)
	}
	if !slices.Contains(strings.Fields(unit(t, "ReadWritePaths")[0]), "-/mnt") {
		t.Error("the unit's sandbox does not allow the page's folders")
	}

	m.must(os.WriteFile(m.root+"/root/alice", []byte(token), 0o600))
	remote("alice", "put note ledger.vkey")
	remote("/etc/graven/token", "timestamp now")
	remote("/etc/graven/token", "evidence note --out note.ers")
	m.run("graven verify note.ers --value ledger.vkey --tsa-root /etc/ssl/ledger/tsa.pem")
	m.must(server.Stop())
}

// TestPackageUpgrade upgrades a service of 0.3.0 that can sign only with a setting in its store's own file.
func TestPackageUpgrade(t *testing.T) {
	m := newPackagedMachine(t)
	const dropIn = "/etc/systemd/system/graven.service.d/00-earlier-release.conf"
	const earlierUnit = "[Service]\nLoadCredential=token:/etc/graven/token\n"
	expectNoDropIn := func(when string) {
		m.install()
		if _, err := os.Stat(m.root + dropIn); err == nil {
			t.Fatalf("the drop-in was written %s", when)
		}
	}
	m.write("/usr/lib/systemd/system/graven.service", earlierUnit)
	expectNoDropIn("for a service that was never set up")
	expectNoDropIn("by an upgrade from this release")

	m.write("/usr/lib/systemd/system/graven.service", earlierUnit)
	m.must(os.Remove(m.root + "/etc/graven/token"))
	secrets(t, m.root+"/etc/graven")
	m.run(`install -m 600 -o nobody /etc/graven/token /etc/graven/passphrase
		cp /etc/graven/token token
		runuser -u graven -- graven init --store /var/lib/graven --passphrase-file /etc/graven/passphrase >ledger.vkey
		echo 'passphrase-file = "/etc/graven/passphrase"' >/var/lib/graven/graven.toml`)
	m.install()
	for _, c := range regexp.MustCompile(`(?m)^LoadCredential=(.+?):(.+)$`).FindAllStringSubmatch(m.read(dropIn), -1) {
		m.run("install -D -m 400 -o nobody " + strings.TrimPrefix(c[2], m.root) + " /run/credentials/" + c[1])
	}
	_, url := m.start(dropIn)
	m.run("graven --server " + url + " --server-ca /etc/graven/tls.crt --vkey @ledger.vkey --token-file token put note ledger.vkey")
}

// TestPackageRollback turns settings into flags for 0.3.0. make test-systemd starts that release with them.
func TestPackageRollback(t *testing.T) {
	m := newPackagedMachine(t)
	const dropIn = "/etc/systemd/system/graven.service.d/00-rollback.conf"
	for settings, expected := range map[string]string{
		"a = '5% $x' # c\n[serve]\nb = [\"1\", '2',]\nc = true\n[mirror]\nd = 1": `"--a=5%% $$x" "--b=1" "--b=2" "--c=true"`,
		"archive = 's3://b/p'\narchive-every = '1s'\nmax-grant-age = '1m'":       `"--archive=s3://b/p" "--archive-every=1s"`,
		"archive = 'folder'\narchive-every = '1s'\nrate = 1":                     `"--rate=1"`,
		"archive = 'f'\nb = [\n'1']":                                             "",
		`archive = "\t"`:                                                         "",
		"archive = 'f'\nserve.rate = 1":                                          "",
		"archive = 'f'\npassphrase-command = ['a', 'b']":                         "",
	} {
		m.write("/etc/graven/graven.toml", settings)
		m.write("/usr/lib/systemd/system/graven.service", "[Service]\nLoadCredential=token:/etc/graven/token\n")
		printed := m.run("exec 2>&1; set -- upgrade\n" + docsPage(t, "packaging/nfpm/postremove"))
		text, _ := os.ReadFile(m.root + dropIn) // there is none if the settings could be misread
		_, flags, _ := strings.Cut(strings.ReplaceAll(string(text), " \\\n ", ""), "graven serve ")
		if strings.TrimSpace(flags) != expected || expected == "" && !strings.Contains(printed, "NO BACKUP") {
			t.Errorf("%q gives the flags %q, expected %q; the script printed: %s", settings, flags, expected, printed)
		}
		m.install()
		if left := m.run("find /etc/ -name '*.conf'"); left != "" {
			t.Fatalf("%q: after the next upgrade, %s hides graven.toml", settings, left)
		}
	}
}
