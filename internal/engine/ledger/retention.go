package ledger

import (
	"bytes"
	"errors"
	"fmt"
	"iter"
	"runtime"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/storage/index"
)

// Retention is what every write needs to know of a vault's retention facts. The value never changes. As with
// [ProtectedTables], a nil pointer means that they were not read yet.
type Retention struct {
	retain.Classes
	// Jumped and Behind say whether the facts [retain.ClockJumpKey] and [retain.ClockBehindKey] exist.
	Jumped, Behind bool
	unknown        bool // a check has met a fact whose value is lost, and cannot follow the rule any further
}

// factLog is a ledger before a record, as [retain.Log].
type factLog struct {
	ledger *Ledger
	next   uint64
}

// FactsBefore returns the ledger before a record. Facts come from the index, which has every version as soon as it is
// sequenced. Values and lines can be read only of durable groups.
func (l *Ledger) FactsBefore(seq uint64) retain.Log { return factLog{l, seq} }

// Facts returns the ledger up to the view's position.
func (w *View) Facts() retain.Log { return factLog{w.ledger, w.pos + 1} }

func storedFact(key string) []byte {
	return append(append(make([]byte, 0, 1+len(key)), record.SpaceSystem), key...)
}

func factOf(key string, v index.Version) retain.Fact {
	return retain.Fact{Key: key, Seq: v.Seq, Live: v.Live, Value: v.Value}
}

func (f factLog) Next() uint64 { return f.next }

func (f factLog) Fact(key string) (retain.Fact, error) {
	v, _, err := f.ledger.Index.At(storedFact(key), f.next-1)
	return factOf(key, v), f.ledger.Damaged(err)
}

func (f factLog) Facts(prefix string) iter.Seq2[retain.Fact, error] {
	return f.list(Query{Prefix: []byte(prefix)})
}

func (f factLog) FirstFact(prefix, from string) (retain.Fact, error) {
	for fact, err := range f.list(Query{Prefix: []byte(prefix), From: []byte(from)}) {
		return fact, err
	}
	return retain.Fact{}, nil
}

func (f factLog) list(q Query) iter.Seq2[retain.Fact, error] {
	from, to := q.bounds(record.SpaceSystem)
	return func(yield func(retain.Fact, error) bool) {
		more := true
		err := f.ledger.Index.Scan(from, to, f.next-1, false, func(it index.Item) bool {
			more = yield(factOf(string(it.Key[1:]), it.Version), nil)
			return more
		})
		if err != nil && more {
			yield(retain.Fact{}, f.ledger.Damaged(err))
		}
	}
}

func (f factLog) History(key string) iter.Seq2[retain.Fact, error] {
	return func(yield func(retain.Fact, error) bool) {
		for v, err := range f.ledger.Index.History(storedFact(key), f.next-1) {
			if !yield(factOf(key, v), f.ledger.Damaged(err)) || err != nil {
				return
			}
		}
	}
}

func (f factLog) Value(fact retain.Fact) ([]byte, error) { return f.ledger.Artifact(fact.Value) }

// yieldEvery is the number of records after which a scan lets other goroutines run. Go preempts it only after 10 to 20 ms,
// and while all processors are busy, a commit would wait that long at each of its steps.
const yieldEvery = 32

// Line checks the line against the tree if there is a view, so that a corrupt line cannot hide a value from the rule.
// A check has no view, and has verified the whole log before it replays.
func (f factLog) Line(seq uint64) ([]byte, error) {
	if seq%yieldEvery == 0 {
		runtime.Gosched()
	}
	if w := f.ledger.View(); w != nil && seq < w.Size() {
		return w.Record(seq)
	}
	line, err := f.ledger.Journal.Line(seq)
	return line, f.ledger.Damaged(err)
}

func (f factLog) Ops(seq uint64) ([]record.Op, error) {
	rec, line, err := parseRecord(f.Line, seq)
	if err != nil {
		return nil, err
	}
	tx, ok := rec.Body.(*record.Tx)
	if !ok {
		return nil, fmt.Errorf("%w: record %d is a %s, not a transaction", base.ErrDamaged, seq, rec.Kind)
	}
	ops, _, err := f.ledger.OpsOf(line, seq, tx)
	return ops, err
}

// UserValue implements [retain.Users].
func (f factLog) UserValue(key string) (retain.Use, error) {
	v, _, err := f.ledger.Index.At(append([]byte{record.SpaceUser}, key...), f.next-1)
	if err != nil || !v.Live {
		return retain.Use{}, f.ledger.Damaged(err)
	}
	return f.use([]byte(key), v.Seq)
}

// UseOf returns a live version of a user's key, with the class of its transaction.
func (w *View) UseOf(e Entry) (retain.Use, error) {
	return factLog{w.ledger, w.pos + 1}.use(e.Key, e.Seq)
}

func (f factLog) use(key []byte, seq uint64) (retain.Use, error) {
	for u, err := range retain.Values(f, f.ledger.Genesis.Class, nil, seq, seq) {
		if err != nil || u.Op.Space == record.SpaceUser && bytes.Equal(u.Op.Key, key) {
			return u, err
		}
	}
	return retain.Use{}, fmt.Errorf("%w: the index names record %d for key %q, but it does not put that key", base.ErrDamaged, seq, key)
}

