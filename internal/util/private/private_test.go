//go:build unix

package private_test

import (
	"io/fs"
	"syscall"
	"testing"
	"testing/fstest"

	"graven/internal/util/private"
)

func TestOnlyTheNamedGroupIsTrusted(t *testing.T) {
	for _, c := range []struct {
		trusted       string
		gid           uint32
		mode, exposed fs.FileMode
	}{
		{"", 2000, 0o600, 0},
		{"", 2000, 0o640, 0o040},
		{"", 0, 0o660, 0o060},
		{"2000", 2000, 0o440, 0},
		{"2000", 2000, 0o660, 0},
		{"2000", 2000, 0o770 | fs.ModeDir | fs.ModeSetgid, 0},
		{"2000", 2000, 0o664, 0o004},
		{"2000", 2000, 0o662, 0o002},
		{"2000", 2001, 0o660, 0o060},
		{"2000", 2001, 0o600, 0},
		{"0", 0, 0o660, 0},
		{"wheel", 0, 0o660, 0o060},
	} {
		t.Setenv(private.Variable, c.trusted)
		info, err := fstest.MapFS{"key": {Mode: c.mode, Sys: &syscall.Stat_t{Gid: c.gid}}}.Stat("key")
		if err != nil {
			t.Fatal(err)
		}
		if got := private.Exposed("key", info); got != c.exposed {
			t.Errorf("mode %v, group %d, trusted %q: exposed %03o, want %03o", c.mode, c.gid, c.trusted, got, c.exposed)
		}
	}
}

func TestInvalidGroup(t *testing.T) {
	for _, text := range []string{"wheel", "-1", "+1", " 1", "1,2", "1e3", "4294967295", "4294967296"} {
		t.Setenv(private.Variable, text)
		if _, ok, err := private.TrustedGroup(); ok || err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}
