package client

import (
	"context"
	"errors"
	"fmt"

	"connectrpc.com/connect"

	"graven/internal/format/retain"
	"graven/internal/service/retentionwire"
	"graven/record"
	"graven/record/encryption"
	"graven/record/retention"
	"graven/server/ledgerpb"
)

var (
	// ErrRule means that a rule of retention refuses a change, and that no grant would allow it.
	ErrRule = retentionwire.ErrRule
	// ErrUnproven comes with [retention.ErrErased] if the erasure could not be verified. That requires the role read for
	// the entire vault, and a ledger that has the record, which one from an older backup may not.
	ErrUnproven = errors.New("that could not be verified")
)

var errNotRecorded = errors.New("the ledger has no such erasure of this value")

// explainedError is a server's error that also matches the errors of retention that it stands for.
type explainedError struct {
	said    error
	meaning error
}

func (e *explainedError) Error() string   { return e.said.Error() }
func (e *explainedError) Unwrap() []error { return []error{e.said, e.meaning} }

// explain adds to a server's error the meaning of the reason that it gave.
func explain(said error, reason string, erased *retention.ErasedError) error {
	meaning := retentionwire.FromReason(reason, erased)
	if meaning == nil {
		return said
	}
	if connect.CodeOf(said) == connect.CodePermissionDenied {
		meaning = errors.Join(meaning, ErrRule)
	}
	return &explainedError{said, meaning}
}

// retentionDetail returns what an error of the typed API says about retention, or nil.
func retentionDetail(err error) *ledgerpb.RetentionError {
	said, ok := errors.AsType[*connect.Error](err)
	if !ok {
		return nil
	}
	for _, d := range said.Details() {
		m, _ := d.Value() // a detail of an unknown type is not the one
		if detail, ok := m.(*ledgerpb.RetentionError); ok {
			return detail
		}
	}
	return nil
}

// explained applies explain to the errors of the typed API.
var explained = connect.WithInterceptors(connect.UnaryInterceptorFunc(func(next connect.UnaryFunc) connect.UnaryFunc {
	return func(ctx context.Context, r connect.AnyRequest) (connect.AnyResponse, error) {
		answer, err := next(ctx, r)
		if detail := retentionDetail(err); detail != nil {
			err = explain(err, detail.Reason, retentionwire.FromErased(detail.Erased))
		}
		return answer, err
	}
}))

// checkErasure verifies a server's claim that the value of record seq is erased. enc is how the value is proven to be
// encrypted. Any other error is returned unchanged. The result for a false claim does not match [retention.ErrErased].
func (c *Client) checkErasure(ctx context.Context, said error, seq uint64, enc string) error {
	if !errors.Is(said, retention.ErrErased) {
		return said
	}
	claim, ok := errors.AsType[*retention.ErasedError](said)
	if !ok {
		return lie(errors.New("the value is said to be erased, but by no record"))
	}
	var err error
	if claim.DataKey == "" {
		err = c.proveDisposal(ctx, claim.Seq, seq, enc != "")
	} else {
		err = c.proveShred(ctx, claim, enc)
	}
	// A server whose keyring is newer than its ledger cannot date the record. A disposal is then beyond the ledger's end.
	undated := claim.Time.IsZero() && (claim.DataKey != "" || claim.Seq >= c.memory.newest().Size)
	switch {
	case err == nil:
		return claim
	case connect.CodeOf(err) == connect.CodePermissionDenied, undated && errors.Is(err, errNotRecorded):
		return fmt.Errorf("the server says that %w; %w", claim, ErrUnproven)
	default:
		return fmt.Errorf("the server says that %s, but: %w", claim.Error(), err)
	}
}

// proveDisposal checks that record by is a disposal, and that a disposed block can hold the value which record seq wrote.
// That block may have another record: if several classes had the same bytes, a server names the disposal of any one.
func (c *Client) proveDisposal(ctx context.Context, by, seq uint64, encrypted bool) error {
	tx, _, err := c.transaction(ctx, seq)
	if err != nil {
		return err
	}
	class, err := c.className(ctx, tx.Class)
	if err != nil {
		return err
	}
	var named, covered bool
	for it, err := range c.List(ctx, record.RangeSubject{Prefix: []byte(retain.DisposePrefix)}, ListOptions{Values: true, System: true}) {
		if err != nil {
			return err
		}
		if named = named || it.Seq == by; named && covered {
			return nil
		}
		// Ciphertext is unique, but a later record may repeat a value in clear text, and then refers to the earlier block.
		d, err := retain.ParseDisposal(it.Content)
		if err != nil || covered || seq < d.From || seq > it.Seq || encrypted && (seq > d.To || it.Seq != by) {
			continue
		}
		r, err := c.Record(ctx, d.Record)
		if err != nil {
			return err
		}
		block, ok := r.Record.Body.(*record.Block)
		if covered = ok && block.Class == class; named && covered {
			return nil
		}
	}
	return lie(errNotRecorded)
}

func (c *Client) proveShred(ctx context.Context, claim *retention.ErasedError, enc string) error {
	id, err := encryption.ParseName(enc)
	if err != nil || id.String() != claim.DataKey {
		return lie(errors.New("the value is not encrypted with that key"))
	}
	p, err := c.Prove(ctx, "past:"+record.FormatSubject(record.SpaceSystem, []byte(retain.ShredPrefix+claim.DataKey)), ProveOptions{})
	if err != nil {
		return err
	}
	if v := p.Version(); !v.Live || v.Seq != claim.Seq {
		return lie(errNotRecorded)
	}
	return nil
}
