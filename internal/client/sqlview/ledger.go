// Package sqlview lets SQL run here over a vault of a server: package sql asks for keys and ranges, and gets nothing
// that a proof does not show. See package sqldriver for a database, and graven sql --server for a command.
package sqlview

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"sync"
	"time"

	"connectrpc.com/connect"

	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/sql"
	"graven/internal/sql/proven"
)

// Ledger is a vault of a server as SQL reads it: whatever it says is proven, and it cannot be written. It is for one
// session.
type Ledger struct {
	Client *client.Client
	// Context is that of the statement that runs.
	Context context.Context
	// Pinned is the newest record that is seen; 0: the newest that the client knows.
	Pinned uint64

	near near
	// noPages is set once the server has refused pages of its log, which require the role audit.
	noPages bool
}

// near is what came before somebody asked for it.
type near struct {
	at      uint64                  // the position that entries and soon are of
	entries map[string]ledger.Entry // of the space of SQL
	soon    map[string]string       // keys that will be asked for, and the one after each
	lot     int                     // how many were fetched together last

	values map[record.ID][]byte
	size   int // of the values

	lines     map[uint64][]byte // records that came with histories
	lineBytes int

	decrypted []record.ID            // the values that are plaintext of encrypted ones
	known     uint64                 // the size of the log before they were fetched
	erased    *retention.ErasedError // the shred that was proven last
	opsOf     uint64                 // the record that ops are of
	ops       []record.Op
}

// AtOnce is how many requests a session may have on their way.
const AtOnce = 8

const (
	maxLot    = 64       // keys that are fetched together
	maxNear   = 16 << 20 // bytes of values
	maxValues = 3 << 20  // bytes of a value that comes with its proof
)

// View implements [sql.Ledger].
func (l *Ledger) View() sql.View {
	head, _ := l.Client.Checkpoint()
	l.near.forgetPlaintext(head.Size)
	pos := max(head.Size, 1) - 1
	if l.Pinned > 0 {
		pos = l.Pinned
	}
	return view{l, record.SpaceUser, pos}
}

// Commit implements [sql.Ledger].
func (l *Ledger) Commit(context.Context, *vault.Tx) (*vault.Receipt, error) {
	return nil, base.ErrReadOnly
}

// StageBytes implements [sql.Ledger].
func (l *Ledger) StageBytes(context.Context, []byte, string) (vault.Content, error) {
	return vault.Content{}, base.ErrReadOnly
}

// Await implements [sql.Ledger].
func (l *Ledger) Await(context.Context, uint64) error { return base.ErrReadOnly }

// view is the vault at a record.
type view struct {
	*Ledger
	space byte
	pos   uint64
}

func (w view) Seq() uint64            { return w.pos }
func (w view) In(space byte) sql.View { return view{w.Ledger, space, w.pos} }

func (w view) At(seq uint64) (sql.View, error) {
	if seq > w.pos {
		return nil, fmt.Errorf("seq %d: %w: the newest record is %d", seq, base.ErrFuture, w.pos)
	}
	return view{w.Ledger, w.space, seq}, nil
}

func (w view) AtTime(t time.Time) (sql.View, error) {
	seq, err := w.Client.SeqAt(w.Context, t)
	if err != nil {
		return nil, said(err)
	}
	return view{w.Ledger, w.space, min(seq, w.pos)}, nil
}

func (w view) subject(word string, key []byte) string {
	return word + ":" + record.FormatSubjectAt(w.space, key, record.Moment{At: w.pos})
}

// prove asks for a proof about a key, with its values.
func (w view) prove(word string, key []byte) (*client.Proof, error) {
	return w.Client.Prove(w.Context, w.subject(word, key), client.ProveOptions{Values: true})
}

func entryOf(key []byte, v *proof.Version) ledger.Entry {
	return ledger.Entry{Key: key, Seq: v.Seq, N: v.N, Live: v.Live, Value: v.Value, Size: v.Size, Type: v.Type}
}

// Ahead notes which rows an index names: the next ones of them are fetched together.
func (w view) Ahead(keys [][]byte) {
	w.near.of(w.pos)
	for i, key := range keys {
		next := ""
		if i+1 < len(keys) {
			next = string(keys[i+1])
		}
		w.near.soon[string(key)] = next
	}
	w.near.lot = 0
}

