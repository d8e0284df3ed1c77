package vault

// watchReplay reports the replay of a log of some size to Options.Recovering, if the vault is recovered from a crash.
// The caller must call end when the replay is over.
//
// An error of the callback ends the replay between two groups. The WAL is released only after the replay, so that
// leaves what a crash at this point would, and the next startup recovers the vault.
func (r *recovery) watchReplay(size uint64) (end func()) {
	l, report := r.ledger, r.ledger.Options.Recovering
	if report == nil || !r.restoring {
		return func() {}
	}
	// The start goes back to record 0 if derived files turn out to be damaged. The last step is the check of the roots.
	steps := func() uint64 { return size - l.Startup.Entry.Size + 1 }
	l.Startup.Progress = func(replayed uint64) error { return report(l.Name, replayed-l.Startup.Entry.Size, steps()) }
	return func() {
		l.Startup.Progress = nil
		_ = report(l.Name, steps(), steps()) // nothing is left to stop
	}
}
