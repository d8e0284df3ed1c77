package scrub

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/damage"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/storage/flaw"
)

// A Scrubber reads a whole vault again and again, each time over a set period, so
// that what rots is found while there is still a copy of it. It goes through the
// stations of walk.go in order, a little at a time. How far it has come and
// what it has found stands in meta/host/scrub, so it goes on after a restart.
//
// Damaged truth is reported and never touched. Derived data that is damaged is made
// again.
//
// It reads beside everything else and holds no lock while it reads or waits; only
// what is damaged it looks at once more, and mends, under the lock of whoever else
// writes that file.
type Scrubber struct {
	v *vault.Vault

	// Of the goroutine that scrubs:
	debt    float64   // bytes that were read and are not waited for
	derived int64     // bytes of derived files, when they were last counted
	saved   time.Time // when the file was last replaced

	mu     sync.Mutex // guards what follows
	dirty  bool       // something has changed since the file was replaced
	loaded bool       // the file was read
	state  scrubState
}

// scrubState is what meta/host/scrub says.
type scrubState struct {
	Started  time.Time // of the pass under way, or the last one if it is over; zero: there was none
	finished time.Time // of the last whole pass; zero: there was none
	Read     int64     // bytes, in the pass under way
	Total    int64     // about, of a pass
	Station  string    // where it is; "" between two passes
	After    string    // what of the station is done: a name, or a number of records
	Findings []scrubFinding
	More     int // findings that had no room
}

// scrubFinding is a finding, and whether the pass under way has met it.
type scrubFinding struct {
	base.Finding
	fresh bool
}

const (
	ScrubFile     = "meta/host/scrub"
	maxFindings   = 100
	scrubQuantum  = 64 << 10        // bytes that are read before they are waited for
	scrubSlice    = time.Minute     // the longest single wait: the pace may have to change
	scrubSave     = 5 * time.Minute // between two writes of the file
	scrubPatience = time.Minute     // before the first look: short commands should not scrub
)

// New returns the scrubber of a vault as its background task.
func New(v *vault.Vault) vault.Task { return &Scrubber{v: v} }

// Run implements [vault.Task].
func (s *Scrubber) Run(ctx context.Context) {
	if s.runs() {
		s.loop(ctx)
	}
}

// Found implements [vault.Task].
func (s *Scrubber) Found(f base.Finding) { s.find(f) }

// Report implements [vault.Task]. The findings include the register's.
func (s *Scrubber) Report(st *vault.Status) {
	st.Scrub = s.status()
	for _, e := range st.Damage {
		if !slices.Contains(st.Scrub.Findings, e.Finding) { // an earlier release may have left it in the scrub's file
			st.Scrub.Findings = append(st.Scrub.Findings, e.Finding)
		}
	}
}

// load reads what an earlier process has left. Callers hold mu. A process that only
// reads looks each time: another one may be scrubbing.
func (s *Scrubber) load() {
	if s.loaded && s.v.Ledger().ReadOnly.Text == "" {
		return
	}
	s.loaded, s.state = true, readScrub(s.v.Ledger().Dir)
	for i := range s.state.Findings {
		s.state.Findings[i].fresh = true // since when is not known: they stay for this pass
	}
}

// runs reports whether this process scrubs.
func (s *Scrubber) runs() bool {
	v := s.v
	return v.Ledger().ReadOnly.Text == "" && v.Ledger().Options.ScrubPeriod > 0 && v.Ledger().Host.After != nil
}

// status describes the scrubber now. A process that only reads says what the file says.
func (s *Scrubber) status() base.ScrubStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.load()
	st := base.ScrubStatus{Started: s.state.Started, Finished: s.state.finished, More: s.state.More}
	if s.runs() {
		st.Period = s.v.Ledger().Options.ScrubPeriod
	}
	for _, f := range s.state.Findings {
		st.Findings = append(st.Findings, f.Finding)
	}
	switch {
	case s.state.Started.IsZero():
	case s.state.Station == "":
		st.Done = 1
	case s.state.Total > 0:
		st.Done = min(float64(s.state.Read)/float64(s.state.Total), 0.99)
	}
	return st
}

// total is about how many bytes a pass reads. Log and blocks are asked for each
// time, since they grow.
func (s *Scrubber) total() int64 {
	blocks := s.v.Ledger().View().BlockBytes()
	return s.v.Ledger().Journal.Bytes() + blocks + s.derived
}

// loop scrubs until the vault closes.
func (s *Scrubber) loop(ctx context.Context) {
	defer s.save()
	if s.sleep(ctx, scrubPatience) != nil {
		return
	}
	for ctx.Err() == nil {
		s.mu.Lock()
		s.load()
		next := s.state.Started.Add(s.v.Ledger().Options.ScrubPeriod)
		now := s.v.Ledger().Host.Now()
		if s.state.Station != "" || s.state.Started.IsZero() || now.Before(s.state.Started) { // the file may have rotted
			next = time.Time{} // go on
		}
		s.mu.Unlock()
		if now.Before(next) {
			_ = s.sleep(ctx, min(next.Sub(now), time.Hour)) // the clock may jump
			continue
		}
		if err := s.Pass(ctx); err != nil && ctx.Err() == nil {
			s.v.Ledger().Options.Logger.Error("scrub", "vault", s.v.Ledger().Name, "err", err)
			_ = s.sleep(ctx, time.Hour)
		}
	}
}

