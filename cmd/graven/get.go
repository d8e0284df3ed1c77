package main

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"graven"
)

func (a *app) getCommand() *cobra.Command {
	var at, out, seq, number, part string
	cmd := &cobra.Command{
		Use:   "get KEY [--at AT] | --record SEQ [--op N]  [--range FIRST-LAST] [--out FILE]",
		Short: "Print or save a key's current or past value",
		Long: "Write a key's value to standard output, or to a file with --out. With --record, write the value\n" +
			"stored by that record's transaction; this is how to read an append, which has no key. If the\n" +
			"transaction has several values, choose one with --op, counting from 0.\n\n" +
			"Every byte is checked against its hash before it is written. Damaged bytes are never output, and the\n" +
			"exit code is then 1. --out writes the complete file or nothing, but standard output may already have\n" +
			"received the part before the damage. A file that --out replaces keeps its permissions.\n\n" +
			"--range writes part of the value, and reads only the chunks that the range touches. With --server,\n" +
			"the entire value is downloaded, because it can only be verified as a unit.",
		Example: "  graven get notes/today\n  graven get notes/today --at 2d --out notes.txt\n  graven get --record 17\n  graven get film --range 0-1023",
		Args:    args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			if (len(argv) == 1) == (seq != "") || seq == "" && number != "" || seq != "" && at != "" {
				return usage("expected KEY, or --record SEQ [--op N] without --at")
			}
			if seq != "" {
				return a.getOp(cmd.Context(), seq, number, part, out)
			}
			key, err := parseKey(argv[0])
			if err != nil {
				return err
			}
			return a.withView(cmd.Context(), at, func(w view) error {
				e, err := w.Get(key)
				if err != nil {
					return err
				}
				val, err := w.Value(e)
				if err != nil {
					return err
				}
				return a.value(cmd.Context(), w, e, val, part, out)
			})
		},
	}
	atFlag(cmd, &at)
	cmd.Flags().StringVar(&out, "out", "", "write to this file instead of standard output")
	cmd.Flags().StringVar(&part, "range", "", "write only bytes FIRST-LAST, counting from 0; FIRST- reads to the end")
	cmd.Flags().StringVar(&seq, "record", "", "write the value stored by the transaction in this record")
	cmd.Flags().StringVar(&number, "op", "", "with --record: which operation to read, counting from 0")
	return cmd
}

// getOp writes the value of an op; without a number of the one that carries any.
func (a *app) getOp(ctx context.Context, record, number, part, out string) error {
	seq, err := parseSeq(record)
	if err != nil {
		return err
	}
	wanted := -1
	if number != "" {
		if wanted, err = strconv.Atoi(number); err != nil || wanted < 0 {
			return usage("op %q: expected a non-negative integer", number)
		}
	}
	return a.withView(ctx, "", func(w view) error {
		if err := reached(w, seq); err != nil {
			return err
		}
		ops, err := w.Ops(seq)
		if err != nil {
			return err
		}
		if wanted >= len(ops) {
			return fmt.Errorf("op %d of record %d: %w: the record has %d ops", wanted, seq, graven.ErrNotFound, len(ops))
		}
		values := 0
		for i := range ops {
			if ops[i].HasValue() {
				values++
				if number == "" {
					wanted = i
				}
			}
		}
		if number == "" && values != 1 {
			return usage("record %d has %d values; choose one with --op N, see graven show %d", seq, values, seq)
		}
		op := &ops[wanted]
		val, err := w.ValueOf(seq, wanted, op)
		if err != nil {
			return fmt.Errorf("op %d of record %d: %w", wanted, seq, err)
		}
		e := graven.Entry{Key: op.Key, Seq: seq, N: op.N, Live: true, Value: op.Value, Size: op.Size, Type: op.Type}
		return a.value(ctx, w, e, val, part, out)
	})
}

// valueSource is what value writes: a value, or a part of one.
type valueSource interface {
	io.WriterTo
	Size() uint64
}

// valuePart is a part of a value.
type valuePart struct {
	value       value
	first, size uint64
}

// partOf is the part of a value that a range names: first and last byte, counted from
// 0, as in HTTP.
func partOf(val value, text string) (valueSource, error) {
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
		return nil, usage("range %q: expected FIRST-LAST, or FIRST- to read to the end, counting from 0", text)
	}
	if first >= val.Size() {
		return nil, usage("range %q: the value has %d bytes", text, val.Size())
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

// value writes a value, or a part, to a file or to standard output. As JSON it is the
// entry, and the bytes in base64 unless they go to a file.
func (a *app) value(ctx context.Context, w view, e graven.Entry, whole value, part, out string) error {
	val, err := partOf(whole, part)
	if err != nil {
		return err
	}
	item, err := describe(w, e)
	if err != nil {
		return err
	}
	switch {
	case out != "":
		if err := writeFile(ctx, out, val); err != nil {
			return fmt.Errorf("key %s: nothing was written: %w", item.Key, err)
		}
		if a.json() {
			return a.print(item, nil)
		}
		return nil
	case a.json():
		head, err := marshalJSON(item)
		if err != nil {
			return err
		}
		if _, err := fmt.Fprintf(a.out, `%s,"bytes":"`, strings.TrimSuffix(string(head), "}")); err != nil {
			return err
		}
		to := base64.NewEncoder(base64.StdEncoding, &ctxWriter{ctx, a.out})
		if n, err := val.WriteTo(to); err != nil {
			return fmt.Errorf("key %s: the output is incomplete, %d of %d bytes: %w", item.Key, n, val.Size(), err)
		}
		if err := to.Close(); err != nil {
			return err
		}
		_, err = io.WriteString(a.out, "\"}\n")
		return err
	}
	if n, err := val.WriteTo(&ctxWriter{ctx, a.out}); err != nil {
		return fmt.Errorf("key %s: the output is incomplete, %d of %d bytes: %w", item.Key, n, val.Size(), err)
	}
	return nil
}
