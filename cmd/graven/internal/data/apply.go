package data

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/strictjson"
	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/util/textfile"
)

func applyCommand(a *cli.App) *cobra.Command {
	var id string
	var filing target.Filing
	cmd := &cobra.Command{
		Use:   "apply [FILE|-] [--id ID] [--class CLASS] [--data-subject SUBJECT] [--reason TEXT]",
		Short: "Commit several operations as one transaction",
		Long: "Read operations (ops) from FILE or standard input, one JSON object per line, and commit them as one\n" +
			"transaction: all of them or none.\n\n" +
			"  {\"op\":\"put\",\"key\":\"a\",\"text\":\"hello\",\"type\":\"text/plain\"}\n" +
			"  {\"op\":\"put\",\"key\":\"b\",\"file\":\"b.pdf\",\"if\":{\"absent\":true}}\n" +
			"  {\"op\":\"put\",\"key\":\"c\",\"bytes\":\"AAEC\"}           \"bytes\" is base64\n" +
			"  {\"op\":\"delete\",\"key\":\"d\",\"if\":{\"seq\":17}}\n" +
			"  {\"op\":\"append\",\"text\":\"without a key\"}\n" +
			"  {\"op\":\"if\",\"key\":\"e\",\"present\":true}            checks e only; also absent, seq or value\n" +
			"  {\"op\":\"if\",\"from\":\"f/\",\"to\":\"f0\",\"since\":17}    no key in the range changed after record 17\n\n" +
			"Write a key that is not UTF-8 as b64:BASE64. If a condition fails, nothing is written, the error\n" +
			"says what was found instead, and the exit code is 6.\n\n" +
			"A put or an append can have the fields \"class\" and \"data_subject\", which replace the flags for that\n" +
			"value. All values of one transaction must name the same class, but each can have its own subject.\n\n" +
			"A transaction can have 100,000 ops and 64 MiB of small values. A line can have 96 MiB. The input is\n" +
			"refused at the line that passes a limit.",
		Example: "  graven apply order.jsonl --id order-4711",
		Args:    cli.Args(cobra.MaximumNArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			in, err := a.Input(cmd.Context(), argv, 0)
			if err != nil {
				return err
			}
			defer in.Close()
			return target.WithKeyValues(cmd.Context(), a, false, func(v target.Ledger) error { return apply(cmd.Context(), a, v, in, id, filing) })
		},
	}
	idFlag(cmd, &id)
	filingFlags(cmd, &filing)
	return cmd
}

// batch is the transaction that apply's input becomes.
type batch struct {
	v      target.Ledger
	tx     target.Transaction
	staged []target.Content
	line   int               // that is read, from 1
	keys   map[record.ID]int // the line that has a key, by its hash
	// The lines of the transaction's ops: conditions on what is only read come first.
	conds, ops []int
	requires   []func()      // the conditions, which wait for the transaction's class
	writes     []func()      // see later
	filing     target.Filing // from the flags
	class      string        // of the values so far
	budget     applyBudget
	id         string
	asked      *target.Filing // what the vault was last asked about
}

// apply commits the ops of in.
func apply(ctx context.Context, a *cli.App, v target.Ledger, in io.Reader, id string, f target.Filing) (err error) {
	b := &batch{v: v, id: id, keys: map[record.ID]int{}, filing: f, class: f.Class}
	if _, err = v.Begin(id, f); err != nil { // a wrong --actor or --sign is found before the input is read
		return err
	}
	defer func() {
		if err != nil {
			for _, c := range b.staged {
				c.Discard() // does nothing if a transaction took it
			}
		}
	}()
	if err := b.readAll(ctx, in); err != nil {
		return err
	}
	if b.tx, err = v.Begin(id, target.Filing{Class: b.class, DataSubject: f.DataSubject, Reason: f.Reason}); err != nil {
		return err
	}
	for _, add := range slices.Concat(b.requires, b.writes) {
		add()
	}
	if b.tx.Len() == 0 {
		return cli.Usage("the input has no operations: expected one JSON object per line")
	}
	return b.atLine(commit(ctx, a, v, b.tx, func(*vault.Receipt) string {
		return "applied " + cli.CountOf(b.tx.Len(), "operation") + " as one transaction"
	}))
}

// readAll takes the lines of in, and stops at the first that is wrong or passes a limit.
func (b *batch) readAll(ctx context.Context, in io.Reader) error {
	defer collectEagerly()()
	lines := textfile.NewScanner(in, MaxApplyLine)
	for lines.Scan() {
		b.line = lines.Line()
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := b.read(ctx, lines.Bytes()); err != nil {
			return fmt.Errorf("line %d: %w", b.line, err)
		}
	}
	if _, long := errors.AsType[*textfile.LimitError](lines.Err()); long {
		return cli.Usage("%w; give large values as \"file\"", lines.Err())
	}
	return cli.TextError("the input", lines.Err())
}

