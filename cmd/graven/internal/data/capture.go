package data

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
)

func captureCommand(a *cli.App) *cobra.Command {
	var id string
	var env []string
	var pty bool
	var filing target.Filing
	cmd := &cobra.Command{
		Use:   "capture KEY [--env NAME]… [--pty] [--class CLASS] [--data-subject SUBJECT] [--reason TEXT] -- CMD ARG…",
		Short: "Run a command and record its output and exit status",
		Long: "Run CMD, show its output as it runs, and commit these keys as one transaction:\n\n" +
			"  KEY/stdout      its standard output\n" +
			"  KEY/stderr      its standard error\n" +
			"  KEY/run.json    the command, its exit code or signal, its start and end times, and the\n" +
			"                  environment variables named with --env\n\n" +
			"The exit code is that of CMD. The receipt is printed to standard error, as JSON with -o json." +
			cli.Details +
			"CMD does not start if the result would be refused because of the actor's permissions, a write-once\n" +
			"key, a read-only vault or a locked store. The store is not locked while CMD runs, so another writer\n" +
			"can still get in between.\n\n" +
			"If a signal ends CMD, the exit code is 128 plus its number. It is 127 if CMD was not found and 126\n" +
			"if it cannot be executed; nothing is recorded in those two cases. If the result cannot be recorded,\n" +
			"the error says where the output was saved, and the exit code is that of the error.\n\n" +
			"Until the result is recorded, the output is kept in a private temporary directory. For an encrypted\n" +
			"class it is encrypted there too, and is saved in clear text only if it cannot be recorded. Under a\n" +
			"binding it stays encrypted even then, and the command that decrypts it is printed.\n\n" +
			"With --id, a capture that is already recorded with the same command and KEY is not run again, and\n" +
			"exits with the recorded code. Using the id for anything else is a conflict.\n\n" +
			"With --pty, CMD runs on its own pseudo-terminal, which has the size of your terminal, or else 24\n" +
			"rows and 80 columns. KEY/stdout holds everything written to that terminal, including CR LF, colours\n" +
			"and the echo of typed input. A KEY/stderr from an earlier run is deleted, and run.json includes\n" +
			"\"pty\":true and the initial size. Every keystroke is passed to CMD, including Ctrl-C. After CMD ends,\n" +
			"output from processes that it left running is recorded for another half second.\n\n" +
			"With --pty, input that does not come from a terminal is passed on as if it were typed. Control\n" +
			"characters take effect, Linux truncates lines longer than 4,095 bytes, and more input may be read\n" +
			"than CMD uses. Ctrl-D is sent at the end of the input, twice if the last line has no newline. A CMD\n" +
			"in raw mode receives it as an ordinary byte, and the terminal may echo it as ^D.",
		Example: "  graven capture builds/8813 --env CI --actor builder -- make test\n" +
			"  graven capture sessions/17 --pty -- bash",
		Args: cli.Args(cobra.MinimumNArgs(2)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			key, err := cli.ParseKey(argv[0])
			if err != nil {
				return err
			}
			if cmd.ArgsLenAtDash() != 1 {
				return cli.Usage("expected KEY, then --, then the command")
			}
			if n := len(key) + len("/run.json"); n > record.MaxKey {
				return cli.Usage("KEY/run.json has %d bytes; the limit for a key is %d, so KEY can have at most %d", n, record.MaxKey, record.MaxKey-len("/run.json"))
			}
			for _, name := range env {
				if name == "" || strings.Contains(name, "=") {
					return cli.Usage("--env %q: expected the NAME of a variable; its value is taken from the environment", name)
				}
				if strings.Contains(name, ",") {
					a.Talk("note: --env %q names one variable; to record several, repeat the flag: --env HOME --env PATH", name)
				}
			}
			noteUnexportable(a, string(key)+"/stdout")
			c := &capture{a: a, key: string(key), argv: argv[1:], env: env, pty: pty, id: id, filing: filing}
			return c.run(cmd.Context())
		},
	}
	cmd.Flags().StringArrayVar(&env, "env", nil, "record this environment variable (repeatable)")
	cmd.Flags().BoolVar(&pty, "pty", false, "run the command on its own pseudo-terminal")
	cmd.Flags().Var((*idValue)(&id), "id", "idempotency id: a capture already recorded with this id is not run again")
	filingFlags(cmd, &filing)
	return cmd
}

