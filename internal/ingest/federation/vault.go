package federation

import (
	"context"
	"fmt"
	"io"

	"connectrpc.com/connect"

	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/proof/custody"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
)

// Vault is a vault that can be asked for proofs and values: see [Served] and [Stored]. It is safe for concurrent use.
type Vault interface {
	logKey() string
	handover(ctx context.Context) ([]byte, error)
	prove(ctx context.Context, subject string) ([]byte, *proof.Result, error)
	// lookup returns the key's present version and its proof, or an error that matches base.ErrNotFound.
	lookup(ctx context.Context, key []byte) (proof.Version, []byte, error)
	// ops returns errHidden if the caller may not read them.
	ops(ctx context.Context, seq uint64) ([]record.Op, error)
	// read and readOp write a plaintext to w, and return its key if it is stored encrypted.
	read(ctx context.Context, key []byte, v proof.Version, w io.Writer) (*encryption.ValueKey, error)
	readOp(ctx context.Context, seq uint64, number int, op *record.Op, w io.Writer) (*encryption.ValueKey, error)
}

var errHidden = fmt.Errorf("%w: reading custody records requires the role read for the entire vault", base.ErrDenied)

// Served returns the vault of a client.
func Served(c *client.Client) Vault { return served{c} }

type served struct{ *client.Client }

func (s served) logKey() string { return s.VKey() }

func (s served) handover(ctx context.Context) ([]byte, error) { return s.LogFile(ctx, "handover") }

func (s served) prove(ctx context.Context, subject string) ([]byte, *proof.Result, error) {
	p, err := s.Prove(ctx, subject, client.ProveOptions{})
	if err != nil {
		return nil, nil, err
	}
	return p.File, p.Result, nil
}

func (s served) lookup(ctx context.Context, key []byte) (proof.Version, []byte, error) {
	f, err := s.Lookup(ctx, key, record.Moment{})
	if err != nil {
		return proof.Version{}, nil, err
	}
	return f.Version, f.Proof, nil
}

func (s served) ops(ctx context.Context, seq uint64) ([]record.Op, error) {
	r, err := s.Record(ctx, seq)
	if err != nil {
		return nil, hidden(err)
	}
	tx, ok := r.Record.Body.(*record.Tx)
	if !ok {
		return nil, fmt.Errorf("%w: record %d is said to have written a key, but is a %s", client.ErrLie, seq, r.Record.Kind)
	}
	ops, err := s.Ops(ctx, seq, tx)
	return ops, hidden(err)
}

func hidden(err error) error {
	if connect.CodeOf(err) == connect.CodePermissionDenied {
		return errHidden
	}
	return err
}

func (s served) read(ctx context.Context, key []byte, v proof.Version, w io.Writer) (*encryption.ValueKey, error) {
	return drain(s.Value(ctx, key, v), w)
}

func (s served) readOp(ctx context.Context, seq uint64, number int, op *record.Op, w io.Writer) (*encryption.ValueKey, error) {
	key, err := drain(s.ValueOf(ctx, seq, number, op), w)
	return key, hidden(err)
}

func drain(value io.ReadCloser, w io.Writer) (*encryption.ValueKey, error) {
	defer value.Close()
	_, err := io.Copy(w, value)
	return client.KeyOf(value), err
}

// Stored returns an open vault.
func Stored(v *vault.Vault) Vault { return stored{v} }

type stored struct{ *vault.Vault }

func (s stored) logKey() string { return s.View().LogKey() }

func (s stored) handover(context.Context) ([]byte, error) { return prove.Handover(s.View()) }

func (s stored) prove(_ context.Context, subject string) ([]byte, *proof.Result, error) {
	w := s.View()
	file, err := prove.Subject(w, subject)
	if err != nil {
		return nil, nil, err
	}
	v, err := proof.NewVerifier(w.LogKey())
	if err != nil {
		return nil, nil, err
	}
	r, err := v.Verify(file)
	return file, r, err
}

func (s stored) lookup(ctx context.Context, key []byte) (proof.Version, []byte, error) {
	if _, err := s.View().Get(key); err != nil {
		return proof.Version{}, nil, err
	}
	return proveOne(ctx, s, key, "past:"+record.FormatSubjectAt(record.SpaceUser, key, record.Moment{}))
}

func (s stored) ops(_ context.Context, seq uint64) ([]record.Op, error) { return s.View().Ops(seq) }

func (s stored) read(_ context.Context, key []byte, v proof.Version, w io.Writer) (*encryption.ValueKey, error) {
	then, err := s.View().At(v.Seq)
	if err != nil {
		return nil, err
	}
	e, err := then.Get(key)
	if err != nil {
		return nil, err
	}
	value, err := then.Value(e)
	if err != nil {
		return nil, err
	}
	_, err = value.WriteTo(w)
	return value.Key(), err
}

func (s stored) readOp(_ context.Context, seq uint64, _ int, op *record.Op, w io.Writer) (*encryption.ValueKey, error) {
	value, err := s.View().ValueAt(seq, op)
	if err != nil {
		return nil, err
	}
	_, err = value.WriteTo(w)
	return value.Key(), err
}

// lookupAt is lookup as of the last commit at or before a record. Its proof is a list of one key. Unlike a proof of
// the key's past, that shows no other transaction, so a grant for a prefix allows it.
func lookupAt(ctx context.Context, v Vault, key []byte, at uint64) (proof.Version, []byte, error) {
	only := record.RangeSubject{Space: record.SpaceUser, Prefix: key, At: at}
	if len(key) < record.MaxKey {
		only.To, _ = record.KeyBehind(key)
	}
	return proveOne(ctx, v, key, "list:"+only.Format())
}

func proveOne(ctx context.Context, v Vault, key []byte, subject string) (proof.Version, []byte, error) {
	file, r, err := v.prove(ctx, subject)
	if err != nil {
		return proof.Version{}, nil, err
	}
	version, ok := custody.VersionIn(r)
	if !ok {
		return proof.Version{}, nil, fmt.Errorf("key %q: %w", key, base.ErrNotFound)
	}
	return client.VersionOf(version), file, nil
}

// kindError is a message that matches an error without repeating its text.
type kindError struct {
	text string
	kind error
}

func (e *kindError) Error() string { return e.text }
func (e *kindError) Unwrap() error { return e.kind }
