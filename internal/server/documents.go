package server

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/rules"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/oversight/cosign"
	"graven/internal/oversight/timestamps"
	"graven/internal/server/reads"
)

// The policy, the authority and the list of witnesses are numbered documents. A change names the number that it
// replaces, so no update is lost. A change that is already in force gets its receipt again, so it is safe to repeat.

// maxDocument bounds a policy or a proposal in a request, in bytes. A vault accepts documents of 4 MiB.
const maxDocument = 5 << 20

// newest returns the context of a request that must see everything that was acknowledged, on any node.
func newest(ctx context.Context) context.Context {
	want, _ := ctx.Value(demandKey{}).(demand)
	want.age = 0
	return context.WithValue(ctx, demandKey{}, want)
}

// administer admits a request that manages the vault in its path.
func (s *Server) administer(r *http.Request) (*vault.Vault, error) {
	v, _, err := (&administration{ledgerService{s}}).desk(newest(r.Context()), r.PathValue("vault"))
	return v, err
}

// administerAuthority is administer for a change of the authority. With the server's own token that is also possible in
// a read ledger, whose keys could otherwise never move to a signer's device.
func (s *Server) administerAuthority(r *http.Request) (*vault.Vault, error) {
	if _, readLedger := reads.Of(r.PathValue("vault")); !readLedger || !callerOf(r.Context()).root {
		return s.administer(r)
	}
	d, err := s.desk(newest(r.Context()), r.PathValue("vault"))
	if err != nil {
		return nil, err
	}
	return d.May(readLog, nil)
}

// afterOf reads the number of the document that a request replaces.
func afterOf(r *http.Request, kind string) (uint64, error) {
	text := r.URL.Query().Get("after")
	after, err := strconv.ParseUint(text, 10, 53)
	if err != nil {
		return 0, invalid("query parameter after is %.40q; expected the number of the %s in force", text, kind)
	}
	return after, nil
}

// documentAt finds the record of the newest document of a kind whose number is at most number. For the documents of
// the first record, it returns 0 and nil.
func documentAt(w *ledger.View, kind string, number uint64) (uint64, *record.Document, error) {
	for seq, err := range w.OfKind(kind) {
		var line []byte
		if err == nil {
			line, err = w.Record(seq)
		}
		if err != nil {
			return 0, nil, err
		}
		rec, err := record.Parse(line)
		if err != nil {
			return 0, nil, fmt.Errorf("%w: record %d: %w", base.ErrDamaged, seq, err)
		}
		doc, known := rec.Body.(*record.Document)
		if !known {
			return 0, nil, fmt.Errorf("record %d: %w: a newer version of Graven wrote it", seq, base.ErrUnsupported)
		}
		if doc.Number <= number {
			return seq, doc, nil
		}
	}
	return 0, nil, nil
}

// answerJSON adapts a function that returns a value for JSON to a handler.
func answerJSON(fn func(*http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		answer, err := fn(r)
		if err != nil {
			fail(w, err)
			return
		}
		sendJSON(w, r, notice.WithDetails(answer))
	}
}

// currentPolicy is not a recorded read. It shows no keys or values, and an operator whose read ledger is lost needs it
// to turn recording off.
func (s *Server) currentPolicy(r *http.Request) (any, error) {
	d, err := s.desk(r.Context(), r.PathValue("vault"))
	if err != nil {
		return nil, err
	}
	d.Public = false // a public log has only the document's hash
	v, err := d.May(readLog, nil)
	if err != nil {
		return nil, err
	}
	w := v.View()
	seq, doc, err := documentAt(w, record.KindPolicy, record.MaxInt)
	if err != nil {
		return nil, err
	}
	var number uint64
	if doc != nil {
		number = doc.Number
	}
	text, textErr := w.PolicyText(seq)
	file, proofErr := prove.Record(w, seq)
	tables, tablesErr := v.AppendOnlyTables()
	stamps, stampsErr := timestamps.NewReader(w).Settings()
	if err := errors.Join(textErr, proofErr, tablesErr, stampsErr); err != nil {
		return nil, err
	}
	authorities := []string{}
	for _, authority := range stamps.Authorities {
		authorities = append(authorities, authority.URL)
	}
	answer := object{
		"number": number, "seq": seq, "document": string(text), "proof": string(file),
		"appendOnlyTables": append([]string{}, tables...), "timestampAuthorities": authorities,
	}
	if periods := s.unrecordedIn(r.Context(), v); periods != nil {
		answer["unrecorded"] = periods
	}
	return answer, settle(r.Context(), 2*int64(len(text)))
}

