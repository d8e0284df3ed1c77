package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/oversight/timestamps"
)

// Schedules are the intervals of the tasks that a server runs by itself. Zero switches a task off. Each task also runs at
// startup, so restarts do not postpone it. It covers every vault that the process writes, by that vault's own rules.
// After a restore, Shred and Dispose wait for [disposal.Retention.ConfirmHolds].
type Schedules struct {
	// Shred destroys the data keys whose values have all expired, with [Options.Retention].
	Shred time.Duration
	// Dispose does the same, and then frees the blocks of shredded, expired and pruned values.
	Dispose time.Duration
	// Renew looks for time stamps that expire within [stamping.ExpiryNotice] or two intervals, and renews them.
	Renew time.Duration
}

// scheduleActor is the author of the records that [Schedules] write.
const scheduleActor = "graven-schedule"

// scheduledTask is one of the [Schedules].
type scheduledTask struct {
	label, name string // in metrics, and in text
	every       time.Duration
	run         func(context.Context, *vault.Vault) error
	status      func(*vault.Vault) (timestamps.JobStatus, bool)
}

func (s *Server) startSchedules() {
	for _, t := range []scheduledTask{
		{label: "shred", name: "the scheduled shred", every: s.opts.Schedules.Shred, run: s.shredExpired},
		{label: "dispose", name: "the scheduled disposal", every: s.opts.Schedules.Dispose, run: s.disposeExpired},
		{label: "renew", name: "the scheduled renewal of time stamps", every: s.opts.Schedules.Renew, run: s.renewExpiring},
	} {
		if t.every > 0 {
			plan := func(w *ledger.View) (every time.Duration, revision uint64, _ error) {
				if t.label != "renew" && checkHoldsConfirmed(w) != nil {
					revision = 1 // so the confirmation makes the task due at once
				}
				return t.every, revision, nil
			}
			t.status = s.opts.Timestamps.Add(timestamps.Job{Name: t.name, Plan: plan, Run: t.run, Costly: true})
			s.tasks = append(s.tasks, t)
		}
	}
}

func (s *Server) shredExpired(ctx context.Context, v *vault.Vault) error {
	return s.eraseOnSchedule(ctx, v, false, func(c retention.Class) bool { return c.Encrypt && c.Expires() }, func() error {
		by := retention.Change{Actor: scheduleActor, Reason: "scheduled shred of expired values"}
		report, err := s.opts.Retention(v).Shred(ctx, retention.ShredRequest{Expired: true, Change: by})
		s.logShred(v, report)
		return err
	})
}

func (s *Server) disposeExpired(ctx context.Context, v *vault.Vault) error {
	return s.eraseOnSchedule(ctx, v, true, func(c retention.Class) bool {
		return c.Encrypt || c.Expires() && (c.Closed || c.FreeExpired) || !c.PruneAfter.IsZero()
	}, func() error {
		by := retention.Change{Actor: scheduleActor, Reason: "scheduled disposal of shredded and expired values"}
		report, err := s.opts.Retention(v).Dispose(ctx, retention.DisposeRequest{Change: by})
		if report == nil {
			return err
		}
		if report.Deleted > 0 {
			s.opts.Logger.Info("lifecycle rules deleted objects", "vault", v.Name(), "objects", report.Deleted)
		}
		if s.logShred(v, report.Shred); len(report.Disposed) > 0 {
			s.opts.Logger.Info("disposed of blocks", "vault", v.Name(), "blocks", len(report.Disposed), "freed", report.Freed, "kept", len(report.Kept))
			if warnings := report.Shred.Warnings; len(warnings) > 0 {
				s.opts.Logger.Warn("the disposal has warnings", "vault", v.Name(), "warnings", notice.Join(warnings, "; "))
			}
		}
		return cmp.Or(err, report.Unfinished())
	})
}

func (s *Server) logShred(v *vault.Vault, r *retention.Report) {
	if r == nil {
		return
	}
	if i := slices.IndexFunc(r.Warnings, notice.Readable.Is); i >= 0 {
		s.opts.Logger.Warn("expired rows stay", "vault", v.Name(), "warning", r.Warnings[i].Text)
	}
	if len(r.Shredded) > 0 {
		s.opts.Logger.Info("shredded expired data keys", "vault", v.Name(), "keys", len(r.Shredded), "blocked", len(r.Blocked),
			"pending", notice.Join(r.Pending, "; "), "warnings", notice.Join(r.Warnings, "; "))
	}
}

