package proof

// What a gate asks of a verified proof: that its subject is present or absent, and that its state is recent
// (docs/format.md §10.12).

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// clockSkew is how far another clock may be ahead of the verifier's.
const clockSkew = time.Minute

// CheckPresent returns an error that wraps ErrValue unless the proof shows that its key has a value, or that its range has
// a key with one. A proof of the past shows that for the past, so call CheckSubject too.
func (r *Result) CheckPresent() error { return r.checkPresence(true) }

// CheckAbsent is the opposite of CheckPresent. A deleted key is absent. Both fail for a proof that is not about keys.
func (r *Result) CheckAbsent() error { return r.checkPresence(false) }

func (r *Result) checkPresence(expected bool) error {
	var present bool
	switch c := r.claim.(type) {
	case Present:
		present = true
	case Absent:
	case Past:
		present = c.Version.Live
	case History:
		present = len(c.Versions) > 0 && c.Versions[0].Live
	case Listed:
		present = len(c.Entries) > 0
	case Counted:
		present = c.Live > 0
	default:
		return fmt.Errorf("%w: the proof about %q does not show whether a key is present", ErrValue, r.Subject())
	}
	if words := map[bool]string{true: "present", false: "absent"}; present != expected {
		return fmt.Errorf("%w: the proof shows that %q is %s, expected %s", ErrValue, r.Subject(), words[present], words[expected])
	}
	return nil
}

// Dating says when the state in a proof was last known to be current, and who says so.
type Dating struct {
	Time time.Time
	// By is "witnesses" for the quorum's cosignatures, "commit" for the log's newest commit, or "past" for the log's time of
	// an earlier state.
	By string
}

// String returns the time and its source in words.
func (d Dating) String() string {
	return d.Time.UTC().Format(time.RFC3339) + ", " + map[string]string{
		"witnesses": "when the required witnesses cosigned its checkpoint",
		"commit":    "the time of its newest commit by the log's own clock",
		"past":      "the time of that past state by the log's own clock",
	}[d.By]
}

// CheckAge returns an error that wraps ErrTooOld unless the proven state was current at most limit before now.
//
// The required witnesses are the quorum of the verifier's policy, and the cosigners given here, as for CheckCosigners. The
// time is the newest at which enough of them had cosigned. Without required witnesses it is that of the newest commit. A
// past state is never newer than its own time. A time more than a minute after now does not count. A proof of a record, or
// of a key at a position, shows no such time and always fails.
func (r *Result) CheckAge(now time.Time, limit time.Duration, cosigners ...string) (Dating, error) {
	if err := r.CheckCosigners(cosigners...); err != nil {
		return Dating{}, err
	}
	d, err := r.stateTime()
	if err != nil {
		return Dating{}, err
	}
	latest := now.Add(clockSkew)
	switch witnessed, required := r.quorumTime(cosigners, latest); {
	case !required:
	case witnessed.IsZero():
		return Dating{}, fmt.Errorf("%w: its age is unknown, because required witnesses state no time, or one after %s", ErrTooOld, latest.UTC().Format(time.RFC3339))
	case d.By == "commit" || witnessed.Before(d.Time):
		d = Dating{witnessed, "witnesses"}
	}
	if d.Time.After(latest) {
		return Dating{}, fmt.Errorf("%w: its age is unknown, because the proof dates from the future: %v", ErrTooOld, d)
	}
	if d.Time.Before(now.Add(-limit)) {
		return Dating{}, fmt.Errorf("%w: the proof dates from %v; expected at most %v before %s", ErrTooOld, d, limit, now.UTC().Format(time.RFC3339))
	}
	return d, nil
}

// stateTime dates the proven state by the log's own clock.
func (r *Result) stateTime() (Dating, error) {
	at, t := r.moment()
	switch r.claim.(type) {
	case Present, Absent, Listed, Counted, History, Past:
	default:
		return Dating{}, fmt.Errorf("%w: the proof about %q has no age, because it does not show the state of a key", ErrTooOld, r.Subject())
	}
	switch {
	case at == 0:
		return Dating{r.commit.Time, "commit"}, nil
	case !t.IsZero():
		return Dating{t, "past"}, nil
	case r.past:
		return Dating{r.commit.Time, "past"}, nil
	}
	return Dating{}, fmt.Errorf("%w: its age is unknown, because the proof about %q does not show the time of record %d", ErrTooOld, r.Subject(), at)
}

// quorumTime adds cosignatures from the newest to the oldest, until all that are required are there. So one witness
// cannot make a proof fresh unless it is a quorum by itself. The time is zero if those up to latest are not enough.
func (r *Result) quorumTime(cosigners []string, latest time.Time) (t time.Time, required bool) {
	var sigs []NoteSignature
	missing := slices.Clone(cosigners)
	add := func(k VKey) {
		sigs = append(sigs, NoteSignature{Name: k.name, ID: k.id})
		missing = slices.DeleteFunc(missing, func(text string) bool { return text == k.String() })
	}
	enough := func() bool { return len(missing) == 0 && (r.policy == nil || r.policy.Met(r.checkpoint, sigs) == nil) }
	for _, c := range r.cosigned {
		if c.Key.name == r.checkpoint.Origin { // the vault's own second key, which is no witness
			add(c.Key)
		}
	}
	if enough() {
		return t, false
	}
	for _, c := range slices.SortedFunc(slices.Values(r.cosigned), func(a, b Cosigned) int { return cmp.Compare(b.Seconds, a.Seconds) }) {
		if seconds := int64(c.Seconds); seconds > 0 && seconds <= latest.Unix() {
			if add(c.Key); enough() {
				return time.Unix(seconds, 0).UTC(), true
			}
		}
	}
	return t, true
}
