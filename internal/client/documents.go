package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"connectrpc.com/connect"

	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// ErrNotInForce means that a change names a document that is no longer in force. This call has changed nothing.
var ErrNotInForce = errors.New("client: another document is in force")

// Documents administers a vault's policy and authority. It is safe for concurrent use. docs/operate/access.md says which role
// each change requires.
//
// Every change names the number of the document that it replaces, and takes effect at most once. A request whose
// outcome is unknown is repeated within [Options.Patience]. After an error that is not the server's refusal, read the
// document again to find out whether the change took effect.
type Documents struct{ c *Client }

// Documents returns the administration of the vault's policy and authority.
func (c *Client) Documents() *Documents { return &Documents{c} }

// CurrentPolicy is the policy that a server says is in force. Its record is proven, but not that it is the newest.
type CurrentPolicy struct {
	Number, Seq uint64
	Policy      record.Policy
	// AppendOnlyTables and TimestampAuthorities are unverified.
	AppendOnlyTables, TimestampAuthorities []string
}

// DocumentReceipt proves that a record has put a document into force.
type DocumentReceipt struct {
	Receipt
	Commit []byte // the last record under the checkpoint
}

// Policy returns the policy in force. It requires the role audit.
func (d *Documents) Policy(ctx context.Context) (*CurrentPolicy, error) {
	size, err := d.c.memory.refresh()
	if err != nil {
		return nil, err
	}
	text, err := d.c.line.get(ctx, d.path("policy", ""), proof.MaxFile)
	if err != nil {
		return nil, err
	}
	var said struct {
		Document, Proof                        string
		AppendOnlyTables, TimestampAuthorities []string
	}
	if err := json.Unmarshal(text, &said); err != nil {
		return nil, lie(fmt.Errorf("the policy: %w", err))
	}
	rec, _, err := d.record(ctx, size, said.Proof)
	if err != nil {
		return nil, err
	}
	if id, is := rec.Record.PolicyID(); !is || id != record.IDOf([]byte(said.Document)) {
		return nil, lie(fmt.Errorf("record %d does not name the policy that was received", rec.Seq))
	}
	doc, err := record.ParsePolicy([]byte(said.Document))
	if err != nil {
		return nil, fmt.Errorf("the policy of record %d: %w", rec.Seq, err)
	}
	now := &CurrentPolicy{Seq: rec.Seq, Policy: *doc, AppendOnlyTables: said.AppendOnlyTables, TimestampAuthorities: said.TimestampAuthorities}
	if body, is := rec.Record.Body.(*record.Document); is {
		now.Number = body.Number
	}
	return now, nil
}

// Authority returns the authority in force, proven from the first record on. Every role may call it.
func (d *Documents) Authority(ctx context.Context) (*proof.Handover, error) {
	size, err := d.c.memory.refresh()
	if err != nil {
		return nil, err
	}
	file, err := d.c.LogFile(ctx, "handover")
	if err != nil {
		return nil, err
	}
	r, err := d.c.proven(ctx, size, string(file), "")
	if err != nil {
		return nil, err
	}
	h, is := r.Claim().(proof.Handover)
	if !is {
		return nil, lie(fmt.Errorf("got a proof of %s, expected a handover", r.Subject()))
	}
	return &h, nil
}

// SetPolicy replaces the policy that has the number after. If another one is in force, the error is [ErrNotInForce].
func (d *Documents) SetPolicy(ctx context.Context, doc record.Policy, after uint64) (*DocumentReceipt, error) {
	text, err := doc.Append(nil)
	if err != nil {
		return nil, fmt.Errorf("client: policy: %w", err)
	}
	want := &proof.Proposal{Kind: record.KindPolicy, Number: after + 1, Text: text}
	return d.change(ctx, http.MethodPut, d.path("policy", fmt.Sprint("?after=", after)), text, want)
}

// Enact puts a proposal into force. If it already is, or another document is, the error is [ErrNotInForce].
func (d *Documents) Enact(ctx context.Context, p *proof.Proposal) (*DocumentReceipt, error) {
	return d.change(ctx, http.MethodPost, d.path("documents", ""), p.Encode(), p)
}

func (d *Documents) change(ctx context.Context, method, path string, body []byte, want *proof.Proposal) (*DocumentReceipt, error) {
	if err := d.c.CheckWrite(ctx); err != nil {
		return nil, err
	}
	text, repeated, err := d.send(ctx, method, path, body)
	if err != nil {
		return nil, err
	}
	r, doc, err := d.receipt(ctx, text, want.Kind, want.Number)
	switch {
	case err != nil:
		return nil, err
	case doc.Doc != record.IDOf(want.Text):
		return nil, lie(fmt.Errorf("record %d is not the change that was asked for", r.Seq))
	case r.Replayed && !repeated:
		return nil, fmt.Errorf("%w: record %d has already put this %s into force, as number %d", ErrNotInForce, r.Seq, want.Kind, want.Number)
	}
	return r, nil
}

