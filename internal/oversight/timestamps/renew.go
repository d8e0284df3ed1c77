package timestamps

import (
	"context"
	"crypto"
	"errors"
	"fmt"
	"iter"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/proof/evidence"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
)

// Renew implements [stamping.Manager]. It returns the report also with an error.
//
// Records before the end of the last hash renewal have chains of SHA-512, and later ones of SHA-256. A token has one
// hash, so each of the two ranges gets a renewal of its own.
func (s *Stamper) Renew(ctx context.Context, request stamping.RenewRequest, progress func(stamping.Progress)) (*stamping.Report, error) {
	report := &stamping.Report{Stamps: []stamping.Stamp{}}
	if request.Hash != "" && request.Hash != stamping.SHA512 {
		return report, fmt.Errorf("%w: evidence cannot be renewed to the hash %.40q; use %s", base.ErrInvalid, request.Hash, stamping.SHA512)
	}
	before, _, err := s.reader().expires()
	if err == nil {
		err = s.stampUpTo(ctx, s.vault.View().Size(), report)
	}
	if err != nil {
		return report, err
	}
	r := s.reader()
	stamped, _, err := r.head()
	if err != nil {
		return report, err
	}
	if err := r.loadRenewals(); err != nil {
		return report, err
	}
	steps := []stamping.Stamp{{Kind: stamping.StampRenewal, Hash: stamping.SHA256, From: r.rehashed(), To: stamped}}
	if request.Hash != "" {
		steps[0].Kind, steps[0].Hash = stamping.HashRenewal, request.Hash
	}
	if r.rehashed() > 0 {
		steps = append(steps, stamping.Stamp{Kind: stamping.StampRenewal, Hash: stamping.SHA512, To: r.rehashed()})
	}
	for i, step := range steps {
		run := &renewal{Stamper: s, reader: s.reader(), report: report, progress: progress, expires: before}
		err := run.do(ctx, &seal{V: version, Stamp: step, key: renewalKey(len(r.renewals) + 1 + i)})
		if errors.Is(err, base.ErrConflict) {
			err = fmt.Errorf("another renewal of this vault is running: %w", err)
		}
		if err != nil {
			return report, err
		}
	}
	after, _, err := s.reader().expires()
	report.Warnings = append(report.Warnings, notice.TimeStamps.Each(renewalWarnings(before, after, report.Stamps[len(report.Stamps)-1].Time))...)
	return report, err
}

func renewalWarnings(before, after, now time.Time) (warnings []string) {
	if !before.IsZero() && now.After(before) {
		warnings = append(warnings, fmt.Sprintf("a certificate expired at %s, before this renewal; verifiers will refuse the evidence that it signed", timeText(before)))
	}
	if after.Sub(now) < stamping.ExpiryNotice {
		warnings = append(warnings, fmt.Sprintf("the renewed evidence expires at %s; renew it again with an authority whose certificate lasts longer", timeText(after)))
	} else if after.Before(before) {
		warnings = append(warnings, fmt.Sprintf("the new certificate expires earlier than the old ones, so the next renewal is due by %s", timeText(after)))
	}
	return warnings
}

// renewal is one run that makes one token.
type renewal struct {
	*Stamper
	reader   *Reader
	report   *stamping.Report
	progress func(stamping.Progress) // may be nil
	expires  time.Time               // of the evidence, before this renewal

	made     *seal
	table    *sections
	page     *sections // being filled
	next     uint64    // the first record that is in no stored page
	objects  objectReader
	storedAt uint64 // how many bytes of objects had been read when the last page was stored
}

func (n *renewal) do(ctx context.Context, made *seal) error {
	if err := n.reader.loadRenewals(); err != nil {
		return err
	}
	if made.key != renewalKey(len(n.reader.renewals)+1) {
		return base.ErrConflict
	}
	n.made, n.next, n.objects.view = made, made.From, n.reader.view
	n.table, n.page = newSections(made.hash()), newSections(made.hash())
	if err := n.resume(ctx); err != nil {
		return err
	}
	fill := n.rehash
	if made.Kind == stamping.StampRenewal {
		fill = n.restamp
	}
	if err := fill(ctx); err != nil {
		return err
	}
	if n.next != made.To {
		return malformed(made.key, fmt.Sprintf("the stamps to renew end at record %d, not at %d", n.next, made.To))
	}
	settings, err := n.ready(n.Stamper.reader())
	if err != nil {
		return err
	}
	earliest, err := n.newestStamp()
	if err == nil {
		err = n.ask(ctx, &settings, made, n.table.root(made.hash()), renewing{earliest, n.expires}, n.report)
	}
	if err != nil {
		return err
	}
	w := n.write()
	defer w.discard()
	return w.commitSeal(ctx, made, n.table, n.report)
}

