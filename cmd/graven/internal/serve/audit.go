package serve

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/client/audit"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
)

type auditOptions struct {
	audit.Options
	vkeys         []string
	policy, debug string
	once          bool
	every         time.Duration
	memory        uint32 // MiB
}

func auditCommand(a *cli.App) *cobra.Command {
	var o auditOptions
	cmd := &cobra.Command{
		Use:   "audit [URL...] --dir DIR [--vkey VKEY|@FILE | --policy FILE | --trust-first-key] [--once | --every TIME] [--depth DEPTH] [--values WHICH]",
		Short: "Verify remote logs independently, once or continuously",
		Long: "Follow one or more logs over the network and verify them. A URL can name a vault (SERVER/log/NAME),\n" +
			"a server (every vault that the access token can see), or any log that implements C2SP tlog-tiles. If\n" +
			"you give no URL, the `log VKEY URL` lines of the --policy file name the logs. The token needs the\n" +
			"audit role. The auditor stores its progress in DIR, and the next run resumes from there. See\n" +
			"\"graven manual audit\".\n\n" +
			"DEPTH is one of:\n\n" +
			"  probe         Check that the log was only appended to and that it contains sampled records.\n" +
			"                This is the only depth available for logs that are not Graven vaults.\n" +
			"  transitions   Like probe, and verify the server's proof that each group of transactions leads\n" +
			"                from one state to the next. The auditor stores no state.\n" +
			"  replay        Like probe, and hash every record and compute the state locally.\n\n" +
			"The first finding stops the audit with exit code 1 and leaves a directory with a report. A finding\n" +
			"is either evidence or an alarm. Evidence is something that the log signed in violation of its rules;\n" +
			"anyone can check it with graven verify. Alarms are rollbacks, and data that is wrong or missing. If\n" +
			"a server is unreachable, busy or lagging, the auditor tries again in the next round; with --once, it\n" +
			"exits with code 5.",
		Example: "  graven audit https://ledger.example/log/main --dir audit --vkey @ledger.vkey --token-file token --once --values all\n" +
			"  graven audit --dir audit --policy logs.policy --depth probe --every 10s --debug-listen 127.0.0.1:7441",
		Args: cli.Args(cobra.ArbitraryArgs),
		RunE: func(cmd *cobra.Command, urls []string) error {
			switch f := cmd.Flags(); {
			case o.Dir == "":
				return cli.Usage("--dir DIR is missing: the auditor needs a directory to store its progress")
			case o.once && f.Changed("every"):
				return cli.Usage("--once and --every cannot be used together")
			case f.Changed("policy") && o.policy == "":
				return cli.Usage("--policy is empty")
			}
			if err := o.checkFlags(cmd.Flags()); err != nil {
				return err
			}
			for _, note := range o.idleFlags(cmd.Flags()) {
				a.Talk("note: %s", note)
			}
			o.URLs = urls
			return auditError(runAudit(cmd.Context(), a, &o))
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.Dir, "dir", "", "directory that stores the auditor's progress; created if missing")
	f.StringArrayVar(&o.vkeys, "vkey", nil, "verifier key of a log, or @FILE to read it from a file; repeat for each log")
	f.StringVar(&o.policy, "policy", "", "witness policy (C2SP tlog-policy file) that lists the logs and the required witnesses")
	f.StringVar((*string)(&o.Depth), "depth", string(audit.Replay), "how much to verify: probe, transitions or replay")
	f.StringVar((*string)(&o.Values), "values", string(audit.SampledValues), "values to verify in each round: none, sampled, new (includes sampled) or all")
	f.IntVar(&o.Samples, "samples", 8, "number of random records, old or new, to check per log in each round")
	f.BoolVar(&o.once, "once", false, "run one round and exit")
	f.DurationVar(&o.every, "every", time.Minute, "interval between rounds")
	f.BoolVar(&o.KeepGoing, "keep-going", false, "after a finding, continue to audit the other logs")
	f.BoolVar(&o.Tiles, "tiles", false, "treat every URL as a plain tlog-tiles log, and send no token")
	f.IntVar(&o.Workers, "workers", 4, "number of logs to audit concurrently")
	f.Uint32Var(&o.memory, "state-memory", 64, "total memory for the replayed state of all logs, in MiB")
	f.StringVar(&o.debug, "debug-listen", "", "loopback address for Prometheus metrics and pprof profiles; open to all local users")
	cli.IsPath.Mark(f, "dir policy")
	cli.IsAtPath.Mark(f, "vkey")
	cli.YieldTo(f, "every", "once")
	cli.YieldTo(f, "once", "every")
	return a.MarkService(cmd)
}

func runAudit(ctx context.Context, a *cli.App, o *auditOptions) (err error) {
	if err := errors.Join(cli.WantDirectory("--dir", o.Dir), checkDebug(o.debug), auditKeys(ctx, a, o)); err != nil {
		return err
	}
	a = a.With(func(c *cli.Config) { c.Consistency = "" }) // the older answer of a node that is behind would look like a rollback
	way, err := target.Options(a)
	if err != nil {
		return err
	}
	o.Token, o.Transport, o.Patience, o.Memory = way.Token, way.HTTP.Transport, way.Patience, int64(o.memory)<<20
	o.Logger = logger(a)
	var unsaid error
	last := map[string]string{} // of each log: a round that brings no news is not told
	if o.once && cli.IsTerminal(a.Err) {
		progress := newAuditProgress(a)
		defer progress.bar.End()
		o.Progress, o.Logger = progress.show, progress.logger()
	}
	var unchecked []string
	o.Report = func(r audit.Report) {
		defer a.PauseProgress()()
		if now := fmt.Sprint(r.Result(), r.Size); last[r.URL] != now && unsaid == nil {
			last[r.URL], unsaid = now, printRound(a, r, unchecked)
		}
	}
	auditor, err := audit.Open(o.Options)
	if err != nil {
		return err
	}
	defer func() {
		if after := errors.Join(unsaid, auditor.Close()); err == nil {
			err = after
		}
	}()
	unchecked = auditor.Unchecked()
	a.Talk("note: not checked: %s", strings.Join(unchecked, "; "))
	if o.debug != "" {
		debug, err := serveMetrics(o.debug, auditor)
		if err != nil {
			return err
		}
		defer debug.Close()
		at := "http://" + debug.Addr().String()
		unsaid = a.Print(map[string]any{"debug": at}, func(w io.Writer) { fmt.Fprintf(w, "debug  %s\n", at) })
	}
	if o.once {
		return auditor.Once(ctx)
	}
	return auditor.Follow(ctx, o.every)
}

// auditKeys reads whom the auditor trusts.
func auditKeys(ctx context.Context, a *cli.App, o *auditOptions) (err error) {
	if o.TrustFirstKey = a.Conf.TrustFirstKey; o.policy != "" {
		if o.Quorum, err = a.ReadPolicy(ctx, o.policy); err != nil {
			return err
		}
		o.Logs = o.Quorum.Logs()
	}
	if a.Conf.LogKey != "" {
		keys, err := a.ReadLogKeys(ctx, a.Conf.LogKey)
		if err != nil {
			return err
		}
		o.vkeys = append(o.vkeys, keys...)
	}
	for _, given := range o.vkeys {
		text, err := a.ReadVKey(ctx, given, proof.TypeEd25519)
		if err != nil {
			return err
		}
		key, err := proof.ParseVKey(text)
		if err != nil || key.Type() != proof.TypeEd25519 {
			return cli.Usage("--vkey %.120q: expected the Ed25519 verifier key of a log (the first line that graven key prints)", given)
		}
		o.Logs = append(o.Logs, proof.PolicyLog{Key: key})
	}
	return nil
}

func printRound(a *cli.App, r audit.Report, unchecked []string) error {
	out := map[string]any{
		"result": r.Result(), "url": r.URL, "origin": r.Origin, "size": r.Size, "checked": r.Checked, "cosigned": r.Cosigned,
		"records": r.Records, "samples": r.Samples, "values": r.Values, "withheld": r.Withheld, "disposed": r.Disposed, "unchecked": unchecked,
	}
	origin := r.Origin
	if strings.Contains(origin, " ") { // it must not be mistaken for the fields that follow
		origin = strconv.Quote(origin)
	}
	text := fmt.Sprintf("%s  %s  size=%d checked=%d samples=%d values=%d", r.URL, origin, r.Size, r.Checked, r.Samples, r.Values)
	for _, name := range []string{"withheld", "disposed", "cosigned"} {
		if out[name] != uint64(0) {
			text += fmt.Sprintf(" %s=%d", name, out[name])
		}
	}
	if r.Err != nil {
		text, out["error"] = r.Err.Error(), r.Err.Error()
	}
	if f := (*audit.Finding)(nil); errors.As(r.Err, &f) {
		text, out["kind"], out["finding"] = fmt.Sprintf("%s  %s  %s", r.URL, f.Kind, f.Dir), f.Kind, f.Dir
	}
	return a.Print(out, func(w io.Writer) { fmt.Fprintf(w, "%-8s  %s\n", r.Result(), cli.OneLine(text)) })
}

// auditError gives an error of an auditor its exit code and its advice.
func auditError(err error) error {
	as := func(kind error, hint any) error {
		return cli.WithHint(&target.AnsweredError{Text: err.Error(), Kind: kind}, hint)
	}
	var f *audit.Finding
	switch {
	case errors.As(err, &f) && f.Dir == "":
		return as(cli.ErrDamage, "The finding could not be saved. Check the disk that holds --dir, then run the audit again.")
	case f != nil:
		return as(cli.ErrDamage, fmt.Sprintf("%s explains what others can verify. To audit this log again, move that directory elsewhere.", filepath.Join(f.Dir, "report.txt")))
	case errors.Is(err, audit.ErrOptions):
		return cli.Usage("%w", err)
	case errors.Is(err, audit.ErrKey):
		return as(base.ErrOtherKey, notice.Of("Run ", notice.Run("graven key"), " on the server's machine to print the log's verifier key, then pass it with --vkey or in --policy."))
	case errors.Is(err, audit.ErrDenied):
		return as(base.ErrDenied, notice.Of("Pass an access token with the audit role in --token-file FILE or GRAVEN_TOKEN. The vault's administrator can create one with: ", notice.Run("graven grant ACTOR --role audit")))
	case errors.Is(err, audit.ErrAway):
		return as(base.ErrBusy, "There are no findings so far, but the audit is incomplete. Run it again to resume.")
	}
	return err
}
