package main

import (
	"errors"
	"io"
	"path/filepath"
	"testing"

	"graven/cmd/graven/internal/cli"
)

func TestSlipsAskOnATerminal(t *testing.T) {
	t.Parallel()
	store, staff := filepath.Join(t.TempDir(), "store"), staffFolder(t)
	mustRun(t, store, "init")
	mustRun(t, store, "retention", "set", "people", "--encrypt")
	mustRun(t, store, "retention", "bind", "people", "--prefix", "staff/")
	for _, c := range []struct{ command, argument, typed, key, stored string }{
		{"import", staff, "\n", "e-7/letter", ""},
		{"import", staff, "y\n", "e-7/letter", "private"},
		{"put", "Staff/1", "no\n\x04", "Staff/1", ""},
		{"put", "Staff/1", "yes\nvalue\n\x04", "Staff/1", "value\n"},
		{"put", "staff/1", "value\n\x04", "staff/1", "value\n"},
	} {
		master, tty, err := cli.OpenPty()
		cli.Must(err)
		_, err = master.WriteString(c.typed)
		code := runFor(t.Context(), t, []string{"--store", store, c.command, c.argument}, tty, io.Discard, tty)
		cli.Must(errors.Join(err, tty.Close(), master.Close()))
		got, found := tryRun(t, store, "get", c.key)
		if found == cli.ExitNotFound {
			got = ""
		}
		if got != c.stored || (code == cli.ExitOK) != (c.stored != "") {
			t.Errorf("%+v: exit code %d, and %q is stored", c, code, got)
		}
	}
}