// Rotate gives the log and its cosigner new keys, and returns the authority that has them. The client follows the
// change. warning is the server's, and usually empty. Rotate requires the server's own token.
func (d *Documents) Rotate(ctx context.Context) (now *proof.Handover, warning string, err error) {
	before, err := d.Authority(ctx)
	if err == nil {
		err = d.c.memory.probe()
	}
	if err != nil {
		return nil, "", err
	}
	text, repeated, err := d.send(ctx, http.MethodPost, d.path("keys", fmt.Sprint("?after=", before.Number)), nil)
	if err != nil && (!repeated || !errors.Is(err, ErrNotInForce)) { // else the first request may have succeeded
		return nil, "", err
	}
	now, afterErr := d.Authority(ctx)
	switch {
	case afterErr != nil:
		return nil, "", fmt.Errorf("the authority has changed, but: %w", afterErr)
	case now.LogKey == before.LogKey && err != nil:
		return nil, "", err
	case now.LogKey == before.LogKey:
		return nil, "", lie(errors.New("the log still has its old key"))
	}
	var said struct{ Warning string }
	_ = json.Unmarshal(text, &said) // there is no answer if the first one was lost
	return now, said.Warning, nil
}

// ProposePolicy prepares the change of [Documents.SetPolicy] for authority keys to sign.
func (d *Documents) ProposePolicy(ctx context.Context, doc record.Policy, after uint64) (*proof.Proposal, error) {
	text, err := doc.Append(nil)
	if err != nil {
		return nil, fmt.Errorf("client: policy: %w", err)
	}
	p, err := d.propose(ctx, record.KindPolicy, d.path("policy", fmt.Sprint("/proposals?after=", after)), text)
	if err == nil && (p.Number != after+1 || !bytes.Equal(p.Text, text)) {
		return nil, lie(errors.New("the proposal is not for the policy that was sent"))
	}
	return p, err
}

// AuthorityChange says how the authority is to change. It has the fields of rules.AuthorityChange.
type AuthorityChange struct {
	NewKeys             bool
	LogKey, CosignerKey string
	Add                 []string
	Remove              []string
	Threshold           uint64
}

// ProposeAuthority prepares a change of the authority for its keys to sign. It checks that the proposal gives the right
// to sign to the expected keys only.
func (d *Documents) ProposeAuthority(ctx context.Context, c AuthorityChange) (*proof.Proposal, error) {
	before, err := d.Authority(ctx)
	if err != nil {
		return nil, err
	}
	body, _ := json.Marshal(c) // this type always encodes
	p, err := d.propose(ctx, record.KindAuthority, d.path("authority", "/proposals"), body)
	if err != nil {
		return nil, err
	}
	if p.Number != before.Number+1 {
		return nil, fmt.Errorf("%w: the authority changed while the proposal was made", ErrNotInForce)
	}
	next, err := record.ParseAuthority(p.Text)
	if err != nil || p.After != before.Seq || !c.leads(&before.Authority, next) {
		return nil, lie(errors.New("the proposal is not for the change that was sent"))
	}
	return p, nil
}

// leads reports whether the change turns one authority into the next.
func (c *AuthorityChange) leads(before, next *record.Authority) bool {
	signers := map[string]bool{}
	for _, key := range append(proof.KeysOf(before, record.RoleAuthority), c.Add...) {
		if !slices.Contains(c.Remove, key) && !slices.Contains(c.Remove, record.KeyIDOf(key)) {
			signers[key] = true
		}
	}
	for role, given := range map[string]string{record.RoleLog: c.LogKey, record.RoleCosigner: c.CosignerKey} {
		was, is := proof.KeysOf(before, role), proof.KeysOf(next, role)
		if !c.NewKeys && (given == "" && !slices.Equal(was, is) || given != "" && !slices.Contains(is, given)) {
			return false
		}
		if len(was) == 1 && len(is) == 1 && signers[was[0]] { // a new key has the roles of the old one
			delete(signers, was[0])
			signers[is[0]] = true
		}
	}
	return slices.Equal(slices.Sorted(maps.Keys(signers)), slices.Sorted(slices.Values(proof.KeysOf(next, record.RoleAuthority)))) &&
		(next.Threshold == c.Threshold || c.Threshold == 0 && next.Threshold == before.Threshold)
}

