package server

import (
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"graven/internal/events/eventfiling"
	"graven/internal/format/record/events"
)

// warnAgainAfter is how long the log does not repeat one warning about one stream.
const warnAgainAfter = 10 * time.Minute

// eventWarnings tells the operator about events that were not filed as expected, because few shippers show an answer.
type eventWarnings struct {
	logger  *slog.Logger
	counter *prometheus.CounterVec
	lines   *rate.Limiter // for all streams together

	mu     sync.Mutex
	logged map[warningKey]time.Time
}

type warningKey struct{ vault, stream, reason string }

func newEventWarnings(logger *slog.Logger, registry prometheus.Registerer) *eventWarnings {
	counter := prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "graven_event_warnings_total", Help: "Events that were stored with a warning, or left out of their request, by the reason.",
	}, []string{"vault", "stream", "reason"})
	registry.MustRegister(counter)
	return &eventWarnings{logger: logger, counter: counter, lines: rate.NewLimiter(failuresPerSecond, failureBurst), logged: map[warningKey]time.Time{}}
}

// report counts and logs the warnings about events that were stored.
func (w *eventWarnings) report(now time.Time, vault, actor string, stream *events.Stream, counts *eventfiling.Counts) {
	for _, warning := range counts.ByReason(stream) {
		w.counter.WithLabelValues(vault, stream.Name, warning.Reason).Add(float64(warning.Events)) // also 0, so that the first is an increase
		if warning.Events > 0 && w.isDue(now, warningKey{vault, stream.Name, warning.Reason}) {
			w.logger.Warn("stored events with a warning", "vault", vault, "stream", stream.Name, "actor", actor, "reason", warning.Reason, "warning", warning.Text)
		}
	}
}

// refused counts and logs the events that were left out of a request.
func (w *eventWarnings) refused(now time.Time, vault, actor, stream string, receipt *eventReceipt) {
	const reason = "several_subjects"
	w.counter.WithLabelValues(vault, stream, reason).Add(float64(receipt.Refused))
	if receipt.Refused > 0 && w.isDue(now, warningKey{vault, stream, reason}) {
		w.logger.Warn("refused some events of a request", "vault", vault, "stream", stream, "actor", actor, "reason", reason, "warning", receipt.refusal())
	}
}

// uncounted logs why events that were stored could not be examined.
func (w *eventWarnings) uncounted(now time.Time, vault, stream string, err error) {
	if w.isDue(now, warningKey{vault: vault, stream: stream}) {
		w.logger.Warn("stored events without counting their warnings", "vault", vault, "stream", stream, "error", err)
	}
}

func (w *eventWarnings) isDue(now time.Time, key warningKey) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if now.Sub(w.logged[key]) < warnAgainAfter || !w.lines.AllowN(now, 1) {
		return false
	}
	w.logged[key] = now
	return true
}
