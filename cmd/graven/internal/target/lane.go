package target

// This file presents a lane to the commands that read and write keys.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/lanes"
	"graven/internal/maintenance/disposal"
)

// limitToOwnLog is for commands that know nothing of lanes. They may read the lane's own vault, and not write it.
func limitToOwnLog(a *cli.App, v *vault.Vault, readOnly bool) error {
	if readOnly {
		a.Talk("note: vault %q is a lane, and this command uses only the lane's own log; for its copy of home, add --vault %s", v.Name(), lanes.HomeName(v.Name()))
		return nil
	}
	return cli.WithHint(lanes.RefuseDirectWrite(v), "A lane takes put, delete, append, apply, import and capture. Run other commands at home.")
}

// WithKeyValues is [WithLedger] for commands that read and write keys. In a lane they see home and the lane's writes.
func WithKeyValues(ctx context.Context, a *cli.App, readOnly bool, fn func(Ledger) error) error {
	return With(ctx, a, readOnly, func(r *Remote) error { return fn(r) }, LaneOrVault(ctx, func(v Stored, l *lanes.Lane) error {
		if l == nil {
			return fn(v)
		}
		w, err := l.View()
		if err != nil {
			return err
		}
		if err := w.Forked(); err != nil && readOnly {
			a.Talk("warning: %v", err)
		}
		if readOnly {
			a.Talk("provisional: home up to record %d, with the unmerged writes of lane %s", w.Home().Seq(), l.Name)
		}
		return fn(&laneLedger{v, ctx, l, w})
	}))
}

// WithKeyValuesAt is [WithLedgerAt] for the same commands.
func WithKeyValuesAt(ctx context.Context, a *cli.App, at string, fn func(Ledger, View) error) error {
	return WithKeyValues(ctx, a, true, atPosition(a, at, fn))
}

// LaneOrVault makes fn get a stored vault together with its lane, which is nil if the vault is none.
func LaneOrVault(ctx context.Context, fn func(Stored, *lanes.Lane) error) func(Stored) error {
	return func(v Stored) error {
		if !lanes.IsLane(v.Vault) {
			return fn(v, nil)
		}
		l, err := lanes.Open(ctx, v.Store, v.Vault)
		if errors.Is(err, base.ErrNoVault) || errors.Is(err, base.ErrUnfinished) {
			return cli.WithHint(err, "Fetch it with: ", notice.Run("graven lane refresh"))
		} else if err != nil {
			return err
		}
		return fn(v, l)
	}
}

// laneLedger is a lane as a [Ledger].
type laneLedger struct {
	Stored
	ctx  context.Context
	lane *lanes.Lane
	view *lanes.View // includes this command's commits; nobody else can write meanwhile
}

func (l *laneLedger) View() View { return laneView{StoredView{l.Vault.View()}, l.view} }

func (l *laneLedger) Retention() retention.Administrator { return disposal.RetentionOf(l.lane.Mirror) }

var errSubjectInLane = cli.Usage("a lane cannot encrypt, because it does not have home's data keys; write values with a data subject at home")

func (l *laneLedger) Begin(id string, f Filing) (Transaction, error) {
	if l.App.Conf.Sign != "" {
		return nil, cli.Usage("--sign does not work in a lane: the lane's own key signs its writes, and whoever merges them signs for home")
	}
	if f.DataSubject != "" {
		return nil, errSubjectInLane
	}
	return &laneTx{Tx: lanes.Tx{Actor: l.App.Conf.Actor, ID: id, Class: f.Class}, reason: f.Reason}, nil
}

func (l *laneLedger) StageKey(ctx context.Context, r io.Reader, f Filing, key []byte) (Content, error) {
	if f.DataSubject != "" {
		return nil, errSubjectInLane
	}
	if err := l.lane.CheckValue(ctx, f.Class, key); err != nil { // before plaintext for an encrypted class reaches the disk
		return nil, adviseLane(err)
	}
	return l.Vault.Stage(ctx, r)
}

// withSubject is a value that asks for encryption.
type withSubject struct{ Content }

func (l *laneLedger) Encrypted(c Content, _ Filing) Content { return withSubject{c} }

func (l *laneLedger) Commit(ctx context.Context, tx Transaction) (*vault.Receipt, error) {
	t := tx.(*laneTx)
	if t.refused != nil {
		return nil, t.refused
	}
	r, err := l.lane.Commit(ctx, t.explained())
	if err != nil {
		return nil, adviseLane(err)
	}
	w, err := l.lane.View()
	if err != nil {
		return nil, fmt.Errorf("record %d is durable, but: %w", r.Seq, err)
	}
	l.view = w
	return r, nil
}

func (l *laneLedger) Admits(tx Transaction) (seq uint64, used bool, err error) {
	t := tx.(*laneTx)
	if err := l.lane.Admits(l.ctx, t.explained()); err != nil || t.ID == "" {
		return 0, false, adviseLane(err)
	}
	seq, used, err = l.Used(t.Actor, t.ID)
	return seq + lanes.Provisional, used, err
}

