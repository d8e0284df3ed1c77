package data

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/sql/changes"
)

func logCommand(a *cli.App) *cobra.Command {
	var o logOptions
	cmd := &cobra.Command{
		Use: "log [KEY] [-n N] [--from SEQ] [--to SEQ] [--since AT] [--until AT] [--actor NAME] [--prefix PREFIX] [--table NAME] " +
			"[--kind KIND] [--no-commits] [--follow]",
		Short: "List the records of the log, newest first",
		Long: "List records, one per line, newest first. With --from, start at that record and list in ascending\n" +
			"order. A record is listed if it passes all filters. --actor lists the transactions of one actor; only\n" +
			"the flag filters, not GRAVEN_ACTOR or the settings file. Changes made in SQL are shown with their\n" +
			"table and primary key. With KEY, only the transactions that wrote that key are listed.\n\n" +
			"On a terminal, the commit record that follows each write is left out. Show it with --kind commit or\n" +
			"--no-commits=false.\n\n" +
			"--follow lists in ascending order, waits for new records and does not block writers. It begins at\n" +
			"--from or --since, and then -n ends it after N records. Without these two flags it begins with the\n" +
			"newest N matching records (default 10) and keeps running, like tail -f.\n\n" +
			"With -o json, each line is the stored record, byte for byte. Only on a terminal are invisible\n" +
			"characters written as JSON escapes.",
		Example: "  graven log -n 20\n  graven log --from 1000 -o json\n" +
			"  graven log --actor alice --prefix invoices/ --since 2026-11-01 -o csv\n  graven log --follow",
		Args:        cli.Args(cobra.MaximumNArgs(1)),
		Annotations: cli.CSVAnnotation(),
		RunE: func(cmd *cobra.Command, argv []string) error {
			if a.ForPerson() && len(o.kinds) == 0 && !cmd.Flags().Changed("no-commits") {
				o.noCommits = true
			}
			filter, err := o.filter(cmd.Flags(), a.Now)
			if err == nil && len(argv) > 0 {
				err = filter.selectKey(argv[0])
			}
			if err != nil {
				return err
			}
			p := &logPrinter{filter: filter, tables: tableReader{a: a}, describer: describer{a: a}, out: a.Listing("seq", "time", "kind", "actor", "summary")}
			p.out.Titled("RECORD", "TIME (UTC)", "WHAT HAPPENED")
			if o.follow {
				p.live = true
				return p.out.End(followLog(cmd.Context(), a, p))
			}
			return p.out.End(target.WithView(cmd.Context(), a, "", func(w target.View) error { return p.list(cmd.Context(), w) }))
		},
	}
	o.addFlags(cmd.Flags())
	return cmd
}

// logPrinter prints the records that pass a filter.
type logPrinter struct {
	filter  logFilter
	tables  tableReader
	out     *cli.Listing
	printed int
	live    bool // each record is shown at once

	describer describer
}

// list prints the matching records of w.
func (p *logPrinter) list(ctx context.Context, w target.View) error {
	for _, seq := range []*uint64{p.filter.first, p.filter.last} {
		if seq != nil && *seq > w.Seq() {
			return target.Reached(w, *seq)
		}
	}
	if p.filter.exact {
		for _, err := range target.NewestVersions(w, p.filter.prefix, 1) { // a key that was never written is an error
			if err != nil {
				return err
			}
			break
		}
	}
	table, err := findTable(w, p.filter.table)
	if err != nil {
		return err
	}
	p.filter.table = table
	first, end, err := p.filter.span(w)
	if err != nil || first >= end {
		return err
	}
	p.tables.use(w)
	low, high := first, end-1 // the records that were examined
	for seq, err := range p.filter.candidates(ctx, w, low, high) {
		var r *logRecord
		if err == nil {
			r, err = readLogRecord(ctx, w, seq)
		}
		if err == nil {
			err = p.offer(r)
		}
		if err != nil {
			return err
		}
		if !p.full() {
			continue
		}
		if p.filter.ascending {
			high = seq
		} else {
			low = seq
		}
		break
	}
	if table == "" {
		return nil
	}
	others, err := p.tables.OtherNames(w.Seq(), table, low, high)
	for _, name := range others {
		p.out.App.Talk("note: the table was renamed, and changes under its other name are not listed; see them with --table %s", cli.Quote(cli.OneLine(name)))
	}
	return p.tables.tolerate(err)
}

// full reports whether as many records were printed as the limit allows.
func (p *logPrinter) full() bool { return p.filter.limit > 0 && p.printed >= p.filter.limit }

// offer prints r if it passes the filter. As JSON it is the record itself.
func (p *logPrinter) offer(r *logRecord) error {
	if ok, err := p.filter.matches(r, &p.tables); !ok || err != nil {
		return err
	}
	if a := p.out.App; a.JSON() {
		p.printed++
		return a.PrintStored(json.RawMessage(r.line), p.out.Terminal)
	}
	actor, text, err := p.summary(r)
	if err != nil {
		return err
	}
	p.printed++
	if p.out.Table != nil {
		return p.addRow(r, text)
	}
	text += r.reason(p.out.App).labelled("; ")
	return p.out.Print(nil, func(w io.Writer) {
		who := ""
		if actor != "" {
			who = actor + ": "
		}
		fmt.Fprintf(w, "%-8d %s  %-9s %s\n", r.Seq, cli.FormatTime(r.Time), r.Kind, cli.OneLine(who+text))
	}, r.Seq, cli.FormatTime(r.Time), r.Kind, actor, text)
}

