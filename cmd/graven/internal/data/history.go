package data

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/record"
	"graven/record/encryption"
)

func historyCommand(a *cli.App) *cobra.Command {
	var at string
	var limit int
	cmd := &cobra.Command{
		Use:   "history KEY [--at AT] [--limit N]",
		Short: "List the versions of a key, newest first",
		Long: "List the versions of a key, newest first, including deletions. The columns are the seq of the record\n" +
			"that wrote the version, the version number, the size, the record's time, the value's id (its\n" +
			"SHA-256 hash) or the word \"deleted\", and the actor, if the record names one. For an encrypted value,\n" +
			"the size and the id are those of its ciphertext.\n\n" +
			"If the write has a reason, the line ends with \"reason:\" and the quoted text.",
		Example:     "  graven history notes/today\n  graven get notes/today --at 17   # the value that record 17 wrote",
		Annotations: cli.CSVAnnotation(),
		Args:        cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			key, err := cli.ParseKey(argv[0])
			if err != nil {
				return err
			}
			if limit < 0 {
				return cli.Usage("limit %d: expected at least 0", limit)
			}
			l := a.Listing("key", "seq", "n", "time", "actor", "deleted", "value", "size", "type")
			return l.End(target.WithKeyValuesAt(cmd.Context(), a, at, func(_ target.Ledger, w target.View) error {
				n, authors := 0, &authors{a: a, view: w}
				for e, err := range w.History(key) {
					if err == nil {
						err = cmd.Context().Err()
					}
					if err == nil {
						err = printVersion(l, w, e, authors)
					}
					if err != nil {
						return err
					}
					if n++; n == limit {
						return nil
					}
				}
				return nil
			}))
		},
	}
	cli.AtFlag(cmd, &at)
	cmd.Flags().IntVar(&limit, "limit", 0, "show at most this many versions (0 for all)")
	return cmd
}

// printVersion prints one version of a key. The actor and the reason are last, so that the other columns keep their places.
func printVersion(l *cli.Listing, w target.View, e graven.Entry, authors *authors) error {
	item, r, err := describeWithRecord(w, e)
	var tx *record.Tx
	if r != nil {
		tx, err = r.transaction()
	}
	if err != nil {
		return err
	}
	var actor *string // nil: the reader may not see the record
	who, name := "", ""
	if tx != nil {
		actor, name = &tx.Actor, tx.Actor
	}
	if r != nil {
		r.Seq = e.Seq // in a lane, the view knows an unmerged record by its provisional number
	}
	why := r.reason(l.App)
	if name != "" || why.words() != "" {
		who = "  " + cli.OneLine(cli.FormatActor(name))
	}
	if words := why.words(); words != "" {
		if who += "  reason: " + words; l.App.CSV() { // scripts rely on its columns
			l.App.Talk("note: record %d has the reason %s", e.Seq, words)
		}
	}
	origin := authors.of(e, tx)
	if !e.Live {
		out := map[string]any{"key": item.Key, "seq": item.Seq, "n": item.N, "time": item.Time, "deleted": true}
		if actor != nil {
			out["actor"] = actor
		}
		if origin != nil {
			out["origin"] = origin
		}
		if why.Text != "" {
			out["reason"] = why.Text
		}
		if why.Missing != "" {
			out["reason_missing"] = why.Missing
		}
		if item.Provisional {
			out["provisional"] = true
		}
		return l.Print(out, func(o io.Writer) {
			fmt.Fprintf(o, "%-8d %-4d %10s  %s  deleted%s\n", item.Seq, item.N, "-", item.when(), who)
		}, item.Key, item.Seq, item.N, item.Time, name, true)
	}
	out := struct {
		listed
		Actor  *string     `json:"actor,omitempty"`
		Origin *laneAuthor `json:"origin,omitempty"`
		shownReason
	}{item, actor, origin, why}
	return l.Print(out, func(o io.Writer) {
		fmt.Fprintf(o, "%-8d %-4d %10d  %s  %s%s\n", item.Seq, item.N, item.Size, item.when(), item.ID, who)
	}, item.Key, item.Seq, item.N, item.Time, name, false, item.ID, item.Size, item.Type)
}

func findCommand(a *cli.App) *cobra.Command {
	var scan bool
	cmd := &cobra.Command{
		Use:   "find sha256:HEX|FILE [--scan]",
		Short: "Find every record and key that stored a given value",
		Long: "Find every put and append of a value. Give the value's id, or a FILE with the same bytes (- for\n" +
			"standard input). The columns are the record's seq, its time, and the key or the word \"append\". A\n" +
			"line begins with * if the key still has this value.\n\n" +
			"To find FILE among encrypted values, those of its size are decrypted and compared. An id finds an\n" +
			"encrypted value only if it is the id of the ciphertext, as \"graven history\" prints it.\n\n" +
			"An index says which records to read, and each of them is verified. With --server, it is the server's\n" +
			"claim that there are no others. --scan reads and verifies the whole log instead.",
		Example:     "  graven find build/output.tar\n  graven find sha256:2c26b46b68ffc68ff99b453c1d30413413422d706483bfa0f98a5e886266e7ae",
		Annotations: cli.CSVAnnotation(),
		Args:        cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			id, size, err := valueID(cmd.Context(), a, argv[0], scan)
			if err != nil {
				return err
			}
			l := a.Listing("seq", "time", "key", "n", "size", "current")
			return l.End(target.WithView(cmd.Context(), a, "", func(w target.View) error {
				return findValue(cmd.Context(), l, w, target.FinderOf(w, scan), id, size)
			}))
		},
	}
	cmd.Flags().BoolVar(&scan, "scan", false, "read and verify the whole log, instead of relying on the index or the server")
	return cmd
}

