package server

import (
	"cmp"
	"context"

	"connectrpc.com/connect"

	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/wire/ledgerpb"
)

// records reads lines from a record on: what an answer may hold of them.
func records(w *ledger.View, from uint64, most int) (lines []string, err error) {
	bytes := 0
	for seq := from; seq < w.Size() && len(lines) < most && bytes < maxLines; seq++ {
		line, err := w.Record(seq)
		if err != nil {
			return nil, err
		}
		lines = append(lines, string(line))
		bytes += len(line)
	}
	return lines, nil
}

func (l *ledgerService) ListRecords(ctx context.Context, r *connect.Request[ledgerpb.ListRecordsRequest]) (*connect.Response[ledgerpb.ListRecordsResponse], error) {
	v, err := l.vault(ctx, r.Msg.Vault, readLog, nil)
	if err != nil {
		return nil, err
	}
	if err := reserve(ctx, pageMemory); err != nil {
		return nil, err
	}
	w, q := v.View(), r.Msg
	out := &ledgerpb.ListRecordsResponse{Size: w.Size()}
	switch {
	case q.Kind == "" && q.Before == 0:
		out.Records, err = records(w, q.From, limit(q.Limit))
	case q.Kind == "" || q.From > 0 || q.Prove:
		err = invalid("use either from and prove, or kind and before")
	default:
		out.Records, err = recordsOfKind(w, q.Kind, cmp.Or(q.Before, w.Size()), limit(q.Limit))
	}
	if err != nil || !q.Prove || len(out.Records) == 0 {
		return connect.NewResponse(out), err
	}
	if out.Edge, err = edgeOf(w, q.From); err != nil {
		return nil, err
	}
	file, err := prove.Consistency(w, q.From+uint64(len(out.Records)))
	out.Proof = string(file)
	return connect.NewResponse(out), err
}

// recordsOfKind is records, of one kind and backwards.
func recordsOfKind(w *ledger.View, kind string, before uint64, most int) (lines []string, err error) {
	bytes := 0
	for seq, err := range w.OfKind(kind) {
		if err != nil || len(lines) == most || bytes >= maxLines {
			return lines, err
		}
		if seq < before {
			line, err := w.Record(seq)
			if err != nil {
				return nil, err
			}
			lines, bytes = append(lines, string(line)), bytes+len(line)
		}
	}
	return lines, nil
}

// edgeOf is [ledger.View.Edge] in base64.
func edgeOf(w *ledger.View, size uint64) (edge []string, err error) {
	hashes, err := w.Edge(size)
	for _, hash := range hashes {
		edge = append(edge, hash.String())
	}
	return edge, err
}
