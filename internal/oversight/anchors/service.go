package anchors

import (
	"context"
	"errors"
	"sync"
	"time"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record/anchoring"
	"graven/internal/oversight/timestamps"
)

// Service anchors the vaults of a server, and remembers their failures. It starts no goroutine: give [Service.Job] to a
// [timestamps.Schedule]. It is safe for concurrent use.
type Service struct {
	options Options

	mu     sync.Mutex
	health map[string]health // by the name of the vault
}

type health struct {
	failures uint64
	last     string // the error of the last attempt
	revision uint64 // the record of the settings that it used
}

// NewService returns a service that reaches other logs with some options.
func NewService(o Options) *Service { return &Service{options: o, health: map[string]health{}} }

// Job returns the periodic work, which anchors each vault at the interval of its settings.
func (s *Service) Job() timestamps.Job {
	return timestamps.Job{Name: "anchoring", Plan: plan, Run: func(ctx context.Context, v *vault.Vault) error {
		_, err := s.Manager(v).Anchor(ctx, false)
		if errors.Is(err, anchoring.ErrNoLog) { // it was turned off a moment ago
			return nil
		}
		return err
	}}
}

func plan(w *ledger.View) (every time.Duration, revision uint64, err error) {
	settings, revision, err := settingsOf(w)
	if settings == nil {
		return 0, 0, err
	}
	return settings.Every(), revision, nil
}

// Manager returns the anchorer of a vault, whose status includes the failures.
func (s *Service) Manager(v *vault.Vault) anchoring.Manager { return &served{New(v, s.options), s, v} }

type served struct {
	*Anchorer
	service *Service
	vault   *vault.Vault
}

func (m *served) Anchor(ctx context.Context, force bool) (*anchoring.Anchor, error) {
	_, revision, _ := settingsOf(m.vault.View()) // Anchor reports the same error
	made, err := m.Anchorer.Anchor(ctx, force)
	if ctx.Err() != nil || errors.Is(err, anchoring.ErrNoLog) {
		return made, err
	}
	m.service.mu.Lock()
	defer m.service.mu.Unlock()
	h := health{failures: m.service.health[m.vault.Name()].failures, revision: revision}
	if err != nil {
		h.failures, h.last = h.failures+1, err.Error()
	}
	m.service.health[m.vault.Name()] = h
	return made, err
}

func (m *served) Status(context.Context) (*anchoring.Status, error) {
	w := m.vault.View()
	status, err := StatusOf(w, m.options.Now())
	if err != nil {
		return nil, err
	}
	_, revision, err := settingsOf(w)
	m.service.mu.Lock()
	defer m.service.mu.Unlock()
	h := m.service.health[m.vault.Name()]
	// An error is stale once the settings have changed, or another node has anchored the records.
	if status.Failures = h.failures; h.revision == revision && !status.Waiting.IsZero() {
		status.Error = h.last
	}
	return status, err
}
