package safeguards

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/oversight/timestamps"
)

const (
	// taskWithin is how long a scheduled task or a pass of the scrub may take beyond two intervals.
	taskWithin = time.Hour
	// usualScrubPeriod is the default of [base.Options.ScrubPeriod], which is assumed of another process.
	usualScrubPeriod = 7 * 24 * time.Hour

	knownDamage = "the vault has known damage"
)

// Task is one of a server's scheduled tasks, with its state for one vault.
type Task struct {
	Name  string
	Every time.Duration
	timestamps.JobStatus
}

func (a *assessment) checkScrub() check {
	st := a.status.Scrub
	c, period := check{lastSuccess: st.Finished}, st.Period
	if a.Served && !a.Remote {
		period = usualScrubPeriod
	}
	since := cmp.Or(st.Started, a.Started)
	switch {
	case period <= 0:
		c.advice = notice.Of("it is not running; ", notice.Run("graven check"), " reads everything once")
		c.state, c.detail = off, c.advice.Text
	case a.late(since, period, taskWithin):
		c.overdue = "the next full pass is overdue"
	case st.Finished.IsZero():
		c.state = pending
	}
	if len(a.status.Damage) > 0 {
		c.advice = notice.Of("repair it with ", notice.Run("graven repair --from BACKUP"))
		c.failure, c.detail = knownDamage, c.advice.Text
	} else if a.unread.Damage != nil {
		return unreadable(a.unread.Damage)
	} else if i := slices.IndexFunc(st.Findings, func(f base.Finding) bool { return !f.Mended }); i >= 0 {
		c.failure, c.cause = "the last pass met a problem that it cannot repair", st.Findings[i].String()
	}
	return c
}

// checkSchedules reports the oldest of the tasks' last successes.
func (a *assessment) checkSchedules() check {
	switch {
	case a.mirror:
		return check{state: off, detail: fromSource}
	case a.Served && !a.Remote:
		return check{state: unknown, detail: askServer}
	case !a.Served:
		return check{state: off, detail: "only a server runs them"}
	case a.Follows && len(a.Tasks) > 0:
		return check{state: unknown, detail: askLeader}
	case len(a.Tasks) == 0:
		return check{state: off, detail: "none is set"}
	}
	var all, failures, causes, overdue []string
	for _, t := range a.Tasks {
		all = append(all, t.Name+" every "+t.Every.String())
		if t.Err != nil {
			failures, causes = append(failures, "the last run of "+t.Name+" failed"), append(causes, t.Err.Error())
		}
		if a.late(t.Since, t.Every, taskWithin) {
			overdue = append(overdue, t.Name+" has not succeeded since "+timeText(t.Since))
		}
	}
	c := check{
		lastSuccess: slices.MinFunc(a.Tasks, func(x, y Task) int { return x.Succeeded.Compare(y.Succeeded) }).Succeeded,
		detail:      strings.Join(all, ", "), overdue: strings.Join(overdue, ", "),
		failure: strings.Join(failures, ", "), cause: strings.Join(slices.Compact(causes), "; "),
	}
	if c.lastSuccess.IsZero() {
		c.state = pending
	}
	return c
}
