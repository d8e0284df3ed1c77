package eventcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/events/eventlog"
	"graven/internal/events/eventsearch"
	"graven/internal/format/notice"
	"graven/internal/format/record/events"
	"graven/internal/oversight/pack"
)

// searchFlags are the flags of graven events search.
type searchFlags struct {
	events.Query
	since, until, prove string
	cursor              string
	follow, unsigned    bool
	newest              bool
	after               uint64
	terms               terms
	shape
}

func searchCommand(a *cli.App, prove Prover) *cobra.Command {
	var o searchFlags
	cmd := &cobra.Command{
		Use:   "search STREAM [--since T] [--until T] [--where FIELD=VALUE]... [--text TEXT]... [--newest] [--prove DIR]",
		Short: "Search a stream by time, fields and text",
		Long: "Print the matching events as they were stored, by hour and then by batch. The command verifies the list of\n" +
			"the batches, hashes each batch and filters it itself, also with --server. So no match can be left out. The\n" +
			"verdict goes to standard error.\n\n" +
			"--since and --until select every event that may have happened then. An event whose time is uncertain, such\n" +
			"as one without a zone, is a possible match if it may also be of other dates. The verdict counts those, and\n" +
			"they are marked with ? on a terminal, with \"@possible\":true by -o json, and in a column by -o csv.\n\n" +
			"All conditions must hold, and --or adds an alternative to the one before it. A dot in FIELD leads into an\n" +
			"object, or is part of a name, and an array matches if one of its elements does. VALUE is compared with a\n" +
			"string, or with a number, true, false or null as it is written. FIELD!=VALUE also selects events without the\n" +
			"field. Case counts. Fields are read from JSON, and from the pairs NAME=VALUE of other lines. The search\n" +
			"fails if a line has VALUE where no field can be read.\n\n" +
			"--newest prints by descending time. With --limit it reads only the last hours. If it stops at the limit, a line\n" +
			"on standard error, \"cursor: TEXT\", names the next page, in every output format. Repeat the search with\n" +
			"--cursor TEXT to get that page. The last page has no such line, and may be empty.\n\n" +
			"--follow waits while the server restarts. To feed another system, begin with --after 0. A line on standard\n" +
			"error, \"position: record=R events=N\", says that the first N printed events are all matches up to record R.\n" +
			"--after R resumes there. Or give --follow --cursor FILE, which starts with the first event, and saves its\n" +
			"position in FILE after each one that it prints. After a kill between those two steps, the next run prints\n" +
			"that one event again.\n\n" +
			"--prove writes a folder that graven verify and a browser check offline. It contains ALL events that\n" +
			"the search has read, in clear text. With --server it requires the role audit.",
		Example: "  graven events search app --since 2h --where user.id=u-17 --text denied\n" +
			"  graven events search app --where user=ann --or user=bob --newest --limit 20\n" +
			"  graven events search app --since 2027-03-01 --until 2027-03-31 --count-by action\n" +
			"  graven events search app --since 2027-03-01 --fields user,action -o csv\n" +
			"  graven events search app --since 2027-03-01 --until 2027-03-31 --where user=u-17 --prove march/",
		Args:        cli.Args(cobra.ExactArgs(1)),
		Annotations: cli.CSVAnnotation(),
		RunE: func(cmd *cobra.Command, argv []string) error {
			o.Stream = argv[0]
			search, err := o.check(a, cmd)
			if err != nil {
				return err
			}
			r := &searcher{app: a, search: search, out: newPrinter(a, o.shape, search.Dated()), newest: o.newest}
			if o.cursor != "" && o.follow {
				return r.watch(cmd.Context(), o.cursor)
			}
			if o.cursor != "" {
				if r.after, err = events.ParseCursor(o.cursor, o.Stream); err != nil {
					return cli.Usage("--cursor: %w", err)
				}
			}
			if resumes := cmd.Flags().Changed("after"); resumes || o.follow {
				f := &feed{searcher: r, follows: o.follow, resumes: resumes}
				return f.run(cmd.Context(), o.after)
			}
			if o.prove == "" {
				return r.once(cmd.Context(), nil)
			}
			return r.once(cmd.Context(), func(position uint64) error {
				return prove(cmd.Context(), a, o.prove, pack.Selection{Events: &r.search.Query}, position, o.unsigned)
			})
		},
	}
	f := cmd.Flags()
	f.StringVar(&o.since, "since", "", "only events from this point on: a time, a date (its start in UTC) or an age (2h)")
	f.StringVar(&o.until, "until", "", "only events up to this point: a time, a date (its end in UTC) or an age (2h)")
	o.terms.define(f)
	f.BoolVar(&o.newest, "newest", false, "print the newest events first")
	f.StringVar(&o.cursor, "cursor", "", "with --newest: print the page that follows this cursor; with --follow: the file that keeps the position")
	f.BoolVar(&o.follow, "follow", false, "then print matching events as they arrive")
	f.Uint64Var(&o.after, "after", 0, "only events that were stored after this position, in the order of their records")
	f.BoolVar(&o.count, "count", false, "print the number of matches")
	f.StringVar(&o.countBy, "count-by", "", "print the number of matches for each value of this field")
	f.StringSliceVar(&o.fields, "fields", nil, "print only these fields, separated by commas")
	f.StringVar(&o.unique, "unique", "", "of matches with the same value in this field, such as an id, print only the first")
	f.Uint64VarP(&o.limit, "limit", "n", 0, "stop after this many matches (0: no limit)")
	f.StringVar(&o.prove, "prove", "", "write a proof of the result to this new folder")
	f.BoolVar(&o.unsigned, "unsigned", false, "with --prove: do not sign the proof's report, as on a mirror, which has no signing key")
	return cmd
}

