package data

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"unicode/utf8"

	"github.com/rogpeppe/go-internal/diff"
	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/sql/changes"
)

// maxDiffText is the size in bytes of the largest value that diff --text compares.
const maxDiffText = 4 << 20

func diffCommand(a *cli.App) *cobra.Command {
	var from, to, table string
	var values, text, withSQL bool
	cmd := &cobra.Command{
		Use:   "diff [PREFIX | --table NAME] --from AT [--to AT] [--values] [--text] [--sql]",
		Short: "List the keys and SQL rows that changed between two points in time",
		Long: "List the keys that begin with PREFIX and differ between two points in time, one per line:\n\n" +
			"  +  the key was added\n" +
			"  -  the key was deleted\n" +
			"  ~  its value changed\n\n" +
			"--to defaults to now. --values also prints the ids of the old and new values. A key that was\n" +
			"rewritten with the same bytes does not count as changed, unless it is encrypted: each write has\n" +
			"another ciphertext, and only --text reads the values.\n\n" +
			"Without PREFIX, the changes made in SQL follow the keys, with their table and primary key. --table\n" +
			"lists only the changes to one table. With -o json, they are included only with --sql or --table.\n\n" +
			"--text adds a unified diff of each value, row or table definition. Invisible characters are shown as\n" +
			"escapes. Binary values and values over 4 MiB are named but not compared.",
		Example: "  graven diff rules/ --from 2026-01-01 --to 2026-07-01\n  graven diff --from 2h --text\n" +
			"  graven diff --table orders --from 2026-01-01 -o csv",
		Args:        cli.Args(cobra.MaximumNArgs(1)),
		Annotations: cli.CSVAnnotation(),
		RunE: func(cmd *cobra.Command, argv []string) error {
			prefix, err := cli.ParsePrefix(strings.Join(argv, ""))
			switch {
			case err != nil:
				return err
			case from == "":
				return cli.Usage("--from AT is missing: give the earlier point in time to compare")
			case cmd.Flags().Changed("table") && table == "":
				return cli.Usage("--table is empty: give it a value or leave it out")
			case withSQL && len(prefix) > 0:
				return cli.Usage("PREFIX selects keys only: leave it out to use --sql")
			case table != "" && len(argv) > 0:
				return cli.Usage("PREFIX selects keys and --table selects SQL rows: use only one of them")
			}
			columns := []string{"change", "key", "table", "primary_key", "old_seq", "old_value", "old_size", "new_seq", "new_value", "new_size"}
			if text {
				columns = append(columns, "diff")
			}
			p := &diffPrinter{out: a.Listing(columns...), values: values, text: text}
			// Programs read every JSON line of a plain diff as a key that they can get.
			p.omitSQL = a.JSON() && !withSQL && table == ""
			return p.out.End(target.WithLedgerAt(cmd.Context(), a, to, func(v target.Ledger, after target.View) error {
				before, err := target.ViewAt(after, from, a.Now)
				if errors.Is(err, base.ErrFuture) && to != "" {
					return cli.Usage("--from %s is later than --to", from)
				}
				if errors.Is(err, base.ErrNotFound) && !cli.AllDigits(from) {
					return cli.WithHint(err, "To compare with the empty vault at its beginning, use --from 0.")
				}
				if err == nil && table != "" {
					table, err = findTable(v.View(), table) // a table that was created after --to is no mistake
				}
				if err == nil && table == "" {
					err = p.keys(cmd.Context(), before, after, prefix)
				}
				if err == nil && len(prefix) == 0 {
					err = p.tables(cmd.Context(), before, after, table)
				}
				if err == nil && p.unproven > 0 {
					err = unprovenErasures(p.unproven)
				}
				return err
			}))
		},
	}
	cmd.Flags().StringVar(&from, "from", "", "the earlier point: a seq, a time, a date (its end in UTC) or an age (2h)")
	cmd.Flags().StringVar(&to, "to", "", "the later point (default: now)")
	cmd.Flags().StringVar(&table, "table", "", "compare only the SQL table with this name")
	cmd.Flags().BoolVar(&values, "values", false, "also show the ids of the old and new values")
	cmd.Flags().BoolVar(&text, "text", false, "also show how each value changed, as a unified diff")
	cmd.Flags().BoolVar(&withSQL, "sql", false, "include the changes made in SQL in JSON output too")
	return cmd
}