// valueID is the id that an argument of find names. size is that of a file, and -1 for an id.
func valueID(ctx context.Context, a *cli.App, s string, scan bool) (id record.ID, size int64, err error) {
	if strings.HasPrefix(s, "sha256:") {
		if id, err = record.ParseID(s); err != nil {
			return id, 0, cli.Usage("%w", err)
		}
		return id, -1, nil
	}
	small := int64(smallInput)
	if info, err := os.Stat(s); err == nil && info.IsDir() {
		return id, 0, cli.Usage("%s is a directory; expected a file, or the id of a value: sha256:HEX", s)
	} else if err == nil && info.Mode().IsRegular() {
		small = max(small, info.Size()+1) // it ends, so the vault need not be asked
	}
	in, err := a.Input(ctx, []string{s}, 0)
	if _, bare := record.ParseID("sha256:" + s); bare == nil && errors.Is(err, fs.ErrNotExist) {
		return id, 0, cli.Usage("there is no file %s; the id of a value is written sha256:%s", s, s)
	}
	if err != nil {
		return id, 0, err
	}
	id, err = hashInput(ctx, a, s, io.TeeReader(in, byteCounter(func(n int) { size += int64(n) })), small, scan)
	return id, size, errors.Join(err, in.Close())
}

// smallInput is how many bytes find reads before it asks how long a stored value can be.
const smallInput = 64 << 20

// hashInput returns the id of a value. Input beyond the first small bytes is read only up to the size
// of the vault's largest value, because longer input cannot be found and may be endless.
func hashInput(ctx context.Context, a *cli.App, name string, in io.Reader, small int64, scan bool) (id record.ID, err error) {
	h := sha256.New()
	to := &cli.CtxWriter{Ctx: ctx, W: h}
	n, err := io.Copy(to, io.LimitReader(in, small))
	if err != nil || n < small {
		return record.ID(h.Sum(nil)), err
	}
	var largest int64
	err = target.WithView(ctx, a, "", func(w target.View) error {
		size, err := target.FinderOf(w, scan).LargestValue(ctx)
		largest = int64(min(size, math.MaxInt64-1))
		return err
	})
	if err != nil {
		return id, err
	}
	more, err := io.Copy(to, io.LimitReader(in, largest+1-n))
	if err == nil && n+more > largest {
		err = fmt.Errorf("%s: %w: it is longer than the limit of %d bytes, the size of the vault's largest value", name, graven.ErrNotFound, largest)
	}
	return record.ID(h.Sum(nil)), err
}

// findValue prints the ops that stored a value. size is that of its plaintext, or -1. The error may be that nothing was
// found.
func findValue(ctx context.Context, l *cli.Listing, w target.View, finder target.Finder, id record.ID, size int64) error {
	found, uncompared := 0, 0
	var encryptedSize uint64
	if size >= 0 {
		encryptedSize = uint64(size) + encryption.Overhead
	}
	for h, err := range finder.FindCandidates(ctx, id, encryptedSize) {
		if err != nil {
			return err
		}
		if h.Op.Value != id {
			plain, err := plainID(w.ValueOf(h.Seq, h.Number, &h.Op))
			if unreadable(err) || errors.Is(err, graven.ErrDenied) {
				uncompared++
			} else if err != nil {
				return err
			}
			if err != nil || plain != id {
				continue
			}
		} else if h.Op.Enc != "" && size < 0 {
			uncompared-- // it was found by the id of its ciphertext
		}
		found++
		if err := printHit(l, w, &h); err != nil {
			return err
		}
	}
	if size < 0 {
		encrypted, err := finder.EncryptedValues(ctx)
		if err != nil {
			return err
		}
		uncompared += int(encrypted)
	}
	if uncompared > 0 && size < 0 {
		l.App.Talk("note: %s not compared as plaintext; to include them, give the file instead of its id", cli.CountOf(uncompared, "encrypted value"))
	} else if uncompared > 0 {
		l.App.Talk("note: %s of that size could not be compared: erased, or not readable here", cli.CountOf(uncompared, "encrypted value"))
	}
	if found == 0 {
		return fmt.Errorf("value %s: %w in any of %d records", id, graven.ErrNotFound, w.Size())
	}
	return nil
}

// printHit prints where a value was found.
func printHit(l *cli.Listing, w target.View, h *graven.Hit) error {
	op := &h.Op
	item := map[string]any{"seq": h.Seq, "time": cli.FormatTime(h.Time), "size": op.Size}
	what, mark := "append", " "
	if op.Kind == record.OpPut {
		what = keyOf(op)
		now, err := w.Get(op.Key)
		if err != nil && !errors.Is(err, graven.ErrNotFound) {
			return err
		}
		current := err == nil && now.Value == op.Value && op.Space == record.SpaceUser
		item["key"], item["n"], item["current"] = what, op.N, current
		if current {
			mark = "*"
		}
	}
	return l.Print(item, func(o io.Writer) { fmt.Fprintf(o, "%s %-8d %s  %s\n", mark, h.Seq, cli.FormatTime(h.Time), what) },
		h.Seq, item["time"], item["key"], item["n"], op.Size, item["current"])
}
