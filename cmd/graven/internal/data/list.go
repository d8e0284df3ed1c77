package data

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/lanes"
	"graven/internal/util/namematch"
)

// listed is an entry as JSON.
type listed struct {
	Key  string `json:"key"`
	Seq  uint64 `json:"seq"`
	N    uint64 `json:"n"`
	Time string `json:"time,omitempty"` // empty: he who asks may not see the record
	ID   string `json:"value"`
	Size uint64 `json:"size"`
	Type string `json:"type,omitempty"`
	// PlainSize is set by get for an encrypted value, whose ID and Size are those of its ciphertext.
	PlainSize *uint64 `json:"plain_size,omitempty"`
	// Provisional is set for a lane's write that home has not merged yet.
	Provisional bool `json:"provisional,omitempty"`
	// Where is set by listings unless the value is readable from the vault's disk.
	Where *retention.Whereabouts `json:"whereabouts,omitempty"`

	at time.Time // Time, for a table
}

// describe is an entry with the time of its record.
func describe(w target.View, e ledger.Entry) (listed, error) {
	item, _, err := describeWithRecord(w, e)
	return item, err
}

// recordTimes has the times of records, because the keys of a list often share them. The zero time stands for a record
// that the reader may not see.
type recordTimes map[uint64]time.Time

// describe returns an entry with the time of its record, which it reads only if it does not have that time yet.
func (times recordTimes) describe(w target.View, e ledger.Entry) (listed, error) {
	const most = 1 << 16
	if at, known := times[e.Seq]; known {
		return listedAt(e, at), nil
	}
	item, err := describe(w, e)
	if len(times) == most {
		clear(times)
	}
	if err == nil {
		times[e.Seq] = item.at
	}
	return item, err
}

// listedAt is an entry with the time of its record, which is zero if it is unknown.
func listedAt(e ledger.Entry, at time.Time) listed {
	item := listed{Key: cli.FormatKey(e.Key), Seq: e.Seq, N: e.N, ID: e.Value.String(), Size: e.Size, Type: e.Type, at: at}
	item.Provisional = e.Seq >= lanes.Provisional
	if !at.IsZero() {
		item.Time = cli.FormatTime(at)
	}
	return item
}

// describeWithRecord also returns the entry's record, or nil if the reader may not see it.
func describeWithRecord(w target.View, e ledger.Entry) (listed, *logRecord, error) {
	line, err := w.Record(e.Seq)
	if errors.Is(err, base.ErrDenied) {
		return listedAt(e, time.Time{}), nil, nil
	}
	if err != nil {
		return listed{}, nil, err
	}
	f, err := record.ParseFrame(line)
	if err != nil {
		return listed{}, nil, fmt.Errorf("record %d: %w: %w", e.Seq, base.ErrDamaged, err)
	}
	return listedAt(e, f.Time), &logRecord{Frame: f, line: line, view: w}, nil
}

// when is the item's time for people.
func (i *listed) when() string { return cmp.Or(i.Time, "-") }