// diffPrinter prints the differences between two positions.
type diffPrinter struct {
	out          *cli.Listing
	values, text bool
	omitSQL      bool // say that there are changes made in SQL, instead of printing them
	unproven     int  // how many differences were skipped for an erasure without a proof
}

// difference is one changed key, row or definition.
type difference struct {
	key      string
	old, now *ledger.Entry
	sql      *changes.Change // nil for a key that is shown as it is stored
	item     map[string]any  // the JSON members that only this kind of difference has
	// With --text, one of these is set: the unified diff, or why there is none.
	unified, skipped string
	unproven         bool // it is skipped for an erasure without a proof
}

func (p *diffPrinter) keys(ctx context.Context, before, after target.View, prefix []byte) error {
	for c, err := range target.Diff(before, after, prefix) {
		if err = errors.Join(withoutRepeat(err), ctx.Err()); err != nil {
			return err
		}
		d := difference{key: p.out.App.Key(cmp.Or(c.After, c.Before).Key), old: c.Before, now: c.After, item: map[string]any{}}
		if p.text {
			if err := d.compareValues(after); err != nil {
				return fmt.Errorf("key %s: %w", d.key, err)
			}
		}
		if d.unproven {
			p.unproven++
		}
		if err := p.print(&d); err != nil {
			return err
		}
	}
	return nil
}

func (p *diffPrinter) tables(ctx context.Context, before, after target.View, table string) error {
	decoder := changes.NewDecoder(after.Tables())
	for c, err := range decoder.Diff(before.Seq(), after.Seq(), table) {
		err = withoutRepeat(err)
		if errors.Is(err, base.ErrDenied) && table == "" {
			// A grant with only the prove role can list keys, but cannot read the definitions of tables.
			p.out.App.Talk("warning: SQL tables were not compared: %s", cli.OneLine(err.Error()))
			return nil
		}
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		if p.omitSQL {
			p.out.App.Talk("note: SQL tables changed too; add --sql to include them in JSON")
			return nil
		}
		change := sqlItem(&c)
		d := difference{key: storedKey(&c), old: c.Before, now: c.After, item: map[string]any{"sql": change}}
		if c.Object != changes.Unknown {
			d.sql = &c
		}
		if p.text && d.sql == nil {
			d.skipped = "not a row or definition that can be decoded"
		} else if p.text {
			was, now, err := decoder.Detail(&c)
			if err != nil {
				return fmt.Errorf("%s: %w", c.Subject(), err)
			}
			addStates(change, was, now)
			d.compare(c.Subject(), joinLines(was.Lines), joinLines(now.Lines))
		}
		if err := p.print(&d); err != nil {
			return err
		}
	}
	return nil
}

// withoutRepeat returns one error if both sides of a comparison failed in the same way.
func withoutRepeat(err error) error {
	if joined, ok := err.(interface{ Unwrap() []error }); ok {
		if both := joined.Unwrap(); len(both) == 2 && both[0].Error() == both[1].Error() {
			return both[0]
		}
	}
	return err
}

// joinLines keeps each column on one line, so that a value cannot pose as another column.
func joinLines(lines []string) []byte {
	var text []byte
	for _, line := range lines {
		text = append(append(text, strings.ReplaceAll(line, "\n", `\n`)...), '\n')
	}
	return text
}

