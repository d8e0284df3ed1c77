package data

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/sql/changes"
	"graven/internal/util/iox"
)

func showCommand(a *cli.App) *cobra.Command {
	var raw, all bool
	cmd := &cobra.Command{
		Use:   "show SEQ [--raw | --all]",
		Short: "Show one record and its operations",
		Long: "Show one record and its operations, including those that a large transaction stores outside the\n" +
			"record. Changes made in SQL are shown with their table, primary key and column values. The index\n" +
			"entries, counters and conditions that come with them are only counted; --all lists every operation\n" +
			"as it is stored instead.\n\n" +
			"--raw prints exactly the bytes of the record, without a newline. The SHA-256 of a zero byte followed\n" +
			"by these bytes is the record's leaf hash in the Merkle tree. Only on a terminal are invisible\n" +
			"characters written as JSON escapes, and a newline is added.",
		Example:     "  graven show 2\n  { printf '\\000'; graven show 2 --raw; } | sha256sum",
		Args:        cli.Args(cobra.ExactArgs(1)),
		Annotations: cli.CSVAnnotation(),
		RunE: func(cmd *cobra.Command, argv []string) error {
			seq, err := cli.ParseSeq(argv[0])
			if err != nil {
				return err
			}
			if raw && (all || a.CSV()) {
				return cli.Usage("--raw prints the record as it is stored, so it cannot be used with --all or -o csv")
			}
			out := a.Listing("seq", "time", "kind", "actor", "op", "action", "key", "table", "primary_key", "value", "size", "summary", "before", "after")
			return out.End(target.WithView(cmd.Context(), a, "", func(w target.View) error {
				if err := target.Reached(w, seq); err != nil {
					return err
				}
				r, err := readLogRecord(cmd.Context(), w, seq)
				if err != nil {
					return err
				}
				if !raw {
					return show(cmd.Context(), a, out, r, all)
				}
				if out.Terminal {
					r.line = append(slices.Clip(cli.EscapeJSON(r.line)), '\n')
				}
				_, err = a.Out.Write(r.line)
				return err
			}))
		},
	}
	cmd.Flags().BoolVar(&raw, "raw", false, "print only the exact bytes of the record")
	cmd.Flags().BoolVar(&all, "all", false, "list every operation as it is stored, and do not decode SQL")
	return cmd
}

// shownOp is an op, or a change in SQL with its content.
type shownOp struct {
	number        int
	op            *record.Op
	change        *changes.Change // nil: the op is shown as it is stored
	before, after changes.State
}

// recordShower prints one record.
type recordShower struct {
	*logRecord
	out    *cli.Listing
	tables tableReader
	// decoded says that changes stand in for the ops in the space of SQL.
	decoded bool
	why     shownReason
}

func show(ctx context.Context, a *cli.App, out *cli.Listing, r *logRecord, all bool) error {
	s := &recordShower{logRecord: r, out: out, tables: tableReader{a: a}}
	rec, err := r.parse()
	if err != nil {
		return fmt.Errorf("record %d: %w; print its bytes with --raw", r.Seq, err)
	}
	if out.Terminal && !a.JSON() && !a.CSV() {
		if err := a.Print(nil, func(o io.Writer) {
			fmt.Fprintf(o, "%s\n\n", cli.Sentence((&describer{a: a}).describe(r, rec).String()))
		}); err != nil {
			return err
		}
	}
	if !a.JSON() && !a.CSV() {
		if err := a.Print(nil, func(o io.Writer) { showFields(o, rec, r.line) }); err != nil {
			return err
		}
	}
	if _, err := r.readOps(); err != nil {
		return err
	}
	s.why = r.reason(a)
	if !all {
		_, err := r.sqlChanges(s.tables.use(r.view))
		if err := s.tables.tolerate(err); err != nil {
			return err
		}
		s.decoded = len(r.changes) > 0
	}
	switch {
	case a.JSON():
		return s.printJSON(ctx, rec)
	case a.CSV():
		return s.printCSV(ctx, rec)
	}
	return s.printText(ctx)
}

// each calls fn for the changes in SQL, and then for the ops that these do not stand for. It returns
// the number of ops that it left out.
func (s *recordShower) each(ctx context.Context, fn func(shownOp) error) (hidden int, err error) {
	shown := map[int]bool{}
	for found, err := range s.tables.withRows(s.changes, s.ops) {
		if err != nil {
			return 0, err
		}
		c := found.Change
		item := shownOp{number: c.Op, op: found.op}
		if c.Object != changes.Unknown {
			item.change = c
			if item.before, item.after, err = s.tables.Detail(c); s.tables.tolerate(err) != nil {
				return 0, err
			}
		}
		if err := cmp.Or(fn(item), ctx.Err()); err != nil {
			return 0, err
		}
		shown[c.Op] = true
	}
	for i := range s.ops {
		switch op := &s.ops[i]; {
		case shown[i]:
		case s.decoded && op.Kind != record.OpAppend && op.Space == record.SpaceSQL:
			hidden++
		default:
			if err := cmp.Or(fn(shownOp{number: i, op: op}), ctx.Err()); err != nil {
				return 0, err
			}
		}
	}
	return hidden, nil
}

func (o shownOp) summary() string {
	if o.change != nil {
		return o.change.String()
	}
	return opText(o.op)
}

func showField(o io.Writer, name string, value any) {
	fmt.Fprintf(o, "%-7s %s\n", name, cli.OneLine(fmt.Sprint(value)))
}

