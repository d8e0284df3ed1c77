package target

import (
	"context"
	"iter"

	"graven/internal/client"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/wire/ledgerpb"
)

// remoteFinder is a [Finder] that asks a server which records to read, and verifies those. That the server has named all
// of them is its own claim, and so are the count and the size that it gives.
type remoteFinder struct {
	view    *remoteView
	summary *ledgerpb.FindSummary // of the last answer
	scanner scanner               // for a server that has fewer records than the view
}

// ask searches the view. f.summary is nil afterwards if the server's answer cannot be complete, because it has fewer
// records than the view.
func (f *remoteFinder) ask(ctx context.Context, q client.SearchQuery) (*client.Search, error) {
	q.End, q.AllSpaces, q.Notes = f.view.pos+1, true, &f.view.notes
	s, err := f.view.Client.Search(ctx, q)
	if err == nil {
		f.summary = s.Summary
	}
	return s, Answered(err)
}

func (f *remoteFinder) Find(ctx context.Context, value record.ID, encryptedSize uint64) iter.Seq2[ledger.Hit, error] {
	return func(yield func(ledger.Hit, error) bool) {
		s, err := f.ask(ctx, client.SearchQuery{Value: value, EncryptedSize: encryptedSize})
		if err != nil {
			yield(ledger.Hit{}, err)
			return
		}
		if f.summary == nil {
			f.scanner.Find(ctx, value, encryptedSize)(yield)
			return
		}
		f.view.App.NoteUnverified("each match is verified, but it is unverified that the server has named all; --scan reads the entire log")
		for h, err := range s.Hits(ctx) {
			if !yield(ledger.Hit(h), Answered(err)) {
				return
			}
		}
	}
}

func (f *remoteFinder) EncryptedValues(ctx context.Context) (uint64, error) {
	if f.summary == nil && !f.scanner.scanned {
		if _, err := f.ask(ctx, client.SearchQuery{}); err != nil {
			return 0, err
		}
	}
	if f.summary == nil {
		return f.scanner.EncryptedValues(ctx)
	}
	return f.summary.Encrypted, nil
}

func (f *remoteFinder) LargestValue(ctx context.Context) (uint64, error) {
	if _, err := f.ask(ctx, client.SearchQuery{Largest: true}); err != nil {
		return 0, err
	}
	if f.summary == nil {
		return f.scanner.LargestValue(ctx)
	}
	return f.summary.Largest, nil
}