// capture is one command under way.
type capture struct {
	a    *cli.App
	key  string
	argv []string
	env  []string
	pty  bool
	id   string

	filing    target.Filing
	encrypted bool // the class is, or may be; set by check
	bound     bool // a binding demands that, or may
}

// runRecord is KEY/run.json.
type runRecord struct {
	Command []string           `json:"command"`
	Exit    *int               `json:"exit,omitempty"`
	Signal  string             `json:"signal,omitempty"`
	Begin   string             `json:"begin"`
	End     string             `json:"end"`
	Env     map[string]*string `json:"env,omitempty"` // null: it was not set
	Pty     bool               `json:"pty,omitempty"`
	Rows    int                `json:"rows,omitempty"` // of the terminal when the command began
	Columns int                `json:"columns,omitempty"`
}

func (c *capture) run(ctx context.Context) (err error) {
	// What can be known before the command is better known then than after it.
	check := func(v target.Ledger) error { return c.check(ctx, v) }
	err = target.WithKeyValues(ctx, c.a, false, check)
	if errors.Is(err, base.ErrLocked) { // a capture that is recorded already needs no lock
		err = cmp.Or(target.WithKeyValues(ctx, c.a, true, check), fmt.Errorf("nothing was run: %w", err))
	}
	if err != nil {
		return err
	}
	files, err := newOutputFiles(c.encrypted)
	if err != nil {
		return err
	}
	code, run, err := c.execute(ctx, files)
	if err != nil {
		return errors.Join(err, files.remove())
	}
	end, err := target.Choose(context.WithoutCancel(ctx), c.a) // the store's server may have started or stopped meanwhile
	if err == nil {
		defer end()
		err = c.commit(context.WithoutCancel(ctx), files, run)
	}
	if err != nil {
		outcome, unknown := "was not recorded", errors.Is(err, base.ErrUnknown) || errors.As(err, new(*client.UnconfirmedError))
		if unknown {
			outcome = "may not be recorded"
		}
		if c.bound || c.encrypted && unknown { // a clear copy of a recorded value would outlast its erasure
			err = errors.Join(err, files.keepEncrypted(c.a))
		} else {
			err = errors.Join(err, files.keep())
		}
		return fmt.Errorf("the command exited with code %d, but the result %s; its output is in %s: %w", code, outcome, files.dir, err)
	}
	if err := files.remove(); err != nil {
		return err
	}
	if code != 0 {
		return cli.ExitError(code)
	}
	return nil
}

// check refuses what would be refused at the end. A capture that is recorded
// already it answers, with the [cli.ExitError] of that.
func (c *capture) check(ctx context.Context, v target.Ledger) error {
	tx, err := v.Begin(c.id, c.filing)
	if err != nil {
		return err
	}
	for _, name := range append(c.outputs(), "run.json") {
		tx.Put([]byte(c.key+"/"+name), nil, vault.PutOptions{})
	}
	if err := c.dropOldStderr(v, tx); err != nil {
		return err
	}
	seq, used, err := v.Admits(tx)
	if err == nil && !used {
		c.findEncryption(ctx, v)
	}
	if err != nil {
		return fmt.Errorf("nothing was run: %w", err)
	}
	if !used {
		return nil
	}
	was, err := c.recorded(v, seq)
	if err != nil {
		return err
	}
	if was == nil || !slices.Equal(was.Command, inJSON(c.argv)) || was.Pty != c.pty {
		return fmt.Errorf("nothing was run: %w", &base.ConflictError{ID: c.id, Seq: seq})
	}
	if c.a.JSON() {
		if err := c.json(map[string]any{"seq": seq, "replayed": true}); err != nil {
			return err
		}
	} else {
		c.a.Talk("recorded already: seq=%d; nothing was run", seq)
	}
	return cli.ExitError(was.code())
}