// read takes one line of the input.
func (b *batch) read(ctx context.Context, line []byte) error {
	text := bytes.TrimPrefix(line, []byte("\uFEFF")) // concatenated files keep their byte order marks
	if len(bytes.TrimSpace(text)) == 0 {
		return b.budget.addBlank(line)
	}
	op, err := parseApplied(text)
	if err != nil {
		return err
	}
	if err := b.budget.addOp(&op); err != nil {
		return err
	}
	return b.applied(ctx, &op)
}

// later adds an op to the transaction once all conditions are in it. A condition is inserted before
// the other ops, so adding them in the order of the input would take quadratic time.
func (b *batch) later(write func()) {
	b.writes = append(b.writes, write)
	b.ops = append(b.ops, b.line)
}

// atLine names the line that an error of the whole transaction is about, where it
// says which op that is.
func (b *batch) atLine(err error) error {
	lines := append(b.conds, b.ops...)
	var op *base.OpError
	var conflict *base.ConflictError
	switch {
	case errors.As(err, &op) && op.Op < len(lines): // the reason has no line
		return fmt.Errorf("line %d: %w", lines[op.Op], op.Err)
	case errors.As(err, &conflict) && conflict.Key != "":
		return fmt.Errorf("line %d: %w", lines[conflict.Op], err)
	}
	return err
}

// appliedOp is a line of apply's input. What is nil was not written.
type appliedOp struct {
	op        string
	key       *string
	mediaType *string

	// The value of a put or an append, one of:
	text, bytes, file *string

	class, subject *string // of the value

	own   appliedCond  // of an if
	cond  *appliedCond // the member if, of a put or delete on its own key
	from  *string
	to    *string
	since *uint64
}

// appliedCond is a condition on a key.
type appliedCond struct {
	absent, present bool
	seq             *uint64
	value           *string
}

func takeCond(o *strictjson.Object) appliedCond {
	return appliedCond{absent: o.Flag("absent"), present: o.Flag("present"), seq: o.Number("seq"), value: o.Text("value")}
}

func parseApplied(line []byte) (op appliedOp, err error) {
	o, err := strictjson.ParseObject(line)
	if err != nil {
		return op, err
	}
	if kind := o.Text("op"); kind != nil {
		op.op = *kind
	}
	op.key, op.mediaType = o.Text("key"), o.Text("type")
	op.text, op.bytes, op.file = o.Text("text"), o.Text("bytes"), o.Text("file")
	op.class, op.subject = o.Text("class"), o.Text("data_subject")
	inner := o.Object("if")
	op.own = takeCond(o)
	op.from, op.to, op.since = o.Text("from"), o.Text("to"), o.Number("since")
	if err := o.End(); err != nil || inner == nil {
		return op, err
	}
	cond := takeCond(inner)
	op.cond = &cond
	if err := inner.End(); err != nil {
		return op, fmt.Errorf("if: %w", err)
	}
	return op, nil
}

// cond is the condition that the members ask for, nil if none.
func (c *appliedCond) cond() (*record.Cond, error) {
	var found []*record.Cond
	if c.absent {
		found = append(found, &record.Cond{Kind: record.Absent})
	}
	if c.present {
		found = append(found, &record.Cond{Kind: record.Present})
	}
	if c.seq != nil {
		found = append(found, &record.Cond{Kind: record.AtSeq, Seq: *c.seq})
	}
	if c.value != nil {
		id, err := record.ParseID(*c.value)
		if err != nil {
			return nil, cli.Usage("value: %w", err)
		}
		found = append(found, &record.Cond{Kind: record.HasValue, Value: id})
	}
	switch len(found) {
	case 0:
		return nil, nil
	case 1:
		return found[0], nil
	}
	return nil, cli.Usage("expected exactly one of absent, present, seq and value")
}

// applied adds an op to the transaction.
func (b *batch) applied(ctx context.Context, op *appliedOp) error {
	own, err := op.own.cond()
	if err != nil {
		return err
	}
	if (op.op == "if" || op.op == "delete") && (op.class != nil || op.subject != nil) {
		return cli.Usage("only a put or an append can have a class or a data_subject")
	}
	if op.op == "if" {
		return b.require(op, own)
	}
	if own != nil || op.from != nil || op.to != nil || op.since != nil {
		return cli.Usage("the condition of a %q op belongs in its \"if\" field", op.op)
	}
	var cond *record.Cond
	if op.cond != nil {
		if cond, err = op.cond.cond(); err == nil && cond == nil {
			err = cli.Usage("\"if\": expected exactly one of absent, present, seq and value")
		}
		if err != nil {
			return err
		}
	}
	switch op.op {
	case "append":
		if op.key != nil || cond != nil {
			return cli.Usage("an append cannot have a key or a condition")
		}
		c, err := b.value(ctx, op, nil)
		if err != nil {
			return err
		}
		media := op.media()
		b.later(func() { b.tx.Append(c, media) })
		return nil
	case "put":
		key, err := b.newKey(op)
		if err != nil {
			return err
		}
		c, err := b.value(ctx, op, key)
		if err != nil {
			return err
		}
		options := vault.PutOptions{Type: op.media(), If: cond}
		b.later(func() { b.tx.Put(key, c, options) })
		return nil
	case "delete":
		if op.mediaType != nil || op.text != nil || op.bytes != nil || op.file != nil {
			return cli.Usage("a delete cannot have a value or a type")
		}
		key, err := b.newKey(op)
		if err != nil {
			return err
		}
		b.later(func() { b.tx.Delete(key, vault.DeleteOptions{If: cond}) })
		return nil
	case "":
		return cli.Usage("op is missing: expected put, append, delete or if")
	}
	return cli.Usage("op %q: expected put, append, delete or if", op.op)
}

