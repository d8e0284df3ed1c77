package main

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// TestPassphraseAtTerminal: who writes is asked, and what he types is not shown. New keys are
// encrypted with it, too.
func TestPassphraseAtTerminal(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	dir := t.TempDir()
	store, pass := filepath.Join(dir, "store"), filepath.Join(dir, "pass")
	if err := os.WriteFile(pass, []byte("geheim\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	mustRun(t, store, "init", "--passphrase-file", pass)
	const prompt = "Passphrase of the signing keys: "
	put, rotate := []string{"put", "k", pass}, []string{"key", "rotate"}
	for _, tc := range []struct {
		argv        []string
		typed, sees string // sees begins straight behind the prompt: what is typed is not shown
		code        int
	}{
		{put, "geheim\r", prompt + "\r\nstored ", 0},
		{put, "falsch\r", prompt + "\r\ngraven: vault \"main\": read-only: a signing key is locked: meta/keys/priv/log.skey: the passphrase is wrong", cli.ExitDenied},
		{put, "\r", prompt + "\r\ngraven: vault \"main\": read-only: a signing key is locked: meta/keys/priv/log.skey: no passphrase was given", cli.ExitDenied},
		{put, "ge\x03", prompt, 130},
		{rotate, "geheim\r", prompt + "\r\nThese keys are in force", 0},
	} {
		p := &person{t: t}
		var err error
		if p.master, p.tty, err = cli.OpenPty(); err != nil {
			t.Fatal(err)
		}
		before := p.mode()
		p.cmd = command(t, store, tc.argv...)
		p.cmd.Stdin, p.cmd.Stdout, p.cmd.Stderr = p.tty, p.tty, p.tty
		p.cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true, Setctty: true}
		if err := p.cmd.Start(); err != nil {
			t.Fatal(err)
		}
		for end := time.Now().Add(proctest.Limit); reflect.DeepEqual(p.mode(), before) && time.Now().Before(end); {
			time.Sleep(time.Millisecond) // the prompt comes before the mode in which nothing is shown
		}
		p.types(tc.typed)
		p.sees(tc.sees)
		_ = p.cmd.Wait()
		if got := p.cmd.ProcessState.ExitCode(); got != tc.code {
			t.Errorf("%q: exit code %d, wanted %d", tc.typed, got, tc.code)
		}
		if !reflect.DeepEqual(p.mode(), before) {
			t.Errorf("%q: the terminal's mode is another than before", tc.typed)
		}
		_, _ = p.master.Close(), p.tty.Close()
		for _, name := range []string{"log.skey", "cosigner.skey"} {
			key, err := os.ReadFile(filepath.Join(store, "vaults/main/meta/keys/priv", name))
			if err != nil || !strings.HasPrefix(string(key), "-----BEGIN AGE ENCRYPTED FILE-----") {
				t.Errorf("%q: %s is not encrypted: %.40q, %v", tc.argv, name, key, err)
			}
		}
	}
}
