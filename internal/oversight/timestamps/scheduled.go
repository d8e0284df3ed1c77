package timestamps

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
)

// Scheduled implements [stamping.Manager] for a vault of a [Schedule]. Unlike a [Stamper], it remembers which authorities
// have failed, whether it asked them or the schedule did. It is safe for concurrent use.
type Scheduled struct {
	stamper  *Stamper
	schedule *Schedule
	followed *followed
}

var _ stamping.Manager = (*Scheduled)(nil)

// Manager follows a vault, and returns the administration of its stamps.
func (s *Schedule) Manager(v *vault.Vault) *Scheduled {
	f := s.follow(v)
	return &Scheduled{stamper: New(v, s.options.Options), schedule: s, followed: f}
}

// Status implements [stamping.Manager], with [stamping.Status.Authorities] and a warning for each that is failing.
func (m *Scheduled) Status(ctx context.Context) (*stamping.Status, error) {
	status, err := m.stamper.Status(ctx)
	if err == nil {
		m.followed.health.describe(status)
	}
	return status, err
}

// Set implements [stamping.Manager].
func (m *Scheduled) Set(ctx context.Context, settings stamping.Settings, by retention.Change) (uint64, error) {
	defer m.schedule.Wake()
	return m.stamper.Set(ctx, settings, by)
}

// Stamp implements [stamping.Manager].
func (m *Scheduled) Stamp(ctx context.Context) (*stamping.Report, error) {
	return m.noted(m.stamper.Stamp(ctx))
}

// Renew implements [stamping.Manager]. While another renewal of the vault runs here, the error is [base.ErrBusy].
func (m *Scheduled) Renew(ctx context.Context, r stamping.RenewRequest, progress func(stamping.Progress)) (*stamping.Report, error) {
	if !m.followed.renewing.TryLock() {
		return &stamping.Report{Stamps: []stamping.Stamp{}}, fmt.Errorf("%w: another renewal of this vault is running", base.ErrBusy)
	}
	defer m.followed.renewing.Unlock()
	return m.noted(m.stamper.Renew(ctx, r, progress))
}

// RenewExpiring renews the evidence if it expires within the given time. The report is nil if nothing is due, or the vault
// has no authority. It takes a stamp first, and fails unless that stamp's certificate would make the evidence last longer.
func (m *Scheduled) RenewExpiring(ctx context.Context, within time.Duration) (*stamping.Report, error) {
	status, err := m.stamper.Status(ctx)
	if err != nil || len(status.Settings.Authorities) == 0 || status.Expires.IsZero() || status.Expires.Sub(m.stamper.options.Now()) > within {
		return nil, err
	}
	report, err := m.Stamp(ctx)
	if err != nil {
		return report, err
	}
	if !slices.ContainsFunc(report.Stamps, func(s stamping.Stamp) bool { return s.Expires.After(status.Expires) }) {
		return report, fmt.Errorf(`the evidence expires at %s, and the authority's certificate lasts no longer; name another authority with "%w"`, timeText(status.Expires), notice.Run("graven timestamp set"))
	}
	return m.Renew(ctx, stamping.RenewRequest{}, nil)
}

// Evidence implements [stamping.Manager].
func (m *Scheduled) Evidence(ctx context.Context, seq uint64, value record.ID) ([]byte, error) {
	return m.stamper.Evidence(ctx, seq, value)
}

// noted remembers the failures in a report, and returns its arguments.
func (m *Scheduled) noted(report *stamping.Report, err error) (*stamping.Report, error) {
	if len(report.Stamps)+len(report.Failures) > 0 {
		stamped, _, _ := m.stamper.reader().head() // Status reports such an error
		m.followed.health.note(report, stamped, m.schedule.options.Logger.With("vault", m.followed.vault.Name()))
	}
	return report, err
}

// health is what one process has seen of a vault's authorities.
type health struct {
	mu     sync.Mutex
	counts map[string]uint64 // of failures, by URL
	// last are the failures of the last attempt, after which the records before stamped had a stamp. A later stamp is
	// another node's, which knows better.
	last    []stamping.Failure
	stamped uint64
	// unchecked says which certificates of the last attempt had no CRL.
	unchecked []notice.Notice
}

func failureOf(list []stamping.Failure, url string) int {
	return slices.IndexFunc(list, func(f stamping.Failure) bool { return f.URL == url })
}

func (h *health) note(report *stamping.Report, stamped uint64, log *slog.Logger) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.counts == nil {
		h.counts = map[string]uint64{}
	}
	for _, f := range report.Failures {
		if h.counts[f.URL]++; failureOf(h.last, f.URL) < 0 {
			log.Warn("a time-stamp authority gave no valid token", "url", f.URL, "err", f.Error)
		}
	}
	for _, f := range h.last {
		if failureOf(report.Failures, f.URL) < 0 && slices.ContainsFunc(report.Stamps, func(s stamping.Stamp) bool { return s.URL == f.URL }) {
			log.Info("a time-stamp authority answers again", "url", f.URL)
		}
	}
	unchecked := slices.DeleteFunc(slices.Clone(report.Warnings), func(n notice.Notice) bool { return n.Kind != notice.Revocation })
	if len(h.unchecked) == 0 && len(unchecked) > 0 {
		log.Warn("a time stamp was stored without revocation data", "why", unchecked[0])
	}
	h.last, h.stamped, h.unchecked = slices.Clone(report.Failures), stamped, unchecked
}

func (h *health) describe(status *stamping.Status) {
	h.mu.Lock()
	defer h.mu.Unlock()
	current := status.Newest == nil || status.Newest.To <= h.stamped
	if current && len(status.Settings.Authorities) > 0 {
		status.Warnings = append(status.Warnings, h.unchecked...)
	}
	for _, a := range status.Settings.Authorities {
		seen := stamping.AuthorityStatus{URL: a.URL, Failures: h.counts[a.URL]}
		if i := failureOf(h.last, a.URL); i >= 0 && current {
			seen.Error = h.last[i].Error
			status.Warnings = append(status.Warnings, notice.TimeStamps.Sprintf("the time-stamp authority %s gave no valid token: %s", a.URL, seen.Error))
		}
		status.Authorities = append(status.Authorities, seen)
	}
}