// ForkedLaneHint says how to save the writes of a lane that home refuses.
var ForkedLaneHint = notice.Of("To save the writes of the refused copy, import them into a new lane, and merge that:\n"+
	"  ", notice.Run("graven --store NEW lane init --home HOME"), "\n  ", notice.Run("graven --store NEW lane import COPY"))

func adviseLane(err error) error {
	switch {
	case errors.Is(err, base.ErrFork):
		return cli.WithHint(err, ForkedLaneHint)
	case errors.Is(err, base.ErrDenied):
		return cli.WithHint(err, "Nothing was written. A lane follows home's rules as of its last refresh.")
	}
	return err
}

// laneTx is a transaction for a lane.
type laneTx struct {
	lanes.Tx
	requires int
	reason   string
	refused  error // the first thing in it that a lane cannot do
}

// explained returns the transaction with its reason. That is an appended value, which home merges like any other.
func (t *laneTx) explained() *lanes.Tx {
	tx := t.Tx
	if t.reason != "" && len(tx.Ops) > 0 {
		tx.Ops = append(slices.Clip(tx.Ops), lanes.Op{Kind: record.OpAppend, Type: record.TypeReason, Value: vault.Bytes([]byte(t.reason))})
	}
	return &tx
}

func (t *laneTx) add(op lanes.Op, c Content) {
	switch c := c.(type) {
	case vault.Content:
		op.Value = c
	case withSubject:
		t.refused = errSubjectInLane
	default:
		op.Value = vault.Bytes(nil)
	}
	t.Ops = append(t.Ops, op)
}

func (t *laneTx) Put(key []byte, c Content, o vault.PutOptions) {
	t.add(lanes.Op{Kind: record.OpPut, Key: slices.Clone(key), Type: o.Type, If: o.If}, c)
}

func (t *laneTx) Append(c Content, mediaType string) {
	t.add(lanes.Op{Kind: record.OpAppend, Type: mediaType}, c)
}

func (t *laneTx) Delete(key []byte, o vault.DeleteOptions) {
	t.Ops = append(t.Ops, lanes.Op{Kind: record.OpDelete, Key: slices.Clone(key), If: o.If, AllowAbsent: o.AllowAbsent})
}

func (t *laneTx) Require(key []byte, c record.Cond) {
	t.Ops = slices.Insert(t.Ops, t.requires, lanes.Op{Kind: record.OpIf, Key: slices.Clone(key), If: &c})
	t.requires++
}

func (t *laneTx) RequireUnchanged([]byte, []byte, uint64) {
	t.refused = cli.Usage("a lane cannot merge a condition on a range of keys; name each key that the transaction depends on")
	t.Require(nil, record.Cond{}) // it counts as an op
}

func (t *laneTx) Len() int { return len(t.Ops) }

// laneView is a lane's provisional view. Its checkpoint and its proofs are those of the lane's own log.
type laneView struct {
	StoredView
	both *lanes.View
}

func (w laneView) with(both *lanes.View, err error) (View, error) {
	return laneView{w.StoredView, both}, err
}

func (w laneView) At(seq uint64) (View, error) {
	if seq < lanes.Provisional {
		return asView(w.both.Home().At(seq))
	}
	return w.with(w.both.At(seq))
}

func (w laneView) AtTime(t time.Time) (View, error)                   { return w.with(w.both.AtTime(t)) }
func (w laneView) Seq() uint64                                        { return w.both.Seq() }
func (w laneView) Get(key []byte) (ledger.Entry, error)               { return w.both.Get(key) }
func (w laneView) List(q ledger.Query) iter.Seq2[ledger.Entry, error] { return w.both.List(q) }
func (w laneView) History(key []byte) iter.Seq2[ledger.Entry, error]  { return w.both.History(key) }
func (w laneView) Value(e ledger.Entry) (Value, error)                { return asValue(w.both.Value(e)) }

func (w laneView) Record(seq uint64) ([]byte, error) {
	log, seq := w.both.Source(seq)
	return log.Record(seq)
}

func (w laneView) Ops(seq uint64) ([]record.Op, error) {
	log, seq := w.both.Source(seq)
	return log.Ops(seq)
}

func (w laneView) ValueOf(seq uint64, _ int, op *record.Op) (Value, error) {
	log, seq := w.both.Source(seq)
	return asValue(log.ValueAt(seq, op))
}

func (w laneView) LocateEntry(e ledger.Entry) (retention.Whereabouts, error) {
	log, seq := w.both.Source(e.Seq)
	e.Seq = seq
	return log.LocateEntry(e)
}

func (w laneView) LocateOp(seq uint64, op *record.Op) (retention.Whereabouts, error) {
	log, seq := w.both.Source(seq)
	return log.LocateOp(seq, op)
}
