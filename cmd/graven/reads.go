package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/textproto"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"graven"
	"graven/reads"
	"graven/record"
)

// readsOptions say which reads somebody wants to hear of.
type readsOptions struct {
	actor, purpose, matter, since, until string
	prefix, receipt, proofs              string
	refused, summary, never              bool
	limit                                int
}

func (a *app) readsCommand() *cobra.Command {
	var o readsOptions
	cmd := &cobra.Command{
		Use: "reads [KEY | --by ACTOR | --refused] [--proofs DIR] [--summary] [--prefix PREFIX] [--purpose TEXT] [--case TEXT] [--since TIME] [--until TIME] [--limit N]\n" +
			"  graven reads --never [--prefix PREFIX]\n  graven reads --receipt FILE",
		Short: "Show who has read what through a server",
		Long: "List the reads of the vault that a server recorded, newest first. You can list the reads that\n" +
			"included KEY, the reads by ACTOR, the reads that were refused or found nothing, or all reads. A\n" +
			"\"gap\" line marks a period in which responses may have been sent without being recorded.\n\n" +
			"Reads are recorded only if the vault policy says so; turn that on with graven policy set --reads\n" +
			"strict.\n\n" +
			"--summary prints totals for each actor and flags unusual volume: over five times the actor's median\n" +
			"day, or over five times the median of the other actors. --never lists the keys that nobody has\n" +
			"requested. --proofs writes the read events and their proofs to a new directory, for someone who has\n" +
			"only the read ledger's verifier key. --receipt takes the headers of a response, as saved by curl -D,\n" +
			"and either finds the record of that read or shows that the read ledger has been changed since.\n\n" +
			"Reads are stored in the read ledger, a separate vault named VAULT.reads. Its proofs work like those\n" +
			"of any vault. For example, graven --vault main.reads prove key/KEY proves the newest read of KEY, or\n" +
			"that there is none.",
		Example:     "  graven reads people/ada\n  graven reads --by alice --since 2026-12-01\n  graven reads --summary\n  graven reads people/ada --proofs ada",
		Args:        args(cobra.MaximumNArgs(1)),
		Annotations: csvAnnotation(),
		RunE: func(cmd *cobra.Command, argv []string) error {
			n := len(argv)
			for _, given := range []bool{o.actor != "", o.refused, o.never, o.receipt != ""} {
				if given {
					n++
				}
			}
			if n > 1 {
				return usage("use only one of KEY, --by, --refused, --never and --receipt")
			}
			if o.proofs != "" && (n == 0 || o.never || o.receipt != "") {
				return usage("--proofs requires KEY, --by or --refused")
			}
			if err := a.checkReadsFlags(cmd, o); err != nil {
				return err
			}
			var key []byte
			if len(argv) > 0 {
				var err error
				if key, err = parseKey(argv[0]); err != nil {
					return err
				}
			}
			switch {
			case o.receipt != "":
				return a.keptRead(cmd.Context(), o.receipt)
			case o.never:
				return a.neverRead(cmd.Context(), o.prefix, o.limit)
			case o.proofs != "":
				return a.proveReads(cmd.Context(), key, o)
			}
			return a.reads(cmd.Context(), key, o)
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.actor, "by", "", "list the reads by this actor")
	f.BoolVar(&o.refused, "refused", false, "list the reads that were refused or found nothing")
	f.BoolVar(&o.summary, "summary", false, "print totals for each actor")
	f.BoolVar(&o.never, "never", false, "list the keys that nobody has requested")
	f.StringVar(&o.proofs, "proofs", "", "write the read events and their proofs to this new directory")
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
func (a *app) checkReadsFlags(cmd *cobra.Command, o readsOptions) error {
	f := cmd.Flags()
	var report string
	var unused []string
	switch {
	case o.limit < 0:
		return usage("limit %d: expected at least 0", o.limit)
	case o.proofs != "" && a.csv():
		return usage("--proofs writes files and prints no listing, so it cannot be used with -o csv")
	case o.receipt != "":
		report, unused = "--receipt", []string{"summary", "prefix", "purpose", "case", "since", "until", "limit"}
	case o.never:
		report, unused = "--never", []string{"summary", "purpose", "case", "since", "until"}
	case o.summary:
		report, unused = "--summary", []string{"limit"}
	}
	for _, name := range unused {
		if f.Changed(name) {
			return usage("--%s cannot be used with %s", name, report)
		}
	}
	return nil
}

// readView is a read ledger, here or at a server.
type readView struct{ view }

// Document implements [reads.Log].
func (w readView) Document(seq uint64, op *record.Op) ([]byte, error) {
	v, err := w.ValueOf(seq, 0, op)
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	_, err = v.WriteTo(&b)
	return b.Bytes(), err
}

// withReads is withView for the read ledger of the vault.
func (a *app) withReads(ctx context.Context, fn func(readView) error) error {
	vault := a.conf.Vault
	a.conf.Vault = strings.TrimSuffix(vault, reads.Suffix) + reads.Suffix
	err := a.withView(ctx, "", func(w view) error { return fn(readView{w}) })
	if errors.Is(err, graven.ErrNoVault) {
		return withHint(fmt.Errorf("vault %q has no read ledger: %w", vault, err), a.noLedgerAdvice(ctx, strings.TrimSuffix(vault, reads.Suffix)))
	}
	return err
}

// noLedgerAdvice distinguishes a read ledger that was lost from one that was never created.
func (a *app) noLedgerAdvice(ctx context.Context, vault string) string {
	const enable = "Reads are recorded by a server, and only after the vault policy enables it: graven policy set --reads strict"
	if a.conf.Server != "" {
		return enable + "\nIf reads were recorded before, run this on the server's store: graven restore BACKUP --vault " + vault + reads.Suffix
	}
	lost := false
	err := a.withStore(ctx, true, func(s *graven.Store) error {
		v, err := s.Vault(ctx, vault)
		lost = err == nil && reads.Known(v.View())
		return err
	})
	if err == nil && lost {
		return a.restoreLedgerAdvice(vault)
	}
	return enable
}

func (a *app) reads(ctx context.Context, key []byte, o readsOptions) error {
	during, err1 := parsePeriod(o.since, o.until, a.now)
	prefix, err2 := parsePrefix(o.prefix)
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	l := a.readsListing()
	if o.summary {
		l = a.listing("actor", "reads", "items", "bytes", "refused", "first", "last", "unusual")
	}
	return l.end(a.withReads(ctx, func(w readView) error {
		var list iter.Seq2[reads.Read, error]
		switch {
		case key != nil:
			list = reads.About(w, key)
		case o.actor != "":
			list = reads.By(w, o.actor)
		case o.refused:
			list = reads.Refused(w)
		default:
			list = reads.All(w)
		}
		n, sums := 0, readSums{}
		for r, err := range list {
			if err = errors.Join(err, ctx.Err()); errors.Is(err, graven.ErrDamaged) {
				a.talk("%v", err)
				continue
			}
			if err != nil {
				return err
			}
			if o.purpose != "" && r.Purpose != o.purpose || o.matter != "" && r.Case != o.matter || len(prefix) > 0 && !r.Touches(prefix) {
				continue
			}
			asked := during.overlaps(r.Time, r.Time)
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
			a.talk("no matching reads, as of record %d of %s", w.Seq(), a.conf.Vault)
		}
		return a.printGaps(l, w, during)
	}))
}

// printGaps tells of answers that may have no record.
func (a *app) printGaps(l *listing, w readView, during period) error {
	gaps, err := reads.Gaps(w)
	for _, g := range gaps {
		if !during.overlaps(g.From, g.To) {
			continue
		}
		if a.csv() && l.columns[0] != "type" { // the columns of this report have no place for a gap
			a.talk("gap: %s", g)
			continue
		}
		out := map[string]any{"gap": map[string]any{"answers": g.Answers, "from": formatTime(g.From), "to": formatTime(g.To)}, "seq": g.Seq, "open": g.Open}
		err = errors.Join(err, l.print(out, func(w io.Writer) { fmt.Fprintf(w, "gap: %s\n", g) }, "gap", g.Seq, formatTime(g.From), g))
	}
	return err
}

// keptRead finds the record of an answer whose headers somebody has kept.
func (a *app) keptRead(ctx context.Context, file string) error {
	if a.conf.Server != "" {
		return usage("--receipt requires --store, because the receipt is checked against the entire read ledger; ask someone who has access to the store, or compare checkpoints")
	}
	const maxHeaders = 1 << 20
	b, err := readText(ctx, file, maxHeaders)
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
		return usage("%s: expected the response headers Graven-Read and Graven-Read-Checkpoint", file)
	}
	a.conf.Vault = strings.TrimSuffix(a.conf.Vault, reads.Suffix) + reads.Suffix
	return a.withVault(ctx, true, func(v *graven.Vault) error {
		r, err := reads.Kept(v, seq, note)
		if err != nil {
			return err
		}
		return printRead(a.readsListing(), r)
	})
}

// readsListing has the columns of reads. A gap uses the first four.
func (a *app) readsListing() *listing {
	return a.listing("type", "seq", "time", "outcome", "actor", "how", "auth", "key", "prefix", "query", "purpose", "case", "count", "bytes", "items", "size", "root")
}

func printRead(l *listing, r reads.Read) error {
	out := map[string]any{
		"seq": r.Seq, "time": formatTime(r.Time), "actor": r.Actor, "how": r.How, "auth": r.Auth, "count": r.Count, "bytes": r.Bytes,
		"items": r.Items.String(), "size": r.Size, "root": r.Root.String(), "outcome": cmp.Or(r.Outcome, "ok"),
	}
	what := oneLine(r.Query)
	if r.Key != nil {
		what = formatKey(r.Key) + map[bool]string{true: "…"}[r.Range]
		out[map[bool]string{false: "key", true: "prefix"}[r.Range]] = formatKey(r.Key)
	}
	for name, text := range map[string]string{"query": r.Query, "purpose": r.Purpose, "case": r.Case} {
		if text != "" {
			out[name] = text
		}
	}
	cells := []any{"read"}
	for _, column := range l.columns[1:] {
		cells = append(cells, out[column])
	}
	return l.print(out, func(w io.Writer) {
		fmt.Fprintf(w, "%-8d %s  %s  %s %s  %d, %d bytes", r.Seq, formatTime(r.Time), oneLine(formatActor(r.Actor)), oneLine(r.How), what, r.Count, r.Bytes)
		for _, more := range []string{r.Purpose, r.Case, r.Outcome} {
			if more != "" {
				fmt.Fprintf(w, "  %s", oneLine(more))
			}
		}
		fmt.Fprintln(w)
	}, cells...)
}
