package client

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"

	"connectrpc.com/connect"

	"graven/internal/format/errvalue"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/library"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/retentionwire"
)

// Hit is a put or an append, as it is proven.
type Hit = library.Hit

// FindOptions are the optional parts of [Client.Find].
type FindOptions struct {
	// Size is the length of the value in bytes. With it, every encrypted value of that length is downloaded and compared
	// too, unless it is erased. With 0, an encrypted value is found only by the id of its ciphertext.
	Size uint64
}

// Find yields the puts and appends that wrote the value with a SHA-256, the oldest first. Each hit is proven, but only
// the server says that there are no others. The rows of tables are not searched.
func (c *Client) Find(ctx context.Context, value record.ID, o FindOptions) iter.Seq2[Hit, error] {
	return func(yield func(Hit, error) bool) {
		s, err := c.searchNewest(ctx, value, o.Size)
		if err != nil {
			yield(Hit{}, err)
			return
		}
		for h, err := range s.Hits(ctx) {
			matches := h.Op.Value == value
			if err == nil && !matches {
				matches, err = c.hasPlaintext(ctx, &h, value)
			}
			if err != nil {
				yield(Hit{}, err)
				return
			}
			if matches && !yield(h, nil) {
				return
			}
		}
	}
}

func (c *Client) searchNewest(ctx context.Context, value record.ID, size uint64) (*Search, error) {
	if err := c.Update(ctx); err != nil {
		return nil, err
	}
	q := SearchQuery{Value: value, End: c.memory.newest().Size}
	if size > 0 {
		q.EncryptedSize = size + encryption.Overhead
	}
	s, err := c.Search(ctx, q)
	if err == nil && s.Summary == nil {
		return nil, fmt.Errorf("client: %w: the server has not searched all %d records; try again", errvalue.ErrBusy, q.End)
	}
	return s, err
}

// hasPlaintext reports whether an encrypted value decrypts to the given one. An erased value does not.
func (c *Client) hasPlaintext(ctx context.Context, h *Hit, value record.ID) (bool, error) {
	plain, sum := c.ValueOf(ctx, h.Seq, h.Number, &h.Op), sha256.New()
	defer plain.Close()
	_, err := io.Copy(sum, plain)
	if errors.Is(err, retention.ErrErased) {
		return false, nil
	}
	return record.ID(sum.Sum(nil)) == value, err
}

// SearchQuery selects puts and appends by their stored values.
type SearchQuery struct {
	Value         record.ID // those of this value
	EncryptedSize uint64    // and those of encrypted values with this stored size; 0: none
	End           uint64    // in the records before this one, which the client must know to exist
	AllSpaces     bool      // also outside the users' keys

	Largest bool                 // ask for the size of the largest value in the summary
	Notes   *retentionwire.Notes // receives what the server says about the hits; may be nil
}

// Search is a server's answer to a [SearchQuery].
type Search struct {
	// Summary is unverified. It is nil, and there are no hits, if the server has fewer records than the query covers.
	Summary *ledgerpb.FindSummary

	client *Client
	query  SearchQuery
	seqs   []uint64 // the records that the server has named, in ascending order
}

// Search asks the server which records to read. It is the first step of [Client.Find], for a caller that compares
// encrypted values itself.
func (c *Client) Search(ctx context.Context, q SearchQuery) (*Search, error) {
	for tries := c.line.attempts(); ; {
		s := &Search{client: c, query: q}
		err := s.ask(ctx)
		if err == nil {
			return s, nil
		}
		if err = classify(err); !tries.again(ctx, err) {
			return nil, denied(err, q.End > 0)
		}
	}
}

func (s *Search) ask(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	q := &s.query
	stream, err := s.client.api.Find(ctx, connect.NewRequest(&ledgerpb.FindRequest{
		Vault: s.client.vault, Value: q.Value.String(), EncryptedSize: q.EncryptedSize, AllSpaces: q.AllSpaces, Summary: true, Largest: q.Largest,
	}))
	if err != nil {
		return err
	}
	defer stream.Close()
	defer cancel() // before Close, which would wait for the rest of the stream
	if !stream.Receive() || stream.Msg().GetSummary().GetSize() < q.End {
		return stream.Err()
	}
	s.Summary = stream.Msg().Summary
	for stream.Receive() && stream.Msg().Seq < q.End {
		if q.Notes != nil {
			q.Notes.Add(stream.Msg().Note)
		}
		seq, n := stream.Msg().Seq, len(s.seqs)
		if n > 0 && seq < s.seqs[n-1] {
			return lie(fmt.Errorf("find named record %d after record %d", seq, s.seqs[n-1]))
		}
		if n == 0 || seq > s.seqs[n-1] {
			s.seqs = append(s.seqs, seq)
		}
	}
	return stream.Err()
}

// Hits reads and verifies the records that the server has named, and yields their ops that the query selects.
func (s *Search) Hits(ctx context.Context) iter.Seq2[Hit, error] {
	return func(yield func(Hit, error) bool) {
		var ahead map[uint64][]byte
		for i, seq := range s.seqs {
			var hits []Hit
			var err error
			if ahead[seq] == nil {
				ahead, err = s.readAhead(ctx, s.seqs[i:])
			}
			if err == nil {
				hits, err = s.hitsOf(ctx, seq, ahead[seq])
			}
			if errors.Is(err, errvalue.ErrFuture) { // the client knows that the record exists
				err = lie(err)
			}
			if err != nil {
				yield(Hit{}, err)
				return
			}
			for _, h := range hits {
				if !yield(h, nil) {
					return
				}
			}
		}
	}
}

// readAhead returns the line of the first record. If many of the others are near, one request fetches those too.
func (s *Search) readAhead(ctx context.Context, seqs []uint64) (map[uint64][]byte, error) {
	const nearby, worthwhile = 1000, 16
	n, _ := slices.BinarySearch(seqs, seqs[0]+nearby)
	if n < worthwhile {
		r, err := s.client.Record(ctx, seqs[0])
		if err != nil {
			return nil, err
		}
		return map[uint64][]byte{r.Seq: r.Line}, nil
	}
	lines := map[uint64][]byte{}
	for page, err := range s.client.Records(ctx, seqs[0], seqs[n-1]+1, RecordsOptions{}) {
		if err != nil {
			return nil, err
		}
		for i, line := range page.Lines {
			lines[page.First+uint64(i)] = line
		}
	}
	return lines, nil
}

func (s *Search) hitsOf(ctx context.Context, seq uint64, line []byte) (hits []Hit, err error) {
	r, err := parseProven(seq, line)
	if err != nil {
		return nil, err
	}
	if _, unknown := r.Record.Body.(*record.Unknown); unknown {
		return nil, lie(fmt.Errorf("%w: record %d", proof.ErrUnknownVersion, seq))
	}
	ops, err := s.client.OpsOf(ctx, r)
	q := &s.query
	for i, op := range ops {
		selected := op.HasValue() && op.Value == q.Value || op.Enc != "" && q.EncryptedSize > 0 && op.Size == q.EncryptedSize
		if selected && (q.AllSpaces || op.Kind != record.OpPut || op.Space == record.SpaceUser) {
			hits = append(hits, Hit{Seq: seq, Number: i, Time: r.Record.Time, Op: op})
		}
	}
	if err == nil && hits == nil {
		err = lie(fmt.Errorf("find named record %d, which does not have the value %v", seq, q.Value))
	}
	return hits, err
}
