package signedwire

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/wire/ledgerpb/ledgerpbconnect"
)

// Expected describes the transactions that a client is willing to sign for a request.
type Expected struct {
	Accepts func(draft []record.Op) bool
	ID      *string // nil: the id comes from the nonce
	Class   string
	// prelude, unless it is nil, recognizes an op of a transaction that comes before the request's own. See [WithPrelude].
	prelude func(record.Op) bool
}

type expectedKey struct{}

// Expect lets a [Transport] sign the request that is sent with the result. An expectation that ctx already has stays.
func Expect(ctx context.Context, e Expected) context.Context {
	if ctx.Value(expectedKey{}) != nil {
		return ctx
	}
	return context.WithValue(ctx, expectedKey{}, e)
}

// WithPrelude amends the expectation of ctx. A draft with such an op precedes the request's own transaction, and has the id
// that [retain.PreludeID] gives.
func WithPrelude(ctx context.Context, op func(record.Op) bool) context.Context {
	e, _ := ctx.Value(expectedKey{}).(Expected)
	e.prelude = op
	return context.WithValue(ctx, expectedKey{}, e)
}

// ExpectOnly is [Expect] for a change in the system space. One of the functions must accept each op.
func ExpectOnly(ctx context.Context, allowed ...func(record.Op) bool) context.Context {
	foreign := func(op record.Op) bool {
		return op.Space != record.SpaceSystem || !slices.ContainsFunc(allowed, func(accepts func(record.Op) bool) bool { return accepts(op) })
	}
	return Expect(ctx, Expected{Accepts: func(draft []record.Op) bool { return !slices.ContainsFunc(draft, foreign) }})
}

// Writes accepts the op that puts a value under a key, or deletes the key if value is nil.
func Writes(key string, value []byte) func(record.Op) bool {
	return func(op record.Op) bool {
		return string(op.Key) == key && (value == nil && op.Kind == record.OpDelete || value != nil && op.Kind == record.OpPut && op.Value == record.IDOf(value))
	}
}

// Transport signs the requests that have an expectation, and passes on all others.
type Transport struct {
	Next http.RoundTripper
	Base string // the path of the server's URL, without a final slash
	// Author returns who signs, and the vault's first record. That must be proven, or the server could get a signature
	// for another vault.
	Author func() (retention.Change, *record.Genesis, error)
}

// maxDrafts bounds the signatures for one request.
const maxDrafts = 20

// RoundTrip implements [http.RoundTripper].
func (t Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	path := strings.TrimPrefix(r.URL.Path, t.Base)
	if path == ledgerpbconnect.LedgerServiceCommitStreamProcedure { // the client then sends each commit by itself
		return nil, errors.Join(errors.New("a stream cannot carry signatures"), r.Body.Close())
	}
	expected, writes := r.Context().Value(expectedKey{}).(Expected)
	if !writes || !signable(r.Method, path) {
		return t.Next.RoundTrip(r)
	}
	body, err := io.ReadAll(r.Body)
	if err = errors.Join(err, r.Body.Close()); err != nil {
		return nil, err
	}
	by, genesis, err := t.Author()
	if err != nil {
		return nil, err
	}
	author := url.Values{"actor": {by.Actor}, "nonce": {rand.Text()}}
	if expected.ID == nil {
		expected.ID = new(idOf(author.Get("nonce")))
	}
	if expected.Class == genesis.Class {
		expected.Class = "" // as in the record
	}
	for range maxDrafts {
		round := r.Clone(r.Context())
		round.URL.Path, round.Body = t.Base+pathPrefix+path, io.NopCloser(bytes.NewReader(body))
		round.Header.Set(header, author.Encode())
		answer, err := t.Next.RoundTrip(round)
		if err == nil && answer.StatusCode == http.StatusNotFound && answer.Header.Get(header) == "" {
			return nil, errors.Join(refusal(connect.CodeUnimplemented, "the server does not accept signed writes, and nothing was written; upgrade it to 0.5.0 or later"), answer.Body.Close())
		}
		if err != nil || answer.StatusCode != http.StatusPreconditionRequired {
			return answer, err
		}
		req, err := expected.digest(by.Actor, answer.Body)
		if err != nil {
			return nil, err
		}
		sig, err := by.Sign(genesis.Vault, req)
		if err != nil {
			return nil, err
		}
		author.Set("draft", answer.Header.Get(draftHeader))
		author.Set("req", req.String())
		author.Set("key", sig.Key)
		author.Set("sig", base64.RawURLEncoding.EncodeToString(sig.Sig))
	}
	return nil, refusal(connect.CodeAborted, "the change is not complete after %d signatures; repeat it while fewer writes run", maxDrafts)
}

// digest checks and closes a draft, and returns the digest of its request.
func (e Expected) digest(actor string, draft io.ReadCloser) (record.ID, error) {
	text, err := io.ReadAll(io.LimitReader(draft, proof.MaxFile))
	if err = errors.Join(err, draft.Close()); err != nil {
		return record.ID{}, err
	}
	var ops []record.Op
	for line := range bytes.SplitSeq(text, []byte("\n")) {
		op, err := record.ParseRequest(line)
		if err != nil {
			return record.ID{}, refusal(connect.CodeUnknown, "the server's draft is malformed, and was not signed: %v", err)
		}
		if op.Enc != "" {
			return record.ID{}, refusal(connect.CodeInvalidArgument, "a value that the server encrypts cannot be signed by a client; write it with --store while no server runs")
		}
		ops = append(ops, op)
	}
	if !e.Accepts(ops) {
		return record.ID{}, refusal(connect.CodeUnknown, "the server's draft is not the change that was asked for, and was not signed: %.300q", text)
	}
	id := *e.ID
	if e.prelude != nil && slices.ContainsFunc(ops, e.prelude) {
		id = retain.PreludeID(id)
	}
	digest := record.NewReq(actor, id, e.Class, len(ops))
	for line := range bytes.SplitSeq(text, []byte("\n")) {
		digest.Op(line)
	}
	return digest.Sum(), nil
}

// refusal is an error after which a client does not try again.
func refusal(code connect.Code, format string, args ...any) error {
	return connect.NewWireError(code, fmt.Errorf(format, args...))
}