// of forgets what is of another position, or too much.
func (n *near) of(pos uint64) {
	const most = 1 << 14
	if n.at != pos || n.entries == nil || len(n.entries)+len(n.soon) > most {
		n.at, n.entries, n.soon, n.lot = pos, map[string]ledger.Entry{}, map[string]string{}, 0
	}
}

// keep remembers the value of a proven version, if it came with the proof.
func (n *near) keep(v *proof.Version, values map[record.ID][]byte) {
	id := v.Value
	value, there := values[id]
	if !there {
		return
	}
	if n.size+len(value) > maxNear || n.values == nil {
		n.values, n.size, n.decrypted = map[record.ID][]byte{}, 0, nil
	}
	if v.Enc != "" {
		n.decrypted = append(n.decrypted, id)
	}
	n.values[id] = value
	n.size += len(value)
}

func (w view) Get(key []byte) (ledger.Entry, error) {
	if w.pos == 0 {
		return ledger.Entry{}, fmt.Errorf("key %q: %w", key, base.ErrNotFound)
	}
	if w.space != record.SpaceSQL {
		p, err := w.prove("past", key)
		return w.take(key, p, err)
	}
	w.near.of(w.pos)
	if _, there := w.near.entries[string(key)]; !there {
		if err := w.fetch(string(key)); err != nil {
			return ledger.Entry{}, err
		}
	}
	e := w.near.entries[string(key)]
	if !e.Live {
		return e, fmt.Errorf("key %q: %w", key, base.ErrNotFound)
	}
	return e, nil
}

// take makes an entry of a proof, and keeps its value.
func (w view) take(key []byte, p *client.Proof, err error) (ledger.Entry, error) {
	if err != nil {
		return ledger.Entry{}, said(err)
	}
	v := p.Version()
	if !v.Live {
		return ledger.Entry{Key: key}, fmt.Errorf("key %q: %w", key, base.ErrNotFound)
	}
	w.near.keep(&v, p.Values)
	return entryOf(key, &v), nil
}

// fetch gets a key, and if it was announced some of those behind it as well: twice as many each time.
func (w view) fetch(key string) error {
	keys := []string{key}
	if w.near.soon[key] != "" {
		w.near.lot = min(max(2*w.near.lot, 1), maxLot)
	}
	for next := w.near.soon[key]; next != "" && len(keys) < w.near.lot; next = w.near.soon[next] {
		if _, there := w.near.entries[next]; !there {
			keys = append(keys, next)
		}
	}
	proofs, errs := make([]*client.Proof, len(keys)), make([]error, len(keys))
	var all sync.WaitGroup
	turns := make(chan struct{}, AtOnce)
	for i, key := range keys {
		all.Go(func() {
			turns <- struct{}{}
			defer func() { <-turns }()
			proofs[i], errs[i] = w.prove("past", []byte(key))
		})
	}
	all.Wait()
	for i, key := range keys {
		e, err := w.take([]byte(key), proofs[i], errs[i])
		if err != nil && !errors.Is(err, base.ErrNotFound) {
			return err
		}
		w.near.entries[key] = e
	}
	return nil
}

func (w view) List(q ledger.Query) iter.Seq2[ledger.Entry, error] {
	return func(yield func(ledger.Entry, error) bool) {
		if w.pos == 0 {
			return
		}
		s := record.RangeSubject{Space: w.space, Prefix: q.Prefix, From: q.From, To: q.To, Limit: uint64(q.Limit), Reverse: q.Reverse, At: w.pos}
		for it, err := range w.Client.List(w.Context, s, client.ListOptions{Prefetch: true, Deleted: q.Deleted, System: w.space == record.SpaceSystem}) {
			if err != nil {
				yield(ledger.Entry{}, said(err))
				return
			}
			v := client.VersionOf(it.Present)
			if it.Content != nil {
				w.near.keep(&v, map[record.ID][]byte{it.Value: it.Content})
			}
			v.Live = !it.Deleted
			if !yield(entryOf(it.Key, &v), nil) {
				return
			}
		}
	}
}

func (w view) History(key []byte) iter.Seq2[ledger.Entry, error] {
	return func(yield func(ledger.Entry, error) bool) {
		o := client.VersionsOptions{At: record.Moment{At: w.pos}, Prefetch: true, Space: w.space, System: w.space == record.SpaceSystem}
		for v, err := range w.Client.Versions(w.Context, key, o) {
			if err != nil {
				yield(ledger.Entry{}, said(err))
				return
			}
			if v.Content != nil {
				w.near.keep(&v.Version, map[record.ID][]byte{v.Value: v.Content})
			}
			w.near.keepRecord(v.Seq, v.Record)
			if !yield(entryOf(key, &v.Version), nil) {
				return
			}
		}
	}
}