// recorded reads the run.json that a record wrote under our key; nil if it wrote none.
func (c *capture) recorded(v target.Ledger, seq uint64) (*runRecord, error) {
	w, err := v.View().At(seq)
	if err != nil {
		return nil, err
	}
	e, err := w.Get([]byte(c.key + "/run.json"))
	if errors.Is(err, base.ErrNotFound) || err == nil && e.Seq != seq {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	value, err := w.Value(e)
	if err != nil {
		return nil, err
	}
	var text bytes.Buffer
	if _, err := value.WriteTo(&text); err != nil {
		return nil, err
	}
	run := &runRecord{}
	if json.Unmarshal(text.Bytes(), run) != nil {
		return nil, nil // somebody else's
	}
	return run, nil
}

// code is what a capture that ended so exits with.
func (r *runRecord) code() int {
	if r.Exit != nil {
		return *r.Exit
	}
	for s := syscall.Signal(1); s < 128; s++ {
		if s.String() == r.Signal {
			return 128 + int(s)
		}
	}
	return cli.ExitOther
}

// json says something to the person as JSON: standard output is the command's.
func (c *capture) json(v any) error {
	line, err := cli.MarshalJSON(v)
	if err == nil {
		_, err = c.a.Err.Write(append(line, '\n'))
	}
	return err
}

// inJSON writes words that are not UTF-8 as keys are written that are not: JSON
// would make them all alike.
func inJSON(words []string) []string {
	out := slices.Clone(words)
	for i, s := range out {
		if !utf8.ValidString(s) || strings.HasPrefix(s, cli.KeyPrefix) {
			out[i] = cli.KeyPrefix + base64.StdEncoding.EncodeToString([]byte(s))
		}
	}
	return out
}

// outputs are the keys below KEY, and the files, that a run writes.
func (c *capture) outputs() []string {
	if c.pty {
		return []string{"stdout"}
	}
	return []string{"stdout", "stderr"}
}

// terminalRunner is implemented by [capture] on the systems for which pty.go is built.
type terminalRunner interface {
	onTerminal(ctx context.Context, files *outputFiles, cmd *exec.Cmd, run *runRecord) error
}

// execute runs the command. Its error says that it was not started, or that its
// output could not be kept.
func (c *capture) execute(ctx context.Context, files *outputFiles) (code int, run runRecord, err error) {
	cmd := exec.Command(c.argv[0], c.argv[1:]...)
	run = runRecord{Command: inJSON(c.argv), Begin: cli.FormatTime(time.Now())}
	if c.pty {
		terminal, ok := any(c).(terminalRunner)
		if !ok {
			return 0, run, cli.Usage("--pty is not supported on this system; run the command without it")
		}
		err = terminal.onTerminal(ctx, files, cmd, &run)
	} else {
		err = c.onPipes(ctx, files, cmd)
	}
	if cmd.ProcessState == nil {
		return 0, run, err
	}
	run.End = cli.FormatTime(time.Now())
	if code = cmd.ProcessState.ExitCode(); code >= 0 {
		run.Exit = &code
	} else if status, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); ok {
		run.Signal, code = status.Signal().String(), 128+int(status.Signal())
	}
	for _, name := range c.env {
		if run.Env == nil {
			run.Env = map[string]*string{}
		}
		if value, ok := os.LookupEnv(name); ok {
			run.Env[name] = &inJSON([]string{value})[0]
		} else {
			run.Env[name] = nil
		}
	}
	var ended *exec.ExitError
	if errors.As(err, &ended) {
		err = nil
	}
	return code, run, err
}