func (op *appliedOp) media() string {
	if op.mediaType == nil {
		return ""
	}
	return *op.mediaType
}

// newKey is the key of an op, which no op before it may have.
func (b *batch) newKey(op *appliedOp) ([]byte, error) {
	if op.key == nil {
		return nil, cli.Usage("key is missing")
	}
	key, err := cli.ParseKey(*op.key)
	if err != nil {
		return nil, err
	}
	id := record.IDOf(key)
	if first, twice := b.keys[id]; twice {
		return nil, cli.Usage("key %s: already used on line %d; a key can appear only once in a transaction", cli.FormatKey(key), first)
	}
	b.keys[id] = b.line
	return key, nil
}

// require adds a condition on what is only read.
func (b *batch) require(op *appliedOp, own *record.Cond) error {
	switch {
	case op.text != nil || op.bytes != nil || op.file != nil || op.mediaType != nil || op.cond != nil:
		return cli.Usage("an \"if\" op cannot have a value, a type or an \"if\" field")
	case op.since != nil:
		if own != nil || op.key != nil {
			return cli.Usage("since applies to a range of keys: expected only from, to and since")
		}
		return b.requireRange(op)
	case own == nil || op.from != nil || op.to != nil:
		return cli.Usage("expected key and one of absent, present, seq and value; or from, to and since")
	}
	key, err := b.newKey(op)
	if err != nil {
		return err
	}
	b.requires = append(b.requires, func() { b.tx.Require(key, *own) })
	b.conds = append(b.conds, b.line)
	return nil
}

// requireRange adds a condition on a range. One that nothing could break is refused:
// whoever wrote it believes that it guards something.
func (b *batch) requireRange(op *appliedOp) error {
	var bounds [2][]byte
	for i, text := range []*string{op.from, op.to} {
		if text != nil {
			var err error
			if bounds[i], err = cli.ParsePrefix(*text); err != nil {
				return err
			}
		}
	}
	from, to := bounds[0], bounds[1]
	if len(to) > 0 && bytes.Compare(from, to) >= 0 {
		return cli.Usage("from %q does not sort before to %q: the range is empty", from, to)
	}
	if newest := b.v.View().Seq(); *op.since > newest {
		return cli.Usage("since %d: the newest record is %d", *op.since, newest)
	}
	since := *op.since
	b.requires = append(b.requires, func() { b.tx.RequireUnchanged(from, to, since) })
	b.conds = append(b.conds, b.line)
	return nil
}

// value stages the value of an op.
func (b *batch) value(ctx context.Context, op *appliedOp, key []byte) (c target.Content, err error) {
	given := 0
	for _, s := range []*string{op.text, op.bytes, op.file} {
		if s != nil {
			given++
		}
	}
	if given != 1 {
		return c, cli.Usage("expected exactly one of text, bytes and file")
	}
	if err := b.settleClass(op); err != nil {
		return c, err
	}
	f := target.Filing{Class: b.class, DataSubject: *cmp.Or(op.subject, &b.filing.DataSubject)}
	if b.asked == nil || b.asked.DataSubject == "" && f.DataSubject != "" { // a class that takes one subject takes all
		b.asked = &f
		if err := askFiling(b.v, b.id, key, f); err != nil {
			return c, err
		}
	}
	switch {
	case op.text != nil:
		c, err = b.v.StageKey(ctx, strings.NewReader(*op.text), f, key)
	case op.bytes != nil:
		raw, bad := base64.StdEncoding.DecodeString(*op.bytes)
		if bad != nil {
			return c, cli.Usage("bytes: %w", bad)
		}
		c, err = b.v.StageKey(ctx, bytes.NewReader(raw), f, key)
	default:
		in, bad := cli.OpenInput(ctx, *op.file)
		if bad != nil {
			return c, bad
		}
		c, err = b.v.StageKey(ctx, in, f, key)
		err = errors.Join(err, in.Close())
	}
	if err != nil {
		return c, err
	}
	b.staged = append(b.staged, c)
	if op.subject != nil {
		c = b.v.Encrypted(c, target.Filing{DataSubject: *op.subject})
	}
	return c, b.budget.addValue(c)
}

// settleClass takes the class of the first value for the transaction, and refuses a later value of another.
func (b *batch) settleClass(op *appliedOp) error {
	if op.class != nil && *op.class == "" || op.subject != nil && *op.subject == "" {
		return cli.Usage("class and data_subject must not be empty; give a value or leave the field out")
	}
	class := b.filing.Class
	if op.class != nil {
		class = *op.class
	}
	if len(b.staged) > 0 && class != b.class {
		return cli.Usage("this value has the class %q, but earlier ones have %q; all values of a transaction must name the same class", class, b.class)
	}
	b.class = class
	return nil
}
