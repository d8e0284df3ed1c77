package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"graven"
	"graven/record"
)

func (a *app) historyCommand() *cobra.Command {
	var at string
	var limit int
	cmd := &cobra.Command{
		Use:   "history KEY [--at AT] [--limit N]",
		Short: "List the versions of a key, newest first",
		Long: "List the versions of a key, newest first, including deletions. The columns are the seq of the record\n" +
			"that wrote the version, the version number, the size, the record's time, and the value's id (its\n" +
			"SHA-256 hash) or the word \"deleted\".",
		Example: "  graven history notes/today\n  graven get notes/today --at 17   # the value that record 17 wrote",
		Args:    args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			key, err := parseKey(argv[0])
			if err != nil {
				return err
			}
			if limit < 0 {
				return usage("limit %d: expected at least 0", limit)
			}
			return a.withView(cmd.Context(), at, func(w view) error {
				n := 0
				for e, err := range w.History(key) {
					if err == nil {
						err = cmd.Context().Err()
					}
					if err == nil {
						err = a.version(w, e)
					}
					if err != nil {
						return err
					}
					if n++; n == limit {
						return nil
					}
				}
				return nil
			})
		},
	}
	atFlag(cmd, &at)
	cmd.Flags().IntVar(&limit, "limit", 0, "show at most this many versions (0 for all)")
	return cmd
}

// version prints one version of a key.
func (a *app) version(w view, e graven.Entry) error {
	item, err := describe(w, e)
	if err != nil {
		return err
	}
	if !e.Live {
		out := map[string]any{"key": item.Key, "seq": item.Seq, "n": item.N, "time": item.Time, "deleted": true}
		return a.print(out, func(o io.Writer) {
			fmt.Fprintf(o, "%-8d %-4d %10s  %s  deleted\n", item.Seq, item.N, "-", item.when())
		})
	}
	return a.print(item, func(o io.Writer) {
		fmt.Fprintf(o, "%-8d %-4d %10d  %s  %s\n", item.Seq, item.N, item.Size, item.when(), item.ID)
	})
}

func (a *app) diffCommand() *cobra.Command {
	var from, to string
	var values bool
	cmd := &cobra.Command{
		Use:   "diff [PREFIX] --from AT [--to AT] [--values]",
		Short: "List the keys that changed between two points in time",
		Long: "List the keys that begin with PREFIX and differ between two points in time, one per line:\n\n" +
			"  +  the key was added\n" +
			"  -  the key was deleted\n" +
			"  ~  its value changed\n\n" +
			"--to defaults to now. --values also prints the ids of the old and new values. A key that was\n" +
			"rewritten with the same bytes does not count as changed.",
		Example: "  graven diff rules/ --from 2026-01-01 --to 2026-07-01\n  graven diff --from 2h",
		Args:    args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			var q graven.Query
			if len(argv) > 0 {
				var err error
				if q.Prefix, err = parsePrefix(argv[0]); err != nil {
					return err
				}
			}
			if from == "" {
				return usage("--from AT is missing: give the earlier point in time to compare")
			}
			return a.withView(cmd.Context(), to, func(after view) error {
				before, err := viewAt(after, from, a.now)
				if errors.Is(err, graven.ErrFuture) && to != "" {
					return usage("--from %s is later than --to", from)
				}
				if err != nil {
					return err
				}
				return a.diff(cmd.Context(), before, after, q, values)
			})
		},
	}
	cmd.Flags().StringVar(&from, "from", "", "the earlier point: a seq, a time, a date (its end in UTC) or an age (2h)")
	cmd.Flags().StringVar(&to, "to", "", "the later point (default: now)")
	cmd.Flags().BoolVar(&values, "values", false, "also show the ids of the old and new values")
	return cmd
}

func (a *app) diff(ctx context.Context, before, after view, q graven.Query, values bool) error {
	for c, err := range graven.Diff(before.List(q), after.List(q)) {
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		if err := a.change(c.Before, c.After, values); err != nil {
			return err
		}
	}
	return nil
}

