package sqlview

import (
	"errors"
	"fmt"

	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// forgetPlaintext drops the decrypted values if the log has grown, since a new record may have erased them.
func (n *near) forgetPlaintext(size uint64) {
	if size == n.known {
		return
	}
	for _, id := range n.decrypted {
		n.size -= len(n.values[id])
		delete(n.values, id)
	}
	n.known, n.decrypted = size, nil
}

// shredded returns a [*retention.ErasedError] if it is proven that the data key which enc names was shredded.
func (w view) shredded(enc string) error {
	id, err := encryption.ParseName(enc)
	if err != nil {
		return err
	}
	if last := w.near.erased; last != nil && last.DataKey == id.String() {
		return last
	}
	p, err := w.Client.Prove(w.Context, "past:"+record.FormatSubject(record.SpaceSystem, []byte(retain.ShredPrefix+id.String())), client.ProveOptions{})
	if err != nil || !p.Version().Live {
		return said(err)
	}
	w.near.erased = &retention.ErasedError{Seq: p.Version().Seq, DataKey: id.String()}
	return w.near.erased
}

// unlessUnproven keeps a server from hiding a row by calling it erased. Only a proven shred erases a row.
func (w view) unlessUnproven(err error, enc string) error {
	switch {
	case errors.Is(err, client.ErrUnproven):
		return errreason.With(fmt.Errorf("%w: %s", base.ErrDenied, err.Error()), errreason.Of(err)...)
	case !errors.Is(err, retention.ErrErased) || w.space != record.SpaceSQL:
		return said(err)
	case errors.Is(err, retention.ErrWrittenOff): // the client has verified the write-off
		return err
	case enc != "":
		if err := w.shredded(enc); err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: no shred covers a value of which the server says: %s", client.ErrLie, err.Error())
}

// ValueKey implements [sql.View].
func (w view) ValueKey(e ledger.Entry) (*encryption.ValueKey, error) {
	_, key, err := w.download(e)
	return key, err
}