// ProposeWitnesses prepares a change of the witnesses for authority keys to sign. policy is a C2SP tlog-policy file, mirrors
// names its witnesses that also get the records, and waitMillis is how long receipts wait. The proposed document is unverified.
func (d *Documents) ProposeWitnesses(ctx context.Context, policy string, mirrors []string, waitMillis uint64) (*proof.Proposal, error) {
	body, _ := json.Marshal(map[string]any{"policy": policy, "mirrors": mirrors, "wait_ms": waitMillis}) // these types always encode
	return d.propose(ctx, record.KindWitness, d.path("witnesses", "/proposals"), body)
}

func (d *Documents) propose(ctx context.Context, kind, path string, body []byte) (*proof.Proposal, error) {
	text, _, err := d.send(ctx, http.MethodPost, path, body)
	if err != nil {
		return nil, err
	}
	p, err := proof.ParseProposal(text)
	if err != nil {
		return nil, lie(err)
	}
	if known := d.c.memory.newest(); p.Kind != kind || known.Size > 0 && p.Origin != originOf(d.c.VKey()) {
		return nil, lie(fmt.Errorf("got a proposal for the %s of %.255q, expected one for the %s of this log", p.Kind, p.Origin, kind))
	}
	return p, nil
}

func (d *Documents) path(route, rest string) string {
	return "/" + route + "/" + url.PathEscape(d.c.vault) + rest
}

// send repeats a request until it has an answer, and reports whether it had to.
func (d *Documents) send(ctx context.Context, method, path string, body []byte) (text []byte, repeated bool, err error) {
	for tries := d.c.line.attempts(); ; repeated = true {
		if text, err = d.sendOnce(ctx, method, path, body); err == nil || !tries.again(ctx, err) {
			return text, repeated, err
		}
	}
}

func (d *Documents) sendOnce(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	a, err := d.c.line.ask(ctx, method, path, bytes.NewReader(body), int64(len(body)))
	if said, is := errors.AsType[*connect.Error](err); is && said.Meta().Get(errorKindHeader) == conflictKind {
		return nil, fmt.Errorf("%w: %w", ErrNotInForce, err)
	}
	if err != nil {
		return nil, err
	}
	defer a.Body.Close()
	return io.ReadAll(io.LimitReader(a.Body, proof.MaxFile))
}

// record verifies the proof of a record, under a checkpoint of at least size records.
func (d *Documents) record(ctx context.Context, size uint64, file string) (*proof.RecordProven, *proof.Result, error) {
	r, err := d.c.proven(ctx, size, file, "")
	if err != nil {
		return nil, nil, err
	}
	rec, is := r.Claim().(proof.RecordProven)
	if !is {
		return nil, nil, lie(fmt.Errorf("got a proof of %s, expected one of a record", r.Subject()))
	}
	return &rec, r, nil
}

// receipt verifies the answer to a change. Its checkpoint is the one that witnesses have cosigned, and may be older than
// the newest that the client knows.
func (d *Documents) receipt(ctx context.Context, text []byte, kind string, number uint64) (*DocumentReceipt, *record.Document, error) {
	var said struct {
		Proof, CommitProof string
		Replayed           bool
	}
	if err := json.Unmarshal(text, &said); err != nil {
		return nil, nil, lie(fmt.Errorf("the receipt: %w", err))
	}
	rec, r, err := d.record(ctx, 0, said.Proof)
	if err != nil {
		return nil, nil, fmt.Errorf("the server reports %s %d as in force, but: %w", kind, number, err)
	}
	doc, is := rec.Record.Body.(*record.Document)
	if !is || doc.Kind != kind || doc.Number != number {
		return nil, nil, lie(fmt.Errorf("record %d is not %s %d", rec.Seq, kind, number))
	}
	commit, _, err := d.record(ctx, 0, said.CommitProof)
	if err == nil && commit.Seq+1 != r.Checkpoint().Size {
		err = lie(fmt.Errorf("record %d is not the last one under the receipt's checkpoint", commit.Seq))
	}
	if err != nil {
		return nil, nil, fmt.Errorf("record %d is durable, but: %w", rec.Seq, err)
	}
	receipt := Receipt{Seq: rec.Seq, Time: rec.Record.Time, Checkpoint: r.Checkpoint(), Note: r.Note(), Replayed: said.Replayed, Proof: []byte(said.Proof)}
	return &DocumentReceipt{Receipt: receipt, Commit: commit.Line}, doc, nil
}
