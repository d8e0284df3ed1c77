package keybackup

import (
	"time"

	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/vault"
)

// Progress returns what the archive and the key backup have achieved for a vault. It does not wait for either, so it
// also answers while one hangs.
func (f *Follower) Progress(v *vault.Vault) recovery.Progress {
	var p recovery.Progress
	f.mu.Lock()
	t, archived := f.vaults[v.Name()], f.archived[v.Name()]
	visited := t != nil && t.public == v
	if visited {
		p = t.shown.report
	}
	f.mu.Unlock()
	if !visited {
		p = f.options.resume(v)
		p.Since = time.Unix(0, f.listed.Load())
	}
	p.Ledger = archived.after(p.Ledger)
	p.Follows = f.options.Leads != nil && !f.options.Leads(v.Name())
	return p
}

// resume returns what an earlier run has stored, as far as it concerns the same places.
func (o *FollowOptions) resume(v *vault.Vault) recovery.Progress {
	p := recovery.Progress{Note: recovery.Note{Archive: o.Archive, EverySeconds: o.Every.Seconds()}, Since: time.Now()}
	p.KeyBackup = o.Place.String()
	stored := recovery.ProgressOf(v)
	sameArchive, sameKeyBackup := stored.Archive == p.Archive, stored.KeyBackup == p.KeyBackup
	if sameArchive {
		p.Ledger, p.Filled = stored.Ledger, stored.Filled
	}
	if sameKeyBackup {
		p.Keys, p.KeysDevice = stored.Keys, stored.KeysDevice
	}
	if sameArchive && sameKeyBackup {
		p.Size = stored.Size
	}
	return p
}

// after adds the result to what was known before it.
func (r archiveResult) after(known recovery.Rounds) recovery.Rounds {
	if r == (archiveResult{}) {
		return known
	}
	known.Failure = r.failure
	if !r.succeeded.IsZero() {
		known.Size, known.Time = r.size, r.succeeded
	}
	return known
}

// keepReport brings the report up to date after a step, and stores it.
func (t *followed) keepReport(archived archiveResult) {
	r := &t.report
	r.Note, r.Ledger, r.Follows = t.point, archived.after(r.Ledger), !t.leads
	if archived.failure != "" {
		r.Ledger.Wanted = t.v.View().Size()
	}
	if !t.tried.IsZero() {
		r.Keys.Failure = t.failure
	}
	switch {
	case !t.leads: // the leader may have overcome it by the time this node leads again
		r.Ledger.Failure = ""
	case !t.succeeded.IsZero():
		r.Keys.Size, r.Keys.Time = t.state.Keys.Size, t.succeeded.UTC()
	}
	if r.Differs(t.kept) && r.Store(t.public) == nil { // on a full disk, other processes see an earlier report
		t.kept = *r
	}
}
