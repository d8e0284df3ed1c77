package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"graven"
	"graven/audit"
	"graven/proof"
)

type auditOptions struct {
	audit.Options
	vkeys         []string
	policy, debug string
	once          bool
	every         time.Duration
	memory        uint32 // MiB
}

func (a *app) auditCommand() *cobra.Command {
	var o auditOptions
	cmd := &cobra.Command{
		Use:   "audit [URL...] --dir DIR [--vkey VKEY|@FILE | --policy FILE | --trust-first-key] [--once | --every TIME] [--depth DEPTH] [--values WHICH]",
		Short: "Follow vaults that others run, and check all that they sign",
		Long: "Follow logs and check them. A URL is that of a vault, SERVER/log/NAME; of a server, for all vaults that the token may\n" +
			"see; or of any log that follows C2SP tlog-tiles. Without one, lines `log VKEY URL` of the policy name them. The token\n" +
			"needs the role audit. DIR remembers what was seen: the next run goes on from there. See docs/audit.md. DEPTH is one of:\n\n" +
			"  probe         the log has only grown, and sampled records are in it; the only one for logs of other programs\n" +
			"  transitions   besides, the server proves that each group leads from one state to the next; no state is kept\n" +
			"  replay        instead, every record is hashed and the state is computed here\n\n" +
			"The first finding ends it with exit code 1, and leaves a folder with a report. What the log has signed against its\n" +
			"rules is evidence, which graven verify judges anywhere. A rollback, and bytes that are wrong or lost, are alarms. A\n" +
			"server that is away, busy or behind is asked again in the next round; with --once the exit code is then 5.",
		Example: "  graven audit https://ledger.example/log/main --dir audit --vkey @ledger.vkey --token-file token --once --values all\n" +
			"  graven audit --dir audit --policy logs.policy --depth probe --every 10s --debug-listen 127.0.0.1:7441",
		Args: args(cobra.ArbitraryArgs),
		RunE: func(cmd *cobra.Command, urls []string) error {
			switch f := cmd.Flags(); {
			case o.Dir == "":
				return usage("--dir DIR is missing: the folder with all that is remembered")
			case o.once && f.Changed("every"):
				return usage("--once and --every: wanted one of them")
			case f.Changed("policy") && o.policy == "":
				return usage("--policy is empty")
			}
			o.URLs = urls
			return auditError(a.audit(cmd.Context(), &o))
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.Dir, "dir", "", "folder with all that is remembered; it is made if it is missing")
	f.StringArrayVar(&o.vkeys, "vkey", nil, "verifier key of a log, or @FILE that holds it; once for each log")
	f.StringVar(&o.policy, "policy", "", "C2SP tlog-policy file: the logs, and the witnesses that must have cosigned")
	f.StringVar((*string)(&o.Depth), "depth", string(audit.Replay), "probe, transitions or replay")
	f.StringVar((*string)(&o.Values), "values", string(audit.SampledValues), "which values are read in a round: none, sampled, new (and sampled) or all")
	f.IntVar(&o.Samples, "samples", 8, "records of each log, old and new, that are picked at random in a round")
	f.BoolVar(&o.once, "once", false, "make one round and end")
	f.DurationVar(&o.every, "every", time.Minute, "time from one round to the next")
	f.BoolVar(&o.KeepGoing, "keep-going", false, "after a finding go on with the other logs")
	f.BoolVar(&o.Tiles, "tiles", false, "read all URLs by tlog-tiles alone, without a token, whatever they look like")
	f.IntVar(&o.Workers, "workers", 4, "logs that are audited at a time")
	f.Uint32Var(&o.memory, "state-memory", 64, "MiB for the replayed states of all logs together")
	f.StringVar(&o.debug, "debug-listen", "", "address of this machine itself for metrics (Prometheus) and profiles (pprof), to everybody here")
	return cmd
}

func (a *app) audit(ctx context.Context, o *auditOptions) (err error) {
	if err := errors.Join(wantDirectory("--dir", o.Dir), checkDebug(o.debug), a.auditKeys(ctx, o)); err != nil {
		return err
	}
	a.conf.Consistency = "" // the older answer of a node that is behind would look like a rollback
	way, err := a.options()
	if err != nil {
		return err
	}
	o.Token, o.Transport, o.Patience, o.Memory = way.Token, way.HTTP.Transport, way.Patience, int64(o.memory)<<20
	o.Logger = slog.New(slog.NewTextHandler(a.err, nil))
	var unsaid error
	last := map[string]string{} // of each log: a round that brings no news is not told
	o.Report = func(r audit.Report) {
		if now := fmt.Sprint(r.Result(), r.Size); last[r.URL] != now && unsaid == nil {
			last[r.URL], unsaid = now, a.printRound(r)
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
	if o.debug != "" {
		debug, err := serveMetrics(o.debug, auditor)
		if err != nil {
			return err
		}
		defer debug.Close()
		at := "http://" + debug.Addr().String()
		unsaid = a.print(map[string]any{"debug": at}, func(w io.Writer) { fmt.Fprintf(w, "debug  %s\n", at) })
	}
	if o.once {
		return auditor.Once(ctx)
	}
	return auditor.Follow(ctx, o.every)
}

// auditKeys reads whom the auditor trusts.
func (a *app) auditKeys(ctx context.Context, o *auditOptions) (err error) {
	if o.TrustFirstKey = a.conf.TrustFirstKey; o.policy != "" {
		if o.Quorum, err = a.readPolicy(ctx, o.policy); err != nil {
			return err
		}
		o.Logs = o.Quorum.Logs()
	}
	if a.conf.LogKey != "" {
		o.vkeys = append(o.vkeys, a.conf.LogKey)
	}
	for _, given := range o.vkeys {
		text, err := a.readVKey(ctx, given, proof.TypeEd25519)
		if err != nil {
			return err
		}
		key, err := proof.ParseVKey(text)
		if err != nil || key.Type() != proof.TypeEd25519 {
			return usage("--vkey %.120q: wanted the Ed25519 key of a log, the first line that graven key prints", given)
		}
		o.Logs = append(o.Logs, proof.PolicyLog{Key: key})
	}
	return nil
}

func (a *app) printRound(r audit.Report) error {
	out := map[string]any{
		"result": r.Result(), "url": r.URL, "origin": r.Origin, "size": r.Size, "checked": r.Checked, "cosigned": r.Cosigned,
		"records": r.Records, "samples": r.Samples, "values": r.Values, "withheld": r.Withheld,
	}
	text := fmt.Sprintf("%s  %s  size=%d checked=%d samples=%d values=%d", r.URL, r.Origin, r.Size, r.Checked, r.Samples, r.Values)
	for _, name := range []string{"withheld", "cosigned"} {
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
	return a.print(out, func(w io.Writer) { fmt.Fprintf(w, "%-8s  %s\n", r.Result(), oneLine(text)) })
}

// auditError gives an error of an auditor its exit code and its advice.
func auditError(err error) error {
	as := func(kind error, hint string) error { return &advisedError{&answeredError{err.Error(), kind}, hint} }
	var f *audit.Finding
	switch {
	case errors.As(err, &f) && f.Dir == "":
		return as(errDamage, "Look after the disk of --dir, and run it again.")
	case f != nil:
		return as(errDamage, fmt.Sprintf("%s says what others can verify. This log is audited again when that folder was moved away.", filepath.Join(f.Dir, "report.txt")))
	case errors.Is(err, audit.ErrOptions):
		return usage("%w", err)
	case errors.Is(err, audit.ErrKey):
		return as(graven.ErrOtherKey, "On the server's machine graven key prints the log's key: give it with --vkey or in --policy.")
	case errors.Is(err, audit.ErrDenied):
		return as(graven.ErrDenied, "Show a token with the role audit, with --token-file FILE or GRAVEN_TOKEN. Whoever manages the vault makes one with: graven grant")
	case errors.Is(err, audit.ErrAway):
		return as(graven.ErrBusy, "Nothing was found, and not everything was checked. Run it again: it goes on where it was.")
	}
	return err
}
