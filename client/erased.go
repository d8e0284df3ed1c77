package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"graven/internal/retain"
	"graven/internal/retentionwire"
	"graven/record"
	"graven/record/encryption"
	"graven/record/retention"
	"graven/server/ledgerpb"
)

var (
	// ErrRule means that a rule of retention refuses a change, and that no grant would allow it.
	ErrRule = retentionwire.ErrRule
	// ErrUnproven comes with [retention.ErrErased] if the caller's grant does not allow the proof of the erasure. That
	// proof requires the role read for the entire vault.
	ErrUnproven = errors.New("this token cannot verify that")
)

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

// checkErasure verifies a server's claim that a value is erased. enc is how the value is proven to be encrypted. Any
// other error is returned unchanged. The result for a claim that is false or not checked does not match the claim.
func (c *Client) checkErasure(ctx context.Context, said error, enc string) error {
	if !errors.Is(said, retention.ErrErased) {
		return said
	}
	claim, ok := errors.AsType[*retention.ErasedError](said)
	if !ok {
		return lie(errors.New("the value is said to be erased, but by no record"))
	}
	switch err := c.proveErasure(ctx, claim, enc); {
	case err == nil:
		return claim
	case connect.CodeOf(err) == connect.CodePermissionDenied:
		return fmt.Errorf("the server says that %w; %w", claim, ErrUnproven)
	default:
		return fmt.Errorf("the server says that %s, but: %w", claim.Error(), err)
	}
}

func (c *Client) proveErasure(ctx context.Context, claim *retention.ErasedError, enc string) error {
	if claim.DataKey == "" { // no proof says which block has a value, so this shows only that the record disposes of some
		ops, err := c.factsOf(ctx, claim.Seq)
		if err == nil && !slices.ContainsFunc(ops, func(op record.Op) bool { return strings.HasPrefix(string(op.Key), retain.DisposePrefix) }) {
			err = lie(fmt.Errorf("record %d disposes of no block", claim.Seq))
		}
		return err
	}
	id, err := encryption.ParseName(enc)
	if err != nil || id.String() != claim.DataKey {
		return lie(errors.New("the value is not encrypted with that key"))
	}
	p, err := c.Prove(ctx, "past:"+record.FormatSubject(record.SpaceSystem, []byte(retain.ShredPrefix+claim.DataKey)), ProveOptions{})
	if err != nil {
		return err
	}
	if v := p.Version(); !v.Live || v.Seq != claim.Seq {
		return lie(errors.New("the ledger has no such shred"))
	}
	return nil
}
