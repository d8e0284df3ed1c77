package demo

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
)

func demoCommand(a *cli.App, run RunFunc) *cobra.Command {
	var keep bool
	cmd := &cobra.Command{
		Use:   "demo [DIR]",
		Short: "Take a guided tour, using a copy of your own files",
		Long: "Import some files, change one, prove and verify it, then damage the store and see the damage\n" +
			"detected. Each command is printed as you would type it, followed by its output.\n\n" +
			"The tour uses the files in DIR (default: the current directory), up to 1,000 files and 64 MiB,\n" +
			"without .git. It works on a copy in a temporary directory, which is removed at the end.",
		Example: "  graven demo\n" +
			"  graven demo ~/documents --keep",
		Args: cli.Args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) (err error) {
			dir := "."
			if len(argv) > 0 {
				dir = argv[0]
			}
			if info, err := os.Stat(dir); err != nil {
				return err
			} else if !info.IsDir() {
				return cli.Usage("%s is not a directory", dir)
			}
			if dir, err = filepath.Abs(dir); err != nil {
				return err
			}
			temp, err := cli.MakeTempDir("graven-demo-")
			if err != nil {
				return err
			}
			if keep {
				defer a.Talk("Everything is still in %s.", temp)
			} else {
				defer func() {
					fmt.Fprintln(a.Out, "(The temporary directory is now removed. Use --keep to keep it.)")
					err = errors.Join(err, os.RemoveAll(temp))
				}()
			}
			return runDemo(cmd.Context(), a, run, dir, temp)
		},
	}
	cmd.Flags().BoolVar(&keep, "keep", false, "do not remove the temporary directory")
	return cmd
}

// runDemo runs the demonstration. It takes the process over: it works in temp, and
// without any setting of the environment, so that each command that it prints
// is the one that it runs.
func runDemo(ctx context.Context, a *cli.App, run RunFunc, dir, temp string) (err error) {
	for _, e := range os.Environ() {
		if name, _, _ := strings.Cut(e, "="); strings.HasPrefix(name, "GRAVEN_") {
			if err := os.Unsetenv(name); err != nil {
				return err
			}
		}
	}
	home, err := os.Getwd()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.Chdir(home)) }()
	if err := os.Chdir(temp); err != nil {
		return err
	}
	d := &demo{a: a, graven: run, ctx: ctx}
	took, err := copyTree(ctx, dir, "files")
	if err != nil {
		return err
	}
	d.say("%s.", took)
	d.shell("cd " + temp)
	for _, step := range []func(){d.fill, d.change, d.prove, d.rescue, d.damage} {
		if step(); d.err != nil {
			return fmt.Errorf("the demonstration failed: %w", d.err)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
	}
	d.say("That is the end of the tour. None of your files were changed.")
	return nil
}

const (
	demoVault  = cli.DefaultStore + "/vaults/main"
	demoChange = "changed by the demonstration\n"
)

// demo is the demonstration under way. After an error it does nothing more.
type demo struct {
	a      *cli.App
	graven RunFunc
	ctx    context.Context
	key    string // the key that is changed
	last   string // what the last command wrote to standard output
	err    error
}

func (d *demo) fill() {
	d.say("Create a store. The command prints the verifier key that others need to check its proofs.")
	d.run(0, "init")
	d.say("Import the files. Each receipt confirms a transaction that is durable, signed, and one line of the log.")
	d.run(0, "import", "files", "--prefix", "files/")
	d.run(0, "status")
	d.say("The log is a text file. Here is a summary of its newest lines:")
	d.run(0, "log", "-n", "5")
}

func (d *demo) change() {
	if d.key, d.err = d.pick(); d.err != nil {
		return
	}
	d.say("Change a value. The old version stays readable.")
	d.quiet("checkpoint")
	lines := strings.Split(d.last, "\n")
	if len(lines) < 2 {
		d.err = fmt.Errorf("the checkpoint has only %d lines", len(lines))
		return
	}
	var size uint64
	if _, d.err = fmt.Sscan(lines[1], &size); d.err != nil {
		return
	}
	d.print("$ echo %s | graven put %s", cli.Quote(strings.TrimSuffix(demoChange, "\n")), cli.Quote(d.key))
	d.exec(0, strings.NewReader(demoChange), d.a.Out, "put", d.key)
	d.run(0, "get", d.key)
	d.head(3, "get", d.key, "--at", fmt.Sprint(size-1))
}

// pick chooses a small text among the imported files.
func (d *demo) pick() (string, error) {
	best, bestSize := "", int64(-1)
	err := filepath.WalkDir("files", func(path string, e os.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		name := filepath.ToSlash(path)
		size := info.Size()
		switch {
		case cli.FormatKey([]byte(name)) != name: // one that reads well
		case name == "files/README.md":
			best, bestSize = name, 0
		case bestSize < 0 || size > 0 && size < bestSize:
			best, bestSize = name, size
		}
		return nil
	})
	if err == nil && best == "" {
		err = errors.New("no file has a name that can be shown")
	}
	return best, err
}

func (d *demo) prove() {
	d.say("Prove the value, and prove that another key is absent. Then save the verifier key and the value.")
	d.run(0, "prove", d.key, "--out", "value.proof")
	d.run(0, "prove", "files/no/such/file", "--out", "absence.proof")
	d.to("key.txt", "key")
	d.to("value.txt", "get", d.key)
	d.say("Anyone who has the verifier key can check both proofs anywhere, without the store.")
	d.shell("mkdir elsewhere; cd elsewhere")
	if d.err == nil {
		d.err = errors.Join(os.Mkdir("elsewhere", 0o777), os.Chdir("elsewhere"))
	}
	d.run(0, "verify", "../value.proof", "--vkey", "@../key.txt", "--subject", d.key, "--value", "../value.txt")
	d.run(0, "verify", "../absence.proof", "--vkey", "@../key.txt")
	d.say("A valid proof is rejected if it is about the wrong subject.")
	d.run(cli.ExitDamage, "verify", "../absence.proof", "--vkey", "@../key.txt", "--subject", d.key)
	d.shell("cd ..")
	if d.err == nil {
		d.err = os.Chdir("..")
	}
}

