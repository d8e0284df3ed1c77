package server

import (
	"context"
	"fmt"
	"unicode/utf8"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/server/uploads"
	"graven/internal/wire/ledgerpb"
)

const (
	// maxRequest bounds a request of the typed API: the values of a transaction, in base64,
	// and what stands around them.
	maxRequest = vault.MaxInline/3*4 + 4<<20
	// maxAsk bounds the requests that hold no values.
	maxAsk = 1 << 20
	// minCompressed is the least length of an answer that is compressed: below it that takes
	// longer than sending it.
	minCompressed = 4 << 10
	// maxValue bounds a value in an answer. With its proofs it has to fit into 4 MiB, the most
	// that clients of gRPC take unless they are told otherwise.
	maxValue = 3 << 20
	// maxChunk is what a value takes that streams into a vault.
	maxChunk = uploads.MaxChunk
	// maxPage bounds a list in an answer.
	maxPage = 1000
	// maxLines bounds the records in an answer, in bytes, for the same reason; one more may
	// follow.
	maxLines = 3 << 20
	// maxRanges is how many ranges of keys a transaction may depend on: nobody else commits while
	// they are looked through.
	maxRanges = 16
	// maxSizes is how many proofs of consistency a request may ask for.
	maxSizes = 16
)

// ledger implements [ledgerpbconnect.LedgerServiceHandler]. Its errors get their codes in
// [observer].
type ledgerService struct{ s *Server }

func invalid(format string, args ...any) error {
	return fmt.Errorf("%w: %w", base.ErrInvalid, fmt.Errorf(format, args...))
}

// keyOf is the key of a request: one of two fields.
func keyOf(text string, raw []byte) ([]byte, error) {
	switch {
	case text != "" && len(raw) > 0:
		return nil, invalid("key and key64: set only one of them")
	case text != "":
		return []byte(text), nil
	case len(raw) > 0:
		return raw, nil
	}
	return nil, invalid("expected a key in the field key or key64")
}

// splitKey is a key as an answer has it.
func splitKey(key []byte) (text string, raw []byte) {
	if utf8.Valid(key) {
		return string(key), nil
	}
	return "", key
}

// vault is a vault to the keys of which, that begin with a prefix, the caller may do something.
func (l *ledgerService) vault(ctx context.Context, name string, a action, prefix []byte) (*vault.Vault, error) {
	d, err := l.s.desk(ctx, name)
	if err != nil {
		return nil, err
	}
	return d.vault(a, prefix)
}

// viewAt is a vault as it is or was.
func viewAt(v *vault.Vault, at *ledgerpb.At) (*ledger.View, error) {
	switch at := at.GetAt().(type) {
	case *ledgerpb.At_Seq:
		return v.View().At(at.Seq)
	case *ledgerpb.At_Time:
		if err := at.Time.CheckValid(); err != nil {
			return nil, invalid("at.time: %v", err)
		}
		return v.View().AtTime(at.Time.AsTime())
	}
	return v.View(), nil
}

// limit is how long a page may be.
func limit(asked uint32) int {
	if asked == 0 || asked > maxPage {
		return maxPage
	}
	return int(asked)
}

func entryOf(e ledger.Entry) *ledgerpb.Entry {
	out := &ledgerpb.Entry{Seq: e.Seq, N: e.N, Deleted: !e.Live, Size: e.Size, Type: e.Type}
	out.Key, out.Key64 = splitKey(e.Key)
	if e.Live {
		out.Value = e.Value.String()
	}
	return out
}
