package lanes

import (
	"context"
	"errors"
	"fmt"
	"io"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/filing"
)

// Report says what one call of [Merge] has done, also if it failed.
type Report struct {
	Identity
	Registered bool        // home did not know the lane before
	Applied    int         // transactions
	Conflicts  []*Conflict // that this call recorded
}

// Merge merges the records of a lane that home has not merged yet. Several calls may run at once, and after any error
// the next call resumes. lane must be a view of a mirror, because only a sync verifies another machine's log.
//
// The error is a [*Fork] if the lane contradicts what home has merged, [base.ErrLost] if home has merged a longer copy
// of it, and [base.ErrConflict] if it belongs to another home.
func Merge(ctx context.Context, home Home, lane *ledger.View) (*Report, error) {
	m := &merger{home: home, lane: lane}
	if err := m.register(ctx); err != nil {
		return &m.Report, err
	}
	var failed *cursor // where a transaction last found the receipts changed
	for {
		w, err := home.View(ctx)
		if err != nil {
			return &m.Report, err
		}
		at, seq, err := m.next(w)
		if err != nil || seq == 0 {
			return &m.Report, err
		}
		if failed != nil && *failed == at {
			return &m.Report, fmt.Errorf("%w: the receipt %s was written before and is gone; put its earlier version back", base.ErrDamaged, keyFor(receiptsFolder, m.ID(), seq))
		}
		if err = m.mergeRecord(ctx, w, seq); errors.Is(err, base.ErrConflict) {
			failed = &at // usually another merge was faster
		} else if err != nil {
			return &m.Report, fmt.Errorf("record %d of the lane: %w", seq, err)
		}
	}
}

type merger struct {
	Report
	home  Home
	lane  *ledger.View
	rules *filing.Rules // home's, as of the first record that needed them
}

// CheckHome returns [base.ErrConflict] if the lane was made for another vault than home.
func (i *Identity) CheckHome(home Reader) error {
	id, err := VaultID(home)
	if err == nil && id != i.Home {
		err = fmt.Errorf("%w: lane %s belongs to another home: it was made for vault %s, and this is vault %s", base.ErrConflict, i.Name, i.Home, id)
	}
	return err
}

// IsRegistered reports whether home has merged the lane with this id before.
func IsRegistered(home Reader, id string) (bool, error) {
	e, err := lookUp(home, []byte(lanesFolder+id))
	return e.Live, err
}

// register checks whose lane it is, and records its key at home.
func (m *merger) register(ctx context.Context) error {
	id, err := Identify(m.lane)
	if err != nil {
		return err
	}
	m.Identity = *id
	if id.Key != m.lane.LogKey() {
		return fmt.Errorf("%w: the lane signs with %s, but its identity has the key %s", base.ErrOtherKey, m.lane.LogKey(), id.Key)
	}
	if ops, err := m.lane.Ops(foundingSize); err != nil {
		return err
	} else if len(ops) != 1 {
		return fmt.Errorf("%w: the lane's first transaction writes more than its identity", base.ErrInvalid)
	}
	w, err := m.home.View(ctx)
	if err == nil {
		err = id.CheckHome(w)
	}
	if err != nil {
		return err
	}
	if known, err := IsRegistered(w, id.ID()); known || err != nil {
		return err
	}
	b := &Batch{}
	b.putOnce([]byte(lanesFolder+id.ID()), jsonType, id)
	if _, err = m.home.Commit(ctx, b); errors.Is(err, base.ErrConflict) {
		return nil // another merge has registered it
	}
	m.Registered = err == nil
	return err
}

// next returns the cursor and the lane's record after it, or 0 if all are merged.
func (m *merger) next(w Reader) (at cursor, seq uint64, err error) {
	if at, err = readCursor(w, m.ID()); err != nil {
		return at, 0, err
	}
	if at.size > m.lane.Size() {
		return at, 0, fmt.Errorf("%w: this copy of the lane has %d records, but home has already merged one with %d", base.ErrLost, m.lane.Size(), at.size)
	}
	if ours, err := at.in(m.lane); err != nil {
		return at, 0, err
	} else if !ours {
		return at, 0, forkAtCursor(w, m.lane, m.ID(), at)
	}
	seq, err = nextToMerge(m.lane, max(at.seq, foundingSize))
	return at, seq, err
}

// nextToMerge returns the first record after seq that a user wrote, or 0.
func nextToMerge(lane *ledger.View, seq uint64) (uint64, error) {
	for seq++; seq <= lane.Seq(); seq++ {
		line, err := lane.Record(seq)
		if err != nil {
			return 0, err
		}
		frame, err := record.ParseFrame(line)
		if err != nil {
			return 0, err
		}
		switch frame.Kind {
		case record.KindCommit, record.KindBlock, record.KindSegment, record.KindSnapshot, record.KindAuthority:
		default:
			return seq, nil
		}
	}
	return 0, nil
}

// change is a record of a lane, prepared for home.
type change struct {
	seq     uint64
	actor   string
	class   string
	ops     []basedOp // that home can take
	refusal error     // why it must not be applied
	partial bool      // ops is incomplete
	receipt receipt
}

// basedOp is an op of a lane. Its condition is the version that home must have.
type basedOp struct {
	HomeOp
	base uint64
}

