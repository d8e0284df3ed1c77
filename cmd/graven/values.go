package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"graven"
	"graven/record"
)

// input opens FILE, or standard input for none or "-".
func (a *app) input(ctx context.Context, argv []string, i int) (io.ReadCloser, error) {
	if len(argv) <= i || argv[i] == "-" {
		if isTerminal(a.in) {
			a.talk("Type the value; end it with Ctrl-D.")
		}
		return untilDone(ctx, a.in), nil
	}
	return openInput(ctx, argv[i])
}

// openInput opens a file that may be anything but a directory. Opening or
// reading a pipe may take for ever, so nobody need wait for either.
func openInput(ctx context.Context, name string) (io.ReadCloser, error) {
	type opened struct {
		f   *os.File
		err error
	}
	result := make(chan opened, 1)
	go func() {
		f, err := os.Open(name)
		result <- opened{f, err}
	}()
	var in opened
	select {
	case in = <-result:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if in.err != nil {
		return nil, in.err
	}
	info, err := in.f.Stat()
	switch {
	case err != nil:
		return nil, errors.Join(err, in.f.Close())
	case info.IsDir():
		return nil, errors.Join(usage("%s is a directory; use graven import to store a directory", name), in.f.Close())
	case info.Mode().IsRegular():
		return in.f, nil
	}
	return untilDone(ctx, in.f), nil
}

// untilDone is r until ctx ends: a read of a terminal cannot be interrupted,
// but nobody need wait for it.
func untilDone(ctx context.Context, r io.Reader) io.ReadCloser {
	in, out := io.Pipe()
	stop := context.AfterFunc(ctx, func() { out.CloseWithError(ctx.Err()) })
	go func() {
		_, err := io.Copy(out, r)
		stop()
		out.CloseWithError(err) // nil is the end of the input
	}()
	return in
}

// receipt prints what a commit returned.
func (a *app) receipt(r *graven.Receipt) error {
	return a.print(receiptOf(r), func(w io.Writer) { fmt.Fprintf(w, "seq=%d size=%d root=%v\n", r.Seq, r.Size, r.Root) })
}

// receiptOf is a receipt's JSON.
func receiptOf(r *graven.Receipt) any {
	return struct {
		Seq        uint64 `json:"seq"`
		Size       uint64 `json:"size"`
		Root       string `json:"root"`
		Time       string `json:"time"`
		Replayed   bool   `json:"replayed,omitempty"`
		Commit     string `json:"commit"`
		Checkpoint string `json:"checkpoint"`
	}{r.Seq, r.Size, r.Root.String(), formatTime(r.Time), r.Replayed, string(r.Commit), string(r.Checkpoint)}
}

// commit commits a transaction and prints its receipt. An interrupt does not
// reach into a transaction that is under way.
func (a *app) commit(ctx context.Context, v ledger, tx transaction) error {
	r, err := v.Commit(context.WithoutCancel(ctx), tx)
	if err != nil {
		return err
	}
	return a.receipt(r)
}

// idFlag is the idempotency id of the verbs that write one transaction.
func idFlag(cmd *cobra.Command, id *string) {
	cmd.Flags().Var((*idValue)(id), "id", "idempotency id: repeating the command returns the first receipt; a different command with this id is a conflict")
}

// idValue is an idempotency id. An empty one is a variable that was not set, and
// would be no id at all: whoever gives one relies on it.
type idValue string

func (v *idValue) String() string { return string(*v) }
func (v *idValue) Type() string   { return "string" }

func (v *idValue) Set(s string) error {
	if s == "" {
		return errors.New("at least one byte")
	}
	*v = idValue(s)
	return nil
}

// stage reads a value from FILE or standard input and commits it.
func (a *app) stage(ctx context.Context, argv []string, i int, id string, add func(transaction, content)) error {
	in, err := a.input(ctx, argv, i)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w; give the value as a file or on standard input (echo TEXT | graven …)", err)
	}
	if err != nil {
		return err
	}
	defer in.Close()
	return a.withLedger(ctx, false, func(v ledger) error {
		c, err := v.Stage(ctx, in)
		if err != nil {
			return err
		}
		tx, err := v.Begin(id)
		if err != nil {
			c.Discard()
			return err
		}
		add(tx, c)
		if err := a.commit(ctx, v, tx); err != nil {
			c.Discard() // does nothing if a transaction took it
			return err
		}
		return nil
	})
}

