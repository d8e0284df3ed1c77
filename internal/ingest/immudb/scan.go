package immudb

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"
)

const (
	maxPage = 512 // transactions
	// smallAnswer is the size up to which a page twice as long is likely to fit into the gateway's limit of 4 MiB.
	smallAnswer = 2 << 20
	// clockSkew is how far the source's clock may be ahead when it says that an entry has expired.
	clockSkew = 5 * time.Minute
)

type scanRequest struct {
	From    uint64 `json:"initialTx,string"`
	Limit   uint64 `json:"limit"`
	Entries any    `json:"entriesSpec,omitempty"` // without it, all entries come, but no values
}

var (
	rawValue  = map[string]string{"action": "RAW_VALUE"}
	rawValues = map[string]any{"kvEntriesSpec": rawValue, "zEntriesSpec": rawValue, "sqlEntriesSpec": rawValue}
)

func tooLarge(err error) bool { return refused(err, "larger than max") }

// valueGone recognizes the error for a value whose file was removed by a truncation.
func valueGone(err error) bool {
	r, is := errors.AsType[*refusal](err)
	return is && r.Message == "EOF"
}

// damageFound turns the server's own report of damage into [ErrAltered].
func damageFound(tx uint64, err error) error {
	if errors.Is(err, ErrAltered) {
		return err
	}
	if refused(err, "corrupted") {
		return altered("transaction %d: %v", tx, err)
	}
	return fmt.Errorf("transaction %d of the source: %w", tx, err)
}

// scan calls visit for the transactions from first to last. Each is consistent in itself, and follows the one before.
func (s *Source) scan(ctx context.Context, first, last uint64, visit func(*transaction) error) error {
	previous := emptyHash
	limit, ceiling := uint64(16), uint64(maxPage)
	for next := first; next <= last; {
		limit = min(limit, last-next+1)
		page, size, err := s.page(ctx, next, limit)
		if _, is := errors.AsType[*refusal](err); is && limit > 1 {
			// Any one transaction makes the server refuse the page. Halving finds it.
			if limit /= 2; refused(err, "result size limit") {
				ceiling = limit
			}
			continue
		}
		if err != nil {
			return damageFound(next, err)
		}
		for i := range page {
			t := &page[i]
			if t.Header.ID != next {
				return altered("expected transaction %d, but got %d", next, t.Header.ID)
			}
			if (next == 1 || next > first) && !bytes.Equal(t.Header.Previous, previous[:]) {
				return altered("transaction %d follows the hash %.32x, but the history before it has the hash %x", next, t.Header.Previous, previous[:])
			}
			if err := visit(t); err != nil {
				return err
			}
			previous, next = t.hash, next+1
		}
		if size < smallAnswer && page[0].withheld == "" {
			limit = min(2*limit, ceiling)
		}
	}
	return nil
}

// page reads and verifies up to limit transactions, and at least one.
func (s *Source) page(ctx context.Context, from, limit uint64) (page []transaction, size int, err error) {
	page, size, err = s.list(ctx, scanRequest{from, limit, rawValues})
	incomplete := func(t transaction) bool { return len(t.Entries) != t.Header.Count }
	switch {
	case limit == 1 && (tooLarge(err) || valueGone(err)):
		why := Unreadable
		if valueGone(err) {
			why = Truncated
		}
		if page, size, err = s.list(ctx, scanRequest{From: from, Limit: 1}); err == nil {
			page[0].withheld = why
		} else if tooLarge(err) {
			err = fmt.Errorf("even its keys are too large for immudb's REST API, so it cannot be verified: %w", err)
		}
	case err == nil && slices.ContainsFunc(page, incomplete):
		page, err = s.withOmitted(ctx, from, page)
	}
	for i := 0; err == nil && i < len(page); i++ {
		if err = page[i].verify(); err == nil {
			page[i].explainOmissions(time.Now())
		}
	}
	return page, size, err
}

func (s *Source) list(ctx context.Context, request scanRequest) ([]transaction, int, error) {
	var answer struct{ Txs []transaction }
	size, err := s.call(ctx, "/db/tx", request, &answer)
	if n := uint64(len(answer.Txs)); err == nil && (n == 0 || n > request.Limit) {
		err = altered("the server sent %d transactions instead of %d", n, request.Limit)
	}
	return answer.Txs, size, err
}

// withOmitted adds the entries that the server leaves out of a page with values: documents, and what has expired.
func (s *Source) withOmitted(ctx context.Context, from uint64, partial []transaction) ([]transaction, error) {
	page, _, err := s.list(ctx, scanRequest{From: from, Limit: uint64(len(partial))})
	if err != nil {
		return nil, err
	}
	for i := range page {
		sent := partial[i].Entries
		for j := range page[i].Entries {
			if e := &page[i].Entries[j]; len(sent) > 0 && bytes.Equal(sent[0].Key, e.Key) {
				e.Value, sent = sent[0].Value, sent[1:]
			}
		}
		if len(sent) > 0 {
			return nil, altered("two answers disagree about the entries of transaction %d", from+uint64(i))
		}
	}
	return page, nil
}

// explainOmissions requires a reason for each value that is missing. Expiry is one, because the chain has its time. A
// replica also omits what its primary had truncated; the first pass requires the record of that truncation.
func (t *transaction) explainOmissions(now time.Time) {
	for i := range t.Entries {
		if e := &t.Entries[i]; t.withheld == "" && !e.loaded() && e.Key[0] <= spaceSQL && !e.expired(now) {
			t.withheld = Truncated
		}
	}
}

func (e *entry) expired(now time.Time) bool {
	return e.Metadata.Expiration != nil && e.Metadata.Expiration.At <= now.Add(clockSkew).Unix()
}
