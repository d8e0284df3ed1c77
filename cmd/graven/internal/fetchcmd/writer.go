package fetchcmd

import (
	"context"
	"errors"
	"io"
	"sync"

	"graven/cmd/graven/internal/target"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/ingest/federation"
	"graven/internal/maintenance/filing"
)

// writer is a ledger as a [federation.Writer].
type writer struct {
	ledger target.Ledger
	filing target.Filing
}

func (w writer) Stage(ctx context.Context, key []byte, r io.Reader) (federation.Staged, error) {
	from := &watchedReader{Reader: r}
	c, err := w.ledger.StageKey(ctx, from, w.filing, key)
	if err != nil && from.err != nil {
		err = from.err
	}
	return c, err
}

// watchedReader keeps its error, which a ledger may return in another form.
type watchedReader struct {
	io.Reader
	err error
}

func (r *watchedReader) Read(p []byte) (int, error) {
	n, err := r.Reader.Read(p)
	if err != nil && err != io.EOF {
		r.err = err
	}
	return n, err
}

func (w writer) Admits(key []byte) error {
	tx, err := w.ledger.Begin("", w.filing)
	if err != nil {
		return err
	}
	tx.Put(key, nil, vault.PutOptions{})
	_, _, err = w.ledger.Admits(tx)
	return err
}

// examiner returns the function for [federation.Fetch.Examine].
func (w writer) examiner(ctx context.Context, rules filing.Rules) func(key []byte, seq uint64) (bool, error) {
	var mu sync.Mutex
	filed := target.FilingCheck(ctx, w.ledger, w.filing, rules, func(key []byte) bool { return errors.Is(w.Admits(key), base.ErrDenied) })
	return func(key []byte, seq uint64) (bool, error) {
		mu.Lock()
		defer mu.Unlock()
		err := w.gone(key)
		return err == nil && filed(string(key), seq), err
	}
}

// gone returns the error of a read if a key's value is erased or missing. A read verifies what a server says of that.
func (w writer) gone(key []byte) error {
	view := w.ledger.View()
	e, err := view.Get(key)
	if err != nil {
		return err
	}
	where, err := view.LocateEntry(e)
	if where.Gone() {
		_, err = view.Value(e)
	}
	return err
}

// Commit is not abandoned when ctx ends, so that its outcome is known.
func (w writer) Commit(ctx context.Context, writes []federation.Write) (uint64, error) {
	tx, err := w.ledger.Begin("", w.filing)
	if err != nil {
		return 0, err
	}
	for _, write := range writes {
		if c := write.Value.(target.Content); write.Key == nil {
			tx.Append(c, write.Type)
		} else {
			tx.Put(write.Key, c, vault.PutOptions{Type: write.Type, If: write.If})
		}
	}
	r, err := w.ledger.Commit(context.WithoutCancel(ctx), tx)
	if err != nil {
		return 0, err
	}
	return r.Seq, nil
}
