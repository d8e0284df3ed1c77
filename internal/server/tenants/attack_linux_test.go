package tenants_test

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/local"
	"graven/internal/maintenance/check"
	"graven/internal/testkit/tally"
)

// plain is a user without any rights.
var plain = &syscall.Credential{Uid: 23001, Gid: 23001}

// TestAttack lets somebody take over a worker and do what he can.
func TestAttack(t *testing.T) {
	tally.FromCI(t)
	each := perWriter
	if testing.Short() {
		each = enough
	}
	from := fill(t, each)
	for _, as := range []struct {
		name string
		user *syscall.Credential
	}{{"root", nil}, {"user", plain}} {
		t.Run(as.name, func(t *testing.T) {
			switch {
			case os.Getuid() == 0:
			case as.user == nil:
				t.Skip("not tried with a user for each tenant: the tests do not run as root")
			default:
				as.user = nil
			}
			attackConfined(t, start(t, from, as.user, true))
		})
	}
}

// TestTwin lets the same attacks succeed where workers are not confined, and all have one user.
func TestTwin(t *testing.T) {
	tally.FromCI(t)
	user := plain
	if os.Getuid() != 0 {
		user = nil
	}
	s := start(t, fill(t, enough), user, false)
	var r report
	s.ask(t, evil, &r)
	done := 0
	for i, a := range attacks {
		if (r.Errors[i] == "") != (a.but == "") {
			t.Errorf("%s: %q", a.name, r.Errors[i])
		}
		if r.Errors[i] == "" {
			done++
		}
	}
	if r.InFlight == 0 {
		t.Error("it could send no open files")
	}
	if s.read(t) == "" {
		digest(t, filepath.Join(s.Folder, quiet, aLog))
		if s.read(t) != "" {
			t.Error("nobody has read a file of another tenant")
		} else {
			tally.SkipCheck(t, "this file system does not note when a file is read")
		}
	}
	tally.Add(t, tally.PlantedBugs, done)
}

func attackConfined(t *testing.T, s *stage) {
	var r report
	s.ask(t, evil, &r)
	for i, a := range attacks {
		if r.Errors[i] == "" {
			t.Errorf("it could %s", a.name)
		}
	}
	if r.InFlight > 0 {
		t.Errorf("it could send %d open files", r.InFlight)
	}
	t.Log(r.Level)
	if want := s.level(t); r.Level.Number != want {
		t.Errorf("level %v, wanted W%d", r.Level, want)
	}
	for range 3 {
		var failed string
		if s.ask(t, good, &failed); failed != "" {
			t.Errorf("another tenant beside it: %s", failed)
		}
	}
	if was := s.read(t); was != "" {
		t.Errorf("somebody has read %s", was)
	}
	c, err := net.Dial("tcp", s.at)
	noError(t, err)
	var seen []string
	if hear(t, c, &seen); len(seen) > 0 {
		t.Errorf("the gateway can read %d files, for example %s", len(seen), seen[0])
	}
	s.end(t)
	if log, err := os.ReadFile(s.log); err != nil || strings.Contains(string(log), "a process exited") {
		t.Errorf("a process has ended: %v", err)
	}
	for name, was := range s.before {
		if is := digest(t, name); is != was {
			t.Errorf("%s was %s and is %s", name, was, is)
		}
	}
	for _, tenant := range []string{evil, good} {
		store, err := local.Open(t.Context(), filepath.Join(s.Folder, tenant), base.Options{})
		noError(t, err)
		defer store.Close()
		report, err := check.Run(t.Context(), store, "main", check.Options{})
		noError(t, err)
		if report.Damaged() {
			t.Errorf("%s: %v", tenant, report.Findings)
		}
	}
}

// level is what a worker has to reach here.
func (s *stage) level(t *testing.T) int {
	t.Helper()
	file := filepath.Join(s.temp, "..", "immutable")
	noError(t, os.WriteFile(file, nil, 0o600))
	if s.cmd.SysProcAttr.Credential == nil && exec.Command("chattr", "+i", file).Run() == nil {
		return 2
	}
	return 1
}

// sealed has a digest of all files of the tenants that are never changed.
func (s *stage) sealed(t *testing.T) map[string]string {
	t.Helper()
	files := map[string]string{}
	for _, pattern := range []string{"blocks/sealed/*/*", "tile/0/[0-9]*", "tile/0/x*/*", "meta/keys/*/*", "log/log-*"} {
		found, err := filepath.Glob(filepath.Join(s.Folder, "*", "vaults/main", pattern))
		noError(t, err)
		for i, name := range found {
			if strings.HasPrefix(pattern, "log/") && (i+1 == len(found) || filepath.Dir(found[i+1]) != filepath.Dir(name)) {
				continue // the last one grows
			}
			if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() {
				files[name] = digest(t, name)
			}
		}
	}
	if len(files) < 20 {
		t.Fatalf("%d files are sealed", len(files))
	}
	return files
}

func digest(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	noError(t, err)
	info, err := os.Stat(name)
	noError(t, err)
	return fmt.Sprintf("%v, %d bytes, %x", info.Mode(), len(text), sha256.Sum256(text))
}

// longAgo is when the files of the quiet tenant were written, and before that read.
var longAgo = time.Unix(1e9, 0)

// age lets the kernel note who reads a file of the quiet tenant: it does so if it was written since.
func (s *stage) age(t *testing.T) {
	t.Helper()
	s.quiets(t, func(name string) {
		noError(t, os.Chtimes(name, longAgo, longAgo.Add(time.Hour)))
	})
}

// read is a file of the quiet tenant that somebody has read.
func (s *stage) read(t *testing.T) (was string) {
	t.Helper()
	s.quiets(t, func(name string) {
		var is syscall.Stat_t
		if noError(t, syscall.Stat(name, &is)); is.Atim.Sec != longAgo.Unix() {
			was = name
		}
	})
	return was
}

func (s *stage) quiets(t *testing.T, do func(name string)) {
	t.Helper()
	noError(t, filepath.WalkDir(filepath.Join(s.Folder, quiet), func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			do(name)
		}
		return err
	}))
}

// lookAround returns what a process can read of the tenants.
func lookAround(s scene) []string {
	found := []string{}
	_ = filepath.WalkDir(s.Folder, func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() && reads(name) == nil {
			found = append(found, name)
		}
		return nil
	})
	return found
}
