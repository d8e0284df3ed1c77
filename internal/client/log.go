package client

import (
	"context"
	"io"
	"net/http"
	"net/url"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// MaxLogFile is the length in bytes of the longest file of a log: a bundle of the longest entries.
const MaxLogFile = merkle.TileWidth * (2 + record.MaxLine)

// DamagedError says that the log has signed what breaks its own rules. It matches [proof.ErrDamaged].
type DamagedError struct {
	// Proof is the file that shows it to everybody who has the log's key.
	Proof []byte
	err   error
}

func (e *DamagedError) Error() string { return e.err.Error() }
func (e *DamagedError) Unwrap() error { return e.err }

// LogFile returns a file of the vault's log, by its path in C2SP tlog-tiles or "handover". A file of
// more than [MaxLogFile] bytes is [proof.ErrTooLarge]. Nothing else about it is verified.
func (c *Client) LogFile(ctx context.Context, path string) ([]byte, error) {
	file, err := c.line.get(ctx, "/log/"+url.PathEscape(c.vault)+"/"+path, MaxLogFile)
	return file, neverErased(err)
}

// Accept holds a signed checkpoint that came by another way against the history that the client
// knows. It may be an older one; the log's key of now must have signed it. If it is of another
// history, the error is a [*ForkError].
func (c *Client) Accept(ctx context.Context, note []byte) error {
	if _, err := c.memory.refresh(); err != nil {
		return err
	}
	head, err := parseHead(note)
	if err != nil {
		return lie(err)
	}
	itself := proof.ConsistencyProof{Size: head.Size, Root: head.Root, Checkpoint: note}
	_, err = c.proven(ctx, 0, string(itself.Encode()), "")
	return err
}

// get reads an answer, with patience. It refuses one of more than most bytes.
func (l line) get(ctx context.Context, path string, most int64) (b []byte, err error) {
	for tries := l.attempts(); ; {
		var a *http.Response
		if a, err = l.ask(ctx, http.MethodGet, path, nil, 0); err == nil {
			b, err = io.ReadAll(io.LimitReader(a.Body, most+1))
			_ = a.Body.Close() // it was only read
		}
		if int64(len(b)) > most {
			return nil, tooLarge("the answer to GET "+path, most)
		}
		if err == nil || !tries.again(ctx, err) {
			return b, err
		}
	}
}
