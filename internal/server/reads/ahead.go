package reads

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
)

// Where a policy says bounded, answers leave ahead of their records, and a crash may take some of those:
//
//	read 17, ahead     waits for its record, which is also the newest version of the key ahead
//	read 18 … 900      leave at once, for a second; their records follow
//	read 901, ahead    waits for all of these, and for its own
//	end                the key ahead is deleted, when all have theirs: after a minute, and when the server ends
//
// So who takes the ledger up and finds the key there knows that the one before him did not end in order, and since when. He
// writes a gap in its place. windows.go has the same for the nodes of a cluster.

// What a crash can take: at most Ahead answers lack their records at a time, and they left within AheadWithin behind the
// record that says so.
const (
	Ahead       = 1024
	AheadWithin = time.Second
)

const (
	aheadKey = "ahead"
	gapKey   = "gap"
)

// ahead is what a [Ledger] knows of answers that left ahead of their records.
type ahead struct {
	now    func() time.Time
	turn   *semaphore.Weighted // of one: who changes what is below
	places *semaphore.Weighted // an answer has one of them until its record is durable, and who changes what is below has all

	until time.Time // answers may leave ahead
	mark  uint64    // the record that says so; 0: none does
	late  []owed    // whose records could not be written. Nothing leaves ahead while there are any. Ledger.mu guards it

	listed bool // in a cluster, in place of mark: this node may be in the list of windows
}

// owed is an event whose record is not durable.
type owed struct {
	actor string
	event *Event
	id    string // of its transaction; empty outside a cluster
}

// RecordAhead is [Ledger.Record] for reads that are bounded: most answers may leave before their record is durable, and have
// no receipt.
func (l *Ledger) RecordAhead(ctx context.Context, actor string, e *Event) (*vault.Receipt, error) {
	o := owed{actor, e.kept(), l.node.nextID()}
	if left, err := l.leave(ctx, o); left || err != nil {
		return nil, err
	}
	if err := l.ahead.turn.Acquire(ctx, 1); err != nil {
		return nil, err
	}
	defer l.ahead.turn.Release(1)
	if left, err := l.leave(ctx, o); left || err != nil { // somebody has had his turn meanwhile
		return nil, err
	}
	if err := l.settle(ctx); err != nil {
		return nil, err
	}
	defer l.ahead.places.Release(Ahead)
	ctx = context.WithoutCancel(ctx) // it must be known whether the key is there
	began := l.ahead.now()
	if l.node != nil {
		r, err := l.openWindow(ctx, o, began)
		if err == nil {
			l.ahead.until = began.Add(AheadWithin)
		}
		return r, err
	}
	r, err := l.write(ctx, o, l.marked())
	if errors.Is(err, base.ErrConflict) { // another server uses the key: this one does without
		l.ahead.mark = 0
		return l.write(ctx, o, nil)
	}
	if err != nil {
		return nil, err
	}
	l.ahead.mark, l.ahead.until = r.Seq, began.Add(AheadWithin)
	return r, nil
}

// leave lets an answer go if it may now, and sends its record behind it.
func (l *Ledger) leave(ctx context.Context, o owed) (bool, error) {
	if err := l.ahead.places.Acquire(ctx, 1); err != nil {
		return false, err
	}
	l.mu.Lock()
	may := len(l.ahead.late) == 0 && l.ahead.now().Before(l.ahead.until)
	l.mu.Unlock()
	if !may {
		l.ahead.places.Release(1)
		return false, nil
	}
	go func() { // settle waits for it
		defer l.ahead.places.Release(1)
		if _, err := l.write(context.WithoutCancel(ctx), o, nil); err != nil {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.ahead.late = append(l.ahead.late, o)
		}
	}()
	return true, nil
}

// settle waits until each answer that left has its record, and takes all places: nothing leaves until they are released.
func (l *Ledger) settle(ctx context.Context) error {
	if err := l.ahead.places.Acquire(ctx, Ahead); err != nil {
		return err
	}
	for len(l.ahead.late) > 0 {
		if _, err := l.write(context.WithoutCancel(ctx), l.ahead.late[0], nil); err != nil {
			l.ahead.places.Release(Ahead)
			return err
		}
		l.ahead.late = l.ahead.late[1:]
	}
	return nil
}

// marked is what holds of the key ahead if nobody else has written there.
func (l *Ledger) marked() *record.Cond {
	if l.ahead.mark == 0 {
		return &record.Cond{Kind: record.Absent}
	}
	return &record.Cond{Kind: record.AtSeq, Seq: l.ahead.mark}
}