// showFields writes a record without its ops.
func showFields(o io.Writer, rec *record.Record, line []byte) {
	showField(o, "record", rec.Seq)
	showField(o, "kind", rec.Kind)
	showField(o, "time", cli.FormatTime(rec.Time))
	showField(o, "leaf", merkle.LeafHash(line))
	tx, ok := rec.Body.(*record.Tx)
	if !ok {
		fmt.Fprintf(o, "%s\n", cli.OneLine(string(line)))
		return
	}
	if tx.Actor != "" {
		showField(o, "actor", tx.Actor)
	}
	if tx.ID != "" {
		showField(o, "id", tx.ID)
	}
	if tx.Class != "" {
		showField(o, "class", tx.Class)
	}
	showField(o, "req", tx.Req)
	if tx.Sig != nil {
		showField(o, "signed", tx.Sig.Key)
	}
}

func (s *recordShower) printText(ctx context.Context) error {
	o := &iox.ErrWriter{W: s.out.App.Out}
	if words := s.why.claimWords(); words != "" {
		showField(o, "claims", "to act for "+words)
	}
	if words := s.why.words(); words != "" {
		showField(o, "reason", words)
	}
	hidden, err := s.each(ctx, func(item shownOp) error {
		text := item.summary()
		if factText(item.op) != "" {
			note, err := factValue(s.view, s.Seq, item.number, item.op)
			if err != nil {
				return err
			}
			text = strings.TrimSpace(text + "  " + note)
		} else if stampText(item.op) != "" {
			note, err := stampValue(s.view, s.Seq, item.number, item.op)
			if err != nil {
				return err
			}
			text += note
		} else if item.op.Kind == record.OpPut && item.change == nil {
			text += fmt.Sprintf("  %v", item.op.Value)
		}
		showField(o, fmt.Sprintf("op %d", item.number), text)
		for _, line := range markLines(item.before.Lines, item.after.Lines) {
			fmt.Fprintf(o, "        %s\n", cli.EscapeText(line, ""))
		}
		return o.Err
	})
	if err != nil {
		return err
	}
	if hidden > 0 {
		showField(o, "hidden", cli.CountOf(hidden, "op")+" on indexes, counters and conditions; list all ops with --all")
	}
	return o.Err
}

// markLines merges two lists of distinct lines. A line that is only in the first begins with "- ", one
// that is only in the second with "+ ", and any other with two spaces.
func markLines(before, after []string) []string {
	var lines []string
	for len(before) > 0 || len(after) > 0 {
		if len(before) > 0 && !slices.Contains(after, before[0]) {
			lines, before = append(lines, "- "+before[0]), before[1:]
			if len(after) == 0 || slices.Contains(before, after[0]) {
				continue
			}
		}
		mark := "+ "
		if i := slices.Index(before, after[0]); i >= 0 {
			mark, before = "  ", slices.Delete(slices.Clone(before), i, i+1)
		}
		lines, after = append(lines, mark+after[0]), after[1:]
	}
	return lines
}

// printCSV writes a row for each op, or one row for a record that is not a transaction.
func (s *recordShower) printCSV(ctx context.Context, rec *record.Record) error {
	tx, ok := rec.Body.(*record.Tx)
	if !ok {
		return s.out.Row(s.Seq, cli.FormatTime(s.Time), s.Kind, nil, nil, nil, nil, nil, nil, nil, nil, summary(rec))
	}
	_, err := s.each(ctx, func(item shownOp) error {
		var action, key, table, primary, value, size any = item.op.Kind, nil, nil, nil, nil, nil
		if len(item.op.Key) > 0 {
			key = keyOf(item.op)
		}
		if item.op.HasValue() {
			value, size = item.op.Value, item.op.Size
		}
		if c := item.change; c != nil {
			action, table, primary = c.Action, c.Name, c.RowKey()
		}
		text := item.summary()
		if item.op.IsReason() {
			text = "reason: " + s.why.words()
		} else if item.op.IsClaimedActor() {
			text = claimLabel + ": " + s.why.claimWords()
		}
		return s.out.Row(s.Seq, cli.FormatTime(s.Time), s.Kind, tx.Actor, item.number, action, key, table, primary, value, size,
			text, strings.Join(item.before.Lines, "\n"), strings.Join(item.after.Lines, "\n"))
	})
	return err
}

// printJSON writes the record as it is stored, the ops that are stored outside it, and its changes in SQL.
func (s *recordShower) printJSON(ctx context.Context, rec *record.Record) error {
	out := struct {
		Record json.RawMessage   `json:"record"`
		Leaf   string            `json:"leaf"`
		Ops    []json.RawMessage `json:"ops,omitempty"`
		SQL    []json.RawMessage `json:"sql,omitempty"`
		shownReason
	}{shownReason: s.why, Record: s.line, Leaf: merkle.LeafHash(s.line).String()}
	if tx, ok := rec.Body.(*record.Tx); ok && tx.Wide != nil {
		for i := range s.ops {
			op, err := s.ops[i].Append(nil)
			if err != nil {
				return err
			}
			out.Ops = append(out.Ops, op)
		}
	}
	_, err := s.each(ctx, func(item shownOp) error {
		if item.change == nil {
			return nil
		}
		change := sqlItem(item.change)
		change["op"] = item.number
		addStates(change, item.before, item.after)
		text, err := cli.MarshalJSON(change)
		out.SQL = append(out.SQL, text)
		return err
	})
	if err != nil {
		return err
	}
	return s.out.App.PrintStored(out, s.out.Terminal)
}
