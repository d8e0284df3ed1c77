package guest

import (
	"context"
	"fmt"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/envelope/wire"
)

var errNotStarted = fmt.Errorf("%w: the first request must be a start", base.ErrInvalid)

// answer serves any request but a commit and a stop.
func (s *server) answer(m wire.Message) (wire.Message, error) {
	if start, ok := m.(*wire.Start); ok {
		return &wire.Data{}, s.open(start)
	}
	if s.vault == nil {
		return nil, errNotStarted
	}
	switch m := m.(type) {
	case *wire.Get:
		return s.get(m)
	case *wire.Prove:
		view, err := s.viewAt(m.At)
		if err != nil {
			return nil, err
		}
		file, err := prove.Key(view, m.Key)
		return &wire.Data{Bytes: file}, err
	case *wire.Checkpoint:
		return &wire.Data{Bytes: s.vault.View().Checkpoint()}, nil
	case *wire.Tile:
		if !strings.HasPrefix(m.Path, "tile/") {
			return nil, fmt.Errorf("%.100q: %w: the log consists of checkpoint and tile/", m.Path, base.ErrNotFound)
		}
		body, _, err := prove.Resource(s.vault.View(), m.Path)
		return &wire.Data{Bytes: body}, err
	}
	return nil, fmt.Errorf("%w: %T is not a request to the guest", base.ErrInvalid, m)
}

func (s *server) viewAt(seq uint64) (*ledger.View, error) {
	if seq == wire.Newest {
		return s.vault.View(), nil
	}
	return s.vault.View().At(seq)
}

func (s *server) get(m *wire.Get) (wire.Message, error) {
	view, err := s.viewAt(m.At)
	if err != nil {
		return nil, err
	}
	e, err := view.Get(m.Key)
	if err != nil {
		return nil, err
	}
	value, err := s.vault.View().Value(e)
	if err != nil {
		return nil, err
	}
	if view, err = view.At(e.Seq); err != nil {
		return nil, err
	}
	written, err := view.Time()
	if err != nil {
		return nil, err
	}
	reply := &wire.Value{Seq: e.Seq, Time: uint64(written.UnixNano()), ID: e.Value, Size: value.Size(), Type: e.Type}
	if m.Offset < reply.Size && m.Length > 0 {
		reply.Bytes = make([]byte, min(reply.Size-m.Offset, uint64(m.Length), wire.MaxPiece))
		if n, err := value.ReadAt(reply.Bytes, int64(m.Offset)); n < len(reply.Bytes) {
			return nil, err
		}
	}
	return reply, nil
}

// commit runs transactions as one group, and sets their replies.
func (s *server) commit(commits []*commit) {
	for _, c := range commits {
		if err := s.begin(c); err != nil {
			c.reply = wire.Fail(err)
		}
	}
	for _, c := range commits {
		if c.wait != nil {
			c.reply = orFailure(receipt(c.wait()))
		}
		for _, content := range c.staged {
			content.Discard() // it does nothing once the transaction has taken the value
		}
	}
}

func (s *server) begin(c *commit) error {
	if s.vault == nil {
		return errNotStarted
	}
	ctx, m := context.Background(), c.request
	tx := &vault.Tx{Actor: m.Actor, ID: m.ID}
	for i := range m.Ops {
		op := &m.Ops[i]
		cond := &op.If
		if cond.Kind == 0 {
			cond = nil
		}
		if op.Kind == wire.Delete {
			tx.Delete(op.Key, vault.DeleteOptions{If: cond})
			continue
		}
		content, err := s.vault.StageBytes(ctx, op.Value, "")
		if err != nil {
			return err
		}
		c.staged = append(c.staged, content)
		tx.Put(op.Key, content, vault.PutOptions{Type: op.Type, If: cond})
	}
	c.wait = s.vault.CommitAsync(ctx, tx)
	return nil
}

func receipt(r *vault.Receipt, err error) (wire.Message, error) {
	if err != nil {
		return nil, err
	}
	return &wire.Receipt{Seq: r.Seq, Size: r.Size, Root: r.Root, Time: uint64(r.Time.UnixNano()), Replayed: r.Replayed, Checkpoint: r.Checkpoint}, nil
}
