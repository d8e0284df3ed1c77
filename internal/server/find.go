package server

import (
	"context"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/types/known/timestamppb"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/wire/ledgerpb"
)

func (l *ledgerService) Find(ctx context.Context, r *connect.Request[ledgerpb.FindRequest], stream *connect.ServerStream[ledgerpb.FindResponse]) error {
	id, err := record.ParseID(r.Msg.Value)
	if err != nil {
		return invalid("value: %v", err)
	}
	v, err := l.vault(ctx, r.Msg.Vault, readLog, nil)
	if err != nil {
		return err
	}
	w := v.View()
	if r.Msg.Summary || r.Msg.Largest {
		summary, err := findSummary(ctx, w, r.Msg.Largest)
		if err != nil {
			return err
		}
		if err := stream.Send(&ledgerpb.FindResponse{Summary: summary}); err != nil {
			return err
		}
	}
	for h, err := range w.Find(ctx, id, r.Msg.EncryptedSize) {
		if err != nil {
			return err
		}
		out := &ledgerpb.FindResponse{Seq: h.Seq, Op: uint32(h.Number), Time: timestamppb.New(h.Time)}
		if h.Op.Kind == record.OpPut && h.Op.Space != record.SpaceUser {
			if !r.Msg.AllSpaces {
				continue // its key would look like one of a user
			}
			out.Space = uint32(h.Op.Space)
		}
		if h.Op.Kind == record.OpPut {
			out.Key, out.Key64 = splitKey(h.Op.Key)
			now, err := w.In(h.Op.Space).Get(h.Op.Key)
			out.Newest = err == nil && now.Value == h.Op.Value && !isGone(w, now)
		}
		where, err := w.LocateOp(h.Seq, &h.Op)
		out.Note = noteOf(h.Seq, h.Op.Value, where, err)
		if err := stream.Send(out); err != nil {
			return err
		}
	}
	return nil
}

func findSummary(ctx context.Context, w *ledger.View, largest bool) (s *ledgerpb.FindSummary, err error) {
	s = &ledgerpb.FindSummary{Size: w.Size()}
	if s.Encrypted, err = w.EncryptedValues(ctx); err == nil && largest {
		s.Largest, err = w.LargestValue(ctx)
	}
	return s, err
}
