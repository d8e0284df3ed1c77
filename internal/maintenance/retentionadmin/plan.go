package retentionadmin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/places"
)

// plan is what a request would shred at one moment.
type plan struct {
	*state
	report *retention.Report
	free   []retain.DataKey // of report.Shredded, in its order
	listed uint64           // the newest record that lists a key of the subject
	former []string         // the subject's other pseudonyms, and
	lostAt uint64           // the write-off before which its pseudonym is unknown, or 0
	tally  *places.Tally
	// remains is what the shred of a subject does not reach.
	remains remains
	overdue overdue
	// places counts the values under each data key, by its id. shares counts its shares apart, by the key of their batches.
	places map[string]places.Counts
	shares map[string]map[string]*places.Counts
	// written has the subject's keys and rows, each with the records of the versions that the report covers.
	written map[spacedKey]map[uint64]bool
	// explained has the records whose reasons it covers.
	explained map[uint64]bool
	// similar has the subjects in bound segments that look like this one. The value is true if some of its data can be read.
	similar map[string]bool
	// saveMemo is nil unless the search for expired keys has advanced. It is called last, so that it takes no space from a shred.
	saveMemo func()
}

func (a *Admin) plan(ctx context.Context, r retention.ShredRequest) (p *plan, err error) {
	p = &plan{written: map[spacedKey]map[uint64]bool{}, explained: map[uint64]bool{}, similar: map[string]bool{}}
	if p.state, err = a.read(); err != nil {
		return nil, err
	}
	if r.DryRun {
		p.reader.AssumeStamp()
		if p.now, err = p.reader.Now(a.vault.Clock().Trusted()); err != nil {
			return nil, err
		}
	}
	p.tally, p.places, p.shares = places.NewTally(p.view), map[string]places.Counts{}, map[string]map[string]*places.Counts{}
	p.report = &retention.Report{DryRun: r.DryRun, Clock: p.clock(), Now: p.now, Shredded: []retention.KeyReport{}, Blocked: []retention.KeyReport{}}
	if r.Expired {
		return p, p.addExpired(ctx, r.Class)
	}
	if p.report.Pseudonym, err = a.vault.Ledger().DataKeys.Pseudonym(r.DataSubject); err != nil {
		return nil, err
	}
	if p.former, p.lostAt, err = a.vault.Ledger().DataKeys.FormerPseudonyms(r.DataSubject); err != nil {
		return nil, err
	}
	for _, pseudonym := range append([]string{p.report.Pseudonym}, p.former...) {
		if err := p.addSubject(ctx, pseudonym, r.Class); err != nil {
			return nil, err
		}
	}
	if p.lostAt != 0 {
		p.report.Warnings = append(p.report.Warnings, notice.Readable.Sprintf("the subject's values from before record %d cannot be found, because that record wrote off "+
			"the key for pseudonyms; they stay readable with their data keys, so repeat this if that key is restored", p.lostAt))
	} else if len(p.former) > 0 {
		p.report.Warnings = append(p.report.Warnings, notice.Readable.Sprintf("a shred also covers the subject's former pseudonyms %s, but an audit package "+
			"for the subject lacks the values that are readable under them", p.former))
	}
	p.remains = p.search(ctx, r.DataSubject)
	if p.report.Readable = p.remains.own; p.lostAt != 0 {
		p.report.Readable++
	}
	if len(p.report.Shredded)+len(p.report.Blocked)+len(p.report.Earlier) == 0 {
		return p, p.unknownSubject(r.DataSubject)
	}
	if len(p.report.Shredded) == 0 && !r.Partial { // no record would make those nodes remove their uploads
		p.report.Readable += p.remains.unasked
	}
	if len(p.report.Blocked) > 0 && !r.Partial || retain.Incomplete(base.ErrDenied, r, p.report) != nil {
		p.report.Waiting, p.report.Shredded, p.free = p.report.Shredded, []retention.KeyReport{}, nil
	}
	return p, nil
}

// subjectPrefix is that of the facts that list the subject's keys.
func (p *plan) subjectPrefix() string { return retain.SubjectPrefix + p.report.Pseudonym + "/" }

