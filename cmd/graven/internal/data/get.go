package data

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/util/iox"
)

func getCommand(a *cli.App) *cobra.Command {
	var at, seq, number string
	var o getOptions
	cmd := &cobra.Command{
		Use:   "get KEY [--at AT] | --record SEQ [--op N]  [--range FIRST-LAST | --value-key] [--out FILE]",
		Short: "Print or save a key's current or past value",
		Long: "Write a key's value to standard output, or to a file with --out. With --record, write the value\n" +
			"stored by that record's transaction; this is how to read an append, which has no key. If the\n" +
			"transaction has several values, choose one with --op, counting from 0.\n\n" +
			"Every byte is checked against its hash before it is written. Damaged bytes are never output, and the\n" +
			"exit code is then 1. --out writes the complete file or nothing, but standard output may already have\n" +
			"received the part before the damage. A file that --out replaces keeps its permissions.\n\n" +
			"--range writes part of the value, and reads only the chunks that the range touches. With --server,\n" +
			"the entire value is downloaded, because it can only be verified as a unit.\n\n" +
			"An encrypted value is decrypted. The exit code is 3 if it was erased or written off, and 4 if its data key is missing.\n" +
			"Its proofs are about the ciphertext. --value-key writes the key with which \"graven verify\" compares\n" +
			"the plaintext with a proof. That key discloses this one value, even after it is shredded.",
		Example: "  graven get notes/today\n  graven get notes/today --at 2d --out notes.txt\n  graven get --record 17\n  graven get film --range 0-1023",
		Args:    cli.Args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			if (len(argv) == 1) == (seq != "") || seq == "" && number != "" || seq != "" && at != "" {
				return cli.Usage("expected KEY, or --record SEQ [--op N] without --at")
			}
			if o.valueKey && o.part != "" {
				return cli.Usage("--range and --value-key cannot be used together")
			}
			if seq != "" {
				return getOp(cmd.Context(), a, seq, number, o)
			}
			key, err := cli.ParseKey(argv[0])
			if err != nil {
				return err
			}
			missing := missingKey{a: a, key: key, at: at}
			err = target.WithKeyValuesAt(cmd.Context(), a, at, func(v target.Ledger, w target.View) error {
				e, err := currentVersion(a, w, key)
				if err != nil {
					missing.searchVault(v, w, err)
					return err
				}
				val, err := w.Value(e)
				if errors.Is(err, base.ErrDamaged) {
					return fmt.Errorf("key %s: %w", cli.FormatKey(key), err)
				}
				if err != nil {
					return err
				}
				return value(cmd.Context(), a, w, e, val, o)
			})
			return missing.advise(cmd.Context(), err)
		},
	}
	cli.AtFlag(cmd, &at)
	cmd.Flags().StringVar(&o.out, "out", "", "write to this file instead of standard output")
	cmd.Flags().StringVar(&o.part, "range", "", "write only bytes FIRST-LAST, counting from 0; FIRST- reads to the end")
	cmd.Flags().StringVar(&seq, "record", "", "write the value stored by the transaction in this record")
	cmd.Flags().StringVar(&number, "op", "", "with --record: which operation to read, counting from 0")
	cmd.Flags().BoolVar(&o.valueKey, "value-key", false, "write the key of an encrypted value instead, for graven verify --value-key")
	return cmd
}

// getOptions say what get writes of a value, and where.
type getOptions struct {
	part, out string
	valueKey  bool
}

// getOp writes the value of an op; without a number of the one that carries any.
func getOp(ctx context.Context, a *cli.App, record, number string, o getOptions) error {
	choice, err := target.ParseOpChoice(record, number)
	if err != nil {
		return err
	}
	return target.WithView(ctx, a, "", func(w target.View) error {
		seq := choice.Seq
		wanted, op, err := choice.Find(w)
		if err != nil {
			return err
		}
		val, err := w.ValueOf(seq, wanted, op)
		if err != nil {
			return fmt.Errorf("op %d of record %d: %w", wanted, seq, err)
		}
		e := ledger.Entry{Key: op.Key, Seq: seq, N: op.N, Live: true, Value: op.Value, Size: op.Size, Type: op.Type}
		return value(ctx, a, w, e, val, o)
	})
}

// valueSource is what value writes: a value, or a part of one.
type valueSource interface {
	io.WriterTo
	Size() uint64
}