// compareValues reads both values of a key and compares them, unless one is too large or binary.
func (d *difference) compareValues(w target.View) error {
	var sizes []string
	for _, e := range []*ledger.Entry{d.old, d.now} {
		if e != nil {
			sizes = append(sizes, cli.CountOf(e.Size, "byte"))
		}
	}
	size := strings.Join(sizes, " before, ")
	if len(sizes) == 2 {
		size += " after"
	}
	if d.old != nil && d.old.Size > maxDiffText || d.now != nil && d.now.Size > maxDiffText {
		d.skipped = fmt.Sprintf("too large to compare (%s; the limit is %s); fetch each version with graven get KEY --at AT", size, cli.FormatBytes(maxDiffText))
		return nil
	}
	var texts [2]bytes.Buffer
	for i, e := range []*ledger.Entry{d.old, d.now} {
		if e == nil {
			continue
		}
		v, err := w.Value(*e)
		if err == nil {
			_, err = v.WriteTo(&texts[i])
		}
		if unreadable(err) {
			d.unproven = unproven(err)
			d.skipped = fmt.Sprintf("the version of record %d cannot be compared: %s", e.Seq, cli.OneLine(err.Error()))
			return nil
		}
		if err != nil {
			return err
		}
	}
	if d.old != nil && d.now != nil && bytes.Equal(texts[0].Bytes(), texts[1].Bytes()) {
		d.skipped = "the same bytes, encrypted differently"
		return nil
	}
	for i := range texts {
		if b := texts[i].Bytes(); !utf8.Valid(b) || bytes.IndexByte(b, 0) >= 0 {
			d.skipped = fmt.Sprintf("binary value (%s)", size)
			return nil
		}
	}
	d.compare(d.key, texts[0].Bytes(), texts[1].Bytes())
	return nil
}

// compare sets the unified diff of two texts. Its time is O(n log n) in their number of lines.
func (d *difference) compare(name string, old, now []byte) {
	name = cli.OneLine(name)
	oldName, newName := "a/"+name, "b/"+name
	if d.old == nil {
		oldName = "/dev/null"
	}
	if d.now == nil {
		newName = "/dev/null"
	}
	_, d.unified, _ = strings.Cut(string(diff.Diff(oldName, old, newName, now)), "\n") // drop the line "diff OLD NEW"
}

func (p *diffPrinter) print(d *difference) error {
	sign, word := "~", "changed"
	if d.old == nil {
		sign, word = "+", "added"
	} else if d.now == nil {
		sign, word = "-", "deleted"
	}
	name, cells := d.key, []any{word, d.key, nil, nil}
	if d.sql != nil {
		name, cells[2], cells[3] = "SQL "+cli.OneLine(d.sql.Subject()), d.sql.Name, d.sql.RowKey()
	}
	d.item["change"], d.item["key"] = word, d.key
	for i, e := range []*ledger.Entry{d.old, d.now} {
		if e == nil {
			cells = append(cells, nil, nil, nil)
			continue
		}
		cells = append(cells, e.Seq, e.Value, e.Size)
		d.item[[]string{"old", "new"}[i]] = map[string]any{"seq": e.Seq, "value": e.Value.String(), "size": e.Size}
	}
	if d.skipped != "" {
		cells, d.item["not_compared"] = append(cells, d.skipped), d.skipped
	} else if p.text {
		cells, d.item["diff"] = append(cells, d.unified), d.unified
	}
	return p.out.Print(d.item, func(o io.Writer) {
		fmt.Fprintf(o, "%s %s\n", sign, name)
		if p.values && d.old != nil {
			fmt.Fprintf(o, "    before  %s\n", d.old.Value)
		}
		if p.values && d.now != nil {
			fmt.Fprintf(o, "    after   %s\n", d.now.Value)
		}
		if d.skipped != "" {
			fmt.Fprintf(o, "    %s\n", d.skipped)
		}
		fmt.Fprint(o, cli.EscapeText(d.unified, "\t\n"))
	}, cells...)
}