func (p *plan) addSubject(ctx context.Context, pseudonym, class string) error {
	for f, err := range p.list(retain.SubjectPrefix + pseudonym + "/") {
		if err != nil {
			return err
		}
		p.listed = max(p.listed, f.Seq)
		b, _, err := retain.ParseListing(f.Key)
		if err != nil {
			return fmt.Errorf("%w: the fact %q: %w", base.ErrDamaged, f.Key, err)
		}
		if class != "" && b.Class != class {
			continue
		}
		marker, err := p.view.Facts().Fact(b.Marker())
		if err != nil {
			return err
		}
		k, _, err := p.describe(ctx, b, false)
		if err != nil {
			return err
		}
		if marker.Live {
			p.add(b, k)
			continue
		}
		k.Seq = marker.Seq
		p.report.Earlier = append(p.report.Earlier, k)
	}
	return nil
}

func (p *plan) addExpired(ctx context.Context, class string) error {
	old, err := p.mayHaveExpired(ctx, class)
	if err != nil {
		return err
	}
	for _, b := range old {
		k, expired, err := p.describe(ctx, b, true)
		if err != nil {
			return err
		}
		if expired {
			p.add(b, k)
		}
	}
	p.report.Warnings = append(p.report.Warnings, p.overdue.warnings()...)
	return nil
}

func (p *plan) add(b retain.DataKey, k retention.KeyReport) {
	if len(k.Rules) > 0 {
		p.report.Blocked = append(p.report.Blocked, k)
		return
	}
	p.report.Shredded, p.free = append(p.report.Shredded, k), append(p.free, b)
}

// describe counts the values under a data key, and finds what keeps them. With onlyExpired, the result is
// incomplete if a value has not expired.
func (p *plan) describe(ctx context.Context, b retain.DataKey, onlyExpired bool) (k retention.KeyReport, complete bool, err error) {
	k = retention.KeyReport{DataKey: b.ID.String(), Class: b.Class, Keys: []string{}}
	var counts places.Counts
	shares := map[string]*places.Counts{}
	class, running, lateRows := p.facts.Get(b.Class), false, uint64(0)
	for u, err := range retain.Uses(p.view.Facts(), b) {
		if err == nil {
			err = ctx.Err()
		}
		if err != nil {
			return k, false, err
		}
		value, err := p.reader.Protection(u)
		if err != nil {
			return k, false, err
		}
		k.Rules = retain.AppendBinding(k.Rules, value.Rules, p.now)
		if !onlyExpired {
			p.noteWritten(u)
		} else if rules, err := p.reader.UntilExpiry(u, value); err != nil {
			return k, false, err
		} else if retain.InPeriod(rules, p.now) {
			running = true
		} else if _, isRow := retain.TableOf(u.Op); isRow && class.HasLimit() && len(retain.AppendBinding(nil, rules, p.now)) == 0 {
			lateRows++
		}
		if running && class.HasLimit() && class.FromEvent {
			continue // a value that waits for its event can keep the others indefinitely
		} else if running {
			return k, false, nil
		}
		k.Values, k.Bytes = k.Values+1, k.Bytes+u.Bytes()
		count := p.tally.AddTo
		if len(k.Rules) > 0 { // a hold of years must not make each scheduled shred read its events
			count = p.tally.AddUnread
		}
		to := &counts
		if whole := u.Share.Whole; whole != nil {
			shares[whole.Enc] = cmp.Or(shares[whole.Enc], &places.Counts{})
			to = shares[whole.Enc]
		}
		if err := count(to, u); err != nil {
			return k, false, err
		}
		if len(k.Keys) < retention.MaxListed && u.Op.Kind == record.OpPut && u.Op.Space == record.SpaceUser {
			if key := places.KeyText(u.Op.Key); !slices.Contains(k.Keys, key) {
				k.Keys = append(k.Keys, key)
			}
		}
	}
	if lateRows > 0 && (running || len(k.Rules) > 0) {
		p.overdue = overdue{p.overdue.rows + lateRows, retain.AppendBinding(p.overdue.rules, k.Rules, p.now)}
	}
	if running {
		return k, false, nil
	}
	k.Current, p.places[k.DataKey], p.shares[k.DataKey] = counts.Current(), counts, shares
	for _, some := range shares {
		k.Current += some.Current()
	}
	return k, true, nil
}

// destroyed sums the places of the keys that the report has as shredded. A share does not count if its whole batch does.
func (p *plan) destroyed() (sum places.Counts) {
	shredded := map[string]bool{}
	for _, b := range p.free {
		shredded[b.ID.Name()] = true
	}
	for _, k := range p.report.Shredded {
		sum.Add(p.places[k.DataKey]...)
		for _, whole := range slices.Sorted(maps.Keys(p.shares[k.DataKey])) {
			if !shredded[whole] {
				sum.Add(*p.shares[k.DataKey][whole]...)
			}
		}
	}
	return sum
}