// mergeRecord commits a record of the lane, or its conflict. [base.ErrConflict] means that the receipts have changed.
func (m *merger) mergeRecord(ctx context.Context, w Reader, seq uint64) error {
	c, err := m.prepare(w, seq)
	if err != nil {
		return err
	}
	if c.refusal == nil {
		b := &Batch{}
		if b.Class, err = m.recordClass(ctx, c); err != nil {
			return err
		}
		for _, op := range c.ops {
			b.Ops = append(b.Ops, op.HomeOp)
		}
		c.receipt.Applied = true
		// A crash before this commit leaves neither the writes nor the receipt, and one after it leaves both.
		if _, err = m.home.Commit(ctx, m.advance(b, w, c)); err == nil {
			m.Applied++
			return nil
		}
		if !errors.Is(err, base.ErrConflict) && !isRefusal(err) {
			return err
		}
		c.receipt.Applied, c.refusal = false, fmt.Errorf("home refused it: %w", err)
	}
	err = m.recordConflict(ctx, w, c)
	if errors.Is(err, base.ErrDenied) && errors.Is(c.refusal, base.ErrDenied) {
		return c.refusal // the caller may not write at all, so this is no conflict
	}
	return err
}

// isRefusal reports whether home would refuse the same transaction again.
func isRefusal(err error) bool {
	return errors.Is(err, base.ErrDenied) && !errors.Is(err, retention.ErrClock) || errors.Is(err, base.ErrInvalid) || errors.Is(err, base.ErrLimit)
}

// advance adds the receipt to a transaction, on the condition that no receipt of the lane was written after w.
func (m *merger) advance(b *Batch, w Reader, c *change) *Batch {
	from := receiptsOf(m.ID())
	b.Ops = append(b.Ops, HomeOp{Op: record.Op{Kind: record.OpIf, From: from, To: endOf(from), Since: w.Seq()}})
	b.putOnce(keyFor(receiptsFolder, m.ID(), c.seq), receiptType(m.lane.Head()), &c.receipt)
	return b
}

func (m *merger) prepare(w Reader, seq uint64) (*change, error) {
	c := &change{seq: seq, receipt: receipt{V: version, Name: m.Name, Key: m.Key}}
	file, err := prove.Record(m.lane, seq)
	if err != nil {
		return nil, err
	}
	c.receipt.Proof = string(file)
	_, rec, err := c.receipt.verify()
	if err != nil {
		return nil, err
	}
	tx, ok := rec.Record.Body.(*record.Tx)
	if !ok {
		c.partial, c.refusal = true, fmt.Errorf("it is a %s record, and only home sets those", rec.Record.Kind)
		return c, record.Unsupported(rec.Record)
	}
	ops, err := m.lane.Ops(seq)
	if err != nil {
		return nil, err
	}
	if c.actor = tx.Actor; tx.Wide != nil {
		if c.receipt.Ops, err = opLines(ops); err != nil {
			return nil, err
		}
	}
	n, err := readNote(m.lane, ops)
	switch {
	case errors.Is(err, base.ErrInvalid):
		c.refusal, n = err, &note{Class: tx.Class, Bases: make([]uint64, len(ops))}
	case err != nil:
		return nil, err
	default:
		ops = ops[:len(ops)-1]
		if same, err := hasLine(w, n.HomeSeq, n.HomeLine); err != nil {
			return nil, err
		} else if !same {
			c.refusal = fmt.Errorf("the device saw a record %d that home does not have; home may have been restored from a backup", n.HomeSeq)
		}
	}
	return c, m.addOps(w, c, seq, ops, n)
}

func opLines(ops []record.Op) (text string, err error) {
	var lines []byte
	for i := range ops {
		if lines, err = ops[i].Append(lines); err != nil {
			return "", err
		}
		lines = append(lines, '\n')
	}
	return string(lines), nil
}

func hasLine(w Reader, seq uint64, id record.ID) (bool, error) {
	if seq > w.Seq() {
		return false, nil
	}
	line, err := w.Record(seq)
	return record.IDOf(line) == id, err
}

// addOps turns the reads and the ops of a lane transaction into ops of home.
func (m *merger) addOps(w Reader, c *change, seq uint64, ops []record.Op, n *note) error {
	c.class = n.Class
	for _, r := range n.Reads {
		c.ops = append(c.ops, basedOp{HomeOp{Op: record.Op{Kind: record.OpIf, Key: r.Key}}, r.Base})
	}
	for i := range ops {
		op := &ops[i]
		switch {
		case op.Kind != record.OpAppend && op.Space != record.SpaceUser:
			c.partial, c.refusal = true, errors.New("it changes SQL tables, retention rules, grants or other settings, which only home can do")
		case op.Kind == record.OpIf:
			c.partial, c.refusal = true, errors.New("it has a condition on the lane's own vault, which home cannot test")
		case op.Enc != "":
			c.partial, c.refusal = true, errors.New("it has a value that is encrypted with a key of the device")
		case Reserved(op.Key):
			c.partial, c.refusal = true, reservedError(op.Key)
		default:
			open := func() (io.Reader, error) { return stream(m.lane.ValueAt(seq, op)) }
			plain := record.Op{Kind: op.Kind, Key: op.Key, Value: op.Value, Size: op.Size, Type: op.Type}
			c.ops = append(c.ops, basedOp{HomeOp{plain, open}, n.Bases[i]})
		}
	}
	// The merge of an earlier lane write has the number of its receipt. If that write became a conflict, no version of
	// the key has that number, so whatever builds on it becomes a conflict too.
	merges := map[uint64]uint64{}
	for i := range c.ops {
		op := &c.ops[i]
		if op.Kind == record.OpAppend {
			continue
		}
		if op.If = atSeq(op.base); op.base < Provisional {
			continue
		}
		if merges[op.base] == 0 {
			e, err := lookUp(w, keyFor(receiptsFolder, m.ID(), op.base-Provisional))
			if err != nil {
				return err
			}
			if merges[op.base] = e.Seq; !e.Live {
				merges[op.base] = record.MaxInt
			}
		}
		op.If = atSeq(merges[op.base])
	}
	return nil
}
