package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"sync"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"golang.org/x/term"

	"graven"
	"graven/local"
	"graven/proof"
	"graven/reads"
)

// app is one run of the command: where it reads and writes, and its settings.
type app struct {
	in       io.Reader
	out, err io.Writer
	conf     config
	now      time.Time            // when it began: an age that is given twice means one moment
	bar      *progress            // what shows on the terminal now, if anything
	signer   *proof.MessageSigner // that was read for --sign; nil: none yet
	exposed  sync.Once            // says that a token is sent without TLS
}

// run executes a command line and returns the exit code.
func run(ctx context.Context, args []string, in io.Reader, out, errOut io.Writer) int {
	a := &app{in: in, out: out, err: errOut, now: time.Now()}
	root := a.root()
	load := root.PersistentPreRunE
	root.PersistentPreRunE = func(cmd *cobra.Command, argv []string) error {
		if err := load(cmd, argv); err != nil {
			return err
		}
		return a.checkCommandLine(cmd, args)
	}
	root.SetArgs(args)
	root.SetIn(in)
	root.SetOut(out)
	root.SetErr(errOut)
	cmd, err := executeWithSuggestions(ctx, root)
	return a.finish(ctx, cmd, err)
}

const about = `Graven is a tamper-evident database. It records every transaction as one line of a signed,
append-only text file, the log. Anyone who has the log's verifier key can check an answer without
trusting whoever gave it. To get started:

  graven init >ledger.vkey                       # create ./graven-data, save the verifier key
  echo hello | graven put greeting               # store a value
  graven prove greeting --out greeting.proof     # write a proof of it
  graven verify greeting.proof --vkey @ledger.vkey --subject greeting

Run "graven demo" for a guided tour. The terms used here are explained in docs/glossary.md, in
Graven's source or package documentation.

  KEY        the name of a value, 1 to 1,024 bytes; written as b64:BASE64 if it is not UTF-8
             or cannot be shown on one line
  AT         a point in the past: a record number (seq, that record included), a time
             (2026-11-21T12:00:00Z), a date (the end of that day in UTC) or an age (30m, 2h, 3d)
  -o json    prints one JSON value per line; records are printed as they are stored
  -o csv     prints a listing for a spreadsheet

Exit codes:

  0  success                                4  permission denied
  1  verification failed, or damage found   5  locked, disk full or otherwise unavailable
  2  usage error                            6  already exists, or a conflict
  3  not found                              7  any other error
  130 (interrupted) and 143 (terminated): every acknowledged write is durable

A setting is taken from its flag, else from its environment variable, else from a TOML file (see
--config). The variables include GRAVEN_STORE, GRAVEN_VAULT, GRAVEN_OUTPUT, GRAVEN_ACTOR,
GRAVEN_SIGN, GRAVEN_LOCK_WAIT, GRAVEN_PASSPHRASE_FILE, GRAVEN_SIGNER_SOCKET, GRAVEN_NO_COLOR and
GRAVEN_CONFIG. A flag that has no effect on a command is named in a note on standard error.

With --server URL (or GRAVEN_SERVER), commands work on a vault of a running "graven serve" and
verify its answers. Give the log's verifier key once with --log-key, and the access token with
GRAVEN_TOKEN or --token-file. Commands that need the store's files do not work with --server.`

