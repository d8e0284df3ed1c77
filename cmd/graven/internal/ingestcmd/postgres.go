package ingestcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/ingest"
	"graven/internal/ingest/postgres"
)

// postgresCommand is the command for a PostgreSQL source.
type postgresCommand struct {
	a *cli.App
	postgres.Options
	compare, dropSlot bool
	debug, reason     string
}

func postgresSource(a *cli.App) source {
	c := &postgresCommand{a: a}
	f := pflag.NewFlagSet("postgres", pflag.ContinueOnError)
	f.StringVar(&c.Publication, "publication", "", "PostgreSQL: follow the publication with this `NAME`")
	f.StringVar(&c.Slot, "slot", "", "PostgreSQL: the `NAME` of the replication slot that the first run creates")
	f.BoolVar(&c.Once, "once", false, "PostgreSQL: stop when the ledger has caught up")
	f.BoolVar(&c.compare, "compare", false, "PostgreSQL: report the rows in which the source differs from the ledger, and write nothing")
	f.DurationVar(&c.CompareEvery, "compare-every", 0, "PostgreSQL: compare all rows at this `INTERVAL`, such as 24h, and record and repair differences")
	f.StringArrayVar(&c.Retire, "retire", nil, "PostgreSQL: close the gap of a `TABLE` that has left the publication on purpose")
	f.StringArrayVar(&c.CopyMissing, "copy-missing", nil, "PostgreSQL: state that the source has no erased row of `TABLE` any more, and copy the rows that were withheld")
	f.BoolVar(&c.Retype, "retype", false, "PostgreSQL: convert the columns that were stored as text, and can have their own types now")
	f.BoolVar(&c.Resync, "resync", false, "PostgreSQL: replace the slot, and record all differences from a new snapshot")
	f.BoolVar(&c.dropSlot, "drop-slot", false, "PostgreSQL: drop the replication slot, so that the source keeps no more WAL for this ledger")
	f.StringVar(&c.debug, "debug-listen", "", "PostgreSQL: loopback `ADDRESS` for Prometheus metrics; open to all local users")
	return source{
		schemes: []string{"postgres", "postgresql"},
		help: "postgres://USER@HOST/DATABASE copies the tables of a publication into SQL tables, and then follows\n" +
			"their changes until it is stopped. Each source transaction becomes one ledger transaction. Give the\n" +
			"password in PGPASSWORD or ~/.pgpass. The source keeps its WAL until the ledger has it, so use\n" +
			"--drop-slot when you stop for good. --compare exits with 1 if rows differ. See \"graven manual ingest\".",
		example: "  graven ingest postgres://ledger@db.example.org/shop --publication ledger\n" +
			"  graven ingest postgres://ledger@db.example.org/shop --publication ledger --compare",
		flags: f,
		run:   c.run,
	}
}

func (c *postgresCommand) run(ctx context.Context, address, reason string) (err error) {
	c.reason = reason
	switch ingests := c.Once || c.Resync || c.Slot != "" || c.debug != ""; {
	case c.Publication == "" || !utf8.ValidString(c.Publication):
		return cli.Usage("--publication NAME is required; create one in PostgreSQL with: CREATE PUBLICATION ledger FOR TABLE …")
	case c.Slot != "" && !postgres.ValidSlot(c.Slot):
		return cli.Usage("--slot %q: expected up to 63 lower-case letters, digits and underscores", c.Slot)
	case (c.compare || c.dropSlot) && reason != "":
		return cli.Usage("--compare and --drop-slot write no record, so they take no --reason")
	case c.CompareEvery < 0:
		return cli.Usage("--compare-every %v: expected a positive interval, such as 24h", c.CompareEvery)
	case (c.compare || c.dropSlot) && (c.CompareEvery != 0 || c.Retype || len(c.Retire)+len(c.CopyMissing) > 0):
		return cli.Usage("--compare and --drop-slot write no record, so they take no --compare-every, --retire, --copy-missing or --retype")
	case c.compare && c.dropSlot, (c.compare || c.dropSlot) && ingests:
		return cli.Usage("--compare and --drop-slot do not ingest, and cannot be combined with each other or with --once, --resync, --slot or --debug-listen")
	}
	if c.Source, err = postgres.ParseAddress(address); err != nil {
		return cli.Usage("%w", err)
	}
	c.Note = func(text string) { c.a.Talk("%s", cli.OneLine(text)) }
	switch {
	case c.compare:
		return c.runCompare(ctx)
	case c.dropSlot:
		return c.runDropSlot(ctx)
	}
	return c.runIngest(ctx)
}

func (c *postgresCommand) withTables(ctx context.Context, readOnly bool, fn func(*ingest.DB) error) error {
	return target.WithLedger(ctx, c.a, readOnly, func(v target.Ledger) error {
		db, err := openTables(ctx, c.a, v, c.reason)
		if err != nil {
			return err
		}
		return errors.Join(fn(db), db.Close())
	})
}

