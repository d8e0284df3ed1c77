package target

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/internal/client"
	"graven/internal/engine/base"
	"graven/internal/engine/prove"
	"graven/internal/engine/rules"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/verdict"
	"graven/internal/oversight/cosign"
	"graven/internal/oversight/timestamps"
)

// Documents administers the policy, the authority and the witnesses of a vault, in the store or on a server.
// [vault.Vault] documents the methods. A change is not abandoned when its context ends, so that its outcome is known.
type Documents interface {
	Policy(ctx context.Context) (*client.CurrentPolicy, error)
	SetPolicy(ctx context.Context, doc record.Policy, after uint64) (*vault.Receipt, error)
	Authority(ctx context.Context) (doc record.Authority, number uint64, err error)
	// Rotate returns the new verifier keys.
	Rotate(ctx context.Context) ([]string, error)
	Enact(ctx context.Context, p *proof.Proposal) (*vault.Receipt, error)

	ProposePolicy(ctx context.Context, doc record.Policy, after uint64) (*proof.Proposal, error)
	ProposeAuthority(ctx context.Context, c rules.AuthorityChange) (*proof.Proposal, error)
	ProposeWitnesses(ctx context.Context, c cosign.Change) (*proof.Proposal, error)

	// Predecessors returns the log's earlier origins.
	Predecessors(ctx context.Context) ([]record.Predecessor, error)
	// Handover returns the proof that leads to the log's present key, and its checkpoint.
	Handover(ctx context.Context) ([]byte, proof.Checkpoint, error)
	// Witnesses returns the zero value if the caller may not see them.
	Witnesses(ctx context.Context) cosign.Status
}

// WithDocuments runs fn with the documents of the chosen vault.
func WithDocuments(ctx context.Context, a *cli.App, readOnly bool, fn func(Documents) error) error {
	return withDocuments(ctx, a, readOnly, Dial, fn)
}

// WithDocumentsOfAnyKey is [WithDocuments] for a command that also works if the log's verifier key is not known.
func WithDocumentsOfAnyKey(ctx context.Context, a *cli.App, readOnly bool, fn func(Documents) error) error {
	return withDocuments(ctx, a, readOnly, dialAnyKey, fn)
}

// WithDocumentsToEnact is [WithDocuments] for applying a proposal. A read ledger accepts a change of its authority, so
// that its keys can move to a device. Through a server, readOnly only skips the refusal of read ledgers.
func WithDocumentsToEnact(ctx context.Context, a *cli.App, p *proof.Proposal, fn func(Documents) error) error {
	if !Served(a) && p.Kind == record.KindAuthority && refuseReadLedger(a) != nil {
		return WithStore(ctx, a, false, inVault(ctx, a, false, func(v *vault.Vault) error { return fn(storedDocuments{v}) }))
	}
	return withDocuments(ctx, a, Served(a) && p.Kind == record.KindAuthority, Dial, fn)
}

func withDocuments(ctx context.Context, a *cli.App, readOnly bool, dial func(context.Context, *cli.App) (*Remote, error), fn func(Documents) error) error {
	if !Served(a) {
		return WithVault(ctx, a, readOnly, func(v *vault.Vault) error { return fn(storedDocuments{v}) })
	}
	if err := refuseReadLedger(a); err != nil && !readOnly {
		return err
	}
	r, err := dial(ctx, a)
	if err != nil {
		return err
	}
	return fn(remoteDocuments{r, r.Client.Documents()})
}

// KeysOf returns the verifier keys of an authority, as [vault.Vault.VKeys] does.
func KeysOf(doc *record.Authority) []string {
	return append(proof.KeysOf(doc, record.RoleLog), proof.KeysOf(doc, record.RoleCosigner)...)
}

type storedDocuments struct{ v *vault.Vault }

func (s storedDocuments) Policy(context.Context) (*client.CurrentPolicy, error) {
	now := &client.CurrentPolicy{}
	now.Policy, now.Number = s.v.Policy()
	if _, err := now.Policy.Append(nil); err != nil { // it says nothing that this program knows
		return nil, fmt.Errorf("policy %d: %w: a newer version of Graven wrote it", now.Number, base.ErrUnsupported)
	}
	stamps, err := timestamps.NewReader(s.v.View()).Settings()
	if err != nil {
		return nil, err
	}
	for _, authority := range stamps.Authorities {
		now.TimestampAuthorities = append(now.TimestampAuthorities, authority.URL)
	}
	now.AppendOnlyTables, err = s.v.AppendOnlyTables()
	return now, err
}

func (s storedDocuments) SetPolicy(ctx context.Context, doc record.Policy, after uint64) (*vault.Receipt, error) {
	r, err := s.v.SetPolicy(context.WithoutCancel(ctx), doc, after)
	return r, cli.SignedBy(err)
}

func (s storedDocuments) Authority(context.Context) (record.Authority, uint64, error) {
	doc, number := s.v.Authority()
	return doc, number, nil
}

func (s storedDocuments) Rotate(ctx context.Context) ([]string, error) {
	_, err := s.v.Rotate(context.WithoutCancel(ctx))
	return s.v.VKeys(), cli.SignedBy(err)
}

func (s storedDocuments) Enact(ctx context.Context, p *proof.Proposal) (*vault.Receipt, error) {
	r, err := s.v.Enact(context.WithoutCancel(ctx), p)
	return r, cli.SignedBy(err)
}

func (s storedDocuments) ProposePolicy(_ context.Context, doc record.Policy, after uint64) (*proof.Proposal, error) {
	return s.v.ProposePolicy(doc, after)
}

