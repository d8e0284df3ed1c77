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
	m.run(docsPage(m.t, "deploy/packaging/nfpm/preinstall"))
	m.write("/etc/graven/graven.toml", m.moved.Replace(deployed(m.t, "graven.toml")))
	m.write("/usr/lib/systemd/system/graven.service", m.moved.Replace(deployed(m.t, "graven.service")))
	m.run(docsPage(m.t, "deploy/packaging/nfpm/postinstall"))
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

// start runs graven as in the ExecStart of a unit, as the service's user.
func (m *packagedMachine) start(file string) (server *proctest.Process, url string) {
	lines := regexp.MustCompile(`(?m)^ExecStart=(\S+/graven .+)$`).FindAllStringSubmatch(m.read(file), -1)
	server = proctest.Start(m.t, m.shell(fmt.Sprintf("cd /; umask 077; exec setpriv --reuid %s --regid %s --clear-groups %s",
		m.user.Uid, m.user.Gid, lines[len(lines)-1][1])))
	return server, server.Fields(m.t, "url")["url"]
}

// TestDocsProduction follows the page line by line, and then uses what it promises.
func TestDocsProduction(t *testing.T) {
	m, authority := newPackagedMachine(t), newStampAuthority(t)
	secrets(t, m.root+"/etc/ssl/ledger")
	m.must(os.Chmod(m.root+"/etc/ssl/ledger/tls.crt", 0o644))
	m.write("/etc/ssl/ledger/tsa.pem", string(readFile(t, authority.root)))
	page := regexp.MustCompile(`--tsa \S+`).ReplaceAllString(docsPage(t, "docs/operate/production.md"), "--tsa "+authority.url)
	page, _, _ = strings.Cut(page, "\n## The service\n")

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

func TestPackageRefusesIgnoredSettings(t *testing.T) {
	m := newPackagedMachine(t)
	const unit, dropIns = "/usr/lib/systemd/system/graven.service", "/etc/systemd/system/graven.service.d"
	const earlierUnit = "[Service]\nLoadCredential=token:/etc/graven/token\n"
	expectRefusal := func(why string) {
		t.Helper()
		printed, err := m.shell(m.moved.Replace(docsPage(t, "deploy/packaging/nfpm/preinstall"))).CombinedOutput()
		if err == nil || !strings.Contains(string(printed), why) {
			t.Fatalf("expected a refusal with %q, got %v: %s", why, err, printed)
		}
	}
	m.write(unit, earlierUnit)
	m.install() // the service was never set up
	m.run("mkdir -p " + dropIns + "; touch " + dropIns + "/override.conf")
	m.install()

	for _, name := range []string{"00-earlier-release.conf", "00-rollback.conf"} {
		m.write(dropIns+"/"+name, "[Service]\n")
		expectRefusal(name + " makes graven.service ignore")
		m.run("rm " + dropIns + "/" + name)
	}

	m.write(unit, earlierUnit)
	expectRefusal("Install the package of 0.5.0 first")
	m.write("/etc/systemd/system/graven.service", "[Service]\n")
	m.install()
}