// ReadRetention returns known, or reads the facts if known is nil.
func ReadRetention(log retain.Log, known *Retention) (*Retention, error) {
	if known != nil {
		return known, nil
	}
	classes, err := retain.ReadClasses(log)
	if err != nil {
		return nil, err
	}
	jump, err := log.Fact(retain.ClockJumpKey)
	if err != nil {
		return nil, err
	}
	behind, err := log.Fact(retain.ClockBehindKey)
	return &Retention{Classes: classes, Jumped: jump.Live, Behind: behind.Live}, err
}

// Retention returns the facts at the view's position. They are empty if the vault does not have the feature.
func (w *View) Retention() (*Retention, error) {
	switch {
	case w.policy.Newer:
		return nil, fmt.Errorf("policy %d may change the retention rules: %w", w.policy.Number, w.ledger.Newer())
	case !w.policy.Retains():
		return &Retention{}, nil
	case w.newest && w.retention != nil:
		return w.retention, nil
	}
	if last := w.ledger.lastRetention.Load(); last != nil && last.pos == w.pos {
		return last.facts, nil
	}
	facts, err := ReadRetention(w.Facts(), nil)
	if err == nil {
		w.ledger.lastRetention.Store(&retentionAt{w.pos, facts})
	}
	return facts, err
}

// retentionAt saves reading all bindings again for each request, before the first write after a startup.
type retentionAt struct {
	pos   uint64
	facts *Retention
}

// LoadRetention sets the facts of the tip, unless it has them. A view at the same position may have read them already.
func (l *Ledger) LoadRetention() (err error) {
	tip := &l.Tip
	if last := l.lastRetention.Load(); tip.Retention == nil && last != nil && last.pos+1 == tip.Next {
		tip.Retention = last.facts
	}
	tip.Retention, err = ReadRetention(l.FactsBefore(tip.Next), tip.Retention)
	return err
}

// Judge applies the rule to a transaction, and returns the facts after it.
func (r *Retention) Judge(log retain.Log, tx *retain.Tx) (*Retention, error) {
	classes, err := r.Classes.Judge(log, tx)
	if err != nil || !retain.HasFacts(tx.Ops) && len(tx.TableMarkers) == 0 {
		return r, err
	}
	next := &Retention{Classes: classes, Jumped: r.Jumped, Behind: r.Behind}
	for i := range tx.Ops {
		switch op := &tx.Ops[i]; {
		case !retain.IsFact(op):
		case string(op.Key) == retain.ClockJumpKey:
			next.Jumped = op.Kind == record.OpPut
		case string(op.Key) == retain.ClockBehindKey:
			next.Behind = op.Kind == record.OpPut
		}
	}
	return next, nil
}

// BeginsRetention refuses a policy in record seq that switches retention on, if earlier programs have written keys that
// would count as facts. The error then matches kind.
func (d *documents) BeginsRetention(seq uint64, next, now *rules.Policy, kind error) error {
	if now.Retains() || !next.Retains() {
		return nil
	}
	for f, err := range d.ledger.FactsBefore(seq).Facts(retain.Prefix) {
		if err != nil {
			return err
		}
		return fmt.Errorf("%w: policy %d cannot switch retention on, because record %d wrote the key %q in the system space", kind, next.Number, f.Seq, f.Key)
	}
	return nil
}

// replayRetention applies the rule to a transaction that is in a log. Checks, replicas and mirrors do that. A startup
// trusts the vault's own log, and leaves the facts to be read when they are needed.
func (r *Replayer) replayRetention(seq uint64, at time.Time, tx *record.Tx, ops []record.Op) (*Retention, error) {
	l := r.Ledger
	incoming, follows := r.Order.(arriving)
	known, p := l.Tip.Retention, l.Tip.Policy
	if l.Audit == nil && !follows {
		return nil, nil
	}
	if refusal, err := l.EndAllows(seq, ops); err != nil {
		return nil, err
	} else if refusal != nil && p.Lacks == "" {
		return nil, fmt.Errorf("%w: record %d was committed although %v", base.ErrDamaged, seq, refusal)
	}
	if !p.Retains() || p.Newer { // an unknown feature may change what any fact means
		return nil, nil
	}
	if known != nil && known.unknown {
		return known, nil
	}
	if p.LacksFeature(ops) {
		return nil, fmt.Errorf("%w: record %d needs the feature %s, which its policy does not list", base.ErrDamaged, seq, retain.FeatureFor(ops))
	}
	log := l.FactsBefore(seq)
	if retain.Destroys(ops) { // the writer judged it before its copies and a new policy, which a follower cannot read yet
		log = l.FactsBefore(seq - r.preamble)
	}
	next, err := ReadRetention(log, known)
	if err == nil {
		judged := &retain.Tx{
			Actor: tx.Actor, Class: l.ClassName(tx.Class), DefaultClass: l.Genesis.Class, Ops: ops, Wide: tx.Wide != nil, Time: at,
			WriteOnce: p.IsWriteOnce,
			Value: func(op int) ([]byte, error) {
				if follows {
					if value := incoming.Artifact(ops[op].Value); value != nil {
						return value, nil
					}
				}
				return l.Artifact(ops[op].Value)
			},
		}
		if next, err = next.Judge(log, judged); err == nil && p.Moves() {
			err = r.judgeMoves(seq, judged)
		}
	}
	switch {
	case errors.As(err, new(*retain.Breach)):
		return nil, fmt.Errorf("%w: record %d was committed although the retention rules did not allow it: %v", base.ErrDamaged, seq, err)
	case errors.Is(err, base.ErrDamaged) && !follows:
		l.Audit.missed(seq, fmt.Errorf("the retention rules cannot be checked from record %d on: %w", seq, err))
		return &Retention{unknown: true}, nil
	}
	return next, err
}
