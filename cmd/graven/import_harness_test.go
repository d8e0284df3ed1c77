package main

import (
	"bytes"
	"fmt"
	"io/fs"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/local"
	"graven/internal/server"
)

// treeLab runs commands in this process, in a temporary working directory with a new store.
type treeLab struct {
	*testing.T
	global []string // flags of every command
	rate   float64  // that serve allows each caller
}

func newTreeLab(t *testing.T) *treeLab {
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("XDG_STATE_HOME", filepath.Join(dir, "state"))
	t.Cleanup(func() { // read-only folders cannot be removed
		_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.IsDir() {
				_ = os.Chmod(path, 0o700)
			}
			return nil
		})
	})
	l := &treeLab{T: t}
	l.ok("init")
	return l
}

// localAndRemote runs a test on a store and through a server. The commands of setup run on the store.
func localAndRemote(t *testing.T, test func(*treeLab), setup ...string) {
	for _, how := range []string{"local", "server"} {
		t.Run(how, func(t *testing.T) {
			l := newTreeLab(t)
			for _, line := range setup {
				l.ok(line)
			}
			if how == "server" {
				l.serve()
			}
			test(l)
		})
	}
}

func (l *treeLab) serve() {
	vkey, _, _ := strings.Cut(l.ok("key").out, "\n")
	dir, err := filepath.Abs(cli.DefaultStore)
	l.check(err)
	s, err := local.Open(l.Context(), dir, base.Options{SnapshotCommits: -1, SnapshotEvery: -1, ScrubPeriod: -1})
	l.check(err)
	token := server.NewToken()
	h, err := server.New(s, server.Options{Token: token, Rate: l.rate})
	l.check(err)
	listening := httptest.NewServer(h)
	l.Cleanup(func() {
		listening.Close()
		h.Close()
		l.check(s.Close())
	})
	l.Setenv("GRAVEN_TOKEN", token)
	l.global = []string{"--server", listening.URL, "--vkey", vkey}
}

func (l *treeLab) check(errs ...error) {
	l.Helper()
	for _, err := range errs {
		if err != nil {
			l.Fatal(err)
		}
	}
}

// exits runs a command line, split at spaces. It checks the exit code and that standard error has each text.
func (l *treeLab) exits(code int, line string, says ...string) ran {
	l.Helper()
	var out, said bytes.Buffer
	got := run(l.Context(), append(strings.Fields(line), l.global...), strings.NewReader("from standard input"), &out, &said)
	if got != code {
		l.Fatalf("graven %s: exit code %d, want %d\n%s%s", line, got, code, &out, &said)
	}
	for _, text := range says {
		if !strings.Contains(said.String(), text) {
			l.Errorf("graven %s does not say %q:\n%s", line, text, &said)
		}
	}
	return ran{got, out.String(), said.String()}
}

func (l *treeLab) ok(line string, says ...string) ran {
	l.Helper()
	return l.exits(cli.ExitOK, line, says...)
}

// prints checks all of standard output, with spaces for line ends.
func (l *treeLab) prints(line, want string) {
	l.Helper()
	if got := strings.Join(strings.Fields(l.ok(line).out), " "); got != want {
		l.Errorf("graven %s:\n got %s\nwant %s", line, got, want)
	}
}

// create makes files that hold their own path, folders ("name/") and links ("name -> target").
func (l *treeLab) create(paths ...string) {
	l.Helper()
	for _, path := range paths {
		path, target, isLink := strings.Cut(path, " -> ")
		l.check(os.MkdirAll(filepath.Dir(path), 0o777))
		if isLink {
			l.check(os.Symlink(target, path))
		} else if !strings.HasSuffix(path, "/") {
			l.check(os.WriteFile(path, []byte(path), 0o666))
		}
	}
}

func (l *treeLab) remove(paths ...string) {
	l.Helper()
	for _, path := range paths {
		l.check(os.RemoveAll(path))
	}
}

func (l *treeLab) touch(path string, t time.Time) {
	l.Helper()
	at := unix.NsecToTimespec(t.UnixNano())
	l.check(unix.UtimesNanoAt(unix.AT_FDCWD, path, []unix.Timespec{at, at}, unix.AT_SYMLINK_NOFOLLOW))
}

func (l *treeLab) hasMode(path string, want fs.FileMode) {
	l.Helper()
	info, err := os.Lstat(path)
	l.check(err)
	if got := info.Mode() &^ fs.ModeDir; got != want {
		l.Errorf("%s has the mode %v, want %v", path, got, want)
	}
}

// snapshot describes everything in a folder: types, modes, times, contents and targets.
func (l *treeLab) snapshot(dir string) map[string]string {
	l.Helper()
	all := map[string]string{}
	l.check(filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		contents, _ := os.Readlink(path)
		if info.Mode().IsRegular() {
			contents = string(readFile(l.T, path))
		}
		all[strings.TrimPrefix(path, dir)] = fmt.Sprint(info.Mode(), info.ModTime().UnixNano(), " ", contents)
		return nil
	}))
	return all
}

func (l *treeLab) equal(want map[string]string, dir string) {
	l.Helper()
	if got := l.snapshot(dir); differ(want, got) != "" {
		l.Errorf("%s: %s\n got %q\nwant %q", dir, differ(want, got), got, want)
	}
}

// lastSeq returns the record of the last receipt of a command.
func (l *treeLab) lastSeq(r ran) string {
	l.Helper()
	lines := strings.Split(strings.TrimSpace(r.out), "\n")
	return uintText(parseReceipt(l.T, lines[len(lines)-1]).seq)
}
