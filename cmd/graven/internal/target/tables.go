package target

import (
	"bytes"
	"iter"

	"graven/internal/client"
	"graven/internal/client/sqlview"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/sql"
	"graven/internal/sql/changes"
)

// storedTables is the space of SQL in a vault of the store.
type storedTables struct{ view *ledger.View }

// Tables implements [View].
func (w StoredView) Tables() changes.Source { return storedTables{w.In(record.SpaceSQL)} }

func (t storedTables) Get(at uint64, key []byte) (ledger.Entry, error) {
	w, err := t.view.At(at)
	if err != nil {
		return ledger.Entry{}, err
	}
	return w.Get(key)
}

func (t storedTables) List(at uint64, prefix []byte) iter.Seq2[ledger.Entry, error] {
	w, err := t.view.At(at)
	if err != nil {
		return func(yield func(ledger.Entry, error) bool) { yield(ledger.Entry{}, err) }
	}
	return w.List(ledger.Query{Prefix: prefix})
}

func (t storedTables) Bytes(e ledger.Entry) ([]byte, error) {
	v, err := t.view.Value(e)
	if err != nil {
		return nil, err
	}
	return v.Bytes()
}

// remoteTables is the space of SQL in a vault of a server. Everything that it returns is proven.
type remoteTables struct {
	ledger  *sqlview.Ledger
	written *writtenRows
}

// Tables implements [View].
func (w *remoteView) Tables() changes.Source {
	return remoteTables{&sqlview.Ledger{Client: w.Client, Context: w.ctx}, &writtenRows{}}
}

func (t remoteTables) at(seq uint64) sql.View {
	t.ledger.Pinned = seq
	return t.ledger.View().In(record.SpaceSQL)
}

func (t remoteTables) Get(at uint64, key []byte) (ledger.Entry, error) {
	if at == 0 {
		return ledger.Entry{}, base.ErrNotFound
	}
	e, err := t.at(at).Get(key)
	return e, Answered(err)
}

func (t remoteTables) List(at uint64, prefix []byte) iter.Seq2[ledger.Entry, error] {
	return func(yield func(ledger.Entry, error) bool) {
		if bytes.HasPrefix(prefix, []byte("/")) { // all definitions will be read, so fetch them with the list
			for e, err := range t.at(at).List(ledger.Query{Prefix: prefix}) {
				if !yield(e, Answered(err)) {
					return
				}
			}
			return
		}
		subject := record.RangeSubject{Space: record.SpaceSQL, Prefix: prefix, At: at}
		for it, err := range t.ledger.Client.List(t.ledger.Context, subject, client.ListOptions{}) {
			v := client.VersionOf(it.Present)
			if !yield(entryOf(it.Key, &v), Answered(err)) {
				return
			}
		}
	}
}

func (t remoteTables) Bytes(e ledger.Entry) ([]byte, error) {
	b, err := t.at(e.Seq).Bytes(e)
	return b, Answered(err)
}
