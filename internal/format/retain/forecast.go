package retain

import (
	"cmp"
	"slices"
	"time"

	"graven/internal/format/record/retention"
)

// Outcome is what a [Proposal] does to one value. [retention.Effect] explains the terms.
type Outcome int

// The outcomes.
const (
	Unaffected Outcome = iota
	DueNow
	DueLater
	Unkept
	// Rewritten is a version of a row. If it is current, it is written again, and is then due later.
	Rewritten
	// Lapses is a version of a key. If it is current and [CanLapse], the next disposal deletes it.
	Lapses
)

// Forecast appraises values under the present rules and under a [Proposal]. It is for one goroutine.
type Forecast struct {
	proposal      *Proposal
	before, after outlook
	hastens       bool    // see [Proposal.hastens]
	tables        []int64 // see [Classes.tablesToExpire]
}

// outlook appraises under one set of rules, now and after all periods have ended.
type outlook struct{ now, finally *Appraiser }

func newOutlook(log Log, s Classes, clock time.Time) (outlook, error) {
	r, err := NewReader(log, s)
	if err != nil {
		return outlook{}, err
	}
	final, err := NewReader(log, s)
	if err != nil {
		return outlook{}, err
	}
	final.behind, final.stamping = nil, nil // every period has got its start by then
	const beyondAllYears = 100_000
	r.AssumeStamp()
	now, err := r.Now(clock)
	return outlook{r.Appraiser(now), final.Appraiser(clock.AddDate(beyondAllYears, 0, 0))}, err
}

// Forecast returns one for the host's trusted time. numbers are those of the table that the proposal's scope names.
func (s Classes) Forecast(log VaultLog, p *Proposal, numbers []int64, clock time.Time) (f *Forecast, err error) {
	f = &Forecast{proposal: p}
	next := p.apply(s, log.Next(), numbers)
	if f.hastens, err = p.hastens(log, s); err != nil {
		return nil, err
	}
	if w, can := log.(Writer); can && len(p.value) > 0 {
		if f.tables, err = next.tablesToExpire(s, w); err != nil {
			return nil, err
		}
	}
	if f.before, err = newOutlook(log, s, clock); err != nil {
		return nil, err
	}
	f.after, err = newOutlook(proposedLog{log, p, clock}, next, clock)
	return f, err
}

// Harmless reports whether the rules alone show that every value is [Unaffected].
func (f *Forecast) Harmless() bool { return !f.hastens && len(f.tables) == 0 }

// NewClass returns the class to which the proposal gives its first rules, or "". No binding and no data key names such a
// class, so only the values in its own blocks can be affected.
func (f *Forecast) NewClass() string {
	if p := f.proposal; p.under(ClassPrefix) && f.before.now.classes.Get(p.note.Class.Name) == nil {
		return p.note.Class.Name
	}
	return ""
}

// prospect is the standing of a value in an [outlook].
type prospect struct {
	class   retention.Class
	erased  bool
	kept    bool // by some rule
	ended   bool // its class has a period, and nothing keeps it
	due     bool
	expires bool // in the end, unless it is held
	pruned  bool // likewise
	lapsed  bool
	pruning []retention.PruneRule
}

func (o outlook) of(u Use) (p prospect, err error) {
	now, err := o.now.Fate(u)
	if err != nil || now.Shredded {
		return prospect{erased: true}, err
	}
	finally, err := o.finally.Fate(u)
	if err != nil {
		return p, err
	}
	p.class = *cmp.Or(o.now.classes.Get(now.Class), &retention.Class{})
	shreddable := u.Op.Enc != "" && p.class.Expires()
	disposable := finally.Expired && finally.Closed
	p.kept = len(now.Rules) > 0
	p.ended = !p.kept && !now.Running && p.class.Expires()
	p.due = now.Free()
	if shreddable {
		p.due = p.ended
	}
	if !finally.Running {
		p.expires, p.pruned = shreddable || disposable, finally.Pruned
	}
	if p.pruning, err = o.now.PruneRules(u.Op.Key, now.Class); err == nil && now.Kind == KeyVersion {
		p.lapsed, err = o.now.Lapsed(u.Op.Key, u.Seq)
	}
	return p, err
}

// sooner reports whether a value becomes due earlier than by another prospect.
func (p *prospect) sooner(than *prospect) bool {
	shorter := endsSooner(&p.class, &than.class)
	byPeriod := !than.expires || shorter
	byPruning := !than.pruned || prunesSooner(p.pruning, than.pruning) || !p.class.Keep.AtLeast(than.class.Keep)
	if p.expires && byPeriod {
		return true
	}
	return p.pruned && byPruning
}

// Of returns the outcome for one value.
func (f *Forecast) Of(u Use) (Outcome, error) {
	before, err := f.before.of(u)
	if err != nil || before.erased {
		return Unaffected, err
	}
	after, err := f.after.of(u)
	table, _ := TableOf(u.Op)
	switch {
	case err != nil:
		return Unaffected, err
	case !before.due && after.due:
		return DueNow, nil
	case !before.due && after.sooner(&before):
		return DueLater, nil
	case slices.Contains(f.tables, table):
		return Rewritten, nil
	case !before.lapsed && after.lapsed:
		return Lapses, nil
	case !before.due && !before.ended && after.ended:
		return Unkept, nil
	}
	return Unaffected, nil
}
