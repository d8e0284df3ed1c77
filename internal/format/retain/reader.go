package retain

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"graven/internal/format/record/retention"
	"graven/internal/format/stampkeys"
)

// Reader explains what keeps the values of a log. It is for one goroutine.
type Reader struct {
	log     Log
	classes Classes
	holds   *holdSet
	// used has the prefixes of extensions, events and reopenings, up to the kind of their scope, under which a fact exists.
	used map[string]bool
	// behind is the history of [ClockBehindKey], from the newest version to the oldest.
	behind []Fact
	// stamping is the history of the settings of time stamps, likewise. stamp is the one that was looked up last.
	stamping []Fact
	stamp    struct {
		from, to uint64
		time     time.Time
	}
	// perKey is set if some rule depends on the key or the date of a value.
	perKey bool
	// locks is set if some version has ever had a lock, or a hold of S3.
	locks bool
	// reopens and destroys are set if some scope was reopened, or some version destroyed.
	reopens, destroys bool
	// shares is set if the log has a shared batch, which the rules of other data keys than its own keep.
	shares bool
	// recorded selects the rule of docs/format.md §26.4 alone, by which a transaction in a log is valid. It does not keep a
	// custody record or a lane's receipt with its key, and release 0.2.0 destroyed those by it.
	recorded bool
	keys     map[string]dataKey  // by their names
	standIns map[string][]string // see [Reader.StandsIn], by streams
	written  written             // of the record that was looked up last
	finder   *finder             // nil if the log has no [Lookups]

	assumesStamp bool
	// limits is set if some class has an upper limit, and toLimits while those stand in for the periods.
	limits, toLimits bool
}

// scopeKinds are those of extensions, events and reopenings.
var scopeKinds = []retention.ScopeKind{retention.OfClass, retention.OfPseudonym, retention.OfKey, retention.OfVersion, retention.OfPrefix, retention.OfTable}

// NewReader returns a reader of a log. classes must be those at its end, because they carry its holds too.
func NewReader(log Log, classes Classes) (*Reader, error) {
	r := &Reader{log: log, classes: classes, used: map[string]bool{}, keys: map[string]dataKey{}, standIns: map[string][]string{}}
	r.finder, r.limits = newFinder(log), classes.hasLimits()
	var err error
	if r.holds, err = classes.holds.holdsAt(log); err != nil {
		return nil, err
	}
	versionHold, err := first(log, VersionHolds)
	if err != nil {
		return nil, err
	}
	lock, err := first(log, LockPrefix)
	if err != nil {
		return nil, err
	}
	r.locks = versionHold.Seq != 0 || lock.Seq != 0
	r.perKey = r.holds.perKey || r.locks || classes.countsOwnDates()
	reopening, err := first(log, ReopenPrefix)
	if err != nil {
		return nil, err
	}
	destruction, err := first(log, DestroyPrefix)
	if err != nil {
		return nil, err
	}
	shared, err := first(log, SharedPrefix)
	if err != nil {
		return nil, err
	}
	r.reopens, r.destroys, r.shares = reopening.Seq != 0, destruction.Seq != 0, shared.Seq != 0
	prefixes := []string{UntilPrefix, EventPrefix}
	if r.reopens {
		prefixes = append(prefixes, ReopenPrefix)
	}
	for _, prefix := range prefixes {
		for _, kind := range scopeKinds {
			f, err := first(log, prefix+string(kind)+":")
			if err != nil {
				return nil, err
			}
			r.used[prefix+string(kind)] = f.Seq != 0
			r.perKey = r.perKey || f.Seq != 0 && byKey(kind)
		}
	}
	if r.behind, err = history(log, ClockBehindKey); err != nil {
		return nil, err
	}
	r.stamping, err = history(log, stampkeys.Settings)
	return r, err
}

func history(log Log, key string) (versions []Fact, err error) {
	for f, err := range log.History(key) {
		if err != nil {
			return nil, err
		}
		versions = append(versions, f)
	}
	return versions, nil
}

func byKey(kind retention.ScopeKind) bool {
	return kind == retention.OfKey || kind == retention.OfVersion || kind == retention.OfPrefix || kind == retention.OfTable
}

// covering returns the extensions, the events or the reopenings whose scope selects a value.
func (r *Reader) covering(prefix string, u *Use) (facts []Fact, scopes []retention.Scope, err error) {
	for _, s := range r.classes.Scopes(u, r.used[prefix+string(retention.OfPrefix)]) {
		if !r.used[prefix+string(s.Kind)] || len(s.Value) > retention.MaxScope {
			continue
		}
		f, err := r.log.Fact(prefix + ScopeText(s))
		if err != nil {
			return nil, nil, err
		}
		if f.Live {
			facts, scopes = append(facts, f), append(scopes, s)
		}
	}
	return facts, scopes, nil
}

// rules returns all periods and holds whose scope selects a value, those that have ended included.
func (r *Reader) rules(u Use) (rules []retention.Rule, err error) {
	if rules, err = r.versionRules(&u); err != nil {
		return nil, err
	}
	if c, ok := r.classes.byName[u.Class]; ok && (c.FromEvent || !r.periodOf(c.Class).IsZero()) {
		rule, err := r.period(c, &u)
		if err != nil {
			return nil, err
		}
		rules = append(rules, rule)
	}
	facts, scopes, err := r.covering(UntilPrefix, &u)
	if err != nil {
		return nil, err
	}
	for i, f := range facts {
		if rules, err = r.appendExtension(rules, f, scopes[i]); err != nil {
			return nil, err
		}
	}
	scopes, key := r.classes.Scopes(&u, false), u.userKey()
	for _, prefix := range r.holds.prefixes {
		if strings.HasPrefix(key, prefix) {
			scopes = append(scopes, retention.Scope{Kind: retention.OfPrefix, Value: prefix})
		}
	}
	for _, s := range scopes {
		if rules, err = r.appendHolds(rules, s, &u); err != nil {
			return nil, err
		}
	}
	respelled, err := r.respelledRules(&u)
	if err != nil {
		return nil, err
	}
	owners, err := r.ownerRules(u)
	return append(append(append(rules, respelled...), owners...), r.strayEventRules(&u)...), err
}