// condFlags are the conditions on a verb's own key.
type condFlags struct {
	absent bool
	seq    string
}

func (c *condFlags) add(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&c.absent, "if-absent", false, "write only if the key has no value; otherwise exit with 6")
	cmd.Flags().StringVar(&c.seq, "if-seq", "", "write only if record N wrote the key's newest version (0 if it was never written); otherwise exit with 6")
}

// cond is the condition that the flags ask for, nil if none.
func (c *condFlags) cond() (*record.Cond, error) {
	switch {
	case c.absent && c.seq != "":
		return nil, usage("--if-absent and --if-seq cannot be used together")
	case c.absent:
		return &record.Cond{Kind: record.Absent}, nil
	case c.seq != "":
		n, err := parseSeq(c.seq)
		if err != nil {
			return nil, err
		}
		return &record.Cond{Kind: record.AtSeq, Seq: n}, nil
	}
	return nil, nil
}

func (a *app) putCommand() *cobra.Command {
	var media, id string
	var only condFlags
	cmd := &cobra.Command{
		Use:   "put KEY [FILE|-] [--if-absent | --if-seq N] [--id ID]",
		Short: "Store a file or standard input under a key",
		Long: "Set KEY to the contents of FILE, or of standard input. The value can have any length. It is durable\n" +
			"and signed once the receipt is printed:\n\n" +
			"  seq=N size=N root=BASE64\n\n" +
			"seq is the number of the record that was written, size is the number of records in the log, and root\n" +
			"is the Merkle root hash over those records.",
		Example: "  graven put notes/today notes.txt --type text/plain --actor alice\n  date | graven put now",
		Args:    args(cobra.RangeArgs(1, 2)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			key, err := parseKey(argv[0])
			if err != nil {
				return err
			}
			cond, err := only.cond()
			if err != nil {
				return err
			}
			return a.stage(cmd.Context(), argv, 1, id, func(tx transaction, c content) {
				tx.Put(key, c, graven.PutOptions{Type: media, If: cond})
			})
		},
	}
	only.add(cmd)
	cmd.Flags().StringVar(&media, "type", "", "media type of the value, up to 255 bytes")
	idFlag(cmd, &id)
	return cmd
}

func (a *app) appendCommand() *cobra.Command {
	var media, id string
	cmd := &cobra.Command{
		Use:   "append [FILE|-]",
		Short: "Store a value without a key",
		Long: "Store the contents of FILE, or of standard input, without a key. To read the value back, pass the\n" +
			"seq from the receipt to \"graven get --record\".",
		Example: "  echo \"door opened\" | graven append --type text/plain",
		Args:    args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			return a.stage(cmd.Context(), argv, 0, id, func(tx transaction, c content) { tx.Append(c, media) })
		},
	}
	cmd.Flags().StringVar(&media, "type", "", "media type of the value, up to 255 bytes")
	idFlag(cmd, &id)
	return cmd
}

func (a *app) deleteCommand() *cobra.Command {
	var ifExists bool
	var id string
	var only condFlags
	cmd := &cobra.Command{
		Use:   "delete KEY [--if-exists] [--if-seq N] [--id ID]",
		Short: "Delete a key; its history is kept",
		Long: "Delete a key. Its earlier values are not erased: \"graven history\" lists them, and \"graven get --at\"\n" +
			"reads them.",
		Example: "  graven delete notes/today",
		Args:    args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			key, err := parseKey(argv[0])
			if err != nil {
				return err
			}
			cond, err := only.cond()
			if err != nil {
				return err
			}
			return a.withLedger(cmd.Context(), false, func(v ledger) error {
				if ifExists && id == "" && cond == nil {
					if _, err := v.View().Get(key); errors.Is(err, graven.ErrNotFound) {
						a.talk("%s is absent: nothing to delete", formatKey(key))
						return nil
					}
				}
				tx, err := v.Begin(id)
				if err != nil {
					return err
				}
				tx.Delete(key, graven.DeleteOptions{AllowAbsent: ifExists, If: cond})
				return a.commit(cmd.Context(), v, tx)
			})
		},
	}
	cmd.Flags().BoolVar(&ifExists, "if-exists", false, "do nothing if the key is absent")
	cmd.Flags().StringVar(&only.seq, "if-seq", "", "delete only if record N wrote the key's newest version; otherwise exit with 6")
	idFlag(cmd, &id)
	return cmd
}

