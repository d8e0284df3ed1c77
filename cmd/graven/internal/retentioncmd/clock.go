package retentioncmd

import (
	"context"
	"io"
	"time"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
)

// clockOf returns the vault's source of time. It is empty if the caller may not ask.
func clockOf(ctx context.Context, m retention.Administrator) string {
	o, err := m.Overview(ctx)
	if err != nil {
		return ""
	}
	return o.Clock
}

func byClock(clock string) string {
	switch clock {
	case retention.HostClock:
		return "by the host's clock"
	case retention.StampClock:
		return "by the time stamps"
	}
	return "by the vault's clock"
}

func clockNote(clock string) string {
	switch clock {
	case retention.HostClock:
		return "Periods are measured by the clock of the host that writes the vault."
	case retention.StampClock:
		return "Periods are measured by time stamps: one ends only when both a stamp and the host's clock show its end."
	}
	return "Periods are measured by the clock of the host that writes the vault, and by its time stamps if it has an authority."
}

func printClock(w io.Writer, now time.Time, clock string) {
	if clock == retention.StampClock && now.IsZero() {
		field(w, "clock", "the time stamps, and there is none yet; no period ends before: %s", notice.Run("graven timestamp now"))
		return
	}
	field(w, "clock", "%s, %s", formatTime(now), byClock(clock))
}

// stampFirst brings the clock of a local vault up to date, if time stamps are its clock. A server does that by itself.
// Without a new stamp less may be destroyed, but never more, so a failure is only a warning.
func stampFirst(ctx context.Context, a *cli.App, v target.Ledger) {
	if _, local := v.(target.Stored); !local {
		return
	}
	if status, err := v.Timestamps().Status(ctx); err == nil && len(status.Settings.Authorities) == 0 {
		return
	}
	if _, err := v.Timestamps().Stamp(ctx); err != nil && ctx.Err() == nil {
		a.Talk("warning: no new time stamp was taken, so periods are measured up to the newest earlier one: %s", cli.OneLine(err.Error()))
	}
}
