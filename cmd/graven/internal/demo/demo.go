package demo

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
)

func demoCommand(a *cli.App, run RunFunc) *cobra.Command {
	var keep, console bool
	cmd := &cobra.Command{
		Use:   "demo [DIR] [--console] [--keep]",
		Short: "Take a tour of one screen, using a copy of your own files",
		Long: "Store some files, change one, prove it, then tamper with the store and see that detected. Each command\n" +
			"is printed as you would type it, followed by its output. … marks what is left out.\n\n" +
			"The tour uses the files in DIR (default: the current directory), up to 1,000 files and 64 MiB,\n" +
			"without .git. It works on a copy in a temporary directory, which is removed at the end.\n\n" +
			"With --console, the tour ends in a server that only this machine can reach. It has sample documents,\n" +
			"a table and events, and none of your files. Open the printed address in a browser. Ctrl-C stops it.",
		Example: "  graven demo\n  graven demo --console\n  graven demo ~/documents --keep",
		Args:    cli.Args(cobra.MaximumNArgs(1)),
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
				defer func() { err = errors.Join(err, os.RemoveAll(temp)) }()
			}
			d := &demo{a: a, graven: run, ctx: cmd.Context()}
			return d.inFolder(temp, func() error { return d.tour(dir, console) })
		},
	}
	cmd.Flags().BoolVar(&keep, "keep", false, "do not remove the temporary directory")
	cmd.Flags().BoolVar(&console, "console", false, "end in a web console that is filled with sample data")
	return cmd
}

// demo is the demonstration under way. After an error it does nothing more.
type demo struct {
	a      *cli.App
	graven RunFunc
	ctx    context.Context
	key    string // the key that is changed
	err    error
}

// inFolder takes the process over for fn. It works in temp, and without any setting of the environment, so that each
// command that is printed is the one that runs.
func (d *demo) inFolder(temp string, fn func() error) (err error) {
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
	return fn()
}

func (d *demo) tour(dir string, console bool) error {
	took, err := copyTree(d.ctx, dir, "files")
	if err != nil {
		return err
	}
	d.say("%s", took)
	steps := []func(){d.fill, d.change, d.prove, d.damage}
	if console {
		steps = append(steps, d.fillSamples)
	}
	for _, step := range steps {
		if step(); d.ctx.Err() != nil {
			return d.ctx.Err()
		}
		if d.err != nil {
			return fmt.Errorf("the demonstration failed: %w", d.err)
		}
	}
	if console {
		return d.serveSamples()
	}
	d.say("Your own files were not changed. To look around in a browser, run: graven demo --console")
	return d.err
}

const (
	demoBlocks = cli.DefaultStore + "/vaults/main/blocks/open/*.blk"
	demoText   = "Pay 100 euros."
	demoForged = "Pay 900 euros."
)

func (d *demo) fill() {
	d.shell("graven init > log.vkey")
	key := d.exec(step{argv: []string{"init"}, piped: true})
	if d.err == nil {
		d.err = os.WriteFile("log.vkey", []byte(key), 0o666)
	}
	d.show(2, step{argv: []string{"import", "files", "--prefix", "files/"}})
}

func (d *demo) change() {
	if d.key, d.err = pick(); d.err != nil {
		return
	}
	d.say("Change a document. The old version is kept.")
	d.show(1, step{argv: []string{"put", d.key}, input: demoText})
	d.show(3, step{argv: []string{"history", d.key}})
}

// pick chooses one of the imported files: README.md, or else the shortest name that reads well.
func pick() (string, error) {
	const preferred = "files/README.md"
	best := ""
	err := filepath.WalkDir("files", func(path string, e os.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		switch name := filepath.ToSlash(path); {
		case name == preferred:
			best = name
			return filepath.SkipAll
		case cli.Plain(name) && (best == "" || len(name) < len(best)):
			best = name
		}
		return nil
	})
	if err == nil && best == "" {
		err = errors.New("no file has a name that can be shown")
	}
	return best, err
}

func (d *demo) prove() {
	d.say("Prove it. Anyone with log.vkey can check the proof, without the store or a network.")
	d.show(0, step{argv: []string{"prove", d.key, "--out", "doc.proof"}})
	d.show(2, step{argv: []string{"verify", "doc.proof", "--vkey", "log.vkey", "--subject", d.key}})
}

func (d *demo) damage() {
	d.say("Tamper with the store: change one byte on disk. The check names the document.")
	d.edit(demoText, demoForged)
	d.show(2, step{argv: []string{"check"}, exits: cli.ExitDamage})
	d.say("Put the byte back, and the check passes.")
	d.edit(demoForged, demoText)
	d.show(1, step{argv: []string{"check"}})
}

// edit replaces the value that was written last with another of the same length, in the store's files.
func (d *demo) edit(from, to string) {
	d.shell(fmt.Sprintf("sed -i 's/%s/%s/' %s", from, to, demoBlocks))
	if d.err == nil {
		d.err = overwriteLast(demoBlocks, from+"\n", to+"\n")
	}
}

// overwriteLast writes over the last occurrence of a text in the files that match a pattern.
func overwriteLast(pattern, from, to string) error {
	names, err := filepath.Glob(pattern)
	if err != nil {
		return err
	}
	for i := len(names) - 1; i >= 0; i-- {
		content, err := os.ReadFile(names[i])
		if err != nil {
			return err
		}
		at := strings.LastIndex(string(content), from)
		if at < 0 {
			continue
		}
		f, err := os.OpenFile(names[i], os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		_, err = f.WriteAt([]byte(to), int64(at))
		return errors.Join(err, f.Close())
	}
	return fmt.Errorf("%q was not found in %s", from, pattern)
}