func atFlag(cmd *cobra.Command, at *string) {
	cmd.Flags().StringVar(at, "at", "", "use the state at this point: a seq, a time, a date (its end in UTC) or an age (2h)")
}

// listed is an entry as JSON.
type listed struct {
	Key  string `json:"key"`
	Seq  uint64 `json:"seq"`
	N    uint64 `json:"n"`
	Time string `json:"time,omitempty"` // empty: he who asks may not see the record
	ID   string `json:"value"`
	Size uint64 `json:"size"`
	Type string `json:"type,omitempty"`
}

// describe is an entry with the time of its record.
func describe(w view, e graven.Entry) (listed, error) {
	item := listed{Key: formatKey(e.Key), Seq: e.Seq, N: e.N, ID: e.Value.String(), Size: e.Size, Type: e.Type}
	line, err := w.Record(e.Seq)
	if errors.Is(err, graven.ErrDenied) {
		return item, nil
	}
	if err != nil {
		return listed{}, err
	}
	f, err := record.ParseFrame(line)
	if err != nil {
		return listed{}, fmt.Errorf("record %d: %w: %w", e.Seq, graven.ErrDamaged, err)
	}
	item.Time = formatTime(f.Time)
	return item, nil
}

// when is the item's time for people.
func (i *listed) when() string { return cmp.Or(i.Time, "-") }

// rangeFlags are the bounds of a list or a count.
func rangeFlags(cmd *cobra.Command, from, to *string) {
	cmd.Flags().StringVar(from, "from", "", "start at this key (inclusive)")
	cmd.Flags().StringVar(to, "to", "", "stop before this key")
}

// rangeQuery is the query for keys between bounds that begin with a prefix; each
// may be missing.
func rangeQuery(prefix, from, to string) (q graven.Query, err error) {
	var errs [3]error
	q.Prefix, errs[0] = parsePrefix(prefix)
	q.From, errs[1] = parsePrefix(from)
	q.To, errs[2] = parsePrefix(to)
	return q, errors.Join(errs[:]...)
}

func (a *app) listCommand() *cobra.Command {
	var at, from, to string
	var limit int
	var reverse, long bool
	cmd := &cobra.Command{
		Use:   "list [PREFIX] [--from KEY] [--to KEY] [--at AT] [--limit N] [--reverse] [--long]",
		Short: "List keys in byte order",
		Long: "List the keys that begin with PREFIX, in byte order, one per line. --from (inclusive) and --to\n" +
			"(exclusive) limit the range. With --long, the columns are the seq of the key's newest record, the\n" +
			"version number, the size, the record's time, and the key.",
		Example: "  graven list notes/ --long\n  graven list --at 2026-11-21 --reverse --limit 10",
		Args:    args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			q, err := rangeQuery("", from, to)
			if err != nil {
				return err
			}
			q.Limit, q.Reverse = limit, reverse
			if limit < 0 {
				return usage("limit %d: expected at least 0", limit)
			}
			if len(argv) > 0 {
				if q.Prefix, err = parsePrefix(argv[0]); err != nil {
					return err
				}
			}
			return a.withView(cmd.Context(), at, func(w view) error {
				for e, err := range w.List(q) {
					if err == nil {
						err = cmd.Context().Err()
					}
					if err != nil {
						return err
					}
					if !long && !a.json() {
						if _, err := fmt.Fprintln(a.out, formatKey(e.Key)); err != nil {
							return err
						}
						continue
					}
					item, err := describe(w, e)
					if err != nil {
						return err
					}
					if err := a.print(item, func(o io.Writer) {
						fmt.Fprintf(o, "%-8d %-4d %10d  %s  %s\n", item.Seq, item.N, item.Size, item.when(), item.Key)
					}); err != nil {
						return err
					}
				}
				return nil
			})
		},
	}
	atFlag(cmd, &at)
	rangeFlags(cmd, &from, &to)
	cmd.Flags().IntVar(&limit, "limit", 0, "list at most this many keys (0 for all)")
	cmd.Flags().BoolVar(&reverse, "reverse", false, "list in descending order")
	cmd.Flags().BoolVarP(&long, "long", "l", false, "also show seq, version, size and time")
	return cmd
}