func (s storedDocuments) ProposeAuthority(_ context.Context, c rules.AuthorityChange) (*proof.Proposal, error) {
	return s.v.ProposeAuthority(c)
}

func (s storedDocuments) ProposeWitnesses(_ context.Context, c cosign.Change) (*proof.Proposal, error) {
	return c.Propose(s.v)
}

func (s storedDocuments) Handover(context.Context) ([]byte, proof.Checkpoint, error) {
	w := s.v.View()
	if w.Witnesses().Any() { // a reader with a witness policy requires their cosignatures here too
		if all, err := w.Endorsed(); err == nil {
			w = all
		}
	}
	file, err := prove.Handover(w)
	return file, w.Head(), err
}

func (s storedDocuments) Witnesses(context.Context) cosign.Status { return cosign.StatusOf(s.v) }

// remoteDocuments has the errors of a local store.
type remoteDocuments struct {
	r    *Remote
	docs *client.Documents
}

func (r remoteDocuments) Policy(ctx context.Context) (*client.CurrentPolicy, error) {
	now, err := r.docs.Policy(ctx)
	return now, Answered(err)
}

func (r remoteDocuments) SetPolicy(ctx context.Context, doc record.Policy, after uint64) (*vault.Receipt, error) {
	return documentReceipt(r.docs.SetPolicy(context.WithoutCancel(ctx), doc, after))
}

func (r remoteDocuments) Authority(ctx context.Context) (record.Authority, uint64, error) {
	h, err := r.docs.Authority(ctx)
	if err != nil {
		return record.Authority{}, 0, Answered(err)
	}
	return h.Authority, h.Number, nil
}

func (r remoteDocuments) Rotate(ctx context.Context) ([]string, error) {
	h, warning, err := r.docs.Rotate(context.WithoutCancel(ctx))
	if err != nil {
		return nil, changeFailed(err)
	}
	if warning != "" {
		r.r.App.Talk("warning: %s", cli.OneLine(warning))
	}
	return KeysOf(&h.Authority), nil
}

func (r remoteDocuments) Enact(ctx context.Context, p *proof.Proposal) (*vault.Receipt, error) {
	return documentReceipt(r.docs.Enact(context.WithoutCancel(ctx), p))
}

func (r remoteDocuments) ProposePolicy(ctx context.Context, doc record.Policy, after uint64) (*proof.Proposal, error) {
	p, err := r.docs.ProposePolicy(ctx, doc, after)
	return p, documentError(err)
}

func (r remoteDocuments) ProposeAuthority(ctx context.Context, c rules.AuthorityChange) (*proof.Proposal, error) {
	p, err := r.docs.ProposeAuthority(ctx, client.AuthorityChange(c))
	return p, documentError(err)
}

func (r remoteDocuments) ProposeWitnesses(ctx context.Context, c cosign.Change) (*proof.Proposal, error) {
	p, err := r.docs.ProposeWitnesses(ctx, c.Policy, c.Mirrors, c.WaitMillis)
	return p, documentError(err)
}

func (r remoteDocuments) Handover(ctx context.Context) ([]byte, proof.Checkpoint, error) {
	file, err := r.r.Client.LogFile(ctx, "handover")
	if err != nil {
		return nil, proof.Checkpoint{}, Answered(err)
	}
	verifier, err := proof.NewVerifier(r.r.Client.VKey())
	if err != nil {
		return nil, proof.Checkpoint{}, err
	}
	result, err := verifier.Verify(file)
	if err != nil {
		return nil, proof.Checkpoint{}, verdict.Blame(client.ErrLie, err)
	}
	if _, is := result.Claim().(proof.Handover); !is {
		return nil, proof.Checkpoint{}, fmt.Errorf("%w: got a proof of %s, expected a handover", client.ErrLie, result.Subject())
	}
	return file, result.Checkpoint(), Answered(r.r.Client.Accept(ctx, result.Note()))
}

func (r remoteDocuments) Witnesses(ctx context.Context) (st cosign.Status) {
	_ = AskNode(ctx, r.r.App, http.MethodGet, "/witnesses/"+url.PathEscape(r.r.Name()), nil, &st) // it is only for a reminder
	return st
}

func documentReceipt(r *client.DocumentReceipt, err error) (*vault.Receipt, error) {
	if err != nil {
		return nil, changeFailed(err)
	}
	return &vault.Receipt{Seq: r.Seq, Size: r.Checkpoint.Size, Root: r.Checkpoint.Root, Time: r.Time, Commit: r.Commit, Checkpoint: r.Note, Replayed: r.Replayed}, nil
}

// changeFailed is documentError for a request that may have taken effect.
func changeFailed(err error) error {
	if err = documentError(err); errors.Is(err, base.ErrBusy) {
		return cli.WithHint(err, "The change may have taken effect. Look at the number that graven policy or ", notice.Run("graven authority"), " shows before you repeat the command.")
	}
	return err
}

func documentError(err error) error {
	switch {
	case errors.Is(err, client.ErrNotInForce):
		text := strings.TrimPrefix(strings.TrimPrefix(err.Error(), client.ErrNotInForce.Error()+": "), "failed_precondition: ")
		return cli.WithHint(&AnsweredError{text, base.ErrConflict}, "Nothing was written. See what is in force with ", notice.Run("graven policy"), " or ", notice.Run("graven authority"), " before you try again.")
	case errors.Is(err, client.ErrRule):
		return cli.SignedBy(Answered(err))
	}
	return Answered(err)
}
