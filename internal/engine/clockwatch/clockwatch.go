// Package clockwatch tells whether a host's wall clock has jumped.
//
// # Model
//
// An anchor is one reading of the wall clock together with the machine's uptime. While the machine runs, the anchor and
// the uptime say what the wall clock should show. The anchor is kept in a file, so it also serves the next process.
// After a restart of the machine only the time of the newest record is left to compare with, and a long pause looks the
// same as a wrong clock.
package clockwatch

import (
	"encoding/json"
	"sync"
	"time"

	"graven/internal/storage/fsx"
)

const (
	// Tolerance is how far the wall clock may differ from the expected time without being noticed.
	Tolerance = time.Minute
	// Pause is how long after the newest record the clock is trusted if there is no anchor.
	Pause = time.Hour
	// Leap is the jump from which writes are refused, because their time would stick to all later records.
	Leap = 90 * 24 * time.Hour
)

// File holds the anchor in a vault's folder.
const File = "meta/host/clock"

type anchor struct {
	Boot   string        `json:"boot"`
	Uptime time.Duration `json:"uptime"`
	Time   time.Time     `json:"time"`
}

// Watch observes the clock for one vault. It is safe for concurrent use.
type Watch struct {
	dir    fsx.Dir
	now    func() time.Time
	uptime func() (string, time.Duration)
	peers  Peers // nil outside a cluster

	mu     sync.Mutex
	loaded bool
	anchor anchor
}

// New returns a watch for a vault's folder. uptime may be nil, and there is never an anchor then.
func New(dir fsx.Dir, now func() time.Time, uptime func() (boot string, since time.Duration)) *Watch {
	return &Watch{dir: dir, now: now, uptime: uptime}
}

// Reading is the wall clock at one moment, and how it compares.
type Reading struct {
	Now time.Time
	// Expected is the latest time that the vault can vouch for.
	Expected time.Time
	// Anchored says that Expected comes from the uptime, and not from the newest record.
	Anchored bool
	// Jumped says that Now is too far after Expected. Behind says that it is too far before it, or before the newest record.
	Jumped, Behind bool
	// Baseless says that there is nothing to compare with: no anchor, and a newest record whose time is in doubt.
	Baseless bool

	boot   string
	uptime time.Duration
}

// Leaps reports whether the jump is at least [Leap].
func (r Reading) Leaps() bool { return r.Jumped && !r.Now.Before(r.Expected.Add(Leap)) }

// Trusted returns the time that may authorise a destruction, unless the ledger records an unconfirmed jump.
func (r Reading) Trusted() time.Time {
	if r.Baseless {
		return time.Time{}
	}
	if (r.Anchored || r.Jumped) && r.Expected.Before(r.Now) {
		return r.Expected
	}
	return r.Now
}

// Read compares the clock with the anchor, and with the time of the newest record. wasBehind says that the clock was
// behind when that record was written, so that its time may be wrong in either direction.
func (w *Watch) Read(newest time.Time, wasBehind bool) Reading {
	r := Reading{Now: w.now().UTC().Round(0), Expected: newest}
	tolerance := Pause
	if w.uptime != nil {
		r.boot, r.uptime = w.uptime()
		if a := w.current(); a.Boot == r.boot && !a.Time.IsZero() && a.Uptime <= r.uptime {
			r.Expected, r.Anchored, tolerance = a.Time.Add(r.uptime-a.Uptime), true, Tolerance
		}
	}
	r.Jumped = r.Now.After(r.Expected.Add(tolerance))
	r.Behind = r.Now.Before(r.Expected.Add(-Tolerance)) || r.Now.Before(newest.Add(-Tolerance))
	r.Baseless = !r.Anchored && (r.Behind || wasBehind)
	return r
}

func (w *Watch) current() anchor {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.loaded {
		w.loaded = true
		if text, err := w.dir.ReadFile(File, 4096); err != nil || json.Unmarshal(text, &w.anchor) != nil {
			w.anchor = anchor{} // the newest record takes its place
		}
	}
	return w.anchor
}

// Anchor takes a reading as right from now on. If the file cannot be written, the anchor still serves this process.
func (w *Watch) Anchor(r Reading) error {
	if w.uptime == nil {
		return nil
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.anchor, w.loaded = anchor{r.boot, r.uptime, r.Now}, true
	text, err := json.Marshal(w.anchor)
	if err != nil {
		return err
	}
	return w.dir.Replace(File, append(text, '\n'))
}
