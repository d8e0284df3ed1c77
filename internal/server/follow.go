package server

import (
	"cmp"
	"context"
	"math"

	"connectrpc.com/connect"

	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/server/reads"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/paging"
)

func (l *ledgerService) Follow(ctx context.Context, r *connect.Request[ledgerpb.FollowRequest], stream *connect.ServerStream[ledgerpb.FollowResponse]) error {
	most, err := numberHeader(r.Header(), paging.LimitHeader)
	if err != nil {
		return err
	}
	v, err := l.vault(ctx, r.Msg.Vault, readLog, nil)
	if err != nil {
		return err
	}
	edge, err := edgeOf(v.View(), r.Msg.From)
	if err != nil {
		return err
	}
	pages := &recordPages{end: math.MaxUint64}
	if most > 0 {
		if pages, err = l.limitedPages(ctx, v, r, most); err != nil {
			return err
		}
	}
	for first := r.Msg.From; first < pages.end; {
		w, err := l.s.awaitFresh(ctx, v, first)
		if err != nil {
			return err
		}
		// What was granted may have ended meanwhile.
		if _, err := l.vault(ctx, r.Msg.Vault, readLog, nil); err != nil {
			return err
		}
		if err := l.awaitMemory(ctx, min(w.Size(), pages.end)-first); err != nil {
			return err
		}
		out, err := pages.read(w, first)
		if err != nil {
			return err
		}
		first += uint64(len(out.Records))
		file, err := prove.Consistency(w, first)
		if err != nil {
			return err
		}
		out.Proof = string(file)
		out.Edge, edge = edge, nil
		if err := settleMessage(ctx, out); err != nil {
			return err
		}
		err = stream.Send(out)
		downloadOf(ctx).release()
		if err != nil {
			return err
		}
	}
	return nil
}

// awaitMemory reserves the memory for a message of up to count records. Unlike a single answer, a stream can wait for it.
func (l *ledgerService) awaitMemory(ctx context.Context, count uint64) error {
	for reserve(ctx, int64(min(pageMemory, count*typicalRecord))) != nil {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if l.s.drained.Err() != nil {
			return errEnding
		}
	}
	return nil
}

// limitedPages prepares a stream that ends after at most so many records.
//
// A stream of a read ledger has one event, however long it is: an event for each message would make every report
// longer than the one before by a fixed share. So that this event counts all that is shown, the messages are read
// once before the first is sent.
func (l *ledgerService) limitedPages(ctx context.Context, v *vault.Vault, r *connect.Request[ledgerpb.FollowRequest], most uint64) (*recordPages, error) {
	from := r.Msg.From
	w, err := l.s.awaitFresh(ctx, v, from)
	if err != nil {
		return nil, err
	}
	pages := &recordPages{end: min(from+min(most, paging.MaxRecords), w.Size())}
	if _, isReadLedger := reads.Of(v.Name()); !isReadLedger {
		return pages, nil
	}
	if r.Header().Get(paging.ValuesHeader) == "true" {
		if _, err := l.vault(ctx, r.Msg.Vault, read, nil); err != nil {
			return nil, err
		}
		pages.unreadable = map[record.ID]bool{}
		pages.withValues = true
	}
	if err := l.awaitMemory(ctx, pages.end-from); err != nil {
		return nil, err
	}
	defer downloadOf(ctx).release()
	done, err := l.turn(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	var items reads.Items
	for first := from; first < pages.end; {
		m, err := pages.read(w, first)
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return nil, err
		}
		showMessage(&items, m)
		first += uint64(len(m.Records))
	}
	bodyOf(ctx).streamed = &items
	return pages, nil
}

// showMessage adds what a message of Follow shows.
func showMessage(items *reads.Items, m *ledgerpb.FollowResponse) {
	lines(items, m.Records)
	for _, value := range m.Values {
		items.Value(record.IDOf(value), uint64(len(value)))
	}
}

// recordPages cuts the records before end into the messages of a stream.
type recordPages struct {
	end        uint64
	withValues bool
	// unreadable values stay out, also if a second attempt could read them: the stream's event does not count them.
	unreadable map[record.ID]bool
}

// read returns the message that begins at a record, without its proof.
func (p *recordPages) read(w *ledger.View, first uint64) (m *ledgerpb.FollowResponse, err error) {
	m = &ledgerpb.FollowResponse{First: first}
	if m.Records, err = records(w, first, int(min(maxPage, p.end-first))); err != nil || !p.withValues {
		return m, err
	}
	size, sent := 0, map[record.ID]bool{}
	for i, line := range m.Records {
		if size >= maxLines {
			m.Records = m.Records[:i]
			break
		}
		size += len(line)
		for _, op := range inlineOps(line) {
			if !op.HasValue() || op.Enc != "" || op.Size > maxValue || sent[op.Value] || p.unreadable[op.Value] {
				continue
			}
			value, err := opValue(w, first+uint64(i), &op)
			if err != nil { // the client asks for this value alone, and learns why
				p.unreadable[op.Value] = true
				continue
			}
			m.Values = append(m.Values, value)
			sent[op.Value] = true
			size += len(value)
		}
	}
	return m, nil
}

// inlineOps returns the ops that a line holds. A line that is no valid transaction has none.
func inlineOps(line string) []record.Op {
	rec, err := record.Parse([]byte(line))
	if err != nil {
		return nil
	}
	if tx, ok := rec.Body.(*record.Tx); ok {
		return tx.Ops
	}
	return nil
}

func opValue(w *ledger.View, seq uint64, op *record.Op) ([]byte, error) {
	value, err := w.ValueAt(seq, op)
	if err != nil {
		return nil, err
	}
	return value.Bytes()
}
