package reads

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
)

// In a cluster, each node lets its own answers leave ahead of their records. The key ahead then lists the nodes that
// do so, each with the start of its newest window. A node changes only its own entry, under the condition that the key
// has not changed, and the last one to leave the list deletes the key. So the absence of ahead means what it means on
// one machine. A node that starts and finds itself in the list writes a gap.

// windows maps the names of nodes to the start of their windows.
type windows map[string]time.Time

func (ws windows) text() []byte {
	dst := []byte(`{"v":2,"windows":[`)
	for i, node := range slices.Sorted(maps.Keys(ws)) {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = record.AppendString(append(dst, `{"node":`...), node)
		dst = fmt.Appendf(dst, `,"from":%q}`, ws[node].UTC().Format(gapTime))
	}
	return append(dst, "]}"...)
}

func parseWindows(doc []byte) (windows, error) {
	var m struct {
		V       int
		Windows []struct {
			Node string
			From time.Time
		}
	}
	if err := json.Unmarshal(doc, &m); err != nil {
		return nil, err
	}
	if m.V != 2 {
		return nil, fmt.Errorf("version %d: %w", m.V, record.ErrUnknownVersion)
	}
	ws := windows{}
	for _, w := range m.Windows {
		ws[w.Node] = w.From
	}
	if _, nameless := ws[""]; nameless || len(ws) == 0 {
		return nil, fmt.Errorf("%.200q: expected at least one window, each with the name of a node", doc)
	}
	if again := ws.text(); string(again) != string(doc) {
		return nil, fmt.Errorf("%.200q is not in canonical form: expected %.200q", doc, again)
	}
	return ws, nil
}

// windowsOf reads the list that the last op of a record puts to the key ahead.
func windowsOf(w Log, seq uint64, ops []record.Op) (windows, error) {
	last := len(ops) - 1
	doc, err := w.Document(seq, last, &ops[last])
	if err != nil {
		return nil, err
	}
	ws, err := parseWindows(doc)
	if err != nil {
		return nil, unreadable(seq, doc, 2, "has no valid list of windows", err)
	}
	return ws, nil
}

// listsWindows reports whether a transaction puts a list of windows. A single machine puts the event itself.
func listsWindows(ops []record.Op) bool {
	last := &ops[len(ops)-1]
	return string(last.Key) == aheadKey && last.Kind == record.OpPut && (keeps(ops) || last.Value != ops[0].Value)
}

// openWindows returns the newest version of the key ahead, and its record; 0: the key has no value. The window of a
// single machine has the empty name.
func openWindows(w Log) (ws windows, seq uint64, err error) {
	for e, err := range w.History([]byte(aheadKey)) {
		if errors.Is(err, base.ErrNotFound) || err == nil && !e.Live {
			break
		}
		if err != nil {
			return nil, 0, err
		}
		ops, err := w.Ops(e.Seq)
		if err != nil {
			return nil, 0, err
		}
		if listsWindows(ops) {
			ws, err = windowsOf(w, e.Seq, ops)
			return ws, e.Seq, err
		}
		r, _, err := at(w, e.Seq)
		return windows{"": r.Time}, e.Seq, err
	}
	return windows{}, 0, nil
}

// gap is what may be missing while a node is in the list of a record.
func (ws windows) gap(node string, seq uint64) Gap {
	return Gap{Seq: seq, Open: true, Answers: Ahead, From: ws[node], To: ws[node].Add(AheadWithin), Node: node}
}

// store adds the op that replaces the version of the key ahead in record seq.
func (ws windows) store(tx *vault.Tx, seq uint64) {
	cond := &record.Cond{Kind: record.AtSeq, Seq: seq}
	if seq == 0 {
		cond = &record.Cond{Kind: record.Absent}
	}
	if len(ws) == 0 {
		tx.Delete([]byte(aheadKey), vault.DeleteOptions{If: cond})
		return
	}
	tx.Put([]byte(aheadKey), vault.Bytes(ws.text()), vault.PutOptions{Type: "application/json", If: cond})
}

// maxTries bounds how often a node loses the key ahead to others before it gives up.
const maxTries = 100

// changeWindows commits the transaction that change returns, with the list as change leaves it. If another node comes
// first, change is called again with the new list. It returns nil if there is nothing to commit.
func (l *Ledger) changeWindows(ctx context.Context, w *ledger.View, change func(ws windows, seq uint64) *vault.Tx) (*vault.Receipt, error) {
	for try := 1; ; try++ {
		ws, seq, err := openWindows(View(w))
		if err != nil {
			return nil, err
		}
		tx := change(ws, seq)
		if tx == nil {
			return nil, nil
		}
		ws.store(tx, seq)
		r, err := l.commit(ctx, l.own, tx)
		if !errors.Is(err, base.ErrConflict) || l.node == nil || try == maxTries {
			return r, err
		}
		v, err := l.node.newest(ctx, l.own.Name())
		if err != nil {
			return nil, err
		}
		w = v.View()
	}
}

// openWindow makes an event durable, together with this node's window.
func (l *Ledger) openWindow(ctx context.Context, o owed, from time.Time) (*vault.Receipt, error) {
	l.ahead.listed = true // also if the outcome stays unknown
	r, err := l.changeWindows(ctx, l.view(ctx), func(ws windows, _ uint64) *vault.Tx {
		ws[l.node.Name] = from
		return o.tx()
	})
	return r, unrecorded(err)
}

// closeWindow takes this node off the list. All its answers have their records.
func (l *Ledger) closeWindow(ctx context.Context) error {
	if !l.ahead.listed {
		return nil
	}
	l.ahead.until = time.Time{} // first: the list may lose the node although the commit fails
	v, err := l.node.newest(ctx, l.own.Name())
	if err != nil {
		return err
	}
	_, err = l.changeWindows(ctx, v.View(), func(ws windows, _ uint64) *vault.Tx {
		if _, listed := ws[l.node.Name]; !listed {
			return nil
		}
		delete(ws, l.node.Name)
		return &vault.Tx{}
	})
	l.ahead.listed = err != nil
	return err
}

// lookBack writes a gap for each window whose server is gone. On a node these are its own and that of a single machine.
func (l *Ledger) lookBack(ctx context.Context) error {
	for {
		r, err := l.changeWindows(ctx, l.view(ctx), func(ws windows, seq uint64) *vault.Tx {
			for _, node := range slices.Sorted(maps.Keys(ws)) {
				if l.node == nil || node == "" || node == l.node.Name {
					g, tx := ws.gap(node, seq), &vault.Tx{}
					tx.Put([]byte(gapKey), vault.Bytes(g.text()), vault.PutOptions{Type: "application/json"})
					delete(ws, node)
					return tx
				}
			}
			return nil
		})
		if l.node == nil && errors.Is(err, base.ErrConflict) { // another server goes on with it
			return nil
		}
		if r == nil {
			return err
		}
	}
}