func (w view) Bytes(e ledger.Entry) ([]byte, error) {
	b, err := w.bytes(e)
	if err == nil && w.space == record.SpaceSQL && e.Key[0] == '/' && !bytes.HasPrefix(e.Key, []byte("/counter ")) {
		if err := proven.CheckDefinition(b); err != nil { // package sql reads with encoding/json
			return nil, fmt.Errorf("%w: the definition under %q: %w", base.ErrDamaged, e.Key, err)
		}
	}
	return b, err
}

func (w view) bytes(e ledger.Entry) ([]byte, error) {
	if value, there := w.near.values[e.Value]; there {
		return value, nil
	}
	if e.Size <= maxValues {
		p, err := view{w.Ledger, w.space, e.Seq}.prove("past", e.Key)
		if _, err := w.take(e.Key, p, err); err != nil {
			return nil, err
		}
		if value, there := p.Values[e.Value]; there {
			return value, nil
		}
		switch enc := p.Version().Enc; {
		case enc != "":
			if err := w.shredded(enc); err != nil {
				return nil, err
			}
		case w.space == record.SpaceSQL:
			return nil, fmt.Errorf("%w: the server did not send the value of key %q", client.ErrLie, e.Key)
		}
	}
	b, _, err := w.download(e)
	return b, err
}

// download asks for a value by the op that wrote it. That works for a long one too, and tells why one was left out.
func (w view) download(e ledger.Entry) ([]byte, *encryption.ValueKey, error) {
	ops, err := w.opsOf(e.Seq)
	if err != nil {
		return nil, nil, err
	}
	for i := range ops {
		if op := &ops[i]; op.HasValue() && op.Space == w.space && string(op.Key) == string(e.Key) {
			from := w.Client.ValueOf(w.Context, e.Seq, i, op)
			defer from.Close()
			b, err := io.ReadAll(from)
			return b, client.KeyOf(from), w.unlessUnproven(err, op.Enc)
		}
	}
	return nil, nil, fmt.Errorf("%w: record %d does not write key %q", base.ErrDamaged, e.Seq, e.Key)
}

func (w view) opsOf(seq uint64) ([]record.Op, error) {
	if w.near.opsOf == seq {
		return w.near.ops, nil
	}
	r, err := w.Client.Record(w.Context, seq)
	if err != nil {
		return nil, said(err)
	}
	tx, ok := r.Record.Body.(*record.Tx)
	if !ok {
		return nil, fmt.Errorf("%w: record %d is not a transaction", base.ErrDamaged, seq)
	}
	ops, err := w.Client.Ops(w.Context, seq, tx)
	if err == nil {
		w.near.opsOf, w.near.ops = seq, ops
	}
	return ops, said(err)
}

func (w view) ProveKey(key []byte) ([]byte, error) {
	p, err := w.prove("past", key)
	if err != nil {
		return nil, said(err)
	}
	return p.File, nil
}

func (w view) ProveList(q ledger.Query) ([]byte, error) {
	s := record.RangeSubject{Space: w.space, Prefix: q.Prefix, From: q.From, To: q.To, Limit: uint64(q.Limit), Reverse: q.Reverse, Compact: q.Compact, At: w.pos}
	p, err := w.Client.Prove(w.Context, "list:"+s.Format(), client.ProveOptions{})
	if err != nil {
		return nil, said(err)
	}
	return p.File, nil
}

// ProveRows has the server make all parts of a proof of rows at once.
func (l *Ledger) ProveRows(query string) ([]byte, *proven.Rows, error) {
	file, rows, err := l.Client.ProveRows(l.Context, query)
	return file, rows, said(err)
}

// said gives an error of the client the meaning that the ledger's own would have.
func said(err error) error {
	switch connect.CodeOf(err) {
	case connect.CodePermissionDenied, connect.CodeUnauthenticated:
		return fmt.Errorf("%w: %w", base.ErrDenied, err)
	case connect.CodeOutOfRange:
		return fmt.Errorf("%w: %w", base.ErrFuture, err)
	}
	return err
}