// end says in the ledger that each answer has its record.
func (l *Ledger) end(ctx context.Context) error {
	if err := l.ahead.turn.Acquire(ctx, 1); err != nil {
		return err
	}
	defer l.ahead.turn.Release(1)
	if err := l.settle(ctx); err != nil {
		return err
	}
	defer l.ahead.places.Release(Ahead)
	if l.node != nil {
		return l.closeWindow(ctx)
	}
	if l.ahead.mark == 0 {
		return nil
	}
	tx := &vault.Tx{}
	tx.Delete([]byte(aheadKey), vault.DeleteOptions{If: l.marked()})
	if _, err := l.own.Commit(context.WithoutCancel(ctx), tx); err != nil && !errors.Is(err, base.ErrConflict) {
		return err
	}
	l.ahead.mark, l.ahead.until = 0, time.Time{}
	return nil
}

// Gap is a time in which answers may have left that have no record.
type Gap struct {
	// Seq is the record that says so. With Open it is the one that let them leave: a server answers still, or was killed, and
	// none has taken the ledger up since.
	Seq      uint64
	Open     bool
	Answers  uint64 // at most
	From, To time.Time
	// Node names the cluster node that sent the answers. The times are by its clock. It is empty for a single machine.
	Node string
}

// String says what may be missing.
func (g Gap) String() string {
	who := "the server"
	if g.Node != "" {
		who = fmt.Sprintf("the node %q", g.Node)
	}
	why := who + " that sent them did not shut down cleanly"
	if g.Open {
		why = who + " that sends them has not yet confirmed that all are recorded, or was killed"
	}
	return fmt.Sprintf("record %d: up to %d answers between %s and %s may have no record: %s", g.Seq, g.Answers, g.From.UTC().Format(time.RFC3339Nano), g.To.UTC().Format(time.RFC3339Nano), why)
}

const gapTime = "2006-01-02T15:04:05.000000000Z"

func (g *Gap) text() []byte {
	head := []byte(`{"v":1`)
	if g.Node != "" {
		head = record.AppendString([]byte(`{"v":2,"node":`), g.Node)
	}
	return fmt.Appendf(head, `,"answers":%d,"from":%q,"to":%q}`, g.Answers, g.From.UTC().Format(gapTime), g.To.UTC().Format(gapTime))
}

// MarshalJSON gives the gap as it is kept.
func (g Gap) MarshalJSON() ([]byte, error) { return g.text(), nil }

func parseGap(doc []byte) (g Gap, err error) {
	var m struct {
		V        int
		Node     string
		Answers  uint64
		From, To time.Time
	}
	if err := json.Unmarshal(doc, &m); err != nil {
		return g, err
	}
	if m.V != 1 && m.V != 2 {
		return g, fmt.Errorf("version %d: %w", m.V, record.ErrUnknownVersion)
	}
	g = Gap{Answers: m.Answers, From: m.From, To: m.To, Node: m.Node}
	if again := g.text(); string(again) != string(doc) {
		return g, fmt.Errorf("%.200q is not in canonical form: expected %.200q", doc, again)
	}
	return g, nil
}

// GapKeys are the keys of the read ledger that tell of gaps: all of them, and whether there may be one now.
func GapKeys() [][]byte { return [][]byte{[]byte(gapKey), []byte(aheadKey)} }

// Gaps are the times in which answers may have left that have no record, the newest first.
func Gaps(w Log) (list []Gap, err error) {
	ws, seq, err := openWindows(w)
	if err != nil {
		return nil, err
	}
	for _, node := range slices.Sorted(maps.Keys(ws)) {
		list = append(list, ws.gap(node, seq))
	}
	for e, err := range w.History([]byte(gapKey)) {
		if errors.Is(err, base.ErrNotFound) {
			break
		}
		if err != nil {
			return nil, err
		}
		ops, err := w.Ops(e.Seq)
		if err != nil {
			return nil, err
		}
		doc, err := w.Document(e.Seq, 0, &ops[0])
		if err != nil {
			return nil, err
		}
		g, err := parseGap(doc)
		if err != nil {
			return nil, unreadable(e.Seq, doc, 2, "is not a valid gap marker", err)
		}
		g.Seq = e.Seq
		list = append(list, g)
	}
	return list, nil
}

// keeps reports whether a transaction of the read ledger is about the keys above, and no event.
func keeps(ops []record.Op) bool {
	ends := string(ops[len(ops)-1].Key) == aheadKey
	return ends && (len(ops) == 1 || len(ops) == 2 && ops[0].Kind == record.OpPut && string(ops[0].Key) == gapKey)
}
