package server

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/server/reads"
	"graven/internal/server/s3"
	"graven/internal/server/s3/sigv4"
)

// s3Caller implements [s3.Caller] for one request.
type s3Caller struct {
	gate      *s3Gate
	body      *body
	signature *sigv4.Signature
	memory    download

	desk     *desk  // of the last Open; nil if it must be looked up again
	deskRead int64  // how much of the body had been read then
	reading  []byte // the prefix of the last Open for reading
}

var s3Actions = [...]action{s3.Look: look, s3.Read: read, s3.Write: write, s3.Manage: manage, s3.Override: override}

func (c *s3Caller) context() context.Context { return c.body.request.Context() }

// deskOf opens a vault. A batch asks once for each key, so the result is used again until the request
// has read more of its body or has committed, and for at most [grantsWithin].
func (c *s3Caller) deskOf(bucket string) (*desk, error) {
	s := c.gate.s
	if d := c.desk; d != nil && d.About().Name() == bucket && c.deskRead == c.body.read && s.now().Sub(d.now) < grantsWithin {
		return d, c.body.lease.check()
	}
	d, err := s.desk(c.context(), bucket)
	c.desk, c.deskRead = d, c.body.read
	return d, err
}

func (c *s3Caller) Open(bucket string, a s3.Action, prefix []byte) (*vault.Vault, string, error) {
	d, err := c.deskOf(bucket)
	if err != nil {
		return nil, "", err
	}
	if a == s3.Read {
		c.reading = prefix
	}
	v, err := d.vault(s3Actions[a], prefix)
	if err != nil {
		return nil, "", err
	}
	return v, d.actor(), nil
}

func (c *s3Caller) Commit(v *vault.Vault, tx *vault.Tx) (*vault.Receipt, error) {
	d, err := c.deskOf(v.Name())
	if err != nil {
		return nil, err
	}
	c.desk = nil
	s := c.gate.s
	if s.Replicated() {
		tx.ID = S3Credential + rand.Text() // if the leader fails, the next one can say whether the transaction committed
	}
	receipt, err := s.commit(c.context(), v, tx)
	if err != nil {
		return nil, d.Hush(err)
	}
	return receipt, nil
}

func (c *s3Caller) Show(e reads.Event, items *reads.Items) error { return c.body.record(e, items) }

func (c *s3Caller) Value(v *vault.Vault, e ledger.Entry) (s3.Value, error) {
	value := &valueReader{s: c.gate.s, ctx: c.context(), open: func() (*ledger.Value, error) { return sealed(v.View().Value(e)) }, memory: int64(e.Size)}
	if e.Chunks != nil {
		value.memory = min(value.memory, maxChunk)
	}
	if _, err := value.key(); err != nil { // waits only briefly for memory, while an error can still be sent
		value.close()
		return nil, err
	}
	return s3Value{value}, nil
}

type s3Value struct{ *valueReader }

func (v s3Value) Close() error {
	v.close()
	return nil
}

func (c *s3Caller) Reserve(bytes int64) error { return reserve(c.context(), bytes) }

func (c *s3Caller) Buckets() (list []*vault.Vault, err error) {
	s := c.gate.s
	age, _ := statedAge(c.context())
	current, err := s.requestedVaults(c.context(), age >= 0, listWithin) // S3 cannot mark a list as partial
	if err != nil {
		return nil, err
	}
	// The list has waited once, and does not wait again for each vault.
	ctx := context.WithValue(c.context(), demandKey{}, demand{age: -1})
	for _, name := range slices.Sorted(slices.Values(current.names)) {
		if _, ledger := reads.Of(name); ledger {
			continue
		}
		d, err := s.desk(ctx, name)
		if age >= 0 && errors.Is(err, base.ErrBusy) {
			return nil, err
		}
		if err == nil && d.Granted() != nil {
			list = append(list, d.Granted())
		}
	}
	return list, ctx.Err()
}

func (c *s3Caller) CreateBucket(name string) (*vault.Vault, error) {
	if _, ledger := reads.Of(name); ledger {
		return nil, invalid("bucket %q: this is the name of a read ledger, which only the server creates", name)
	}
	if c.body.who.root {
		return c.gate.s.create(c.context(), base.CreateOptions{Vault: name})
	}
	d, err := c.deskOf(name)
	switch {
	case err == nil && d.Granted() != nil:
		return nil, fmt.Errorf("bucket %q: %w", name, base.ErrVaultExists)
	case err != nil && !errors.Is(err, base.ErrDenied):
		return nil, err
	}
	return nil, errreason.NeedsGrant.Errorf("%w: you have no grant in a vault named %q, and only the server's own token can create one; see graven vault create --help", base.ErrDenied, name)
}