// Pass reads what is left of a pass, or the whole vault in a new one. The error is
// ctx's; what else goes wrong is a finding.
func (s *Scrubber) Pass(ctx context.Context) error {
	s.derived = vaultdir.SizeBelow(s.v.Ledger().Dir, "index") + vaultdir.SizeBelow(s.v.Ledger().Dir, "state") + vaultdir.SizeBelow(s.v.Ledger().Dir, "tile")
	s.derived += s.indexBytes()
	s.begin()
	for _, st := range stations() {
		s.mu.Lock()
		here, after := s.state.Station == st.name, s.state.After
		s.mu.Unlock()
		if !here {
			continue
		}
		if err := st.walk(s, ctx, after); err != nil {
			return err
		}
		s.enter(st.next)
	}
	s.save()
	return nil
}

// begin begins a new pass if none is under way.
func (s *Scrubber) begin() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.load()
	if slices.ContainsFunc(stations(), func(st station) bool { return st.name == s.state.Station }) {
		return
	}
	s.dirty = true
	s.state.Started, s.state.Read, s.state.Total = s.v.Ledger().Host.Now(), 0, s.total()
	s.state.Station, s.state.After = stations()[0].name, ""
	for i := range s.state.Findings {
		s.state.Findings[i].fresh = false
	}
}

// enter goes to the next station; "" ends the pass: what it did not meet again has
// been put right.
func (s *Scrubber) enter(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dirty = true
	s.state.Station, s.state.After = name, ""
	if name != "" {
		return
	}
	s.state.finished = s.v.Ledger().Host.Now()
	s.state.Findings = slices.DeleteFunc(s.state.Findings, func(f scrubFinding) bool { return !f.fresh })
	s.state.More = 0
}

// did notes what of a station is done.
func (s *Scrubber) did(after string) {
	s.mu.Lock()
	s.state.After, s.dirty = after, true
	s.mu.Unlock()
	if now := s.v.Ledger().Host.Now(); now.Sub(s.saved) >= scrubSave {
		s.save()
	}
}

// find notes a finding, and logs it if it is new. Who mends a file on the way tells it
// here too. Damage goes to the vault's register, and only the other findings are kept here.
func (s *Scrubber) find(f base.Finding) {
	f.What = strings.ReplaceAll(f.What, "\n", "; ")
	if !f.Mended && !f.Facts.InArchive { // also if it is known, because an earlier report may not have led to a repair
		defer s.v.ReportDamage(damage.Source{}, fmt.Errorf("%w: %v", base.ErrDamaged, f))
	}
	if s.v.Damage().Add(damage.Source{By: "scrub"}, s.v.Published(), f) {
		return
	}
	f.Benign, f.Facts = false, flaw.Facts{} // the file does not store them
	s.mu.Lock()
	defer s.mu.Unlock()
	s.load()
	s.dirty = true
	for i := range s.state.Findings {
		if s.state.Findings[i].Finding == f {
			s.state.Findings[i].fresh = true
			return
		}
	}
	log := s.v.Ledger().Options.Logger.Error
	if f.Mended {
		log = s.v.Ledger().Options.Logger.Warn
	}
	if len(s.state.Findings) >= maxFindings {
		if s.state.More++; s.state.More == 1 {
			log("scrub: too many findings; further ones are only counted", "vault", s.v.Ledger().Name)
		}
		return
	}
	log("scrub", "vault", s.v.Ledger().Name, "finding", f.String())
	s.state.Findings = append(s.state.Findings, scrubFinding{f, true})
}

// spend waits for as long as n bytes that were read may take. The error is ctx's.
func (s *Scrubber) spend(ctx context.Context, n int) error {
	s.mu.Lock()
	s.state.Read += int64(n)
	s.mu.Unlock()
	if s.debt += float64(n); s.debt < scrubQuantum {
		return ctx.Err()
	}
	for s.debt > 0 {
		rate := s.rate()
		// Not below a nanosecond, or nothing would ever be paid.
		wait := min(max(time.Duration(s.debt/rate*float64(time.Second)), 1), scrubSlice)
		if err := s.sleep(ctx, wait); err != nil {
			return err
		}
		s.debt -= rate * wait.Seconds()
	}
	s.debt = 0
	return nil
}

// rate is how many bytes a second are to be read, so that a pass takes its period:
// what is left, over the time that is left, and never more than the limit.
func (s *Scrubber) rate() float64 {
	total := s.total()
	s.mu.Lock()
	s.state.Total = total
	started, read := s.state.Started, s.state.Read
	s.mu.Unlock()
	limit, period := float64(s.v.Ledger().Options.ScrubRate), s.v.Ledger().Options.ScrubPeriod
	left := started.Add(period).Sub(s.v.Ledger().Host.Now()).Seconds()
	if left <= 0 {
		return limit
	}
	return min(limit, max(float64(total-read)/left, float64(total)/period.Seconds(), 1))
}

func (s *Scrubber) sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-s.v.Ledger().Host.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// save replaces the file, if there is anything new.
func (s *Scrubber) save() {
	s.saved = s.v.Ledger().Host.Now()
	if s.v.Writable() != nil {
		return
	}
	s.mu.Lock()
	if !s.dirty {
		s.mu.Unlock()
		return
	}
	text := s.state.append(nil)
	s.dirty = false
	s.mu.Unlock()
	if err := s.v.Ledger().Dir.Replace(ScrubFile, text); err != nil {
		s.v.Ledger().Options.Logger.Error("scrub: progress could not be saved; the scrub may start over after a restart", "vault", s.v.Ledger().Name, "err", err)
	}
}