func listCommand(a *cli.App) *cobra.Command {
	var at, from, to, match, cursor string
	var limit int
	var reverse, long, follow bool
	cmd := &cobra.Command{
		Use:   "list [PREFIX] [--match PATTERN] [--from KEY] [--to KEY] [--at AT] [--limit N] [--reverse] [--long] [--follow [--cursor FILE]]",
		Short: "List keys, or search them by name",
		Long: "List the keys that begin with PREFIX, in byte order, one per line. --from (inclusive) and --to\n" +
			"(exclusive) limit the range. With --long, the columns are the seq of the key's newest record, the\n" +
			"version number, the size, the record's time, and the key. The size of an encrypted value is that of\n" +
			"its ciphertext, which is 72 bytes longer.\n\n" +
			"--match searches by name. It keeps the keys that contain PATTERN, ignoring case and accents. If PATTERN\n" +
			"has * (any text) or ? (one character), it must match the whole key, or the part after a slash. Every\n" +
			"key under PREFIX is read for that.\n\n" +
			"--follow prints the changes under PREFIX from the start of the log, and then as they happen: the record,\n" +
			"put or delete, and the key. It verifies that none is left out, and waits while the server restarts. A\n" +
			"grant for a prefix needs the roles read and prove, and gets only each changed key's newest version.\n" +
			"--cursor resumes at the position in FILE, and saves it after each line. After a kill between those two\n" +
			"steps, the next run prints that one line again.\n\n" +
			"What the vault records about lanes is listed only if PREFIX begins with " + lanes.Prefix + ".",
		Example:     "  graven list\n  graven list notes/ --long\n  graven list --match invoice\n  graven list --match '*.pdf'\n  graven list --at 2026-11-21 --reverse --limit 10\n  graven list builds/ --follow --cursor builds.cursor",
		Args:        cli.Args(cobra.MaximumNArgs(1)),
		Annotations: cli.CSVAnnotation(),
		RunE: func(cmd *cobra.Command, argv []string) error {
			if err := checkFollow(cmd, follow); err != nil {
				return err
			}
			q, err := cli.RangeQuery("", from, to)
			if err != nil {
				return err
			}
			q.Limit, q.Reverse = limit, reverse
			if limit < 0 {
				return cli.Usage("limit %d: expected at least 0", limit)
			}
			if len(argv) > 0 {
				if q.Prefix, err = cli.ParsePrefix(argv[0]); err != nil {
					return err
				}
			}
			search := namematch.Search{Folding: namematch.Folding{Accents: true, Punctuation: true}}
			if match != "" && (!utf8.ValidString(match) || search.Add(match) != nil) {
				return cli.Usage("--match %q: expected a short text in UTF-8", cli.Shortened(match))
			}
			if match != "" {
				q.Limit = 0 // it counts the matches
			} else if bytes.ContainsAny(q.Prefix, "*?") {
				a.Talk("Search by name with: %s", notice.Run("graven list --match %s", cli.Quote(a.Line(argv[0]))))
			}
			if follow {
				return followList(cmd.Context(), a, q.Prefix, cursor, limit, search.Matches)
			}
			l := a.Listing("key", "seq", "n", "time", "value", "size", "type")
			if long {
				l.Titled("RECORD", "VERSION", "TIME (UTC)", "SIZE", "KEY", "STATE", "SPELLING")
			} else {
				l.Titled("KEY", "STATE", "SPELLING")
			}
			notes, times := &goneNotes{a: a, table: l.Table}, recordTimes{}
			defer notes.end()
			return l.End(target.WithKeyValuesAt(cmd.Context(), a, at, func(_ target.Ledger, w target.View) error {
				found := 0
				for e, err := range lanes.ListData(w.List, q) {
					if err == nil {
						err = cmd.Context().Err()
					}
					if err != nil {
						return err
					}
					if !search.Matches(e.Key) {
						continue
					}
					if err := printKey(l, w, e, long, notes, times); err != nil {
						return err
					}
					if found++; found == limit && match != "" {
						break
					}
				}
				if found == 0 && match != "" {
					a.Talk("No key matches %s.", cli.Quote(a.Line(match)))
				}
				return nil
			}))
		},
	}
	cli.AtFlag(cmd, &at)
	cli.RangeFlags(cmd, &from, &to)
	cmd.Flags().StringVar(&match, "match", "", "list only the keys that contain this text, or match it as a `PATTERN` with * and ?")
	cmd.Flags().IntVar(&limit, "limit", 0, "list at most this many keys (0 for all)")
	cmd.Flags().BoolVar(&reverse, "reverse", false, "list in descending order")
	cmd.Flags().BoolVarP(&long, "long", "l", false, "also show seq, version, size and time")
	cmd.Flags().BoolVar(&follow, "follow", false, "print changes, and wait for new ones")
	cmd.Flags().StringVar(&cursor, "cursor", "", "with --follow: keep the position in this `FILE`")
	return cmd
}

// printKey prints one entry of a list. It reads the entry's record only if the output has its time.
func printKey(l *cli.Listing, w target.View, e ledger.Entry, long bool, notes *goneNotes, times recordTimes) error {
	name := l.App.Key(e.Key)
	where := notes.add(name, e.Seq, whereabouts(w.LocateEntry(e)))
	notes.addHidden(w, e, where)
	if !long && l.Table != nil {
		return l.Table.Add(name, notes.state(where), cli.Spelling(name))
	}
	if !long && !l.App.JSON() && !l.App.CSV() {
		_, err := fmt.Fprintln(l.App.Out, name)
		return err
	}
	item, err := times.describe(w, e)
	if err != nil {
		return err
	}
	if l.Table != nil {
		_, state := notes.hashAndState(w, e, where)
		return l.Table.Add(e.Seq, e.N, item.at, cli.ByteCount(e.Size), name, state, cli.Spelling(name))
	}
	item.Where = where
	return l.Print(item, func(o io.Writer) {
		fmt.Fprintf(o, "%-8d %-4d %10d  %s  %s\n", item.Seq, item.N, item.Size, item.when(), item.Key)
	}, item.Key, item.Seq, item.N, item.Time, item.ID, item.Size, item.Type)
}