// eraseOnSchedule runs a destruction as a request would, if the vault has a class to which it applies, or a rule for a
// prefix if it prunes. Nobody reads its report, so whatever has kept it from its work is an error.
func (s *Server) eraseOnSchedule(ctx context.Context, v *vault.Vault, prunes bool, applies func(retention.Class) bool, destroy func() error) error {
	turn, _ := s.erasing.LoadOrStore(v.Name(), make(chan struct{}, 1))
	select { // both tasks shred the same keys
	case turn.(chan struct{}) <- struct{}{}:
		defer func() { <-turn.(chan struct{}) }()
	case <-ctx.Done():
		return ctx.Err()
	}
	rules, err := retentionadmin.New(v).Overview(ctx)
	if err != nil || !slices.ContainsFunc(rules.Classes, applies) && (!prunes || len(rules.PruneRules) == 0) {
		return err
	}
	if err := checkHoldsConfirmed(v.View()); err != nil {
		return err
	}
	problems, err := (&retentionService{ledgerService{s}}).erase(ctx, v, false, func() (bool, error) {
		err := destroy()
		return err == nil, err
	})
	if err != nil {
		return err
	}
	if problems = append(problems, clockWarnings(v)...); len(problems) > 0 {
		return notice.Join(problems, "; ")
	}
	return nil
}

var errHoldsUnconfirmed = fmt.Errorf(`the vault was restored and may have lost legal holds; place them again, and run "%w"`, notice.Run("graven hold confirm"))

// checkHoldsConfirmed keeps a task from destroying what a hold covered that was lost in a restore.
func checkHoldsConfirmed(w *ledger.View) error {
	unconfirmed, err := vault.HoldsUnconfirmed(w)
	if err == nil && unconfirmed {
		return errHoldsUnconfirmed
	}
	return err
}

func (s *Server) renewExpiring(ctx context.Context, v *vault.Vault) error {
	report, err := s.opts.Timestamps.Manager(v).RenewExpiring(ctx, max(stamping.ExpiryNotice, 2*s.opts.Schedules.Renew))
	if err == nil && report != nil {
		s.opts.Logger.Info("renewed the time stamps", "vault", v.Name(), "warnings", notice.Join(report.Warnings, "; "))
	}
	return err
}

func (s *Server) scheduleWarnings(v *vault.Vault) (warnings []string) {
	for _, t := range s.tasks {
		switch status, ours := t.status(v); {
		case !ours:
		case errors.Is(status.Err, errHoldsUnconfirmed):
			if checkHoldsConfirmed(v.View()) != nil {
				warnings = append(warnings, fmt.Sprintf("%s is off: %v", t.name, status.Err))
			}
		case status.Err != nil:
			warnings = append(warnings, fmt.Sprintf("%s failed: %v", t.name, status.Err))
		case (time.Since(status.Since)-time.Hour)/2 > t.every: // as in deploy/alerts.yml
			warnings = append(warnings, fmt.Sprintf("%s is overdue: no run has finished since %s", t.name, status.Since.UTC().Format(time.RFC3339)))
		}
	}
	return warnings
}

var (
	byTask       = []string{"vault", "task"}
	taskInterval = prometheus.NewDesc("graven_schedule_interval_seconds", "Configured interval of a scheduled task.", byTask, nil)
	taskWaiting  = prometheus.NewDesc("graven_schedule_waiting_seconds", "Time since the task last succeeded, or since it fell to this process.", byTask, nil)
	taskFailing  = prometheus.NewDesc("graven_schedule_failing", "1 if the last run of the task failed, else 0.", byTask, nil)
	taskFailures = prometheus.NewDesc("graven_schedule_failures_total", "Runs of the task that failed.", byTask, nil)

	scheduleMetrics = []*prometheus.Desc{taskInterval, taskWaiting, taskFailing, taskFailures}
)

func (s *Server) collectSchedules(to chan<- prometheus.Metric, v *vault.Vault) {
	for _, t := range s.tasks {
		status, ours := t.status(v)
		if !ours {
			continue
		}
		failing := 0.0
		if status.Err != nil {
			failing = 1
		}
		to <- prometheus.MustNewConstMetric(taskInterval, prometheus.GaugeValue, t.every.Seconds(), v.Name(), t.label)
		to <- prometheus.MustNewConstMetric(taskWaiting, prometheus.GaugeValue, time.Since(status.Since).Seconds(), v.Name(), t.label)
		to <- prometheus.MustNewConstMetric(taskFailing, prometheus.GaugeValue, failing, v.Name(), t.label)
		to <- prometheus.MustNewConstMetric(taskFailures, prometheus.CounterValue, float64(status.Failures), v.Name(), t.label)
	}
}
