package trust

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/textproto"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/server/reads"
)

// readsOptions say which reads somebody wants to hear of.
type readsOptions struct {
	actor, purpose, matter, since, until string
	prefix, receipt, proofs              string
	refused, summary, never              bool
	limit                                int
}

func readsCommand(a *cli.App) *cobra.Command {
	var o readsOptions
	cmd := &cobra.Command{
		Use: "reads [KEY | --by ACTOR | --refused] [--prove DIR] [--summary] [--prefix PREFIX] [--purpose TEXT] [--case TEXT] [--since TIME] [--until TIME] [--limit N]\n" +
			"  graven reads --never [--prefix PREFIX]\n  graven reads --receipt FILE",
		Short: "Show who has read what through a server",
		Long: "List the reads of the vault that a server recorded, newest first. You can list the reads that\n" +
			"included KEY, the reads by ACTOR, the reads that were refused or found nothing, or all reads. A\n" +
			"\"gap\" line marks a period in which responses may have been sent without being recorded.\n\n" +
			"Reads are recorded only if the vault policy says so; turn that on with graven policy set --reads\n" +
			"strict.\n\n" +
			"--summary prints totals for each actor and flags unusual volume: over five times the actor's median\n" +
			"day, or over five times the median of the other actors. --never lists the keys that nobody has\n" +
			"requested. --prove writes the read events and their proofs to a new directory, for someone who has\n" +
			"only the read ledger's verifier key. --receipt takes the headers of a response, as saved by curl -D,\n" +
			"and either finds the record of that read or shows that the read ledger has been changed since.\n\n" +
			"Reads are stored in the read ledger, a separate vault named VAULT.reads. Its proofs work like those\n" +
			"of any vault. For example, graven --vault main.reads prove key/KEY proves the newest read of KEY, or\n" +
			"that there is none.",
		Example:     "  graven reads people/ada\n  graven reads --by alice --since 2026-12-01\n  graven reads --summary\n  graven reads people/ada --prove ada",
		Args:        cli.Args(cobra.MaximumNArgs(1)),
		Annotations: cli.CSVAnnotation(),
		RunE: func(cmd *cobra.Command, argv []string) error {
			n := len(argv)
			for _, given := range []bool{o.actor != "", o.refused, o.never, o.receipt != ""} {
				if given {
					n++
				}
			}
			if n > 1 {
				return cli.Usage("use only one of KEY, --by, --refused, --never and --receipt")
			}
			if o.proofs != "" && (n == 0 || o.never || o.receipt != "") {
				return cli.Usage("--prove requires KEY, --by or --refused")
			}
			if err := checkReadsFlags(a, cmd, o); err != nil {
				return err
			}
			var key []byte
			if len(argv) > 0 {
				var err error
				if key, err = cli.ParseKey(argv[0]); err != nil {
					return err
				}
			}
			switch {
			case o.receipt != "":
				return keptRead(cmd.Context(), a, o.receipt)
			case o.never:
				return neverRead(cmd.Context(), a, o.prefix, o.limit)
			case o.proofs != "":
				return proveReads(cmd.Context(), a, key, o)
			}
			return runReads(cmd.Context(), a, key, o)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.actor, "by", "", "list the reads by this actor")
	f.BoolVar(&o.refused, "refused", false, "list the reads that were refused or found nothing")
	f.BoolVar(&o.summary, "summary", false, "print totals for each actor")
	f.BoolVar(&o.never, "never", false, "list the keys that nobody has requested")
	f.StringVar(&o.proofs, "prove", "", "write the read events and their proofs to this new directory")
	f.StringVar(&o.prefix, "prefix", "", "only reads that may have revealed keys with this prefix")
	f.StringVar(&o.receipt, "receipt", "", "file with the HTTP response headers of a read to look up")
	f.StringVar(&o.purpose, "purpose", "", "only reads with this stated purpose")
	f.StringVar(&o.matter, "case", "", "only reads with this case reference")
	f.StringVar(&o.since, "since", "", "only reads from this time on: a time, a date (its start in UTC) or an age (2h, 3d)")
	f.StringVar(&o.until, "until", "", "only reads up to this time: a time, a date (its end in UTC) or an age")
	f.IntVar(&o.limit, "limit", 0, "maximum number of reads to list (0: no limit)")
	return cmd
}

// checkReadsFlags refuses the flags that the chosen report has no use for.
func checkReadsFlags(a *cli.App, cmd *cobra.Command, o readsOptions) error {
	f := cmd.Flags()
	var report string
	var unused []string
	switch {
	case o.limit < 0:
		return cli.Usage("limit %d: expected at least 0", o.limit)
	case o.proofs != "" && a.CSV():
		return cli.Usage("--prove writes files and prints no listing, so it cannot be used with -o csv")
	case o.receipt != "":
		report, unused = "--receipt", []string{"summary", "prefix", "purpose", "case", "since", "until", "limit"}
	case o.never:
		report, unused = "--never", []string{"summary", "purpose", "case", "since", "until"}
	case o.summary:
		report, unused = "--summary", []string{"limit"}
	}
	for _, name := range unused {
		if f.Changed(name) {
			return cli.Usage("--%s cannot be used with %s", name, report)
		}
	}
	return nil
}

// readView is a read ledger, here or at a server.
type readView struct{ target.View }

// readLedgerName is the name of the chosen vault's read ledger.
func readLedgerName(a *cli.App) string {
	return strings.TrimSuffix(a.Conf.Vault, reads.Suffix) + reads.Suffix
}

// withReads is target.WithView for the read ledger of the vault.
func withReads(ctx context.Context, a *cli.App, fn func(readView) error) error {
	vault, ledger := a.Conf.Vault, readLedgerName(a)
	read := func(w target.View) error {
		target.FetchValuesAhead(w)
		return fn(readView{w})
	}
	err := target.WithView(ctx, a.InVault(ledger), "", read)
	otherKey := errors.Is(err, proof.ErrOrigin) || errors.Is(err, base.ErrOtherKey)
	if otherKey && vault != ledger && target.IsKeyOf(ctx, a, vault) { // the read ledger has its own key
		err = target.WithView(ctx, a.InAnyVault(ledger), "", read)
	}
	if errors.Is(err, base.ErrNoVault) {
		return cli.WithHint(fmt.Errorf("vault %q has no read ledger: %w", vault, err), noLedgerAdvice(ctx, a, strings.TrimSuffix(vault, reads.Suffix)))
	}
	return err
}

// noLedgerAdvice distinguishes a read ledger that was lost from one that was never created.
func noLedgerAdvice(ctx context.Context, a *cli.App, vault string) notice.Notice {
	enable := notice.Of("Reads are recorded by a server, and only after the vault policy enables it: ", notice.Run("graven policy set --reads strict"), "\n"+
		"The read ledger is then created with the first read.")
	lost := false
	err := target.WithStore(ctx, a, true, func(s *store.Store) error {
		v, err := s.Vault(ctx, vault)
		lost = err == nil && reads.Known(v.View())
		return err
	})
	if errors.Is(err, target.ErrNoFiles) {
		return notice.Of(enable, "\nIf reads were recorded before, run: ", notice.Run("graven restore BACKUP --vault %s", cli.Quote(vault+reads.Suffix)))
	}
	if err == nil && lost {
		return a.RestoreLedgerAdvice(vault)
	}
	return enable
}

func runReads(ctx context.Context, a *cli.App, key []byte, o readsOptions) error {
	during, err1 := cli.ParsePeriod(o.since, o.until, a.Now)
	prefix, err2 := cli.ParsePrefix(o.prefix)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	l := readsListing(a)
	if o.summary {
		l = a.Listing("actor", "reads", "items", "bytes", "refused", "first", "last", "unusual").
			Titled("ACTOR", "READS", "ITEMS", "SIZE", "REFUSED", "FIRST (UTC)", "LAST (UTC)", "UNUSUAL")
	}
	return l.End(withReads(ctx, a, func(w readView) error {
		scanned := during
		if o.summary { // it compares with each actor's median day
			scanned = cli.Period{}
		}
		list, err := selectReads(ctx, w, key, prefix, o, scanned)
		if err != nil {
			return err
		}
		if o.summary { // it prints nothing before its end
			list = withProgress(a.NewProgress("summed up"), w.Seq(), list)
		}
		n, sums := 0, readSums{}
		for r, err := range list {
			if err = errors.Join(err, ctx.Err()); errors.Is(err, base.ErrDamaged) {
				a.Talk("%v", err)
				continue
			}
			if err != nil {
				return err
			}
			if scanned.StartsAfter(r.Time) {
				break
			}
			if o.purpose != "" && r.Purpose != o.purpose || o.matter != "" && r.Case != o.matter || len(prefix) > 0 && !r.Touches(prefix) {
				continue
			}
			asked := during.Overlaps(r.Time, r.Time)
			if o.summary {
				sums.add(r, asked)
			}
			if !asked {
				continue
			}
			if n++; o.summary {
				continue
			}
			if err := printRead(l, r); err != nil {
				return err
			}
			if n == o.limit {
				break
			}
		}
		if err := printSums(l, sums); err != nil {
			return err
		}
		if n == 0 {
			a.Talk("no matching reads, as of record %d of %s", w.Seq(), readLedgerName(a))
		}
		if n == 0 && o.actor != "" {
			a.Talk("note: --by takes the name in the records, which is SUBJECT@ISSUER for a member of a group; --summary lists all names")
		}
		warnUnrecorded(ctx, a, during, n == 0)
		return printGaps(a, l, w, during)
	}))
}

// printGaps tells of answers that may have no record.
func printGaps(a *cli.App, l *cli.Listing, w readView, during cli.Period) error {
	gaps, err := reads.Gaps(w)
	for _, g := range gaps {
		if !during.Overlaps(g.From, g.To) {
			continue
		}
		if a.CSV() && l.Columns[0] != "type" { // the columns of this report have no place for a gap
			a.Talk("gap: %s", g)
			continue
		}
		out := map[string]any{"gap": map[string]any{"answers": g.Answers, "from": cli.FormatTime(g.From), "to": cli.FormatTime(g.To)}, "seq": g.Seq, "open": g.Open}
		err = errors.Join(err, l.Print(out, func(w io.Writer) { fmt.Fprintf(w, "gap: %s\n", g) }, "gap", g.Seq, cli.FormatTime(g.From), g))
	}
	return err
}

// keptRead finds the record of an answer whose headers somebody has kept.
func keptRead(ctx context.Context, a *cli.App, file string) error {
	const maxHeaders = 1 << 20
	b, err := cli.ReadText(ctx, file, maxHeaders)
	if err != nil {
		return err
	}
	headers := textproto.MIMEHeader{}
	for line := range strings.Lines(string(b)) {
		if name, value, ok := strings.Cut(line, ":"); ok {
			headers.Set(strings.TrimSpace(name), strings.TrimSpace(value))
		}
	}
	seq, err1 := strconv.ParseUint(headers.Get("Graven-Read"), 10, 64)
	note, err2 := base64.StdEncoding.DecodeString(headers.Get("Graven-Read-Checkpoint"))
	if err1 != nil || err2 != nil || len(note) == 0 {
		return cli.Usage("%s: expected the response headers Graven-Read and Graven-Read-Checkpoint", file)
	}
	return target.WithVault(ctx, a.InVault(readLedgerName(a)), true, func(v *vault.Vault) error {
		r, err := reads.Kept(v, seq, note)
		if err != nil {
			return err
		}
		l := readsListing(a)
		return l.End(printRead(l, r))
	})
}

// readsListing has the columns of reads. A gap uses the first four.
func readsListing(a *cli.App) *cli.Listing {
	return a.Listing("type", "seq", "time", "outcome", "actor", "how", "auth", "key", "prefix", "query", "purpose", "case", "count", "bytes", "items", "size", "root").
		Titled("RECORD", "TIME (UTC)", "ACTOR", "HOW", "WHAT", "ITEMS", "SIZE", "PURPOSE", "CASE", "OUTCOME")
}

func printRead(l *cli.Listing, r reads.Read) error {
	out := map[string]any{
		"seq": r.Seq, "time": cli.FormatTime(r.Time), "actor": r.Actor, "how": r.How, "auth": r.Auth, "count": r.Count, "bytes": r.Bytes,
		"items": r.Items.String(), "size": r.Size, "root": r.Root.String(), "outcome": cmp.Or(r.Outcome, "ok"),
	}
	what := cli.OneLine(r.Query)
	if r.Key != nil {
		what = cli.FormatKey(r.Key) + map[bool]string{true: "…"}[r.Range]
		out[map[bool]string{false: "key", true: "prefix"}[r.Range]] = cli.FormatKey(r.Key)
	}
	if l.Table != nil {
		return l.Table.Add(r.Seq, r.Time, cli.FormatActor(r.Actor), r.How, what, r.Count, cli.ByteCount(r.Bytes), r.Purpose, r.Case, r.Outcome)
	}
	for name, text := range map[string]string{"query": r.Query, "purpose": r.Purpose, "case": r.Case} {
		if text != "" {
			out[name] = text
		}
	}
	cells := []any{"read"}
	for _, column := range l.Columns[1:] {
		cells = append(cells, out[column])
	}
	return l.Print(out, func(w io.Writer) {
		fmt.Fprintf(w, "%-8d %s  %s  %s %s  %d, %d bytes", r.Seq, cli.FormatTime(r.Time), cli.OneLine(cli.FormatActor(r.Actor)), cli.OneLine(r.How), what, r.Count, r.Bytes)
		for _, more := range []string{r.Purpose, r.Case, r.Outcome} {
			if more != "" {
				fmt.Fprintf(w, "  %s", cli.OneLine(more))
			}
		}
		fmt.Fprintln(w)
	}, cells...)
}