func (c *postgresCommand) runIngest(ctx context.Context) error {
	registry := prometheus.NewRegistry()
	c.Metrics = postgres.NewMetrics(registry, c.Publication)
	if c.debug != "" {
		stop, err := c.serveMetrics(registry)
		if err != nil {
			return err
		}
		defer stop()
	}
	return c.withTables(ctx, false, func(db *ingest.DB) error {
		r, err := postgres.Run(ctx, db, c.Options)
		if stopped := !c.Once && ctx.Err() != nil; err != nil && !stopped { // a signal is the normal end of following
			return err
		}
		return c.a.Print(r, func(w io.Writer) {
			fmt.Fprintf(w, "copied=%d transactions=%d changes=%d lsn=%s consistent=%t\n", r.Copied, r.Transactions, r.Changes, r.LSN, r.Consistent)
		})
	})
}

func (c *postgresCommand) serveMetrics(registry *prometheus.Registry) (stop func(), err error) {
	if here, err := target.OnThisMachine(c.debug); err != nil {
		return nil, err
	} else if !here {
		return nil, cli.Usage("--debug-listen %q: expected a loopback address, such as 127.0.0.1:7411", c.debug)
	}
	l, err := net.Listen("tcp", c.debug)
	if err != nil {
		return nil, err
	}
	registry.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	server, done := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}, make(chan struct{})
	go func() {
		defer close(done)
		_ = server.Serve(l) // until it is closed
	}()
	stop = func() {
		_ = server.Close()
		<-done
	}
	at := "http://" + l.Addr().String()
	if err := c.a.Print(map[string]any{"debug": at}, func(w io.Writer) { fmt.Fprintf(w, "debug  %s\n", at) }); err != nil {
		stop()
		return nil, err
	}
	return stop, nil
}

func (c *postgresCommand) runDropSlot(ctx context.Context) error {
	return c.withTables(ctx, true, func(db *ingest.DB) error {
		name, dropped, err := postgres.DropSlot(ctx, db, c.Options)
		if err != nil {
			return err
		}
		return c.a.Print(map[string]any{"slot": name, "dropped": dropped}, func(w io.Writer) {
			if dropped {
				fmt.Fprintf(w, "dropped slot %s\n", cli.OneLine(name))
			} else {
				fmt.Fprintf(w, "slot %s does not exist\n", cli.OneLine(name))
			}
		})
	})
}

func (c *postgresCommand) runCompare(ctx context.Context) error {
	open := func(fn func(*ingest.DB) error) error { return c.withTables(ctx, true, fn) }
	r, err := postgres.Compare(ctx, open, c.Options, func(d postgres.Difference) error {
		return c.a.Print(d, func(w io.Writer) { fmt.Fprintln(w, cli.OneLine(describeDifference(d))) })
	})
	if err != nil {
		return err
	}
	if r.Erased > 0 {
		c.a.Talk("note: the source still has %s that the ledger has erased", cli.CountOf(r.Erased, "row"))
	}
	if r.Behind != "" {
		c.a.Talk("note: %s", cli.OneLine(r.Behind))
	}
	err = c.a.Print(r, func(w io.Writer) {
		fmt.Fprintf(w, "tables=%d rows=%d differences=%d lsn=%s seq=%d\n", r.Tables, r.Rows, r.Differences, r.LSN, r.Seq)
	})
	if err != nil || r.Differences == 0 {
		return err
	}
	hint := "graven.TABLE_history shows whether something else changed the ledger's rows. To record the source's rows in the ledger, run the command with --resync."
	if r.Behind != "" {
		hint = "The ledger is behind, so these may be ordinary changes. Compare again while graven ingest is running."
	}
	return ingest.Errorf(cli.ErrDamage, hint, "the source differs from the ledger: %s", cli.CountOf(int(r.Differences), "difference"))
}

// describeDifference names the row, and the values that differ.
func describeDifference(d postgres.Difference) string {
	if d.Kind == postgres.Definition {
		return d.Table + ": " + d.Detail
	}
	row, names, what := d.Source, d.Key, "only in the source"
	if d.Kind == postgres.OnlyInLedger {
		row, what = d.Ledger, "only in the ledger"
	}
	if len(names) == 0 {
		names = d.Columns
	}
	var key, changes []string
	for _, name := range names {
		key = append(key, name+"="+shortLiteral(row[name]))
	}
	if d.Kind == postgres.Changed {
		for _, name := range d.Columns {
			if source, ledger := d.Source[name], d.Ledger[name]; ingest.Literal(source) != ingest.Literal(ledger) {
				changes = append(changes, fmt.Sprintf("%s is %s in the source and %s in the ledger", name, shortLiteral(source), shortLiteral(ledger)))
			}
		}
		what = strings.Join(changes, "; ")
	}
	return fmt.Sprintf("%s (%s): %s", d.Table, strings.Join(key, ", "), what)
}

func shortLiteral(value *string) string {
	if value != nil {
		value = new(cli.Shortened(*value))
	}
	return ingest.Literal(value)
}