// change prints one line of a diff.
func (a *app) change(old, now *graven.Entry, values bool) error {
	sign, word := "~", "changed"
	if old == nil {
		sign, word = "+", "added"
	} else if now == nil {
		sign, word = "-", "deleted"
	}
	item := map[string]any{"change": word}
	var key string
	if old != nil {
		key = formatKey(old.Key)
		item["old"] = map[string]any{"seq": old.Seq, "value": old.Value.String(), "size": old.Size}
	}
	if now != nil {
		key = formatKey(now.Key)
		item["new"] = map[string]any{"seq": now.Seq, "value": now.Value.String(), "size": now.Size}
	}
	item["key"] = key
	return a.print(item, func(o io.Writer) {
		fmt.Fprintf(o, "%s %s\n", sign, key)
		if values && old != nil {
			fmt.Fprintf(o, "    before  %s\n", old.Value)
		}
		if values && now != nil {
			fmt.Fprintf(o, "    after   %s\n", now.Value)
		}
	})
}

func (a *app) findCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "find sha256:HEX|FILE",
		Short: "Find every record and key that stored a given value",
		Long: "Find every put and append of a value. Give the value's id, or a FILE with the same bytes (- for\n" +
			"standard input). The columns are the record's seq, its time, and the key or the word \"append\". A\n" +
			"line begins with * if the key still has this value.",
		Example: "  graven find build/output.tar\n  graven find sha256:2c26b46b68ffc68ff99b453c1d30413413422d706483bfa0f98a5e886266e7ae",
		Args:    args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			id, err := a.valueID(cmd.Context(), argv[0])
			if err != nil {
				return err
			}
			return a.withView(cmd.Context(), "", func(w view) error { return a.find(cmd.Context(), w, id) })
		},
	}
}

// valueID is the id that an argument of find names.
func (a *app) valueID(ctx context.Context, s string) (id record.ID, err error) {
	if strings.HasPrefix(s, "sha256:") {
		if id, err = record.ParseID(s); err != nil {
			return id, usage("%w", err)
		}
		return id, nil
	}
	if info, err := os.Stat(s); err == nil && info.IsDir() {
		return id, usage("%s is a directory; expected a file, or the id of a value: sha256:HEX", s)
	}
	in, err := a.input(ctx, []string{s}, 0)
	if _, bare := record.ParseID("sha256:" + s); bare == nil && errors.Is(err, fs.ErrNotExist) {
		return id, usage("there is no file %s; the id of a value is written sha256:%s", s, s)
	}
	if err != nil {
		return id, err
	}
	h := sha256.New()
	_, err = io.Copy(&ctxWriter{ctx, h}, in)
	return record.ID(h.Sum(nil)), errors.Join(err, in.Close())
}

// find looks through all transactions. The error may be that nothing was found.
func (a *app) find(ctx context.Context, w view, id record.ID) error {
	found := 0
	for h, err := range graven.Find(ctx, w, id) {
		if err != nil {
			return err
		}
		found++
		if err := a.hit(w, &h); err != nil {
			return err
		}
	}
	if found == 0 {
		return fmt.Errorf("value %s: %w in any of %d records", id, graven.ErrNotFound, w.Size())
	}
	return nil
}

// hit prints where a value was found.
func (a *app) hit(w view, h *graven.Hit) error {
	op := &h.Op
	item := map[string]any{"seq": h.Seq, "time": formatTime(h.Time), "size": op.Size}
	what, mark := "append", " "
	if op.Kind == record.OpPut {
		what = keyOf(op)
		now, err := w.Get(op.Key)
		current := err == nil && now.Value == op.Value && op.Space == record.SpaceUser
		item["key"], item["n"], item["current"] = what, op.N, current
		if current {
			mark = "*"
		}
	}
	return a.print(item, func(o io.Writer) { fmt.Fprintf(o, "%s %-8d %s  %s\n", mark, h.Seq, formatTime(h.Time), what) })
}
