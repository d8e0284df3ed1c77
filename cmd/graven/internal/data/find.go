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

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/util/iox"
)

func findCommand(a *cli.App) *cobra.Command {
	var scan, all bool
	cmd := &cobra.Command{
		Use:   "find sha256:HEX|FILE [--scan] [--all-vaults]",
		Short: "Find where a file is stored, by its contents",
		Long: "This searches contents. To search the names of keys, use \"graven list --match\".\n\n" +
			"Find every put and append of a value. Give the value's id, or a FILE with the same bytes (- for\n" +
			"standard input). The columns are the record's seq, its time, and the key or the word \"append\". A\n" +
			"line begins with * if the key still has this value.\n\n" +
			"To find FILE among encrypted values, those of its size are decrypted and compared. An id finds an\n" +
			"encrypted value only if it is the id of the ciphertext, as \"graven history\" prints it.\n\n" +
			"An index says which records to read, and each of them is verified. With --server, it is the server's\n" +
			"claim that there are no others. --scan reads and verifies the whole log instead.\n\n" +
			"--all-vaults searches every vault that you may read, and prints the vault before the seq. If a vault\n" +
			"cannot be searched, the command still prints the matches of the others, and then fails.",
		Example:     "  graven find build/output.tar\n  graven find sha256:2c26b46b68ffc68ff99b453c1d30413413422d706483bfa0f98a5e886266e7ae",
		Annotations: cli.CSVAnnotation(),
		Args:        cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			find := findInOne
			if all {
				find = findInAll
			}
			err := find(cmd.Context(), a, argv[0], scan)
			if isName := argv[0] != "-" && !strings.HasPrefix(argv[0], "sha256:"); isName && meansName(err, argv[0]) {
				return cli.WithHint(err, "This command searches for the contents of a local file. Search by name with: ", notice.Run("graven list --match %s", cli.Quote(a.Line(argv[0]))))
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&scan, "scan", false, "read and verify the whole log, instead of relying on the index or the server")
	cmd.Flags().BoolVar(&all, "all-vaults", false, "search every vault that you may read")
	return cmd
}

// meansName reports whether a search failed in a way that suggests that the argument was meant as the name of a key.
func meansName(err error, arg string) bool {
	missing, ok := errors.AsType[*fs.PathError](err)
	return ok && missing.Path == arg && errors.Is(err, fs.ErrNotExist) || errors.Is(err, base.ErrNotFound)
}

// findInOne searches the chosen vault.
func findInOne(ctx context.Context, a *cli.App, arg string, scan bool) error {
	id, size, err := valueID(ctx, a, arg, func() (uint64, error) { return largestValue(ctx, a, a.Conf.Vault, scan) })
	if err != nil {
		return err
	}
	l := a.Listing("seq", "time", "key", "n", "size", "current").
		Titled("RECORD", "TIME (UTC)", "KEY", "STATE")
	return l.End(target.WithView(ctx, a, "", func(w target.View) error {
		found, err := search{out: l, view: w}.run(ctx, target.FinderOf(w, scan), id, size)
		if err == nil && found == 0 {
			err = fmt.Errorf("value %s: %w in any of %d records", id, base.ErrNotFound, w.Size())
		}
		return err
	}))
}

// largestValue returns the size of a vault's largest value.
func largestValue(ctx context.Context, a *cli.App, vault string, scan bool) (size uint64, err error) {
	err = target.WithView(ctx, a.InAnyVault(vault), "", func(w target.View) error {
		size, err = target.FinderOf(w, scan).LargestValue(ctx)
		return err
	})
	return size, err
}

// valueID is the id that an argument of find names. size is that of a file, and -1 for an id.
func valueID(ctx context.Context, a *cli.App, s string, largest func() (uint64, error)) (id record.ID, size int64, err error) {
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
	id, err = hashInput(ctx, s, io.TeeReader(in, iox.Count(func(n int) { size += int64(n) })), small, largest)
	return id, size, errors.Join(err, in.Close())
}

// smallInput is how many bytes find reads before it asks how long a stored value can be.
const smallInput = 64 << 20

// hashInput returns the id of a value. Input beyond the first small bytes is read only up to the size
// of the vault's largest value, because longer input cannot be found and may be endless.
func hashInput(ctx context.Context, name string, in io.Reader, small int64, limit func() (uint64, error)) (id record.ID, err error) {
	h := sha256.New()
	to := iox.ContextWriter(ctx, h)
	n, err := io.Copy(to, io.LimitReader(in, small))
	if err != nil || n < small {
		return record.ID(h.Sum(nil)), err
	}
	size, err := limit()
	if err != nil {
		return id, err
	}
	largest := int64(min(size, math.MaxInt64-1))
	more, err := io.Copy(to, io.LimitReader(in, largest+1-n))
	if err == nil && n+more > largest {
		err = fmt.Errorf("%s: %w: it is longer than the limit of %d bytes, the size of the vault's largest value", name, base.ErrNotFound, largest)
	}
	return record.ID(h.Sum(nil)), err
}

// search is a search of one vault.
type search struct {
	out   *cli.Listing
	view  target.View
	vault string // printed with each hit; empty: it is the only vault that is searched
}

// run prints the ops that stored a value, and counts them. size is that of its plaintext, or -1.
func (s search) run(ctx context.Context, finder target.Finder, id record.ID, size int64) (found int, err error) {
	uncompared, notes := 0, &goneNotes{a: s.out.App, table: s.out.Table}
	defer notes.end()
	var encryptedSize uint64
	if size >= 0 {
		encryptedSize = uint64(size) + encryption.Overhead
	}
	for h, err := range finder.Find(ctx, id, encryptedSize) {
		if err != nil {
			return found, err
		}
		if h.Op.Value != id {
			plain, err := plainID(s.view.ValueOf(h.Seq, h.Number, &h.Op))
			if unreadable(err) || errors.Is(err, base.ErrDenied) {
				uncompared++
			} else if err != nil {
				return found, err
			}
			if err != nil || plain != id {
				continue
			}
		} else if h.Op.Enc != "" && size < 0 {
			uncompared-- // it was found by the id of its ciphertext
		}
		found++
		if err := s.printHit(&h, notes); err != nil {
			return found, err
		}
	}
	if size < 0 {
		encrypted, err := finder.EncryptedValues(ctx)
		if err != nil {
			return found, err
		}
		uncompared += int(encrypted)
	}
	what := cli.CountOf(uncompared, "encrypted value")
	if s.vault != "" {
		what = fmt.Sprintf("vault %q: %s", s.vault, what)
	}
	if uncompared > 0 && size < 0 {
		s.out.App.Talk("note: %s not compared as plaintext; to include them, give the file instead of its id", what)
	} else if uncompared > 0 {
		s.out.App.Talk("note: %s of that size could not be compared: erased, or not readable here", what)
	}
	return found, nil
}

// printHit prints where a value was found.
func (s search) printHit(h *ledger.Hit, notes *goneNotes) error {
	op := &h.Op
	item := map[string]any{"seq": h.Seq, "time": cli.FormatTime(h.Time), "size": op.Size}
	what, mark, state := "append", " ", ""
	if op.Kind == record.OpPut {
		what = keyOf(op)
		if s.out.Table != nil && op.Space == record.SpaceUser {
			what = keyWords(s.out.App, op.Key)
		}
		now, err := s.view.Get(op.Key)
		if err != nil && !errors.Is(err, base.ErrNotFound) {
			return err
		}
		current := err == nil && now.Value == op.Value && op.Space == record.SpaceUser && !whereabouts(s.view.LocateEntry(now)).Gone()
		item["key"], item["n"], item["current"] = what, op.N, current
		if current {
			mark, state = "*", "current"
		}
	}
	if where := notes.add(what, h.Seq, whereabouts(s.view.LocateOp(h.Seq, op))); where != nil {
		item["whereabouts"], state = where, strings.TrimPrefix(state+", "+notes.state(where), ", ")
	}
	if s.out.Table != nil && s.vault != "" {
		return s.out.Table.Add(s.vault, h.Seq, h.Time, what, state)
	}
	if s.out.Table != nil {
		return s.out.Table.Add(h.Seq, h.Time, what, state)
	}
	cells := []any{h.Seq, item["time"], item["key"], item["n"], op.Size, item["current"]}
	if s.vault != "" {
		item["vault"], cells = s.vault, append([]any{s.vault}, cells...)
		mark = fmt.Sprintf("%s %-12s", mark, cli.OneLine(s.vault))
	}
	return s.out.Print(item, func(o io.Writer) { fmt.Fprintf(o, "%s %-8d %s  %s\n", mark, h.Seq, cli.FormatTime(h.Time), what) }, cells...)
}
