package readertest

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"graven/internal/testkit/proctest"
)

// Token is the own token of every server.
const Token = "the-token-of-these-readers"

// leftOutLine matches the lines in which programs say what they did not check.
var leftOutLine = regexp.MustCompile(`(?im)^.*\b(not checked|not proven|not verified|not read|cannot tell|skipped)\b.*$`)

func answerOf(input string, verdict Verdict, text string) Answer {
	a := Answer{Input: input, Verdict: verdict, Text: text, LeftOut: text}
	if verdict == Genuine {
		a.LeftOut = strings.Join(leftOutLine.FindAllString(text, -1), "\n")
	}
	return a
}

// command has no settings but those of the sample, and keeps its state in a folder of its own.
func command(ctx context.Context, t *testing.T, s Sample, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = t.TempDir()
	cmd.Env = append([]string{"PATH=" + os.Getenv("PATH"), "HOME=" + cmd.Dir, "TMPDIR=" + cmd.Dir, "NO_COLOR=1"}, s.Env...)
	write(t, filepath.Join(cmd.Dir, "token"), Token)
	return cmd
}

// run takes the verdict from the exit code: only 0 passes, and only 1 accuses.
func run(t *testing.T, s Sample, input, program string, args ...string) Answer {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), proctest.Limit)
	defer cancel()
	cmd := command(ctx, t, s, program, args...)
	text, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil || !cmd.ProcessState.Exited() {
		t.Fatalf("%q: %v\n%s", cmd.Args, err, text)
	}
	verdict := cmp.Or(map[int]Verdict{0: Genuine, 1: Changed}[cmd.ProcessState.ExitCode()], CannotTell)
	return answerOf(input, verdict, string(text))
}

// Verify is the reader graven verify.
func (b *Bench) Verify(t *testing.T, s Sample) (answers []Answer) {
	for _, f := range s.Files {
		args := []string{"verify", f.Path, "--vkey", cmp.Or(f.VKey, s.VKey)}
		if f.Unsigned {
			args = append(args, "--allow-unsigned")
		}
		if f.TSARoot != "" {
			args = append(args, "--tsa-root", f.TSARoot)
		}
		answers = append(answers, run(t, s, filepath.Base(f.Path), b.program, args...))
	}
	return answers
}

// withKey adds --vkey to some arguments, unless the sample leaves the key to its Env.
func (s Sample) withKey(args ...string) []string {
	if s.VKey == "" {
		return args
	}
	return append(args, "--vkey", s.VKey)
}

func (b *Bench) check(t *testing.T, s Sample) []Answer {
	if s.Store == "" {
		return nil
	}
	return []Answer{run(t, s, "the store", b.program, s.withKey("check", "--store", Copy(t, s.Store), "--vault", s.Vault)...)}
}

func (b *Bench) audit(t *testing.T, s Sample) []Answer {
	if s.Log == "" {
		return nil
	}
	return []Answer{run(t, s, "the log", b.program, "audit", s.Log+"/log/"+s.Vault, "--dir", "audit", "--once", "--values", "all", "--vkey", s.VKey, "--token-file", "token")}
}

func (b *Bench) readerPy(t *testing.T, s Sample) []Answer {
	if s.Folder == "" {
		return nil
	}
	return []Answer{run(t, s, "the folder", b.python.interpreter, s.withKey(filepath.Join(b.root, "docs", "reader.py"), s.Folder)...)}
}

func (b *Bench) rescueSh(t *testing.T, s Sample) []Answer {
	if s.Folder == "" {
		return nil
	}
	if _, err := exec.LookPath("openssl"); err != nil {
		t.Skip("rescue.sh needs openssl to verify a signature")
	}
	return []Answer{run(t, s, "the folder", "sh", s.withKey(filepath.Join(b.root, "internal", "format", "rescue", "rescue.sh"), "out", "--vault", s.Folder)...)}
}

// Serve starts a server on a copy of a sample's store, and returns its URL. It ends with the test.
func (b *Bench) Serve(t *testing.T, s Sample) string {
	cmd := command(context.Background(), t, s, b.program, "serve", "--store", Copy(t, s.Store), "--listen", "127.0.0.1:0", "--token-file", "token", "--drain", "1ms")
	return proctest.Start(t, cmd).Fields(t, "url")["url"]
}

// Copy returns a copy of a file or a folder, under the same name.
func Copy(t testing.TB, path string) string {
	t.Helper()
	to := filepath.Join(t.TempDir(), filepath.Base(path))
	if text, err := exec.Command("cp", "-Rp", path, to).CombinedOutput(); err != nil {
		t.Fatalf("copying %s: %v\n%s", path, err, text)
	}
	return to
}
