package safeguards

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// Grant is a grant that is in use, and expires.
type Grant struct {
	Actor            string
	Granted, Expires time.Time
}

// needsRenewal reports whether a grant that was meant to last is in the last tenth of its life. One that was made for no
// more than [Notice] is taken to end by design.
func (g Grant) needsRenewal(now time.Time) bool {
	life := g.Expires.Sub(g.Granted)
	return life > Notice && g.Expires.Sub(now) <= min(Notice, life/10)
}

// checkGrants mentions every grant that expires within [Notice], and is stale for those that need renewal.
func (a *assessment) checkGrants() check {
	if c, elsewhere := a.needsServer(); elsewhere {
		return c
	}
	ending := slices.DeleteFunc(slices.Clone(a.Grants), func(g Grant) bool { return !g.Expires.After(a.Now) || g.Expires.Sub(a.Now) > Notice })
	slices.SortFunc(ending, func(x, y Grant) int { return x.Expires.Compare(y.Expires) })
	due := slices.DeleteFunc(slices.Clone(ending), func(g Grant) bool { return !g.needsRenewal(a.Now) })
	var c check
	if len(ending) > len(due) {
		c.detail = describeEnding(ending, "grant")
	}
	if len(due) > 0 {
		const mostNamed = 10
		var actors []string // not for everyone who may read the log
		for _, g := range due[:min(mostNamed, len(due))] {
			actors = append(actors, fmt.Sprintf("%q", g.Actor))
		}
		c.overdue, c.cause = describeEnding(due, "long-lived grant"), "renew or revoke the access of "+strings.Join(actors, ", ")
	}
	return c
}

func describeEnding(sorted []Grant, noun string) string {
	first := timeText(sorted[0].Expires)
	if len(sorted) == 1 {
		return fmt.Sprintf("a %s in use expires at %s", noun, first)
	}
	return fmt.Sprintf("%d %ss in use expire within 30 days, the first at %s", len(sorted), noun, first)
}
