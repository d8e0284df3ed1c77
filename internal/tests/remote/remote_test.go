package remote

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"graven/internal/testkit/proctest"
)

// user runs commands in a folder, with some flags.
type user struct {
	*testing.T
	program, dir, url string
	flags             []string
}

type outcome struct {
	code           int
	stdout, stderr string
}

func newStore(t *testing.T, program string) user {
	u := user{T: t, program: program, dir: t.TempDir()}
	u.write("log.vkey", u.ok("", "init").stdout)
	return u
}

func (u user) serve(flags ...string) user {
	u.write("token", "0123456789abcdef0123456789")
	var at struct{ URL string }
	proctest.Start(u.T, u.command(append([]string{"serve", "--listen=127.0.0.1:0", "--token-file=token", "-o", "json"}, flags...)...)).Decode(u.T, &at)
	u.url = at.URL
	return u.with("--server="+at.URL, "--token-file=token", "--vkey=@log.vkey")
}

func (u user) with(flags ...string) user {
	u.flags = slices.Concat(u.flags, flags)
	return u
}

func (u user) grant(name string, flags ...string) user {
	u.write(name, u.ok("", append([]string{"grant", name}, flags...)...).stdout)
	return u.with("--token-file=" + name)
}

func (u user) write(name, text string) {
	if err := os.WriteFile(filepath.Join(u.dir, name), []byte(text), 0o600); err != nil {
		u.Fatal(err)
	}
}

func (u user) command(args ...string) *exec.Cmd {
	cmd := exec.Command(u.program, slices.Concat(args, u.flags)...)
	cmd.Dir, cmd.Env = u.dir, []string{"HOME=" + u.dir}
	return cmd
}

func (u user) run(stdin string, args ...string) outcome {
	cmd := u.command(args...)
	cmd.Stdin = strings.NewReader(stdin)
	p := proctest.Start(u.T, cmd)
	_ = p.Wait() // the exit code is part of the outcome
	return outcome{p.ProcessState.ExitCode(), p.Printed(), p.Logged()}
}

// want requires an exit code, and some text in the output.
func (u user) want(code int, text, stdin string, args ...string) outcome {
	u.Helper()
	got := u.run(stdin, args...)
	if got.code != code || !strings.Contains(got.stdout+got.stderr, text) {
		u.Fatalf("%q: got %+v, expected exit code %d and %q", args, got, code, text)
	}
	return got
}

func (u user) ok(stdin string, args ...string) outcome {
	u.Helper()
	return u.want(0, "", stdin, args...)
}

func TestKeys(t *testing.T) {
	t.Parallel()
	admin := newStore(t, proctest.Program(t)).serve()
	ci := admin.grant("ci", "--role=append,read,prove", "--prefix=build/")
	ci.ok("passed", "put", "build/17")
	admin.ok("secret", "put", "other")
	for subject, args := range map[string]string{
		"build/17": "build/17", "build/none": "build/none --cosigned", "list:build/": "--list build/", "count:build/": "--count build/",
	} {
		ci.write("proof", ci.ok("", strings.Fields("prove "+args)...).stdout)
		ci.ok("", "verify", "proof", "--vkey=@log.vkey", "--subject="+subject)
	}
	for _, args := range []string{"other", "build", "build/17 --at 4", "--history build/17", "--list b", "--record 4", "build/17 --stamped"} {
		ci.want(4, "denied", "", strings.Fields("prove "+args)...)
	}
	admin.grant("reader", "--role=read", "--prefix=build/").want(4, "requires prove", "", "prove", "build/17")

	// A key in the message changes neither the exit code nor the advice.
	for _, key := range []string{"not found", "damaged", "no such vault"} {
		admin.want(3, "graven list", "", "delete", key)
	}
}