// root is the tree of commands.
func (a *app) root() *cobra.Command {
	root := &cobra.Command{
		Use:           "graven",
		Short:         "A tamper-evident database whose ledger is a text file",
		Long:          about,
		Version:       version(),
		Args:          args(cobra.NoArgs),
		SilenceUsage:  true,
		SilenceErrors: true,
		PersistentPreRunE: func(cmd *cobra.Command, _ []string) error {
			if err := a.conf.load(cmd); err != nil {
				return err
			}
			return a.conf.checkServer(cmd)
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		return usage("%w; usage: %s", flagError(err), cmd.UseLine())
	})
	root.SetUsageFunc(printUsage)
	root.CompletionOptions.SetDefaultShellCompDirective(cobra.ShellCompDirectiveDefault)
	addConfigFlags(root.PersistentFlags())
	group := func(id, title string, commands ...*cobra.Command) {
		root.AddGroup(&cobra.Group{ID: id, Title: title})
		for _, c := range commands {
			c.GroupID = id
			c.DisableFlagsInUseLine = true
			root.AddCommand(c)
		}
	}
	group("store", "Stores and vaults:", a.initCommand(), a.vaultCommand(), a.statusCommand(), a.keyCommand(), a.checkpointCommand(), a.policyCommand(), a.authorityCommand(), a.witnessesCommand(), a.keygenCommand())
	group("values", "Values:", a.putCommand(), a.getCommand(), a.deleteCommand(), a.appendCommand(), a.applyCommand(), a.captureCommand(), a.listCommand(), a.historyCommand(), a.diffCommand(), a.findCommand(), a.sqlCommand(), a.loadCommand())
	group("trees", "Directories of files:", a.importCommand(), a.exportCommand())
	group("log", "The log:", a.logCommand(), a.showCommand())
	group("trust", "Proofs and maintenance:", a.proveCommand(), a.verifyCommand(), a.checkCommand(), a.auditCommand(), a.rebuildCommand(), a.snapshotCommand(), a.readsCommand(), a.demoCommand())
	group("copies", "Backups and copies:", a.backupCommand(), a.restoreCommand(), a.adoptCommand(), a.repairCommand(), a.syncCommand())
	group("network", "Network services:", a.serveCommand(), a.grantCommand(), a.clusterCommand(), a.signerCommand(), a.witnessCommand(), a.mirrorCommand())
	root.AddCommand(a.versionCommand(), a.manCommand())
	a.addCompletions(root)
	return root
}

// flagError says of a value that a flag does not take what it takes, and not how the
// parser failed.
func flagError(err error) error {
	var invalid *pflag.InvalidValueError
	if !errors.As(err, &invalid) {
		return err
	}
	f := invalid.GetFlag()
	wanted, ok := map[string]string{
		"int": "an integer", "uint64": "a non-negative integer", "duration": "a duration such as 500ms or 2s", "bool": "true or false",
	}[f.Value.Type()]
	if !ok {
		wanted = invalid.Unwrap().Error()
	}
	return fmt.Errorf("--%s %q: expected %s", f.Name, invalid.GetValue(), wanted)
}

// args is cobra's check of arguments as an error of use.
func args(check cobra.PositionalArgs) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if err := check(cmd, args); err != nil {
			return usage("%w; usage: %s", err, cmd.UseLine())
		}
		return nil
	}
}

// open opens the store, for reading or for writing.
func (a *app) open(ctx context.Context, readOnly bool) (*graven.Store, error) {
	o, err := a.withKeys(ctx, graven.Options{
		ReadOnly: readOnly, LockWait: a.conf.LockWait,
		// A command that ends soon records what it was asked for, and no more.
		SnapshotCommits: -1, SnapshotEvery: -1,
	})
	if err != nil {
		return nil, err
	}
	return a.openWith(ctx, o)
}

// openWith opens the store of this machine alone.
func (a *app) openWith(ctx context.Context, o graven.Options) (*graven.Store, error) {
	if err := wantDirectory("--store", a.conf.Store); err != nil {
		return nil, err
	}
	if err := ofNoCluster(a.conf.Store); err != nil && !o.ReadOnly {
		return nil, err
	}
	return local.Open(ctx, a.conf.Store, o)
}

// withStore runs fn with the store and closes it.
func (a *app) withStore(ctx context.Context, readOnly bool, fn func(*graven.Store) error) (err error) {
	if a.conf.Server != "" {
		return usage("this command needs the store's files: run it on the machine that serves %s, with --store DIR", a.conf.Server)
	}
	s, err := a.open(ctx, readOnly)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	return fn(s)
}

