package server

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/wire/ledgerpb"
)

var errNoEntries = errors.New("expected a list subject, or a key at a record or time")

// entriesOf returns the versions that a subject is about, with the view at its moment and in its space. Of a history
// it returns only the newest pageLength, unless that is 0.
func entriesOf(w *ledger.View, subject string, pageLength int) (_ *ledger.View, _ iter.Seq2[ledger.Entry, error], err error) {
	word, rest, _ := strings.Cut(subject, ":")
	var s record.RangeSubject
	switch word {
	case "list":
		s, err = record.ParseRangeSubject(rest)
	case "past", "history":
		var at record.Moment
		s.Space, s.From, at, err = record.ParseSubjectAt(rest)
		s.At, s.Time = at.At, at.Time
	default:
		err = fmt.Errorf("subject %q: %w", subject, errNoEntries)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%w: values: %w", base.ErrInvalid, err)
	}
	if w, err = w.AsOf(record.Moment{At: s.At, Time: s.Time}); err != nil {
		return nil, nil, err
	}
	w = w.In(s.Space)
	switch word {
	case "list":
		return w, w.List(ledger.Query{Prefix: s.Prefix, From: s.From, To: s.To, Limit: int(s.Limit), Reverse: s.Reverse}), nil
	case "past":
		return w, func(yield func(ledger.Entry, error) bool) { yield(w.Get(s.From)) }, nil
	}
	return w, func(yield func(ledger.Entry, error) bool) {
		count := 0
		for e, err := range w.History(s.From) {
			if count++; !yield(e, err) || count == pageLength {
				return
			}
		}
	}, nil
}

// addValues reads the values of the keys that a subject is about, as many as an answer holds. Clients match values by
// their hashes, so bytes are left out if any of their versions here is erased. A request for one value alone says why.
// opens says that the client can verify the plaintext of a shared batch.
func addValues(out *ledgerpb.ProveResponse, p erasureProver, subject string, mayErase, opens bool) error {
	w, entries, err := entriesOf(p.view, subject, len(out.Versions))
	if err != nil {
		return err
	}
	size, has, erased, proven := uint64(0), map[record.ID]bool{}, map[record.ID]bool{}, map[encryption.KeyID]bool{}
	for e, err := range entries {
		if errors.Is(err, base.ErrNotFound) {
			break
		}
		if err != nil {
			return err
		}
		if mayErase && has[e.Value] && isGone(w, e) {
			erased[e.Value] = true
		}
		if !e.Live || has[e.Value] || size+e.Size > maxValue {
			continue
		}
		has[e.Value], size = true, size+e.Size
		value, err := w.Value(e)
		if !opens {
			value = value.Sealed()
		}
		if err == nil && value.Key() != nil {
			for _, file := range p.erasedLines(value.Key(), proven) {
				out.Erasures, size = append(out.Erasures, file), size+uint64(len(file))
			}
		}
		switch b, key, err := readValue(value, err); {
		case errors.Is(err, retention.ErrErased), errors.Is(err, retention.ErrNoKey):
		case err != nil:
			return err
		case key != "":
			out.Decrypted = append(out.Decrypted, &ledgerpb.DecryptedValue{Value: b, ValueKey: key})
		default:
			out.Values = append(out.Values, b)
		}
	}
	if len(erased) > 0 {
		out.Values = slices.DeleteFunc(out.Values, func(b []byte) bool { return erased[record.IDOf(b)] })
	}
	return nil
}