// newestStamp returns the time of the newest token among those that are renewed.
func (n *renewal) newestStamp() (newest time.Time, err error) {
	for _, t := range n.reader.renewals {
		if t.From < n.made.To && n.made.From < t.To && t.Time.After(newest) {
			newest = t.Time
		}
	}
	if n.made.To <= n.reader.rehashed() {
		return newest, nil
	}
	at, err := n.reader.latestTime(n.made.From, n.made.To)
	if at.After(newest) {
		newest = at
	}
	return newest, err
}

// resume takes over the pages of an interrupted run.
func (n *renewal) resume(ctx context.Context) error {
	for n.next < n.made.To {
		stored, err := n.reader.readSections(n.made, n.made.pageKey(n.next), n.next)
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		if stored == nil {
			break
		}
		n.report.Resumed += stored.end() - n.next
		n.finished(stored)
	}
	n.tell(n.next)
	return nil
}

func (n *renewal) finished(page *sections) {
	n.table.add(page.end(), page.root(n.made.hash()))
	n.next = page.end()
}

func (n *renewal) tell(done uint64) {
	if n.progress != nil {
		n.progress(stamping.Progress{Kind: n.made.Kind, Done: done - n.made.From, Total: n.made.To - n.made.From, Bytes: n.objects.bytes})
	}
}

// add adds a section, and stores the page if it is full. A crash loses the work since the last stored page.
func (n *renewal) add(ctx context.Context, end uint64, leaves []byte) error {
	if n.page.add(end, leaves); n.page.count() < n.pageObjects && n.objects.bytes-n.storedAt < n.pageBytes && end < n.made.To {
		return ctx.Err()
	}
	w := n.write()
	defer w.discard()
	w.put(ctx, n.made.pageKey(n.next), n.page.encode(), "", absent)
	if _, err := w.commit(ctx); err != nil {
		return err
	}
	n.finished(n.page)
	n.page, n.storedAt = newSections(n.made.hash()), n.objects.bytes
	n.tell(end)
	return nil
}

// initialStamps yields those that remain to be renewed.
func (n *renewal) initialStamps() iter.Seq2[*seal, error] {
	return func(yield func(*seal, error) bool) {
		if n.next == n.made.To {
			return
		}
		for s, err := range n.reader.stampsFrom(n.next) {
			if !yield(s, err) || err != nil || s.To >= n.made.To {
				return
			}
		}
	}
}

// chainHeads yields the first token of each chain that remains to be renewed.
func (n *renewal) chainHeads() iter.Seq2[*seal, error] {
	if n.made.hash() == crypto.SHA256 {
		return n.initialStamps()
	}
	return func(yield func(*seal, error) bool) {
		for _, t := range n.reader.renewals {
			if t.Kind == stamping.HashRenewal && t.From >= n.next && t.To <= n.made.To && !yield(t.seal, nil) {
				return
			}
		}
	}
}

// restamp makes one leaf for each chain.
func (n *renewal) restamp(ctx context.Context) error {
	h := n.made.hash()
	for head, err := range n.chainHeads() {
		if err != nil {
			return err
		}
		chain := evidence.Chain{{Hash: h, Token: head.Token}}
		for _, t := range n.reader.renewals {
			if t.Kind == stamping.StampRenewal && t.hash() == h && t.covers(head.From) {
				chain = append(chain, evidence.Stamp{Hash: h, Token: t.Token})
			}
		}
		if err := n.add(ctx, head.To, evidence.Node(h, chain.RenewalGroup())); err != nil {
			return err
		}
	}
	return nil
}

// rehash makes one leaf for each object.
func (n *renewal) rehash(ctx context.Context) error {
	for s, err := range n.initialStamps() {
		if err != nil {
			return err
		}
		t := &tree{seal: s}
		for seq := max(s.From, n.next); seq < s.To; seq = t.page.to {
			err := n.reader.openPage(ctx, t, seq)
			var leaves []byte
			if err == nil {
				leaves, err = n.rehashPage(ctx, t)
			}
			if err == nil {
				err = n.add(ctx, t.page.to, leaves)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// progressBytes is how much is read between two reports of progress within a page.
const progressBytes = 16 << 20

func (n *renewal) rehashPage(ctx context.Context, t *tree) (leaves []byte, err error) {
	h, told := n.made.hash(), n.objects.bytes
	for i, o := range t.page.objects {
		digest, err := n.objects.digest(ctx, h, o, t.page.to)
		if errors.Is(err, retention.ErrErased) {
			n.report.Disposed++
			leaves = append(leaves, make([]byte, h.Size())...)
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("record %d cannot be hashed again: %w", o.seq, err)
		}
		earlier, err := n.reader.evidence(ctx, t, i)
		if err != nil {
			return nil, err
		}
		leaves = append(leaves, evidence.Rehash(h, digest, earlier.Chains)...)
		if n.objects.bytes-told >= progressBytes {
			told = n.objects.bytes
			n.tell(o.seq)
		}
	}
	return leaves, nil
}