func (r *Reader) appendExtension(rules []retention.Rule, f Fact, s retention.Scope) ([]retention.Rule, error) {
	n, err := NoteOf(r.log, f)
	return append(rules, retention.Rule{
		Kind: retention.ByExtension, Scope: s, Until: n.Until, Seq: f.Seq,
		Text: fmt.Sprintf("record %d keeps %v until %s", f.Seq, s, timeText(n.Until)),
	}), err
}

// timeText rounds up, so that a value is free at the time that it shows.
func timeText(t time.Time) string {
	return t.Add(time.Second - 1).Truncate(time.Second).UTC().Format(time.RFC3339)
}

// period returns the rule that a class makes for a value.
func (r *Reader) period(c classFact, u *Use) (retention.Rule, error) {
	rule := retention.Rule{Kind: retention.ByPeriod, Scope: retention.Scope{Kind: retention.OfClass, Value: c.Name}, Mode: c.Mode, Seq: c.seq}
	keeps := fmt.Sprintf("class %q keeps values in %s mode", c.Name, c.Mode)
	if c.Keep.Unlimited {
		rule.Text = keeps + " without a limit"
		return rule, nil
	}
	period := r.periodOf(c.Class)
	keeps += " for " + period.Words()
	if own, counts := ownStart(c.Class, u); counts {
		rule.Until = period.End(own)
		rule.Text = fmt.Sprintf("%s from the date that their writer claims, here %s, until %s", keeps, timeText(own), timeText(rule.Until))
		return rule, nil
	}
	seq, at := u.Seq, u.Time
	if c.FromEvent {
		event, reopened, err := r.startingEvent(u)
		rule.Text = keeps + " after an event, which has not been recorded"
		if reopened != 0 {
			rule.Text += fmt.Sprintf(" since the reopening of record %d", reopened)
		}
		if err != nil || event == 0 {
			return rule, err
		}
		keeps += fmt.Sprintf(" after the event of record %d", event)
		if event > seq {
			seq = event
			if at, err = TimeOf(r.log, seq); err != nil {
				return rule, err
			}
		}
	}
	start, known, err := r.reliableTime(seq, at)
	if rule.Text = keeps + ", which start when the host's clock is no longer behind"; err != nil || !known {
		return rule, err
	}
	start, known, err = r.stampedStart(seq, start)
	if rule.Text = keeps + ", which start with the next time stamp"; err != nil || !known {
		return rule, err
	}
	rule.Until = period.End(start)
	rule.Text = keeps + ", until " + timeText(rule.Until)
	if r.Stamped() {
		rule.Text += " by the newest time stamp"
	}
	return rule, nil
}

// reliableTime returns a time that is not before a record was really written. A record's own time is too early if the
// clock was behind. The time at which the clock had recovered counts then.
func (r *Reader) reliableTime(seq uint64, at time.Time) (t time.Time, known bool, err error) {
	i := slices.IndexFunc(r.behind, func(f Fact) bool { return f.Seq < seq })
	switch {
	case i < 0 || !r.behind[i].Live:
		return at, true, nil
	case i == 0:
		return t, false, nil
	}
	t, err = TimeOf(r.log, r.behind[i-1].Seq)
	return t, true, err
}

// Now returns the time against which periods are compared when the clock shows now. After a jump that nobody has
// confirmed, it is the last time that the vault could vouch for. With an authority it is not after the newest time stamp.
func (r *Reader) Now(now time.Time) (time.Time, error) {
	now, err := r.stampedNow(now)
	if err != nil {
		return now, err
	}
	f, err := r.log.Fact(ClockJumpKey)
	if err != nil || !f.Live {
		return now, err
	}
	n, err := NoteOf(r.log, f)
	if n.From.Before(now) {
		now = n.From
	}
	return now, err
}

// Obstacles returns the rules that forbid shredding a data key at a time from [Reader.Now]. Of each period it returns
// the latest end. It leaves out the values before record from.
func (r *Reader) Obstacles(b DataKey, from uint64, now time.Time) ([]retention.Rule, error) {
	var found []retention.Rule
	for u, err := range Uses(r.log, b) {
		if err != nil {
			return nil, err
		}
		if u.Seq < from {
			break
		}
		p, err := r.Protection(u)
		if err != nil {
			return nil, err
		}
		if found = AppendBinding(found, p.Rules, now); r.recorded && !r.perKey && len(r.stamping) == 0 && !r.shares {
			break // the same rules cover all values, and by the host's clock the newest is kept longest
		}
	}
	return found, nil
}

// AppendBinding adds the rules that still bind at a time to a list, which has each rule once, with its latest end.
func AppendBinding(list, rules []retention.Rule, now time.Time) []retention.Rule {
	for _, rule := range rules {
		if !rule.Binds(now) {
			continue
		}
		i := slices.IndexFunc(list, func(o retention.Rule) bool { return o.Kind == rule.Kind && o.Seq == rule.Seq && o.Scope == rule.Scope })
		if i < 0 {
			list = append(list, rule)
		} else if !list[i].Until.IsZero() && rule.Binds(list[i].Until) {
			list[i] = rule
		}
	}
	return list
}
