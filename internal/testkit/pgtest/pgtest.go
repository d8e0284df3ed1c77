//go:build unix

// Package pgtest starts PostgreSQL 15 with C collation, as the oracle of tests.
package pgtest

import (
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"sync"
	"syscall"
	"testing"
)

// emptyCluster is the result of one initdb. Each server starts from a copy of it.
var emptyCluster struct {
	sync.Once
	dir      string
	isShared bool // by Main, which removes it
}

// Main runs the tests of a package, and then removes what its servers shared. Call it from TestMain, if the
// tests start many servers.
func Main(m *testing.M) {
	emptyCluster.isShared = true
	m.Run()
	_ = os.RemoveAll(emptyCluster.dir)
}

// Start runs PostgreSQL until the test ends, and returns the directory of its socket. It skips the test if PostgreSQL
// is not installed. The server runs as a user who is not root, as it demands. A setting has the form NAME=VALUE.
func Start(t testing.TB, settings ...string) string {
	t.Helper()
	found, _ := filepath.Glob("/usr/lib/postgresql/15/bin/postgres")
	if len(found) == 0 {
		t.Skip("skipped: PostgreSQL 15 is not here; apt-get install postgresql-15")
	}
	bin := filepath.Dir(found[0])
	dir, err := os.MkdirTemp("", "graven-oracle")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	as := func(name string, args ...string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(bin, name), args...)
		cmd.Dir = dir
		if os.Getuid() == 0 {
			u, err := user.Lookup("postgres")
			if err != nil {
				t.Fatal(err)
			}
			uid, _ := strconv.Atoi(u.Uid)
			gid, _ := strconv.Atoi(u.Gid)
			if err := os.Chown(dir, uid, gid); err != nil {
				t.Fatal(err)
			}
			cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: uint32(uid), Gid: uint32(gid)}}
		}
		return cmd
	}
	data := filepath.Join(dir, "data")
	initdb := func() {
		if out, err := as("initdb", "-D", data, "-A", "trust", "-U", "postgres", "--locale=C", "--lc-ctype=C.UTF-8", "--encoding=UTF8", "-N").CombinedOutput(); err != nil {
			t.Fatalf("initdb: %v\n%s", err, out)
		}
	}
	if emptyCluster.isShared {
		copyEmptyCluster(t, data, initdb)
	} else {
		initdb()
	}
	options := "-k " + dir + " -c listen_addresses= -c fsync=off -c timezone=UTC"
	for _, setting := range settings {
		options += " -c " + setting
	}
	if out, err := as("pg_ctl", "-D", data, "-w", "-t", "600", "-l", filepath.Join(dir, "log"), "-o", options, "start").CombinedOutput(); err != nil {
		t.Fatalf("pg_ctl: %v\n%s", err, out)
	}
	t.Cleanup(func() { _ = as("pg_ctl", "-D", data, "-m", "immediate", "stop").Run() })
	return dir
}

// copyEmptyCluster fills the folder data. Only its first call runs initdb, which writes to that folder.
func copyEmptyCluster(t testing.TB, data string, initdb func()) {
	emptyCluster.Do(func() {
		initdb()
		var err error
		if emptyCluster.dir, err = os.MkdirTemp("", "graven-oracle"); err == nil {
			err = os.Rename(data, filepath.Join(emptyCluster.dir, "data"))
		}
		if err != nil {
			t.Fatal(err)
		}
	})
	if out, err := exec.Command("cp", "-a", filepath.Join(emptyCluster.dir, "data"), data).CombinedOutput(); err != nil {
		t.Fatalf("copying the empty cluster: %v\n%s", err, out)
	}
}