// valuePart is a part of a value.
type valuePart struct {
	value       target.Value
	first, size uint64
}

// partOf is the part of a value that a range names: first and last byte, counted from
// 0, as in HTTP.
func partOf(val target.Value, text string) (valueSource, error) {
	if text == "" {
		return val, nil
	}
	from, to, ok := strings.Cut(text, "-")
	first, err := strconv.ParseUint(from, 10, 63)
	last := max(val.Size(), 1) - 1
	if err == nil && to != "" {
		last, err = strconv.ParseUint(to, 10, 63)
	}
	if !ok || err != nil || to != "" && first > last {
		return nil, cli.Usage("range %q: expected FIRST-LAST, or FIRST- to read to the end, counting from 0", text)
	}
	if first >= val.Size() {
		return nil, cli.Usage("range %q: the value has %d bytes", text, val.Size())
	}
	return valuePart{val, first, min(last, val.Size()-1) - first + 1}, nil
}

// Size is how many bytes the part has.
func (p valuePart) Size() uint64 { return p.size }

// WriteTo writes the part, a chunk or so at a time.
func (p valuePart) WriteTo(w io.Writer) (written int64, err error) {
	buf := make([]byte, min(p.size, 8<<20))
	for done := uint64(0); done < p.size; done += uint64(len(buf)) {
		buf = buf[:min(uint64(len(buf)), p.size-done)]
		if _, err := p.value.ReadAt(buf, int64(p.first+done)); err != nil && !errors.Is(err, io.EOF) {
			return written, err
		}
		n, err := w.Write(buf)
		if written += int64(n); err != nil {
			return written, err
		}
	}
	return written, nil
}

// valueKey writes the key of an encrypted value.
func valueKey(ctx context.Context, a *cli.App, v target.Value, out string) error {
	key := v.Key()
	if key == nil {
		return cli.Usage("--value-key: the value is not encrypted, so graven verify --value needs no key for it")
	}
	if out != "" {
		return cli.WritePrivateFile(ctx, out, cli.BytesTo(key.Text()+"\n"))
	}
	if err := a.KeepOutputPrivate(); err != nil {
		return err
	}
	return a.Print(map[string]string{"value_key": key.Text()}, func(w io.Writer) { fmt.Fprintln(w, key.Text()) })
}

// value writes a value, or a part, to a file or to standard output. As JSON it is the
// entry, and the bytes in base64 unless they go to a file.
func value(ctx context.Context, a *cli.App, w target.View, e ledger.Entry, whole target.Value, o getOptions) error {
	if o.valueKey {
		return valueKey(ctx, a, whole, o.out)
	}
	val, err := partOf(whole, o.part)
	if err != nil {
		return err
	}
	item, err := describe(w, e)
	if err != nil {
		return err
	}
	if key := whole.Key(); key != nil {
		item.PlainSize = new(whole.Size())
		if n := cli.SealedLines(key); n == 1 {
			a.Talk("note: 1 event is erased in this shared batch, and is an empty line")
		} else if n > 1 {
			a.Talk("note: %d events are erased in this shared batch, and each is an empty line", n)
		}
	}
	switch {
	case o.out != "":
		if err := cli.WritePrivateFile(ctx, o.out, val); err != nil {
			return fmt.Errorf("key %s: nothing was written: %w", item.Key, err)
		}
		if a.JSON() {
			return a.Print(item, nil)
		}
		return nil
	case a.JSON():
		head, err := cli.MarshalJSON(item)
		if err != nil {
			return err
		}
		if _, err := fmt.Fprintf(a.Out, `%s,"bytes":"`, strings.TrimSuffix(string(head), "}")); err != nil {
			return err
		}
		to := base64.NewEncoder(base64.StdEncoding, iox.ContextWriter(ctx, a.Out))
		if n, err := val.WriteTo(to); err != nil {
			return fmt.Errorf("key %s: the output is incomplete, %d of %d bytes: %w", item.Key, n, val.Size(), err)
		}
		if err := to.Close(); err != nil {
			return err
		}
		_, err = io.WriteString(a.Out, "\"}\n")
		return err
	}
	if n, err := val.WriteTo(iox.ContextWriter(ctx, a.Out)); err != nil {
		return fmt.Errorf("key %s: the output is incomplete, %d of %d bytes: %w", item.Key, n, val.Size(), err)
	}
	return nil
}
