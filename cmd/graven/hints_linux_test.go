package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// hintCase is a command that prints a hint, and what following the hint must achieve. All commands are lines of a shell,
// in which g is graven with the flags of the store "my store" and its vault hr. That vault has the key a.
type hintCase struct {
	setup  string
	first  string
	follow []string // the first words of each suggested command that is run, in order
	fill   string   // pairs of a placeholder and its value
	more   string   // what the reader adds to each command
	// After a hint that only shows something, or that replaces the first command, this is in the output of the last
	// suggested command or of then. Without it, the first command must now succeed.
	shows, then string
}

// hintPlace is a working directory with the store in use, and with a default store that no hint may touch.
type hintPlace struct {
	t     *testing.T
	dir   string
	flags string
	env   []string
	user  *syscall.Credential // nil for this process's
}

const hintStore = "my store"

func newHintPlace(t *testing.T) *hintPlace {
	t.Helper()
	p := &hintPlace{t: t, dir: t.TempDir(), flags: "--store 'my store' --vault hr"}
	store, value := filepath.Join(p.dir, hintStore), filepath.Join(p.dir, "a.txt")
	if err := os.WriteFile(value, []byte("hello\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	mustRun(t, filepath.Join(p.dir, "graven-data"), "init")
	mustRun(t, store, "init")
	if err := os.WriteFile(filepath.Join(p.dir, "hr.vkey"), []byte(mustRun(t, store, "vault", "create", "hr")), 0o600); err != nil {
		t.Fatal(err)
	}
	mustRun(t, store, "put", "a", value, "--vault", "hr")
	return p
}

// shell returns all that a line prints, and whether it succeeded.
func (p *hintPlace) shell(line string) (string, bool) {
	p.t.Helper()
	cmd := exec.CommandContext(p.t.Context(), "sh", "-ec", `g() { graven `+p.flags+` "$@"; }; `+line)
	cmd.Dir, cmd.Env = p.dir, append(append(os.Environ(), "XDG_STATE_HOME="+filepath.Join(p.dir, "state")), p.env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: p.user}
	out, err := cmd.CombinedOutput()
	if err != nil && !errors.As(err, new(*exec.ExitError)) {
		p.t.Fatal(err)
	}
	return string(out), err == nil
}

func (p *hintPlace) must(line string) string {
	p.t.Helper()
	out, ok := p.shell(line)
	if !ok {
		p.t.Fatalf("%s\nfailed with\n%s", line, out)
	}
	return out
}

// printedCommand copies the last command with these first words from a message, as a reader would: up to the
// punctuation, or up to the first word of prose after a flag and its value.
func printedCommand(message, begins string) string {
	if strings.HasPrefix(begins, "(") { // a subshell fills its line
		return regexp.MustCompile(regexp.QuoteMeta(begins) + `.*`).FindString(message)
	}
	const word = `(?:(?:'[^']*'|\\'|[^\s'"` + "`" + `;,()])*(?:'[^']*'|[^\s'"` + "`" + `;,().]))`
	all := regexp.MustCompile(`\b`+regexp.QuoteMeta(begins)+`(?: `+word+`)*`).FindAllString(message, -1)
	all = slices.DeleteFunc(all, func(command string) bool { return strings.HasSuffix(command, " --help") })
	if len(all) == 0 {
		return ""
	}
	command := all[len(all)-1]
	if flags := regexp.MustCompile(`.* --[a-z-]+ ` + word).FindString(command); flags != "" && regexp.MustCompile(`^ [a-z]+( |$)`).MatchString(command[len(flags):]) {
		return flags
	}
	return command
}

// play provokes the hint, follows it, and checks that the other vaults are as they were.
func (p *hintPlace) play(c hintCase) {
	p.t.Helper()
	if c.setup != "" {
		p.must(c.setup)
	}
	const others = `cat graven-data/vaults/*/log/*.jsonl 'my store'/vaults/main/log/*.jsonl; ls graven-data graven-data/vaults`
	before := p.must(others)
	hint, succeeded := p.shell(c.first)
	if succeeded && c.shows == "" {
		p.t.Fatalf("the first command succeeded without the hint:\n%s", hint)
	}
	out := ""
	for _, begins := range c.follow {
		command := printedCommand(hint, begins)
		if command == "" {
			p.t.Fatalf("no %q in\n%s", begins, hint)
		}
		out = p.must(strings.NewReplacer(strings.Fields(c.fill)...).Replace(command) + c.more)
	}
	if c.then != "" {
		out = p.must(c.then)
	}
	if c.shows == "" {
		p.must(c.first)
	} else if !strings.Contains(out, c.shows) {
		p.t.Errorf("after the hint\n%s\nexpected %q in\n%s", hint, c.shows, out)
	}
	if after := p.must(others); after != before {
		p.t.Errorf("following this hint changed another vault:\n%s", hint)
	}
}

func TestHintsWork(t *testing.T) {
	t.Parallel()
	tsa, root := loopbackAuthority(t)
	for i, c := range hintCases(tsa, root) {
		t.Run(strings.Join(c.follow, ","), func(t *testing.T) {
			if i >= sampledHints {
				tally.FromCI(t)
			}
			t.Parallel()
			newHintPlace(t).play(c)
		})
	}
}

func TestHintsWorkThroughAServer(t *testing.T) {
	t.Parallel()
	p := newHintPlace(t)
	server := proctest.Start(t, exec.Command("graven", "serve", "--store", filepath.Join(p.dir, hintStore), "--listen", "127.0.0.1:0"))
	printed := server.Fields(t, "url", "token")
	if err := os.WriteFile(filepath.Join(p.dir, "my token"), []byte(printed["token"]), 0o600); err != nil {
		t.Fatal(err)
	}
	p.flags = "--server " + printed["url"] + " --token-file 'my token' --vkey @hr.vkey --vault hr"
	for _, c := range []hintCase{
		{first: `g sql "CREATE TABLE p (id int PRIMARY KEY) WITH (class = 'people')"`, follow: []string{"graven retention set"}},
		{first: "g put s a.txt --class staff --data-subject ann", follow: []string{"graven retention set"}},
		{setup: "g shred --data-subject ann --reason asked", first: "g get s", follow: []string{"graven show"}, shows: "shred"},
		{first: "g get b", follow: []string{"graven list"}, shows: "a\n"},
	} {
		p.play(c)
	}
}

func TestHintAboutAFileOfRoot(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("it needs root")
	}
	tally.FromCI(t)
	// Not parallel: a child of another test could keep the copied program open for writing.
	p := newHintPlace(t)
	if err := os.Chmod(filepath.Dir(p.dir), 0o755); err != nil { //nolint:gosec // the service's user must reach the store
		t.Fatal(err)
	}
	p.must(`mkdir bin; cp "$(command -v graven)" bin; chown -R 61001 .; chown 0 'my store'/vaults/hr/log/*.jsonl`)
	p.env = []string{"PATH=" + filepath.Join(p.dir, "bin") + ":" + os.Getenv("PATH")}
	service := &syscall.Credential{Uid: 61001, Gid: 61001}
	p.user = service
	hint, _ := p.shell("g put b a.txt")
	p.user = nil
	p.must(printedCommand(hint, "chown"))
	p.user = service
	p.must("g put b a.txt")
}