// summary returns the actor of a record, if it has one, and what the record says, in short.
func (p *logPrinter) summary(r *logRecord) (actor, text string, err error) {
	rec, err := r.parse()
	if err != nil {
		return "", "? " + err.Error(), nil
	}
	tx, ok := rec.Body.(*record.Tx)
	if !ok {
		return "", summary(rec), nil
	}
	if len(p.filter.prefix) > 0 { // show the op that the reader asked for
		ops, err := r.readOps()
		if err != nil {
			return "", "", err
		}
		return tx.Actor, opsText(ops, slices.IndexFunc(ops, p.filter.writesPrefix)), nil
	}
	if text, err = p.sqlSummary(r, tx); err != nil || text == "" {
		return tx.Actor, summary(rec), p.tables.tolerate(err)
	}
	return tx.Actor, text, nil
}

// sqlSummary describes the changes that a transaction made in SQL. It is empty if there are none.
func (p *logPrinter) sqlSummary(r *logRecord, tx *record.Tx) (string, error) {
	if tx.Wide != nil { // its ops cost a read, which a vault without tables can save
		if has, err := p.tables.HasTables(r.Seq); !has {
			return "", err
		}
	}
	list, err := r.sqlChanges(&p.tables)
	if err != nil {
		return "", err
	}
	if len(list) == 0 {
		return bookkeepingText(r.ops), nil
	}
	if name := p.filter.table; name != "" {
		i := slices.IndexFunc(list, func(c changes.Change) bool { return c.Concerns(name) })
		list[0], list[i] = list[i], list[0]
	}
	first := &list[0]
	if first.Object == changes.Unknown {
		return "", nil
	}
	if first.Action == changes.Write {
		if err := p.tables.Resolve(first); err != nil {
			return "", err
		}
	}
	more := len(list) - 1 - countReasons(r.ops)
	for i := range r.ops {
		if op := &r.ops[i]; op.Kind == record.OpAppend || op.Kind != record.OpIf && op.Space != record.SpaceSQL {
			more++
		}
	}
	text := first.String()
	if more > 0 {
		text += fmt.Sprintf(", and %d more", more)
	}
	if others := otherTables(list); others != "" {
		text += ", also in " + others
	}
	return text, nil
}

// bookkeepingText describes a transaction that writes only index entries or sequence counters, and
// is empty for any other.
func bookkeepingText(ops []record.Op) string {
	writes := 0
	for i := range ops {
		switch op := &ops[i]; {
		case op.Kind == record.OpIf, op.IsAuthorship():
		case op.Kind == record.OpAppend || op.Space != record.SpaceSQL:
			return ""
		default:
			writes++
		}
	}
	if writes == 0 {
		return ""
	}
	if uncommittedRows(ops) {
		return fmt.Sprintf("part of a large SQL transaction, %s that count only when it commits", cli.CountOf(writes, "op"))
	}
	return fmt.Sprintf("SQL bookkeeping, %s on indexes and counters", cli.CountOf(writes, "op"))
}

// logRecord is a record that is decoded only as far as the filters and the output need it.
type logRecord struct {
	record.Frame
	line []byte
	view target.View

	parsed  *record.Record
	ops     []record.Op
	changes []changes.Change
}

func readLogRecord(ctx context.Context, w target.View, seq uint64) (*logRecord, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	line, err := w.Record(seq)
	if err != nil {
		return nil, err
	}
	frame, err := record.ParseFrame(line)
	if err != nil {
		return nil, fmt.Errorf("record %d: %w: %w", seq, base.ErrDamaged, err)
	}
	return &logRecord{Frame: frame, line: line, view: w}, nil
}

func (r *logRecord) parse() (rec *record.Record, err error) {
	if r.parsed == nil {
		r.parsed, err = record.Parse(r.line)
	}
	return r.parsed, err
}

// transaction returns the body of a transaction, and nil for any other record.
func (r *logRecord) transaction() (*record.Tx, error) {
	if r.Kind != record.KindTx {
		return nil, nil
	}
	rec, err := r.parse()
	if err != nil {
		return nil, fmt.Errorf("record %d: %w: %w", r.Seq, base.ErrDamaged, err)
	}
	tx, _ := rec.Body.(*record.Tx)
	return tx, nil
}

// readOps returns the ops of a transaction, also those that are stored outside the record.
func (r *logRecord) readOps() ([]record.Op, error) {
	tx, err := r.transaction()
	switch {
	case tx == nil || r.ops != nil:
	case tx.Wide == nil:
		r.ops = tx.Ops
	default:
		r.ops, err = r.view.Ops(r.Seq)
	}
	return r.ops, err
}

func (r *logRecord) sqlChanges(tables *tableReader) ([]changes.Change, error) {
	ops, err := r.readOps()
	if err == nil && r.changes == nil {
		r.changes, err = tables.Outline(r.Seq, ops)
	}
	return r.changes, err
}