func (o *searchFlags) check(a *cli.App, cmd *cobra.Command) (*events.Search, error) {
	if err := cli.RefuseEmpty(cmd, "since", "until", "prove", "count-by", "unique", "cursor"); err != nil {
		return nil, err
	}
	for _, pair := range [][2]string{
		{"after", "prove"},
		{"follow", "prove"},
		{"follow", "count"},
		{"follow", "count-by"},
		{"limit", "prove"},
		{"limit", "count"},
		{"limit", "count-by"},
		{"count", "count-by"},
		{"fields", "count"},
		{"fields", "count-by"},
		{"unique", "prove"},
		{"newest", "follow"},
		{"newest", "after"},
		{"newest", "count"},
		{"newest", "count-by"},
		{"cursor", "prove"},
		{"cursor", "unique"},
		{"cursor", "after"},
	} {
		if cmd.Flags().Changed(pair[0]) && cmd.Flags().Changed(pair[1]) {
			return nil, cli.Usage("--%s cannot be used with --%s", pair[0], pair[1])
		}
	}
	if o.unsigned && o.prove == "" {
		return nil, cli.Usage("--unsigned requires --prove")
	}
	if o.cursor != "" && !o.newest && !o.follow {
		return nil, cli.Usage("--cursor requires --newest or --follow")
	}
	p, err := cli.ParsePeriod(o.since, o.until, a.Now)
	if err != nil {
		return nil, err
	}
	if p.Since != nil {
		o.From = p.Since.UTC()
	}
	if p.Until != nil {
		if o.Before = p.Until.Add(time.Nanosecond).UTC(); o.Before.Year() > 9999 { // RFC 3339 cannot spell the end of 9999-12-31
			o.Before = time.Time{}
		}
	}
	o.terms.addTo(&o.Query)
	search, err := events.NewSearch(o.Query)
	if err != nil {
		return nil, cli.Usage("%w", err)
	}
	return search, nil
}

// searcher runs one search.
type searcher struct {
	app    *cli.App
	search *events.Search
	out    *printer
	newest bool
	after  *events.Cursor // nil for the first page
}

var listAdvice = notice.Of("Run ", notice.Run("graven events list"), " to see the streams.")

// noEvents refuses a stream without events, whose name is most likely mistyped.
func (r *searcher) noEvents() error {
	return cli.WithHint(fmt.Errorf("stream %q: %w: it has no events", r.search.Stream, base.ErrNotFound), listAdvice)
}

// once searches the newest position. Unless prove is nil, it is called with that position before anything is printed.
func (r *searcher) once(ctx context.Context, prove func(position uint64) error) error {
	return eventlog.Classify(target.WithLedger(ctx, r.app, true, func(v target.Ledger) error {
		w := v.View()
		from, err := target.EventSource(w)
		if err != nil {
			return err
		}
		batches, err := eventsearch.CountBatches(ctx, from, r.search.Stream)
		if err == nil && batches == 0 {
			err = r.noEvents()
		}
		if err == nil && prove != nil {
			err = prove(w.Seq())
		}
		if err != nil {
			return err
		}
		var tally events.Tally
		err = r.app.Buffered(func() (err error) {
			if tally, err = r.printMatches(ctx, from); err == nil || errors.Is(err, errEnough) {
				err = errors.Join(r.out.end(), err)
			}
			return err
		})
		limited := errors.Is(err, errEnough)
		if err != nil && !limited {
			return err
		}
		r.say(w, &tally, limited)
		if limited && r.newest && r.out.unique == "" { // the next page would not know the values of this one
			r.app.Talk("cursor: %s", &r.out.last)
		}
		return nil
	}))
}

func (r *searcher) printMatches(ctx context.Context, from eventsearch.Source) (events.Tally, error) {
	switch out := r.out; {
	case r.newest && out.unique == "":
		return eventsearch.Newest(ctx, from, r.search, r.after, out.limit, out.print)
	case r.newest: // repeats do not count for the limit
		return eventsearch.Newest(ctx, from, r.search, nil, 0, out.print)
	case out.unique == "" && (out.count || out.countBy != ""):
		tally, err := eventsearch.Count(ctx, from, r.search, out.counter())
		out.counted()
		return tally, err
	}
	return eventsearch.Search(ctx, from, r.search, r.out.print)
}

// say prints the verdict, and what may explain an unexpected result.
func (r *searcher) say(w target.View, t *events.Tally, limited bool) {
	if limited {
		t.Matches, t.Possible = r.out.matches, r.out.possible
	}
	for i, text := range r.search.Verdict(t, w.Seq(), events.Extent{Newest: r.newest, Paged: r.after != nil, Limited: limited}) {
		if i == 0 {
			text = "verified: " + text
		}
		r.app.Talk("%s", cli.OneLine(text))
	}
	for _, group := range r.search.AnyText {
		if i := slices.IndexFunc(group[1:], func(text string) bool { return strings.Contains(text, "=") }); i >= 0 && !strings.Contains(group[0], "=") {
			r.app.Talk("note: --or after --text is a text too, so %q was searched as it is written, and not as a field", group[1+i])
		}
	}
	r.out.sayUnseen()
	if r.out.repeats > 0 {
		r.app.Talk("note: --unique left out %s", cli.CountOf(r.out.repeats, "repeat"))
	}
}
