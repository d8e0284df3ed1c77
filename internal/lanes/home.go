package lanes

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/filing"
)

// Home is the vault that lanes are merged into. It may be on a server.
type Home interface {
	// View returns the newest position, including what others have written.
	View(ctx context.Context) (Reader, error)
	// Commit commits a transaction. Its errors are those of [vault.Vault.Commit].
	Commit(ctx context.Context, b *Batch) (seq uint64, err error)
	// Rules returns the present classes and bindings.
	Rules(ctx context.Context) (filing.Rules, error)
}

// Reader is home at one position. Its methods are those of [ledger.View].
type Reader interface {
	Seq() uint64
	Get(key []byte) (ledger.Entry, error)
	List(q ledger.Query) iter.Seq2[ledger.Entry, error]
	History(key []byte) iter.Seq2[ledger.Entry, error]
	Record(seq uint64) ([]byte, error)
	Ops(seq uint64) ([]record.Op, error)
	Open(e ledger.Entry) (Value, error)
}

// Value is a stored value.
type Value interface {
	io.ReaderAt
	Size() uint64
}

// Stored is the [Reader] of a vault or mirror in this process.
type Stored struct{ *ledger.View }

// Open implements [Reader].
func (s Stored) Open(e ledger.Entry) (Value, error) { return s.Value(e) }

// Batch is a transaction for home. Its deletes may meet absent keys.
type Batch struct {
	Class, DataSubject string
	Ops                []HomeOp
}

// HomeOp is an op in the users' key space. Open reads the value of a put or an append.
type HomeOp struct {
	record.Op
	Open func() (io.Reader, error)
}

// putOnce adds a document under a key that must never have been written.
func (b *Batch) putOnce(key []byte, mediaType string, doc any) {
	b.Ops = append(b.Ops, HomeOp{
		record.Op{Kind: record.OpPut, Key: key, Type: mediaType, If: atSeq(0)},
		func() (io.Reader, error) { return bytes.NewReader(encode(doc)), nil },
	})
}

func atSeq(seq uint64) *record.Cond { return &record.Cond{Kind: record.AtSeq, Seq: seq} }

// stream reads a value in large pieces, because each read of a large value verifies a whole chunk.
func stream(v Value, err error) (io.Reader, error) {
	if err != nil {
		return nil, err
	}
	return bufio.NewReaderSize(io.NewSectionReader(v, 0, int64(v.Size())), int(min(v.Size(), 8<<20))), nil
}

// maxDocument is more than the receipt or the conflict of the largest transaction takes, in bytes.
const maxDocument = 256 << 20

func load(w Reader, e ledger.Entry, doc document) error {
	if e.Size > maxDocument {
		return fmt.Errorf("%w: key %q has %d bytes, which is too many for a lane document", base.ErrInvalid, e.Key, e.Size)
	}
	r, err := stream(w.Open(e))
	if err != nil {
		return err
	}
	text, err := io.ReadAll(r)
	if err == nil {
		err = decode(text, doc)
	}
	if err != nil {
		return fmt.Errorf("key %q: %w", e.Key, err)
	}
	return nil
}

// isGone reports whether a value is erased, or needs a data key that this machine lacks.
func isGone(err error) bool {
	return errors.Is(err, retention.ErrErased) || errors.Is(err, retention.ErrNoKey)
}

// lookUp returns the zero entry for an absent key.
func lookUp(w Reader, key []byte) (ledger.Entry, error) {
	e, err := w.Get(key)
	if errors.Is(err, base.ErrNotFound) {
		return ledger.Entry{}, nil
	}
	return e, err
}

// newest returns the first version of a history, which may be a delete, or the zero entry.
func newest(history iter.Seq2[ledger.Entry, error]) (ledger.Entry, error) {
	for e, err := range history {
		if !errors.Is(err, base.ErrNotFound) {
			return e, err
		}
	}
	return ledger.Entry{}, nil
}

func receiptsOf(lane string) []byte { return []byte(receiptsFolder + lane + "/") }

func readCursor(w Reader, lane string) (cursor, error) {
	for e, err := range w.List(ledger.Query{Prefix: receiptsOf(lane), Reverse: true, Limit: 1}) {
		if err != nil {
			return cursor{}, err
		}
		return parseCursor(e)
	}
	return cursor{}, nil
}

// in reports whether a lane has the checkpoint that the cursor names.
func (c cursor) in(lane *ledger.View) (bool, error) {
	if c.size == 0 {
		return true, nil
	}
	head, err := lane.HeadAt(c.size)
	if errors.Is(err, base.ErrFuture) || errors.Is(err, base.ErrNotFound) {
		return false, nil
	}
	return head.Root == c.root, err
}

// AsksForReserved reports whether a key prefix explicitly selects keys under [Prefix].
func AsksForReserved(prefix []byte) bool {
	return bytes.HasPrefix(prefix, []byte(strings.TrimSuffix(Prefix, "/")))
}

// ListData lists a query without the keys under [Prefix], unless it asks for those. It skips them without reading them.
func ListData(list func(ledger.Query) iter.Seq2[ledger.Entry, error], q ledger.Query) iter.Seq2[ledger.Entry, error] {
	if AsksForReserved(q.Prefix) {
		return list(q)
	}
	return func(yield func(ledger.Entry, error) bool) {
		rest, reached := q, false
		for e, err := range list(q) {
			if reached = err == nil && Reserved(e.Key); reached {
				break
			}
			if rest.Limit = max(0, rest.Limit-1); !yield(e, err) {
				return
			}
		}
		if q.Reverse {
			rest.To = []byte(Prefix)
		} else {
			rest.From = endOf([]byte(Prefix))
		}
		if reached && (len(rest.To) == 0 || bytes.Compare(rest.From, rest.To) < 0) {
			list(rest)(yield)
		}
	}
}

// endOf returns the first key after all keys with a prefix that ends with a slash.
func endOf(folder []byte) []byte { return append(bytes.Clone(folder[:len(folder)-1]), '/'+1) }

// VaultID returns the id in home's first record.
func VaultID(w Reader) (string, error) {
	line, err := w.Record(0)
	if err != nil {
		return "", err
	}
	rec, err := record.Parse(line)
	if err != nil {
		return "", err
	}
	genesis, ok := rec.Body.(*record.Genesis)
	if !ok {
		return "", fmt.Errorf("%w: the first record of home", base.ErrUnsupported)
	}
	return genesis.Vault.String(), nil
}

// Registered is a lane that home knows.
type Registered struct {
	Identity        // if it cannot be read any more, Name is the id and the rest is empty
	Lane     string // the id
	Merged   uint64 // the lane's last record that home has merged
}

// Registrations returns the lanes that were merged into home, by id.
func Registrations(w Reader) (list []Registered, err error) {
	for e, err := range w.List(ledger.Query{Prefix: []byte(lanesFolder)}) {
		r := Registered{Lane: strings.TrimPrefix(string(e.Key), lanesFolder)}
		if err == nil {
			err = load(w, e, &r.Identity)
		}
		if isGone(err) {
			r.Name, err = r.Lane, nil
		}
		if err != nil {
			return nil, err
		}
		c, err := readCursor(w, r.Lane)
		if err != nil {
			return nil, err
		}
		if r.Merged = c.seq; r.Key == "" {
			if last, err := readReceipt(w, r.Lane, c.seq); err == nil { // it may have outlived the registration
				r.Name, r.Key = last.Name, last.Key
			}
		}
		list = append(list, r)
	}
	return list, nil
}