func (d *demo) rescue() {
	d.say("You can get your data out without Graven. Every vault has a rescue script that needs only a shell and coreutils, and openssl for the signature.")
	d.script(0, "rescued")
}

func (d *demo) damage() {
	d.say("Now tamper with the store: change one byte on disk, in the value that was written last.")
	file, at, err := findBytes(demoVault+"/blocks/open/*.blk", []byte(demoChange))
	if err != nil {
		d.err = err
		return
	}
	d.poke(file, at, 'C')
	d.run(cli.ExitDamage, "get", d.key)
	d.run(cli.ExitDamage, "check")
	d.script(cli.ExitDamage, "rescued-again")
	d.say("Put the byte back, and the check passes again.")
	d.poke(file, at, demoChange[0])
	d.run(0, "check")
}

// script runs the vault's rescue.sh.
func (d *demo) script(want int, out string) {
	if d.err != nil {
		return
	}
	for _, tool := range []string{"sh", "sha256sum", "basenc"} {
		if _, err := exec.LookPath(tool); err != nil {
			d.print("(skipped: %s is not installed; the script needs a shell and GNU coreutils)", tool)
			return
		}
	}
	argv := []string{"sh", demoVault + "/rescue.sh", out}
	help, _ := exec.CommandContext(d.ctx, "openssl", "pkeyutl", "-help").CombinedOutput()
	if strings.Contains(string(help), "-rawin") { // OpenSSL 3; otherwise the script says that it has verified no signature
		argv = append(argv, "--vkey", "@key.txt")
	}
	d.shell(strings.Join(argv, " "))
	cmd := exec.CommandContext(d.ctx, argv[0], argv[1:]...)
	cmd.Stdout, cmd.Stderr = d.a.Out, d.a.Out
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")}
	err := cmd.Run()
	if cmd.ProcessState == nil {
		d.err = err
		return
	}
	d.ended("rescue.sh", cmd.ProcessState.ExitCode(), want)
}

// poke changes one byte of a file.
func (d *demo) poke(file string, at int64, b byte) {
	if d.err != nil {
		return
	}
	d.shell(fmt.Sprintf("printf %c | dd of=%s bs=1 seek=%d conv=notrunc status=none", b, file, at))
	f, err := os.OpenFile(file, os.O_WRONLY, 0)
	if err != nil {
		d.err = err
		return
	}
	_, err = f.WriteAt([]byte{b}, at)
	d.err = errors.Join(err, f.Close())
}

// findBytes finds the first of the files that match which holds text.
func findBytes(pattern string, text []byte) (file string, at int64, err error) {
	names, err := filepath.Glob(pattern)
	if err != nil {
		return "", 0, err
	}
	for _, name := range names {
		b, err := os.ReadFile(name)
		if err != nil {
			return "", 0, err
		}
		if i := bytes.Index(b, text); i >= 0 {
			return name, int64(i), nil
		}
	}
	return "", 0, fmt.Errorf("%q was not found in %s", text, pattern)
}

func (d *demo) print(format string, args ...any) {
	if d.err == nil {
		_, d.err = fmt.Fprintf(d.a.Out, format+"\n", args...)
	}
}

func (d *demo) say(format string, args ...any) {
	d.print("\n%s", d.a.Bold("# "+fmt.Sprintf(format, args...)))
}

// shell prints a command that is not run, or run by other means.
func (d *demo) shell(command string) { d.print("$ %s", command) }

// run prints a command of this program, runs it, and wants its exit code.
func (d *demo) run(want int, argv ...string) {
	d.shell(typed(argv))
	d.exec(want, strings.NewReader(""), d.a.Out, argv...)
}

// quiet runs a command unseen.
func (d *demo) quiet(argv ...string) { d.exec(0, strings.NewReader(""), io.Discard, argv...) }

// to runs a command with its output in a file.
func (d *demo) to(file string, argv ...string) {
	d.shell(typed(argv) + " >" + file)
	d.quiet(argv...)
	if d.err == nil {
		d.err = os.WriteFile(file, []byte(d.last), 0o666)
	}
}

// head runs a command and shows the first lines of its output.
func (d *demo) head(lines int, argv ...string) {
	d.shell(fmt.Sprintf("%s | head -n %d", typed(argv), lines))
	d.quiet(argv...)
	for line := range strings.Lines(d.last) {
		if lines--; lines >= 0 {
			d.print("%s", cli.OneLine(strings.ToValidUTF8(strings.TrimSuffix(line, "\n"), "\uFFFD")))
		}
	}
}

func (d *demo) exec(want int, in io.Reader, out io.Writer, argv ...string) {
	if d.err != nil {
		return
	}
	var last bytes.Buffer
	got := d.graven(d.ctx, argv, in, io.MultiWriter(&last, out), d.a.Out)
	d.last = last.String()
	d.ended(typed(argv), got, want)
}

// ended tells of an exit code that is not 0.
func (d *demo) ended(what string, got, want int) {
	if got != 0 {
		d.print("(exit code %d)", got)
	}
	if got != want && d.err == nil {
		d.err = fmt.Errorf("%s: exit code %d, expected %d", what, got, want)
	}
}

// typed is a command as one would type it.
func typed(argv []string) string {
	words := []string{"graven"}
	for _, arg := range argv {
		words = append(words, cli.Quote(arg))
	}
	return strings.Join(words, " ")
}
