package retentionadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// maxShreds bounds the keys of one transaction. Each takes two ops.
const maxShreds = 20_000

// Companion adds ops of its own to a transaction that shreds keys. w is the view on which the shred was planned.
type Companion func(w *ledger.View, tx *vault.Tx, keys []encryption.KeyID) error

// ErrKeysRemain means that a shred is in the ledger, but its keys are still on the disk.
var ErrKeysRemain = errors.New("the shred is recorded, but the keyring could not be rewritten")

// Shred implements [retention.Manager].
func (a *Admin) Shred(ctx context.Context, r retention.ShredRequest) (*retention.Report, error) {
	return a.ShredWith(ctx, r, nil)
}

// ShredWith is [Admin.Shred] with a companion, which may be nil. After a conflict it plans again, and calls that again.
func (a *Admin) ShredWith(ctx context.Context, r retention.ShredRequest, with Companion) (*retention.Report, error) {
	if r.Expired == (r.DataSubject != "") {
		return nil, fmt.Errorf("%w: name either a data subject or the expired values", base.ErrInvalid)
	}
	if r.Class != "" {
		if err := a.knowsClass(r.Class); err != nil {
			return nil, err
		}
	}
	if !r.DryRun {
		if err := a.vault.Writable(); err != nil {
			return nil, err
		}
		_ = a.vault.Ledger().DataKeys.FinishShreds() // after an earlier failure; a second one is returned below
	}
	const attempts = 5
	for attempt := 1; ; attempt++ {
		p, err := a.plan(ctx, r)
		if err == nil {
			err = a.shredApproved(p, r)
		}
		if err != nil {
			return nil, err
		}
		done := 0
		if !r.DryRun {
			done, err = a.carryOut(ctx, p, r, with)
		}
		// What the vault refuses although the plan allowed it has changed meanwhile.
		if changed := errors.Is(err, base.ErrConflict) || errors.As(err, new(*retain.Breach)); changed && done == 0 && attempt < attempts {
			continue
		}
		if err == nil && p.saveMemo != nil {
			p.saveMemo()
		}
		if err == nil && !r.DryRun && !r.Expired && !r.Partial {
			err = cmp.Or(refusal(r.DataSubject, p.report.Blocked), retain.Incomplete(base.ErrDenied, r, p.report))
		}
		if !r.DryRun {
			p.report.Waiting = append(p.report.Waiting, p.report.Shredded[done:]...)
			p.report.Shredded = p.report.Shredded[:done]
		}
		p.report.Warnings = slices.Concat(p.report.Warnings, p.remains.found, p.remains.notes, a.Warnings())
		if !r.Expired && p.view.Epoch() > 0 {
			p.report.Warnings = append(p.report.Warnings, notice.Copies.Of("keyring backups from before the vault's adoption may be unknown to this report; update or destroy those too"))
		}
		if r.DryRun && p.reader.Stamped() {
			p.report.Warnings = append(p.report.Warnings, notice.Plan.Of("this plan assumes a new time stamp; without one, less may be destroyed"))
		}
		p.report.Places = p.destroyed()
		if !r.DryRun {
			if failure := a.vault.Ledger().DataKeys.FinishShreds(); failure != nil { // a replica may still be at it
				err = errors.Join(err, fmt.Errorf("%w: %w; fix that and run this again", ErrKeysRemain, failure))
			}
		}
		p.report.Pending = a.pending(ctx, p.report)
		return p.report, err
	}
}

// refusal returns the error for a subject that has blocked keys, or nil.
func refusal(subject string, blocked []retention.KeyReport) error {
	var rules []retention.Rule
	for _, k := range blocked {
		rules = retain.AppendBinding(rules, k.Rules, time.Time{})
	}
	if len(rules) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %w; nothing was shredded", base.ErrDenied, retain.Retained(fmt.Sprintf("the values of data subject %q", subject), rules))
}

// carryOut commits the shreds of a plan, and returns how many keys they have destroyed.
func (a *Admin) carryOut(ctx context.Context, p *plan, r retention.ShredRequest, with Companion) (done int, err error) {
	for batch := range slices.Chunk(p.free, maxShreds) {
		f := a.newFacts(r.Change)
		f.ID = ""                    // a key is shredded only once, so no two of these requests are equal
		if !r.Expired && done == 0 { // a key that the subject got meanwhile must not be left out
			prefix := p.subjectPrefix()
			f.RequireUnchanged([]byte(prefix), []byte(prefix[:len(prefix)-1]+"0"), p.listed)
		}
		if classes := retain.ClassPrefix; r.Expired && slices.ContainsFunc(p.facts.All(), func(c retention.Class) bool { return c.HasLimit() }) {
			// The rule allows a shred before an upper limit, so it would not notice that one was raised meanwhile.
			f.RequireUnchanged([]byte(classes), []byte(classes[:len(classes)-1]+"0"), p.view.Seq())
		}
		f.note(retain.ErasureKey, retain.Note{Reason: r.Reason}, nil)
		keys := make([]encryption.KeyID, len(batch))
		for i, b := range batch {
			keys[i] = b.ID
			f.Put([]byte(retain.ShredPrefix+b.ID.String()), vault.Bytes(nil), vault.PutOptions{})
			f.Delete([]byte(b.Marker()), vault.DeleteOptions{If: &record.Cond{Kind: record.Present}, AllowAbsent: true})
		}
		if with != nil {
			f.In(record.SpaceUser)
			if err := with(p.view, &f.Tx, keys); err != nil {
				return done, err
			}
		}
		seq, err := a.commit(ctx, f)
		if err != nil {
			return done, err
		}
		for range batch {
			p.report.Shredded[done].Seq = seq
			done++
		}
	}
	return done, nil
}

// pending names the places where the shredded keys of a report may still exist. It adds a warning for the one place
// of which the vault cannot know that.
func (a *Admin) pending(ctx context.Context, r *retention.Report) []notice.Notice {
	var seq uint64
	for _, k := range slices.Concat(r.Shredded, r.Earlier) {
		seq = max(seq, k.Seq)
	}
	pending := []notice.Notice{}
	if seq == 0 {
		return pending
	}
	keys := a.vault.Ledger().DataKeys
	ring, err := keys.Describe()
	if err != nil {
		return append(pending, notice.Copies.Sprintf("the keyring cannot be read: %v", err))
	}
	if r.DryRun && ring.Shredded < seq {
		pending = append(pending, notice.Copies.Of("the keyring has not been rewritten yet; that happens when the vault is next opened for writing"))
	}
	pending = append(pending, keys.PendingElsewhere(ctx, seq)...)
	pending = append(pending, datakeys.PendingCopies(keys.Copies(), seq, "")...)
	if ring.Rotated < seq {
		pending = append(pending, notice.Copies.Of(`freed disk sectors may hold an earlier version of the keyring; run "`, notice.Run("graven keyring rotate"), `", and destroy the key or passphrase that protected it`))
	} else {
		r.Warnings = append(r.Warnings, notice.Copies.Of("freed disk sectors may hold the keyring from before its rotation; the keys are gone only if a key or "+
			"passphrase protected the old master key and you have destroyed it, or once the disk is securely erased"))
	}
	return pending
}
