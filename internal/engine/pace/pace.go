// Package pace decides how many transactions a committer puts into a group, and how often the
// state is written to pages ([Sets]).
//
// A round is the time in which one group becomes durable. Callers that write all the time come
// back with their next transaction right after their round. A committer that always takes all of
// them builds one group, waits for its round, and builds the next. Then either the processor or
// the disk is idle. [Rounds.Share] splits the callers in two when that pays, so that one group is
// built during the round of the other. In a cluster or with a slow signer a round is expensive, and
// [Rounds.Gather] does the opposite: it waits for the callers to come back.
//
// Nothing here affects what is committed, or when it is durable.
package pace

import (
	"math"
	"time"
)

// longestRound bounds what a clock that is set can make of a round.
const longestRound = 20 * time.Millisecond

// Rounds is what a committer knows about its recent groups. The zero value is ready for use.
// It is not safe for concurrent use.
type Rounds struct {
	began time.Time
	took  time.Duration // the last round
	// callers is how many were answered by the last round or waited for the next.
	callers int

	usual time.Duration // a round, smoothed
	each  time.Duration // to add one transaction to a group, smoothed
	fresh bool          // each was measured since the last round ended

	skip  int // groups that go at once before Gather waits again
	pause int // how many did so last time
}

// Begin notes that a group was handed over to become durable.
func (r *Rounds) Begin(now time.Time) { r.began = now }

// End notes the end of that round, and how many callers it answered or kept waiting.
func (r *Rounds) End(now time.Time, callers int) {
	r.took, r.callers = min(max(0, now.Sub(r.began)), longestRound), callers
	r.usual = smooth(r.usual, r.took)
	if !r.fresh { // groups of one are not timed, so a share of one would otherwise last forever
		r.each = r.each * 7 / 8 // down to 0, since smooth cannot raise a few nanoseconds
	}
	r.fresh = false
}

// Added notes how long it took to add so many transactions to a group.
func (r *Rounds) Added(transactions int, took time.Duration) {
	if transactions > 0 {
		r.each, r.fresh = smooth(r.each, max(0, took)/time.Duration(transactions)), true
	}
}

// smooth returns a moving average. A single stall raises it by at most an eighth.
func smooth(average, sample time.Duration) time.Duration {
	if average == 0 {
		return sample
	}
	return average + (min(sample, 2*average)-average)/8
}

// All is the share that takes every waiting transaction.
const All = math.MaxInt

// Share returns how many transactions a group should take before it goes to an idle disk.
//
// One group for all callers takes their work and one round. Two groups take two rounds, during
// which the work is done. So two are faster if the work takes longer than a round. The work is
// about twice the time of adding, because callers also encode, and the state is hashed.
func (r *Rounds) Share() int {
	if r.callers < 2 || 2*r.each*time.Duration(r.callers) <= r.usual {
		return All
	}
	return (r.callers + 1) / 2
}

// Slow reports whether rounds are long, and the callers' work is small compared with them.
func (r *Rounds) Slow() bool { return r.usual >= longestRound/4 && r.Share() == All }

// HashAhead returns how many transactions a group that waits for the disk may have whose state is not hashed yet.
func (r *Rounds) HashAhead() int {
	const unsplit = 16 // fewer share too little of the work on the top of the tree
	if share := r.Share(); share != All {
		return share / 2
	}
	return unsplit
}

// Gather waits for the callers of the last round to come back. It waits half a round for each
// next one, and a round in all. When callers do not come back, it stops trying for a while. A lone
// caller never waits.
//
// The group has so many transactions now. more waits at most for the given time, adds what
// arrives, and returns how many the group then has, and whether it can take more.
func (r *Rounds) Gather(have int, now func() time.Time, more func(wait time.Duration) (int, bool)) {
	callers, came := r.callers, have
	r.callers = 0
	if r.skip > 0 {
		r.skip--
		return
	}
	for end, open := now().Add(r.took), true; have < callers && open && now().Before(end); {
		before := have
		if have, open = more(r.took / 2); have == before && open {
			if 2*(have-came) < callers-came {
				r.pause = min(2*r.pause+1, 63)
				r.skip = r.pause
			}
			return
		}
	}
	r.pause = 0
}
