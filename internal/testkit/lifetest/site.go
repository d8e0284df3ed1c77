package lifetest

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/testkit/lifetest/model"
)

// Token is the server's own token in every deployment.
const Token = "the-token-of-this-life"

// Server is a running deployment.
type Server struct {
	URL, S3, TokenFile string
	KeyID, Secret      string // for S3
	Store              string // where the files are while it runs
	Stop, Kill         func() error
}

// The exit codes that the manual promises.
const (
	exitDamage   = 1
	exitNotFound = 3
	exitRefused  = 4
)

// site is one copy of the vault, with its model.
type site struct {
	*life
	model   *model.Vault
	store   string
	vkey    string
	server  *Server   // nil while commands open the store
	changed time.Time // the end of the last write

	ledgerBackup, keyBackup string // both are brought up to date after each step
	mirror                  string

	indexTurns uint64            // see [site.ageIndexes]
	hostFiles  map[string][]byte // see [site.ageHostFiles]
}

func (l *life) newSite(name string, m *model.Vault) *site {
	store := l.newPath(name)
	return &site{life: l, model: m, store: store, ledgerBackup: store + "-backup", keyBackup: store + "-keys", mirror: store + "-mirror"}
}

// result is the outcome of a command.
type result struct {
	t         *testing.T
	args      []string
	code      int
	out, talk string
}

func (r result) String() string {
	return fmt.Sprintf("graven %s: exit code %d\n%.4000s%.2000s", strings.Join(r.args, " "), r.code, r.out, r.talk)
}

// exits requires one of some exit codes.
func (r result) exits(codes ...int) result {
	r.t.Helper()
	if !slices.Contains(codes, r.code) {
		r.t.Fatalf("expected an exit code in %v of %v", codes, r)
	}
	return r
}

// command runs a command line as it is.
func (l *life) command(args ...string) result {
	var out, talk strings.Builder
	code := l.Command(l.ctx, args, &out, &talk)
	return result{l.t, args, code, out.String(), talk.String()}
}

// onFiles runs a command on the site's store, even while that is served.
func (s *site) onFiles(args ...string) result {
	store := s.store
	if s.server != nil {
		store = s.server.Store
	}
	return s.command(slices.Concat(args, []string{"--store", store})...)
}

// ask runs a command on the site, and leaves it out of the logged steps.
func (s *site) ask(args ...string) result {
	if s.server == nil {
		return s.onFiles(args...)
	}
	return s.command(slices.Concat(args, []string{"--server", s.server.URL, "--token-file", s.server.TokenFile, "--vkey", s.vkey})...)
}

// try runs a command that may fail.
func (s *site) try(args ...string) result {
	r := s.ask(args...)
	s.logf("%s: graven %s (exit %d)", s.store, strings.Join(args, " "), r.code)
	return r
}

// run runs a command that must succeed.
func (s *site) run(args ...string) result {
	s.t.Helper()
	return s.try(args...).exits(0)
}

func (s *site) readVKey() { s.vkey, _, _ = strings.Cut(s.onFiles("key").exits(0).out, "\n") }

// stopped runs do while no server has the store open.
func (s *site) stopped(do func()) {
	if s.server == nil {
		do()
		return
	}
	s.must(s.server.Stop())
	s.server = nil
	do()
	s.server = s.Serve(s.store)
}

func (s *site) vaultFolder() string { return filepath.Join(s.store, "vaults", "main") }

// decode parses JSON Lines.
func decode[T any](l *life, text string) (all []T) {
	l.t.Helper()
	for lines := json.NewDecoder(strings.NewReader(text)); lines.More(); {
		var one T
		if err := lines.Decode(&one); err != nil {
			l.t.Fatalf("%v in %q", err, text)
		}
		all = append(all, one)
	}
	return all
}

// readFiles returns the files below a folder, by their relative paths.
func (l *life) readFiles(dir string) map[string]string {
	files, tree := map[string]string{}, os.DirFS(dir)
	l.must(fs.WalkDir(tree, ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		text, err := fs.ReadFile(tree, name)
		files[name] = string(text)
		return err
	}))
	return files
}

func (l *life) writeFile(name, text string) {
	l.must(os.MkdirAll(filepath.Dir(name), 0o700))
	l.must(os.WriteFile(name, []byte(text), 0o600))
}