// onPipes runs cmd with a pipe for each of its outputs.
func (c *capture) onPipes(ctx context.Context, files *outputFiles, cmd *exec.Cmd) (err error) {
	stdout, err1 := files.create("stdout")
	stderr, err2 := files.create("stderr")
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	cmd.Stdin = c.a.In
	out, errOut := &keeper{file: stdout, show: c.a.Out}, &keeper{file: stderr, show: c.a.Err}
	cmd.Stdout, cmd.Stderr = out, errOut
	if err := cmd.Start(); err != nil {
		return &cli.StartError{Name: c.argv[0], Err: err}
	}
	// An interrupt reaches the command too; it decides how to end.
	stop := context.AfterFunc(ctx, func() { _ = cmd.Process.Signal(syscall.SIGTERM) })
	defer stop()
	err = cmd.Wait()
	if fileErr := errors.Join(out.fileErr, errOut.fileErr); fileErr != nil {
		return fmt.Errorf("the command ended, but its output could not be saved: %w", fileErr)
	}
	c.sayHidden(errors.Join(out.showErr, errOut.showErr))
	return err
}

// keeper writes to the file that is recorded and shows it. The command is not
// to hang or to be cut short because either fails.
type keeper struct {
	file, show       io.Writer
	fileErr, showErr error
}

// Write implements [io.Writer] and never fails.
func (k *keeper) Write(b []byte) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	if k.fileErr == nil {
		_, k.fileErr = k.file.Write(b)
	}
	if k.showErr == nil {
		_, k.showErr = k.show.Write(b)
	}
	return len(b), nil
}

// sayHidden says that our own output failed meanwhile.
func (c *capture) sayHidden(err error) {
	if err != nil {
		c.a.Talk("graven: part of the output was recorded but could not be shown: %v", err)
	}
}

// dropOldStderr deletes, with --pty, the KEY/stderr of an earlier run, which would look like a part of
// this one. A caller that may not read the key deletes it whether it exists or not.
func (c *capture) dropOldStderr(v target.Ledger, tx target.Transaction) error {
	if !c.pty {
		return nil
	}
	key := []byte(c.key + "/stderr")
	switch _, err := v.View().Get(key); {
	case err == nil, errors.Is(err, base.ErrDenied):
		tx.Delete(key, vault.DeleteOptions{AllowAbsent: true})
	case !errors.Is(err, base.ErrNotFound):
		return err
	}
	return nil
}

// commit records the outcome as one transaction.
func (c *capture) commit(ctx context.Context, files *outputFiles, run runRecord) error {
	text, err := json.Marshal(run)
	if err != nil {
		return err
	}
	return target.WithKeyValues(ctx, c.a, false, func(v target.Ledger) (err error) {
		tx, err := v.Begin(c.id, c.filing)
		if err != nil {
			return err
		}
		var staged []target.Content
		defer func() {
			if err != nil {
				for _, s := range staged {
					s.Discard() // does nothing if a transaction took it
				}
			}
		}()
		for _, name := range c.outputs() {
			output, err := files.read(name)
			if err != nil {
				return err
			}
			value, err := v.StageKey(ctx, output, c.filing, []byte(c.key+"/"+name))
			if err != nil {
				return err
			}
			staged = append(staged, value)
			tx.Put([]byte(c.key+"/"+name), value, vault.PutOptions{})
		}
		if err := c.dropOldStderr(v, tx); err != nil {
			return err
		}
		value, err := v.StageKey(ctx, bytes.NewReader(append(text, '\n')), c.filing, []byte(c.key+"/run.json")) // a command line may be long
		if err != nil {
			return err
		}
		staged = append(staged, value)
		tx.Put([]byte(c.key+"/run.json"), value, vault.PutOptions{Type: "application/json"})
		r, err := v.Commit(ctx, tx)
		if err != nil {
			return err
		}
		if c.a.JSON() {
			return c.json(cli.ReceiptOf(r))
		}
		if c.a.ForPerson() {
			c.a.Talk("recorded: the run is stored under %s (record %d)", keyWords(c.a, []byte(c.key+"/")), r.Seq)
			return nil
		}
		c.a.Talk("recorded: seq=%d size=%d root=%v", r.Seq, r.Size, r.Root)
		return nil
	})
}