// policyRequest admits a request whose body is the next policy.
func (s *Server) policyRequest(r *http.Request) (v *vault.Vault, doc *record.Policy, after uint64, err error) {
	if v, err = s.administer(r); err != nil {
		return nil, nil, 0, err
	}
	text, err := readJSON(r, maxDocument)
	if err != nil {
		return nil, nil, 0, err
	}
	if after, err = afterOf(r, record.KindPolicy); err != nil {
		return nil, nil, 0, err
	}
	if doc, err = record.ParsePolicy(bytes.TrimSpace(text)); err != nil {
		return nil, nil, 0, invalid("policy: %v", err)
	}
	return v, doc, after, nil
}

func (s *Server) putPolicy(r *http.Request) (any, error) {
	v, doc, after, err := s.policyRequest(r)
	if err != nil {
		return nil, err
	}
	text, err := doc.Append(nil)
	if err != nil {
		return nil, invalid("policy: %v", err)
	}
	p := &proof.Proposal{Vault: v.ID(), Kind: record.KindPolicy, Number: after + 1, Text: text}
	return s.change(r.Context(), v, p, func(ctx context.Context) (*vault.Receipt, error) { return v.SetPolicy(ctx, *doc, after) })
}

func (s *Server) postProposal(r *http.Request) (any, error) {
	v, err := s.administerAuthority(r)
	if err != nil {
		return nil, err
	}
	text, err := readJSON(r, maxDocument)
	if err != nil {
		return nil, err
	}
	p, err := proof.ParseProposal(text)
	if err != nil {
		return nil, invalid("%v", err)
	}
	if _, readLedger := reads.Of(v.Name()); readLedger && p.Kind != record.KindAuthority {
		return nil, fmt.Errorf("%w: vault %q is a read ledger, and only its authority can be changed", base.ErrDenied, v.Name())
	}
	return s.change(r.Context(), v, p, func(ctx context.Context) (*vault.Receipt, error) { return v.Enact(ctx, p) })
}

// change lets apply put the document of p into force, unless it is already, and returns the receipt.
func (s *Server) change(ctx context.Context, v *vault.Vault, p *proof.Proposal, apply func(context.Context) (*vault.Receipt, error)) (object, error) {
	seq, replayed := enactedAt(v, p)
	if !replayed {
		if err := s.mayEnact(ctx, v, p); err != nil {
			return nil, err
		}
		kind := documentWrite
		if p.Kind == record.KindWitness { // this is how a vault stops waiting
			kind = controlWrite
		}
		var receipt *vault.Receipt
		err := s.write(ctx, v, kind, func() (err error) {
			receipt, err = apply(ctx)
			return err
		})
		if err == nil {
			seq = receipt.Seq
		} else if seq, replayed = enactedAt(v, p); !replayed { // an earlier copy of the request may have been faster
			return nil, &changeError{error: err}
		}
	}
	answer, unwitnessed, err := s.documentReceipt(ctx, v, p.Kind, p.Number, seq)
	if p.Kind == record.KindWitness {
		s.witnessStatus(v) // the collector takes up a vault that has got its first witnesses
	}
	if err = errors.Join(err, unwitnessed); err != nil {
		return nil, err
	}
	answer["replayed"] = replayed
	return answer, nil
}

// enactedAt finds the record that has put the document of p into force.
func enactedAt(v *vault.Vault, p *proof.Proposal) (seq uint64, found bool) {
	seq, doc, _ := documentAt(v.View(), p.Kind, p.Number) // without it, the vault itself refuses a repeated change
	return seq, p.Vault == v.ID() && doc != nil && doc.Number == p.Number && doc.Doc == record.IDOf(p.Text)
}

// documentReceipt proves the record of a document. If receipts wait for witnesses, it waits too. If they do not cosign
// in time, it returns the receipt without their signatures, and the reason in unwitnessed.
func (s *Server) documentReceipt(ctx context.Context, v *vault.Vault, kind string, number, seq uint64) (answer object, unwitnessed, err error) {
	w, err := v.Await(ctx, seq) // a follower may apply the record after its leader has answered
	if err != nil {
		return nil, nil, err
	}
	if kind != record.KindWitness { // new witnesses may not know the log yet
		var cosigned *ledger.View
		cosigned, unwitnessed = s.confirm(ctx, v, seq, 0, fmt.Sprintf("%s %d IS in force, since", kind, number), notice.Of("see ", notice.Run("graven witnesses")))
		w = cmp.Or(cosigned, w)
	}
	s.position(ctx, w.Size())
	file, fileErr := prove.Record(w, seq)
	commit, commitErr := prove.Record(w, w.Size()-1)
	return object{"number": number, "seq": seq, "proof": string(file), "commitProof": string(commit)}, unwitnessed, errors.Join(fileErr, commitErr)
}

