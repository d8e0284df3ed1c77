package client

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"net/http"
	"net/url"
	"strings"

	"graven/internal/format/errvalue"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/events"
	"graven/internal/format/retain"
	"graven/internal/util/iox"
)

// Value reads the value of a version of a key, of any size. It is hashed on the way, and the
// last bytes come only if all of them are those that are proven: until then nothing is known of
// what has come. A reading that was cut off goes on where it was.
//
// If v.Enc says that the value is encrypted, it yields the plaintext, which is [encryption.Overhead] bytes shorter than
// v.Size, except for a shared batch of events. For an erased value the error is a [*retention.ErasedError], and without its key it is [retention.ErrNoKey].
func (c *Client) Value(ctx context.Context, key []byte, v proof.Version) io.ReadCloser {
	if v.Value == (record.ID{}) {
		return io.NopCloser(iox.ReaderFunc(func([]byte) (int, error) {
			return 0, fmt.Errorf("client: version %d of key %q is a delete: %w", v.N, key, errvalue.ErrNotFound)
		}))
	}
	if v.Enc != "" && events.IsShared(v.Type) {
		return c.openShared(ctx, key, c.valueStream(ctx, key, v))
	}
	return c.valueStream(ctx, key, v)
}

func (c *Client) valueStream(ctx context.Context, key []byte, v proof.Version) *stream {
	path := fmt.Sprintf("/values/%s/%s?seq=%d", c.vault, escape(key), v.Seq)
	if !survivesProxy(key) {
		path = fmt.Sprintf("/values/%s?key=%s&seq=%d", c.vault, url.QueryEscape(string(key)), v.Seq)
	}
	return c.newStream(ctx, path, v.Seq, v.Value, v.Size, v.Enc)
}

// ValueOf reads the value that an op of a record carries, as [Client.Value] does.
func (c *Client) ValueOf(ctx context.Context, seq uint64, number int, op *record.Op) io.ReadCloser {
	if op.Enc != "" && retain.IsShared(op) {
		return c.openShared(ctx, op.Key, c.opStream(ctx, seq, number, op))
	}
	return c.opStream(ctx, seq, number, op)
}

func (c *Client) opStream(ctx context.Context, seq uint64, number int, op *record.Op) *stream {
	return c.newStream(ctx, fmt.Sprintf("/records/%s/%d/%d", c.vault, seq, number), seq, op.Value, op.Size, op.Enc)
}

func (c *Client) newStream(ctx context.Context, path string, seq uint64, id record.ID, size uint64, enc string) *stream {
	return &stream{ctx: ctx, client: c, path: path, seq: seq, id: id, size: size, enc: enc, sum: sha256.New(), tries: c.line.attempts()}
}

// asStored makes a stream that has not begun read the stored bytes.
func (s *stream) asStored() *stream {
	s.stored = true
	return s
}

// escape writes a key as one part of a path.
func escape(key []byte) string {
	switch text := string(key); text {
	case ".":
		return "%2E"
	case "..":
		return "%2E%2E"
	default:
		return url.PathEscape(text)
	}
}

// stream is a value on its way here.
type stream struct {
	ctx    context.Context
	client *Client
	path   string
	seq    uint64 // the record that wrote the value
	id     record.ID
	size   uint64               // as stored; of the plaintext once key is set
	enc    string               // how the value is encrypted; empty: it is not, or the caller has not said
	stored bool                 // yield ciphertext
	key    *encryption.ValueKey // from the first response, if it is plaintext of an encrypted value

	at    uint64 // bytes that have come
	sum   hash.Hash
	body  io.ReadCloser // nil: there is no line
	tries attempts      // since the last byte came
	err   error         // the end
}

// Read implements [io.Reader].
func (s *stream) Read(p []byte) (n int, err error) {
	for s.err == nil && n == 0 && len(p) > 0 {
		if s.at == s.size {
			s.err = io.EOF
			if id := record.ID(s.sum.Sum(nil)); id != s.id {
				s.err = lie(fmt.Errorf("%w: received %d bytes with id %v, but the proof says %v", proof.ErrValue, s.size, id, s.id))
			}
			break
		}
		if n, err = s.some(p[:min(uint64(len(p)), s.size-s.at)]); n > 0 {
			s.tries.forget()
			s.sum.Write(p[:n])
			if s.at += uint64(n); s.at == s.size && record.ID(s.sum.Sum(nil)) != s.id {
				n = 0 // the loop says why
			}
			continue
		}
		if err != nil {
			_ = s.Close() // the line is of no use any more
			if !s.tries.again(s.ctx, err) {
				s.err = s.client.checkErasure(s.ctx, err, s)
			}
		}
	}
	if n > 0 || len(p) == 0 {
		return n, nil
	}
	return 0, s.err
}

// some reads from the line, or from a new one.
func (s *stream) some(p []byte) (int, error) {
	if s.body == nil {
		a, err := s.request()
		if err != nil {
			return 0, denied(err, true)
		}
		if s.body = a.Body; s.at > 0 && a.StatusCode != http.StatusPartialContent {
			return 0, &finalError{fmt.Errorf("client: the download broke at offset %d, and could not be resumed; a proxy may be dropping the Range header", s.at)}
		}
		if err := s.takeKey(a.Header.Get(valueKeyHeader)); err != nil {
			return 0, err
		}
	}
	if p = p[:min(uint64(len(p)), s.size-s.at)]; len(p) == 0 { // the plaintext is empty
		return 0, nil
	}
	n, err := s.body.Read(p)
	if n == 0 && errors.Is(err, io.EOF) {
		err = fmt.Errorf("%w: received %d of %d bytes", io.ErrUnexpectedEOF, s.at, s.size)
	}
	return n, err
}

func (s *stream) request() (*http.Response, error) {
	path, headers := s.path, []string{"Range", fmt.Sprintf("bytes=%d-", s.at)}
	switch {
	case s.stored && strings.Contains(path, "?"):
		path += "&form=stored"
	case s.stored:
		path += "?form=stored"
	case s.at == 0 && s.size == encryption.Overhead: // the plaintext may be empty, and then has no range
		headers = nil
	}
	return s.client.line.ask(s.ctx, "GET", path, nil, 0, headers...)
}

// takeKey prepares for the plaintext of an encrypted value. A resumed download is checked with the first key.
func (s *stream) takeKey(text string) (err error) {
	switch {
	case s.stored || s.key != nil || s.enc == "" && text == "":
		return nil
	case s.enc == "":
		return &finalError{errors.New("client: the server sent an encrypted value for a version without Enc; pass the version that a proof gave, or use StoredValue")}
	case s.size < encryption.Overhead:
		return lie(fmt.Errorf("an encrypted value cannot have %d bytes", s.size))
	}
	if s.key, err = parseKey(text, s.enc); err != nil {
		return &finalError{err}
	}
	s.size, s.sum = s.size-encryption.Overhead, encryptInto(s.sum, s.key)
	return nil
}

// finalError is one that another attempt cannot change.
type finalError struct{ error }

func (e *finalError) Unwrap() error { return e.error }

// Close implements [io.Closer].
func (s *stream) Close() error {
	if s.body == nil {
		return nil
	}
	body := s.body
	s.body = nil
	return body.Close()
}