// withVault runs fn with the chosen vault and closes the store.
func (a *app) withVault(ctx context.Context, readOnly bool, fn func(*graven.Vault) error) error {
	if _, is := reads.Of(a.conf.Vault); is && !readOnly {
		return usage("vault %q is a read ledger: it records who read another vault, and only a server can write to it", a.conf.Vault)
	}
	return a.withStore(ctx, readOnly, func(s *graven.Store) error {
		v, err := s.Vault(ctx, a.conf.Vault)
		if err != nil {
			return err
		}
		st := v.Status()
		for _, what := range st.Recovered {
			a.talk("recovered: %s", oneLine(what))
		}
		for _, what := range st.Notes {
			a.talk("note: %s", oneLine(what))
		}
		if err := a.checkRequiredKey(ctx, v); err != nil {
			return err
		}
		return fn(v)
	})
}

// withLedger runs fn with the chosen vault, be it of the store or of a server.
func (a *app) withLedger(ctx context.Context, readOnly bool, fn func(ledger) error) error {
	if a.conf.Server != "" {
		r, err := a.dial(ctx)
		if err != nil {
			return err
		}
		return fn(r)
	}
	return a.withVault(ctx, readOnly, func(v *graven.Vault) error { return fn(stored{v, a}) })
}

// withView runs fn with the vault as of AT (empty: now). What fn prints is
// buffered.
func (a *app) withView(ctx context.Context, at string, fn func(view) error) error {
	return a.withLedgerAt(ctx, at, func(_ ledger, w view) error { return fn(w) })
}

// withLedgerAt is withView for who needs the vault too.
func (a *app) withLedgerAt(ctx context.Context, at string, fn func(ledger, view) error) error {
	return a.withLedger(ctx, true, func(v ledger) error {
		w := v.View()
		if at != "" {
			var err error
			if w, err = viewAt(w, at, a.now); err != nil {
				return err
			}
		}
		return a.buffered(func() error { return fn(v, w) })
	})
}

// buffered runs fn with a buffer before standard output.
func (a *app) buffered(fn func() error) error {
	to := a.out
	b := bufio.NewWriterSize(to, 64<<10)
	a.out = b
	defer func() { a.out = to }()
	err := fn()
	return errors.Join(err, b.Flush())
}

// talk says something to the person, not to the script.
func (a *app) talk(format string, args ...any) {
	if a.bar != nil {
		a.bar.end()
	}
	fmt.Fprintln(a.err, signingKey.ReplaceAllString(fmt.Sprintf(format, args...), "PRIVATE+KEY+… (a signing key, which is not shown)"))
}

// signingKey finds a key that somebody gave where something else was wanted: it is
// not to stand in a terminal's history or a log.
var signingKey = regexp.MustCompile(`PRIVATE\+KEY\+[^"'\s]*`)

// isTerminal reports whether w is a terminal, for progress and colour.
func isTerminal(w any) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd())) && os.Getenv("TERM") != "dumb"
}

// bold is for the few words that must not be overlooked.
func (a *app) bold(s string) string {
	if a.conf.NoColor || !isTerminal(a.out) {
		return s
	}
	return "\x1b[1m" + s + "\x1b[0m"
}

// oneLine keeps text from outside from moving the cursor, and from looking like
// other text: directions, what shows nothing, and all but the plain blank are
// replaced.
func oneLine(s string) string {
	return strings.Map(func(r rune) rune {
		if !visible(r) {
			return utf8.RuneError
		}
		return r
	}, s)
}

// visible reports whether something is seen of a rune where it stands; the blank counts.
func visible(r rune) bool {
	const blankBraille = '\u2800'
	return unicode.IsPrint(r) && r != blankBraille && !unicode.In(r, unicode.Other_Default_Ignorable_Code_Point, unicode.Variation_Selector)
}