// answerProposal adapts a function that makes a proposal to a handler.
func answerProposal(fn func(*http.Request) (*proof.Proposal, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		p, err := fn(r)
		if err != nil {
			fail(w, err)
			return
		}
		send(w, r, plainUTF8, p.Encode())
	}
}

func (s *Server) proposePolicy(r *http.Request) (*proof.Proposal, error) {
	v, doc, after, err := s.policyRequest(r)
	if err != nil {
		return nil, err
	}
	return v.ProposePolicy(*doc, after)
}

func (s *Server) proposeWitnesses(r *http.Request) (*proof.Proposal, error) {
	v, err := s.administer(r)
	if err != nil {
		return nil, err
	}
	var change cosign.Change
	if err := json.NewDecoder(r.Body).Decode(&change); err != nil { // see prepareBody
		return nil, invalid("expected {policy, mirrors, wait_ms}: %v", err)
	}
	return change.Propose(v)
}

func (s *Server) proposeAuthority(r *http.Request) (*proof.Proposal, error) {
	v, err := s.administerAuthority(r)
	if err != nil {
		return nil, err
	}
	var change rules.AuthorityChange
	if err := json.NewDecoder(r.Body).Decode(&change); err != nil { // see prepareBody
		return nil, invalid("expected {newKeys, logKey, cosignerKey, add, remove, threshold}: %v", err)
	}
	if change.NewKeys && !callerOf(r.Context()).root {
		return nil, errSigningKeys
	}
	return v.ProposeAuthority(change)
}

var errSigningKeys = fmt.Errorf("%w: only the server's own token can change a vault's signing keys", base.ErrDenied)

// rotate gives a vault new keys. It succeeds without a quorum of witnesses too, because their operators may need the
// new key from this response.
func (s *Server) rotate(r *http.Request) (any, error) {
	ctx := r.Context()
	if !callerOf(ctx).root {
		return nil, errSigningKeys
	}
	v, err := s.administer(r)
	if err != nil {
		return nil, err
	}
	receipt, err := s.rotateAfter(r, v)
	if err != nil {
		return nil, err
	}
	w, err := v.Await(ctx, receipt.Seq)
	if err != nil {
		return nil, err
	}
	doc, number := v.Authority()
	// Witnesses cannot cosign until they have the new key, which their operators get from this answer.
	soon, cancel := context.WithTimeout(ctx, handoverWithin)
	defer cancel()
	answer, unwitnessed, err := s.documentReceipt(soon, v, record.KindAuthority, number, receipt.Seq)
	if err != nil {
		return nil, fmt.Errorf("the keys were rotated, and the log's key is %s, but: %w", w.LogKey(), err)
	}
	answer["vkeys"] = append(proof.KeysOf(&doc, record.RoleLog), proof.KeysOf(&doc, record.RoleCosigner)...)
	if unwitnessed != nil {
		answer["warning"] = unwitnessed.Error()
	}
	return answer, nil
}

// rotateAfter rotates the keys, unless the request names an authority that is no longer in force.
func (s *Server) rotateAfter(r *http.Request, v *vault.Vault) (*vault.Receipt, error) {
	turn, _ := s.rotating.LoadOrStore(v.Name(), make(chan struct{}, 1))
	select { // a repeated request must see the result of the first
	case turn.(chan struct{}) <- struct{}{}:
		defer func() { <-turn.(chan struct{}) }()
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
	if r.URL.Query().Has("after") {
		after, err := afterOf(r, record.KindAuthority)
		if err != nil {
			return nil, err
		}
		if _, number := v.Authority(); number != after {
			return nil, notInForce(record.KindAuthority, after, number)
		}
	}
	receipt, err := control(r.Context(), s, v, func() (*vault.Receipt, error) { return v.Rotate(r.Context()) })
	if err != nil {
		return nil, &changeError{error: err}
	}
	return receipt, nil
}

func notInForce(kind string, expected, found uint64) error {
	return &base.ConflictError{Wanted: fmt.Sprintf("%s %d in force", kind, expected), Found: fmt.Sprintf("%s %d", kind, found)}
}
