package server

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/engine/base"
	"graven/internal/storage/health"
)

// /readyz, the gRPC health service, GET /status and the metrics all answer from [Server.health].

// forWrites is the query of /readyz, and the name of the gRPC service, that also requires that writes are taken.
const forWrites = "writes"

const (
	// watchEvery is how often a watcher's status is compared. Anyone may ask, so it also is how long results are reused.
	watchEvery = 250 * time.Millisecond
	// reopenEvery is how often a vault that cannot be opened is tried again. An attempt can read much of it.
	reopenEvery = 5 * time.Second
	// firstSurveyWithin is how long a question waits while nothing is known of the vaults.
	firstSurveyWithin = 10 * time.Second
)

// readiness is the state behind [Server.health].
type readiness struct {
	surveying health.Task
	work      sync.WaitGroup
	vaults    atomic.Pointer[Health] // what the last survey found
	failed    map[string]time.Time   // when a vault could not be opened; owned by the running survey

	listing health.Task                         // of damage
	damage  atomic.Pointer[map[string][]string] // what the last listing found
}

// obstacles returns why requests should not come here; with writes, why writes should not.
func (h Health) obstacles(writes bool) []string {
	if writes {
		return slices.Concat(h.Problems, h.Warnings)
	}
	return h.Problems
}

// health says how the server is now.
func (s *Server) health() Health {
	h := s.machineHealth()
	if s.opts.Cluster == nil {
		vaults := s.vaultHealth()
		h.Problems, h.Warnings = slices.Concat(h.Problems, vaults.Problems), slices.Concat(h.Warnings, vaults.Warnings)
	}
	if s.drained.Err() != nil {
		h.Problems = []string{errEnding.Error()}
	}
	return h
}

// machineHealth says how the node is, or the disk and the signer of a standalone server.
func (s *Server) machineHealth() (h Health) {
	if c := s.opts.Cluster; c != nil {
		var err error
		if h, err = c.Health(); err != nil {
			h.Problems = []string{err.Error()}
		}
	} else if s.opts.Machine != nil {
		h = s.opts.Machine()
	}
	return h
}

// vaultHealth surveys the vaults of a standalone store. If the disk does not answer soon, the last result stands.
func (s *Server) vaultHealth() Health {
	r, round := &s.ready, time.Now().UnixNano()/int64(watchEvery)
	done := r.surveying.Start(&r.work, round, func() { r.vaults.Store(new(s.surveyVaults())) })
	patience := firstSurveyWithin
	if r.vaults.Load() != nil {
		patience = watchEvery * time.Duration(2-r.surveying.Age(round))
	}
	select {
	case <-done:
	case <-time.After(patience):
	}
	if last := r.vaults.Load(); last != nil {
		return *last
	}
	return Health{Problems: []string{"the vaults are still being opened"}}
}

// surveyVaults finds vaults that cannot be opened, or are poisoned. One vault that can be read keeps the server ready.
func (s *Server) surveyVaults() (h Health) {
	ctx := context.Background()
	names, err := s.store.Vaults(ctx)
	if err != nil {
		return Health{Problems: []string{"the vaults cannot be listed"}}
	}
	failed, poisoned, newer := map[string]time.Time{}, 0, 0
	for _, name := range names {
		if at, known := s.ready.failed[name]; known && time.Since(at) < reopenEvery {
			failed[name] = at
			continue
		}
		v, err := s.store.Vault(ctx, name)
		switch {
		case errors.Is(err, base.ErrUnfinished), errors.Is(err, base.ErrNoVault): // a mirror in the making
		case err != nil:
			failed[name] = time.Now()
		case errors.Is(v.View().Supported(), base.ErrUnsupported) && v.Status().Mirror == "":
			newer++
		default: // an empty value is not written anywhere, but a poisoned vault refuses it
			if _, err := v.Stage(ctx, http.NoBody); errors.Is(err, base.ErrPoisoned) {
				poisoned++
			}
		}
	}
	switch s.ready.failed = failed; {
	case len(failed) == 0:
	case len(failed) == len(names):
		h.Problems = []string{"none of the vaults can be opened; see the server's log"}
	default:
		h.Warnings = []string{fmt.Sprintf("%d of %d vaults cannot be opened; see the server's log", len(failed), len(names))}
	}
	if newer > 0 {
		why := fmt.Sprintf("%d of %d vaults have SQL tables or rules of a newer release; upgrade this server", newer, len(names))
		if newer+len(failed) == len(names) {
			h.Problems = append(h.Problems, why)
		} else {
			h.Warnings = append(h.Warnings, why)
		}
	}
	if poisoned > 0 {
		h.Warnings = append(h.Warnings, fmt.Sprintf("%d of %d vaults are poisoned by a failed write, and are read-only until the server is restarted", poisoned, len(names)))
	}
	return h
}

// close waits for a survey that is running.
func (r *readiness) close() {
	r.surveying.Stop()
	r.listing.Stop()
	r.work.Wait()
}

func (s *Server) readyz(w http.ResponseWriter, r *http.Request) {
	h := s.health()
	if why := h.obstacles(r.URL.Query().Has(forWrites)); len(why) > 0 {
		w.Header().Set("Retry-After", retryAfter)
		http.Error(w, strings.Join(why, "\n"), http.StatusServiceUnavailable)
		return
	}
	text := "ok\n"
	for _, warning := range h.Warnings {
		text += "warning: " + warning + "\n"
	}
	send(w, r, plainUTF8, []byte(text))
}
