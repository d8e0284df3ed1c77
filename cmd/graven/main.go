// Command graven keeps files in a tamper-evident ledger and proves what it
// holds.
//
//	graven init                          make a store with vault "main" in ./graven-data
//	graven put notes/today notes.txt     stored notes/today, version 1 (record 2)
//	graven get notes/today --at 2h       as it was two hours ago
//	graven prove notes/today --out p     a proof of it, or of its absence
//	graven verify p --vkey @key.txt      anywhere, without the store
//
// Data goes to standard output, talk and progress to standard error. Every
// setting is a flag, a variable GRAVEN_… or a line of a TOML file
// (internal/cli/config.go). Exit codes are in internal/cli/exit.go.
//
// This package has the command tree, the help, and the checks of the command
// line. The commands are in the packages admin, data, sqlcmd, trust, serve,
// retentioncmd, timestampcmd, fetchcmd, lanecmd, ingestcmd, eventcmd and demo under internal/. These share the
// packages cli, target and strictjson, and never import each other.
//
// The command holds no rules of its own about the ledger: it turns words into
// calls of packages local, graven and proof, and their answers into words. It
// is run in one process by run, so that a test or the demonstration can do the
// same.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/admin"
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/data"
	"graven/cmd/graven/internal/demo"
	"graven/cmd/graven/internal/eventcmd"
	"graven/cmd/graven/internal/evictcmd"
	"graven/cmd/graven/internal/fetchcmd"
	"graven/cmd/graven/internal/ingestcmd"
	"graven/cmd/graven/internal/lanecmd"
	"graven/cmd/graven/internal/retentioncmd"
	"graven/cmd/graven/internal/serve"
	"graven/cmd/graven/internal/sqlcmd"
	"graven/cmd/graven/internal/timestampcmd"
	"graven/cmd/graven/internal/trust"
	"graven/internal/util/owner"
	"graven/internal/util/platform"
)

func main() {
	_ = platform.ForbidDumps() // most commands hold a key or a token; only a filter of system calls refuses this
	// A broken pipe is an error of the write, so that the store is closed in
	// order before the command ends without a word.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	os.Exit(run(cli.OwnProcess(cli.UntilSignal(context.Background())), os.Args[1:], os.Stdin, os.Stdout, os.Stderr))
}

// run executes a command line and returns the exit code.
func run(ctx context.Context, args []string, in io.Reader, out, errOut io.Writer) int {
	return runApp(ctx, &cli.App{In: in, Out: out, Err: errOut}, args)
}

// runApp is like run, with the streams and the environment of a.
func runApp(ctx context.Context, a *cli.App, args []string) int {
	a.Now = cli.Now(ctx)
	root := rootCommand(a)
	load := root.PersistentPreRunE
	begin := func(cmd *cobra.Command, argv []string) error {
		err := load(cmd, argv)
		if err == nil {
			a.Begin(cmd, usesFlag)
		}
		return err
	}
	afterWrongArguments(root, begin)
	root.PersistentPreRunE = func(cmd *cobra.Command, argv []string) error {
		if err := begin(cmd, argv); err != nil {
			return err
		}
		if err := checkPlatform(runtime.GOOS, a, cmd); err != nil {
			return err
		}
		if name := defaultActor(a, cmd); name != "" {
			a.Conf.Actor = name
		}
		return checkCommandLine(a, cmd, args)
	}
	if len(args) > 0 && (args[0] == cobra.ShellCompRequestCmd || args[0] == cobra.ShellCompNoDescRequestCmd) {
		root.Flag("json").Hidden = false // the help leaves it out, but a shell offers it
	}
	addCommandAliases(root, args)
	root.SetArgs(args)
	root.SetIn(a.In)
	root.SetOut(a.Out)
	root.SetErr(a.Err)
	cmd, err := executeWithSuggestions(ctx, root)
	if err == nil {
		err = a.Shortfalls()
	}
	return a.Finish(ctx, cmd, err)
}

// afterWrongArguments lets every command of a tree load its settings if its arguments are refused, which happens first.
// The advice can then name the store and the vault.
func afterWrongArguments(top *cobra.Command, begin func(*cobra.Command, []string) error) {
	for _, sub := range top.Commands() {
		afterWrongArguments(sub, begin)
	}
	if check := top.Args; check != nil {
		top.Args = func(cmd *cobra.Command, argv []string) error {
			err := check(cmd, argv)
			if err != nil {
				_ = begin(cmd, argv) // the arguments are reported first
			}
			return err
		}
	}
}

// rootCommand is the tree of commands.
func rootCommand(a *cli.App) *cobra.Command {
	root := &cobra.Command{
		Use:           "graven",
		Short:         "A tamper-evident database whose ledger is a text file",
		Long:          about,
		Version:       version(),
		Args:          cli.Args(cobra.NoArgs),
		SilenceUsage:  true,
		SilenceErrors: true,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			expandHomes(a.Conf.Env, cmd)
			if err := a.Conf.Load(cmd); err != nil {
				return err
			}
			owner.Keep(a.Conf.Store)
			return a.Conf.CheckServer(cmd)
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return cli.Usage("%w; usage: %s", flagError(err), cli.Synopsis(cmd))
	})
	root.SetHelpCommand(helpCommand())
	root.CompletionOptions.SetDefaultShellCompDirective(cobra.ShellCompDirectiveDefault)
	cli.AddConfigFlags(root.PersistentFlags())
	for _, c := range slices.Concat(
		admin.Commands(a), data.Commands(a), sqlcmd.Commands(a), trust.Commands(a), retentioncmd.Commands(a),
		evictcmd.Commands(a), timestampcmd.Commands(a), serve.Commands(a), fetchcmd.Commands(a), lanecmd.Commands(a), ingestcmd.Commands(a), demo.Commands(a, run),
		eventcmd.Commands(a, data.ProveSearch),
	) {
		c.DisableFlagsInUseLine = true
		root.AddCommand(c)
	}
	retentioncmd.AddVaultCommands(a, subcommand(root, "vault"))
	root.AddCommand(versionCommand(a), manCommand(a), manualCommand(a))
	chooseTargets(a, root)
	parseValues(a, root)
	addFlagAliases(root)
	addCompletions(a, root)
	return root
}

// flagError says of a value that a flag does not take what it takes, and not how the
// parser failed.
func flagError(err error) error {
	var invalid *pflag.InvalidValueError
	if !errors.As(err, &invalid) {
		return err
	}
	return fmt.Errorf("--%s %q: expected %s", invalid.GetFlag().Name, invalid.GetValue(), cli.Expected(invalid))
}
