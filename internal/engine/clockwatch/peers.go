package clockwatch

import "time"

// Peers are the clocks of a vault's other replicas.
type Peers interface {
	// CompareClock returns an error if a reading must not date records, because other replicas know better. It may
	// anchor the watch with [Watch.Follow]. A decisive reading is about to be taken as right, and needs a majority.
	CompareClock(w *Watch, now Reading, decisive bool) error
}

// SetPeers makes [Watch.Consult] ask other replicas. Call it before the watch is used.
func (w *Watch) SetPeers(p Peers) { w.peers = p }

// Agree reports whether two clocks show the same time, within [Tolerance].
func Agree(a, b time.Time) bool { return a.Sub(b).Abs() <= Tolerance }

// Steady reports whether the clock has kept pace with the uptime since its anchor.
func (r Reading) Steady() bool { return r.Anchored && Agree(r.Now, r.Expected) }

// Consult is [Watch.Read] for a replica that is about to date a record. It asks the peers unless the clock is steady.
func (w *Watch) Consult(newest time.Time, wasBehind, decisive bool) (Reading, error) {
	now := w.Read(newest, wasBehind)
	if w.peers == nil || now.Steady() && !decisive {
		return now, nil
	}
	err := w.peers.CompareClock(w, now, decisive)
	return w.Read(newest, wasBehind), err
}

// Follow anchors a clock that is not steady, if it agrees with the time that a steady replica expects. The anchor gets
// the earlier of the two times, so that passing it from replica to replica cannot move it ahead.
func (w *Watch) Follow(now Reading, vouched time.Time) error {
	if now.Steady() || !Agree(now.Now, vouched) {
		return nil
	}
	if vouched.Before(now.Now) {
		now.Now = vouched
	}
	return w.Anchor(now)
}
