package retentionadmin

// A binding with a subject segment also says whose the earlier keys under its prefix are, although no data key does.
// Replacing or removing the binding does not change that.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
)

// HasSubject reports whether a value of a data subject can still be read.
func (a *Admin) HasSubject(ctx context.Context, subject string) (bool, error) {
	if !a.vault.View().Policy().Retains() {
		return false, nil
	}
	if a.hasDataKey(subject) {
		return true, nil
	}
	p, err := a.plan(ctx, retention.ShredRequest{DataSubject: subject, Partial: true})
	switch {
	case errors.Is(err, base.ErrNotFound):
		return errors.Is(err, errreason.StaysReadable) && len(p.remains.found) > p.remains.similar, nil
	case err != nil:
		return false, err
	}
	return len(p.report.Shredded)+len(p.report.Blocked)+p.report.Readable > p.remains.similar, nil
}

// hasDataKey reports whether a subject has a data key that is not shredded. After an error it reports false.
func (a *Admin) hasDataKey(subject string) bool {
	pseudonym, err := a.vault.Ledger().DataKeys.Pseudonym(subject)
	if err != nil {
		return false
	}
	facts := a.vault.View().Facts()
	for listed, err := range facts.Facts(retain.SubjectPrefix + pseudonym + "/") {
		key, _, malformed := retain.ParseListing(listed.Key)
		if err != nil || malformed != nil {
			return false
		}
		if marker, err := facts.Fact(key.Marker()); err == nil && marker.Live {
			return true
		}
	}
	return false
}

// unknownSubject returns the error for a subject without a data key.
func (p *plan) unknownSubject(subject string) error {
	const most = 10
	err := fmt.Errorf("data subject %q: %w: no encrypted value was written for it", subject, base.ErrNotFound)
	if p.lostAt != 0 {
		err = fmt.Errorf("%w since record %d; %w", err, p.lostAt, p.report.Warnings[0])
	}
	r := p.remains
	if len(r.found) > most {
		r.found = append(r.found[:most], notice.Readable.Of("and more"))
	}
	if len(r.found) > 0 {
		err = errreason.StaysReadable.Errorf("%w, but the vault has other data of it: %w", err, notice.Join(r.found, "; "))
	}
	if len(r.notes) > 0 {
		err = fmt.Errorf("%w; %w", err, notice.Join(r.notes, "; "))
	}
	return err
}

// search is [plan.readable], with the keys that have the subject in a bound segment, and with its unfinished uploads.
func (p *plan) search(ctx context.Context, subject string) (r remains) {
	var first []notice.Notice
	for _, drafts := range p.vault.DraftsOf(ctx, p.report.Pseudonym) {
		uploads, doubts := drafts.Warnings()
		first, r.notes = append(first, notice.Readable.Each(uploads)...), append(r.notes, notice.Unsearched.Each(doubts)...)
		if drafts.Err != nil && drafts.Node != "" {
			r.unasked++
		}
	}
	for _, b := range p.facts.SegmentBindings() {
		if strings.Contains(subject, "/") {
			continue
		}
		folder := b.Scope.Value[:strings.LastIndexByte(b.Scope.Value, '/')+1]
		if err := p.noteSegments(ctx, b, folder, subject); err != nil {
			first = append(first, notice.Readable.Sprintf("keys of %v may stay readable, because the search for them failed: %v", b.Scope, err))
		}
	}
	if err := p.earlierEvents(ctx, &r); err != nil {
		first = append(first, notice.Readable.Sprintf("events of the subject may stay readable, because the search for them failed: %v", err))
	}
	similar := p.similarWarnings()
	first, r.similar = append(similar, first...), len(similar)
	r.own = len(first) + len(r.found)
	p.readable(ctx, &r)
	r.found = append(first, r.found...)
	return r
}

// noteSegments finds the subject's keys in a folder. It visits each folder above the subject segment once, and skips the
// keys of other subjects.
func (p *plan) noteSegments(ctx context.Context, b retention.Binding, folder, subject string) error {
	if strings.Count(folder, "/")+1 >= b.SubjectSegment {
		return segmentSearch{p, b, folder, subject}.from(ctx, "")
	}
	q := ledger.Query{Prefix: []byte(max(folder, b.Scope.Value)), Deleted: true} // one begins with the other
	for {
		next := ""
		for e, err := range p.view.List(q) {
			if err = cmp.Or(err, ctx.Err()); err != nil {
				return err
			}
			if name, _, found := strings.Cut(string(e.Key[len(folder):]), "/"); found {
				next, q.From = folder+name+"/", []byte(folder+name+"0") // '0' follows '/'
				break
			}
		}
		if next == "" {
			return nil
		}
		if err := p.noteSegments(ctx, b, next, subject); err != nil {
			return err
		}
	}
}
