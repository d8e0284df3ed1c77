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

	"graven/proof"
	"graven/record"
)

// Value reads the value of a version of a key, of any size. It is hashed on the way, and the
// last bytes come only if all of them are those that are proven: until then nothing is known of
// what has come. A reading that was cut off goes on where it was.
func (c *Client) Value(ctx context.Context, key []byte, v proof.Version) io.ReadCloser {
	path := fmt.Sprintf("/values/%s/%s?seq=%d", c.vault, escape(key), v.Seq)
	s := &stream{ctx: ctx, line: c.line, path: path, id: v.Value, size: v.Size, sum: sha256.New(), tries: attempts{patience: c.line.patience}}
	if !survivesProxy(key) {
		s.path, s.oldPath = fmt.Sprintf("/values/%s?key=%s&seq=%d", c.vault, url.QueryEscape(string(key)), v.Seq), path
	}
	return s
}

// ValueOf reads the value that an op of a record carries, as [Client.Value] does.
func (c *Client) ValueOf(ctx context.Context, seq uint64, number int, op *record.Op) io.ReadCloser {
	path := fmt.Sprintf("/records/%s/%d/%d", c.vault, seq, number)
	return &stream{ctx: ctx, line: c.line, path: path, id: op.Value, size: op.Size, sum: sha256.New(), tries: attempts{patience: c.line.patience}}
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
	ctx  context.Context
	line line
	path string
	// oldPath replaces path if the server refuses that. Graven 0.1.0 takes no key in the query.
	oldPath string
	id      record.ID
	size    uint64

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
				s.err = err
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
		a, err := s.line.ask(s.ctx, "GET", s.path, nil, 0, "Range", fmt.Sprintf("bytes=%d-", s.at))
		if hasStatus(err, http.StatusBadRequest) && s.oldPath != "" {
			s.path, s.oldPath = s.oldPath, ""
			return s.some(p)
		}
		if err != nil {
			return 0, denied(err, true)
		}
		if s.body = a.Body; s.at > 0 && a.StatusCode != http.StatusPartialContent {
			return 0, lie(fmt.Errorf("requested the bytes from offset %d, but the server sent the entire value", s.at))
		}
	}
	n, err := s.body.Read(p)
	if n == 0 && errors.Is(err, io.EOF) {
		err = fmt.Errorf("%w: received %d of %d bytes", io.ErrUnexpectedEOF, s.at, s.size)
	}
	return n, err
}

// Close implements [io.Closer].
func (s *stream) Close() error {
	if s.body == nil {
		return nil
	}
	body := s.body
	s.body = nil
	return body.Close()
}
