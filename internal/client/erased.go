package client

import (
	"context"
	"errors"
	"fmt"

	"connectrpc.com/connect"

	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/wire/ledgerpb"
	"graven/internal/wire/retentionwire"
)

var (
	// ErrRule means that a rule of retention refuses a change, and that no grant would allow it.
	ErrRule = retentionwire.ErrRule
	// ErrUnproven means that the server calls a value erased, and that this could not be verified. A grant with a prefix gets
	// no proof that shows other keys, and a ledger from an older backup may lack the record. The error also matches
	// [retention.ErrErased] only with [Options.TrustErasures].
	ErrUnproven = errors.New("that could not be verified")
	// ErrNotDisposed comes with [ErrLie] if the server names a real disposal that has not destroyed the value.
	ErrNotDisposed = errors.New("no disposal in the log covers this value")
)

var errNotRecorded = errors.New("the ledger has no such erasure of this value")

// explainedError is a server's error that also matches the errors of retention that it stands for.
type explainedError struct {
	said     error
	meaning  error
	evidence erasureEvidence
}

func (e *explainedError) Error() string   { return e.said.Error() }
func (e *explainedError) Unwrap() []error { return []error{e.said, e.meaning} }

// explain adds to a server's error the meaning of the reason that it gave.
func explain(said error, reason string, erased *retention.ErasedError, evidence erasureEvidence) error {
	meaning := retentionwire.FromReason(reason, erased)
	if meaning == nil {
		return said
	}
	if connect.CodeOf(said) == connect.CodePermissionDenied {
		meaning = errors.Join(meaning, ErrRule)
	}
	return &explainedError{said, meaning, evidence}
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
			err = explain(err, detail.Reason, retentionwire.FromErased(detail.Erased), erasureEvidence{})
		}
		switch r.Any().(type) {
		case *ledgerpb.ProveRequest, *ledgerpb.ProveConsistencyRequest:
			err = neverErased(err)
		}
		return answer, err
	}
}))

// neverErased refuses a claim of erasure in the answer to a request for a proof or a part of the log.
func neverErased(err error) error {
	if errors.Is(err, retention.ErrErased) {
		return lie(errors.New("the server says that a part of the log is erased"))
	}
	return err
}

// checkErasure verifies a server's claim that the value of a stream is erased. Any other error is returned unchanged.
func (c *Client) checkErasure(ctx context.Context, said error, s *stream) error {
	answer, ok := errors.AsType[*explainedError](said)
	if !ok || !errors.Is(said, retention.ErrErased) {
		return said
	}
	claim, ok := errors.AsType[*retention.ErasedError](said)
	if !ok {
		return lie(errors.New("the value is said to be erased, but by no record"))
	}
	if claim.Lost != "" && claim.DataKey == "" {
		return lie(errors.New("the value is said to be lost, but without a data key"))
	}
	if len(answer.evidence.Proofs) > 0 {
		proven := *claim
		proven.Unrecorded = false
		if err := c.checkEvidence(ctx, &proven, answer.evidence, s); err != nil {
			return fmt.Errorf("the server says that %s, but: %w", claim.Error(), err)
		}
		return &proven
	}
	var err error
	if claim.DataKey == "" {
		err = c.proveDisposal(ctx, claim.Seq, answer.evidence.FirstRecord, s)
	} else {
		err = c.proveShred(ctx, claim, s.enc)
	}
	if err == nil {
		claim.Unrecorded = false
		if _, claim.Time, err = c.transaction(ctx, claim.Seq); err == nil || connect.CodeOf(err) == connect.CodePermissionDenied {
			return claim // without a time if the record is denied
		}
	}
	// A server whose keyring is newer than its ledger cannot date the record. A disposal is then beyond the ledger's end.
	undated := claim.Time.IsZero() && claim.Lost == "" && (claim.DataKey != "" || claim.Seq >= c.memory.newest().Size)
	switch unproven := connect.CodeOf(err) == connect.CodePermissionDenied || undated && errors.Is(err, errNotRecorded); {
	case !unproven:
		return fmt.Errorf("the server says that %s, but: %w", claim.Error(), err)
	case c.trustErasures:
		return fmt.Errorf("the server says that %w; %w", claim, ErrUnproven)
	case claim.Unrecorded && claim.DataKey != "":
		return errreason.AwaitsWriteOff.Errorf(`the server says that %s; %w, and cannot be until an admin runs "%w"`, claim.Error(), ErrUnproven, notice.Run("graven keyring write-off"))
	}
	return fmt.Errorf("the server says that %s; %w", claim.Error(), ErrUnproven)
}

func (c *Client) proveShred(ctx context.Context, claim *retention.ErasedError, enc string) error {
	id, err := encryption.ParseName(enc)
	if err != nil || id.String() != claim.DataKey {
		return lie(errors.New("the value is not encrypted with that key"))
	}
	p, err := c.Prove(ctx, "past:"+record.FormatSubject(record.SpaceSystem, []byte(retain.GoneKey(claim.Lost, claim.DataKey))), ProveOptions{})
	if err != nil {
		return err
	}
	if v := p.Version(); !v.Live || v.Seq != claim.Seq {
		return lie(errNotRecorded)
	}
	return nil
}
