package target

import (
	"context"
	"fmt"
	"iter"
	"slices"

	"connectrpc.com/connect"

	"graven"
	"graven/internal/client"
	"graven/internal/format/record"
	"graven/internal/storage/valueindex"
	"graven/internal/wire/ledgerpb"
)

// remoteFinder is a [Finder] that asks a server which records to read, and verifies those. That the server has named all
// of them is its own claim, and so are the count and the size that it gives.
type remoteFinder struct {
	view    *remoteView
	summary *ledgerpb.FindSummary // of the last answer
	scanner scanner               // for a server that has fewer records than the view
}

// ask returns the records that the server names, in ascending order. f.summary is nil afterwards if the server's answer
// cannot be complete, because it has fewer records than the view.
func (f *remoteFinder) ask(ctx context.Context, r *ledgerpb.FindRequest) (seqs []uint64, err error) {
	r.Vault, r.AllSpaces, r.Summary = f.view.Name(), true, true
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := f.view.api.Find(ctx, connect.NewRequest(r))
	if err != nil {
		return nil, Answered(err)
	}
	defer stream.Close()
	defer cancel() // before Close, which would wait for the rest of the stream
	f.summary = nil
	if !stream.Receive() || stream.Msg().GetSummary().GetSize() <= f.view.pos {
		return nil, Answered(stream.Err())
	}
	f.summary = stream.Msg().Summary
	for stream.Receive() && stream.Msg().Seq <= f.view.pos {
		f.view.notes.Add(stream.Msg().Note)
		seq, n := stream.Msg().Seq, len(seqs)
		if n > 0 && seq < seqs[n-1] {
			return nil, fmt.Errorf("%w: find named record %d after record %d", client.ErrLie, seq, seqs[n-1])
		}
		if n == 0 || seq > seqs[n-1] {
			seqs = append(seqs, seq)
		}
	}
	return seqs, Answered(stream.Err())
}

func (f *remoteFinder) FindCandidates(ctx context.Context, value record.ID, encryptedSize uint64) iter.Seq2[graven.Hit, error] {
	return func(yield func(graven.Hit, error) bool) {
		seqs, err := f.ask(ctx, &ledgerpb.FindRequest{Value: value.String(), EncryptedSize: encryptedSize})
		if err != nil {
			yield(graven.Hit{}, err)
			return
		}
		if f.summary == nil {
			f.scanner.FindCandidates(ctx, value, encryptedSize)(yield)
			return
		}
		f.view.App.NoteUnverified("each match is verified, but it is unverified that the server has named all; --scan reads the entire log")
		q := valueindex.Query{Value: value, EncryptedSize: encryptedSize}
		for i := range seqs {
			hits, err := f.verified(ctx, q, seqs[i:])
			if err != nil {
				yield(graven.Hit{}, err)
				return
			}
			for _, h := range hits {
				if !yield(graven.Hit(h), nil) {
					return
				}
			}
		}
	}
}

// verified reads the first of the records that remain, with its proof, and returns its hits.
func (f *remoteFinder) verified(ctx context.Context, q valueindex.Query, remaining []uint64) ([]valueindex.Hit, error) {
	const nearby, worthwhile = 1000, 16
	seq := remaining[0]
	if n, _ := slices.BinarySearch(remaining, seq+nearby); n >= worthwhile {
		f.view.window.last = seq - 1 // one request fetches the records from here on
	} else {
		f.view.window.last = seq
	}
	line, err := f.view.Record(seq)
	if err != nil {
		return nil, err
	}
	ops, err := valueindex.OpLines(line, func(w *record.Wide) ([]byte, error) { return f.view.Client.OpLines(ctx, seq, w) })
	if err != nil {
		return nil, Answered(err)
	}
	hits, err := q.Hits(line, ops)
	if err == nil && len(hits) == 0 {
		err = fmt.Errorf("%w: find named record %d, which does not have the value %v", client.ErrLie, seq, q.Value)
	}
	return hits, err
}

func (f *remoteFinder) EncryptedValues(ctx context.Context) (uint64, error) {
	if f.summary == nil && !f.scanner.scanned {
		if _, err := f.ask(ctx, &ledgerpb.FindRequest{Value: record.ID{}.String()}); err != nil {
			return 0, err
		}
	}
	if f.summary == nil {
		return f.scanner.EncryptedValues(ctx)
	}
	return f.summary.Encrypted, nil
}

func (f *remoteFinder) LargestValue(ctx context.Context) (uint64, error) {
	if _, err := f.ask(ctx, &ledgerpb.FindRequest{Value: record.ID{}.String(), Largest: true}); err != nil {
		return 0, err
	}
	if f.summary == nil {
		return f.scanner.LargestValue(ctx)
	}
	return f.summary.Largest, nil
}
