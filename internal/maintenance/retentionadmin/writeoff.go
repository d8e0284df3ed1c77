package retentionadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/errreason"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/maintenance/places"
)

// writeOff is what a request would record at one moment.
type writeOff struct {
	*state
	ring   *ledger.DataKeys
	report *retention.WriteOffReport
	keys   []countedKey // the key for pseudonyms comes first, and has no class
}

// WriteOff implements [retention.Administrator].
func (a *Admin) WriteOff(ctx context.Context, r retention.WriteOffRequest) (_ *retention.WriteOffReport, err error) {
	if err := needsReason(r.Change, "a write-off"); err != nil && !r.DryRun {
		return nil, err
	}
	w := &writeOff{ring: a.vault.Ledger().DataKeys, report: &retention.WriteOffReport{DryRun: r.DryRun, Records: []uint64{}, Rules: []retention.Rule{}}}
	if w.state, err = a.read(); err != nil {
		return nil, err
	}
	w.report.Warnings = HoldWarnings(w.view)
	// The view is fixed before the other nodes are asked, so a key that one of them makes meanwhile does not look lost.
	silent := w.ring.Gather(ctx)
	if err := w.find(ctx, silent); err != nil {
		return nil, err
	}
	if len(w.keys) == 0 {
		return w.report, nil
	}
	if err := a.vault.Writable(); err != nil && !r.DryRun {
		return nil, err
	}
	if err := w.searchCopies(ctx, r.Exists); err != nil {
		return nil, err
	}
	if _, foreign, err := a.countUnrecorded(); err != nil {
		return nil, err
	} else if foreign > 0 {
		w.warn("%d of the data keys were shredded without this ledger's authority, and no backup was searched for them; "+
			`"%s" can bring them back only before the write-off`, foreign, notice.Run("graven keyring restore"))
	}
	if err := w.describe(ctx); err != nil {
		return nil, err
	}
	if r.DryRun {
		return w.report, nil
	}
	for batch := range slices.Chunk(w.keys, maxShreds) {
		seq, err := a.commitLosses(ctx, batch, r.Change)
		if err != nil && len(w.report.Records) > 0 {
			err = fmt.Errorf("the records %d have written off a part of the keys, but the next one failed: %w", w.report.Records, err)
		}
		if err != nil {
			return nil, err
		}
		w.report.Records = append(w.report.Records, seq)
	}
	return w.report, nil
}

// find lists the keys that no record accounts for. silent is why another node's keyring is unknown, or nil.
func (w *writeOff) find(ctx context.Context, silent error) error {
	id, err := w.ring.PseudonymKey()
	if errors.Is(err, base.ErrNotFound) {
		return nil
	} else if err != nil {
		return err
	}
	ring := w.ring.Inspector()
	add := func(k countedKey, err error) error {
		switch {
		case err != nil:
			return err
		case ring.Locked != nil:
			return fmt.Errorf("nothing was written off, because the keyring is locked: %w", ring.Locked)
		case ring.Damage != nil:
			return fmt.Errorf("%w; if no backup has the file, move it out of %s and write off again (for the master key, move the whole folder)", ring.Damage, datakeys.Folder)
		case k.state == retention.KeyMissing && silent != nil:
			return fmt.Errorf("nothing was written off: %w", silent)
		case k.state == retention.KeyMissing, k.state == retention.KeyErasedLater:
			w.keys = append(w.keys, k)
		}
		return ctx.Err()
	}
	census := keyCensus{w.view, ring.State}
	state, err := census.stateOf(id)
	if err := add(countedKey{retain.DataKey{ID: id}, state}, err); err != nil {
		return err
	}
	for k, err := range census.keys("") {
		if err := add(k, err); err != nil {
			return err
		}
	}
	return nil
}

// searchCopies refuses a key that is in memory or in a known backup, and names the places that it cannot search.
func (w *writeOff) searchCopies(ctx context.Context, exists func(path string) bool) error {
	ring, err := w.ring.Describe()
	if err != nil {
		return err
	}
	served, saved := w.listServed(ctx)
	var searched datakeys.BatchID
	for _, k := range w.keys {
		if k.state != retention.KeyMissing {
			continue
		}
		batch := datakeys.BatchOf(k.ID)
		if saved[batch] {
			return errInBackup(k, served)
		}
		for _, b := range ring.Backups {
			if exists != nil && batch != searched && slices.ContainsFunc(w.ring.InBackup(b.Name, batch), exists) {
				return errInBackup(k, b.Name)
			}
		}
		if searched = batch; w.ring.Cached(k.ID) != nil {
			return errreason.KeyNotLost.Errorf("%w: data key %v is not lost: this process still has it in memory; copy its values now, and write it off after a restart", base.ErrDenied, k.ID)
		}
	}
	for _, b := range ring.Backups {
		if searched != (datakeys.BatchID{}) && b.Name != served && (exists == nil || !exists(b.Name)) {
			w.warn("the keyring backup %s was not searched; if it may have the keys, restore the keyring from it", b.Name)
		}
	}
	if searched != (datakeys.BatchID{}) && len(ring.Backups) == 0 && served == "" { // their list is lost with the keyring
		w.warn(`no keyring backup was searched, because this keyring knows of none; if you have one, run "%s" with it`, notice.Run("graven keyring restore"))
	}
	former, unreadable := w.ring.ReadFormer()
	if unreadable != nil {
		w.warn("nodes that have left the cluster may have the keys, because their note cannot be read: %v", unreadable)
	}
	for _, name := range slices.Sorted(maps.Keys(former)) {
		if !former[name] {
			w.warn("%s has left the cluster, and its disk may have the keys", name)
		}
	}
	return nil
}

// listServed returns the server's key backup and its batches. It warns if that cannot be listed.
func (w *writeOff) listServed(ctx context.Context) (name string, batches map[datakeys.BatchID]bool) {
	finder := w.ring.Finder.Load()
	if finder == nil {
		return "", nil
	}
	batches, err := finder.Batches(ctx)
	if err != nil {
		w.warn("the keyring backup %s was not searched, and may have the keys: %v", finder.Name, err)
	}
	return finder.Name, batches
}

func errInBackup(k countedKey, backup string) error {
	return errreason.KeyNotLost.Errorf(`%w: data key %v is not lost: the keyring backup %s has it; run "%w"; `+
		"if its file %v.keys cannot be restored, move that out of the backup", base.ErrDenied, k.ID, backup, notice.Run("graven keyring restore"), datakeys.BatchOf(k.ID))
}

func (w *writeOff) warn(format string, args ...any) {
	w.report.Warnings = append(w.report.Warnings, notice.Keyring.Sprintf(format, args...))
}

// describe counts the keys and their values, and finds what covers them. It reads a record once, however many keys it uses.
func (w *writeOff) describe(ctx context.Context) error {
	counts, first, last := map[string]*retention.KeyCount{}, w.view.Size(), uint64(0)
	for _, k := range w.keys {
		if k.Class == "" {
			w.report.PseudonymKey = true
			w.warn("%s", newPseudonyms)
			continue
		}
		count := &w.report.Lost
		if k.state == retention.KeyErasedLater {
			count = &w.report.Erased
		}
		counts[k.ID.Name()] = count
		count.DataKeys++
		addName(count, &count.Classes, k.Class)
		for marker, err := range w.view.Facts().History(k.Marker()) {
			if err != nil {
				return err
			}
			first, last = min(first, marker.Seq), max(last, marker.Seq+retain.Window)
		}
	}
	return w.describeValues(ctx, counts, first, min(last, w.view.Seq()))
}

func (w *writeOff) describeValues(ctx context.Context, counts map[string]*retention.KeyCount, first, last uint64) error {
	tables, err := places.Tables(w.view)
	if err != nil {
		return err
	}
	const maxRules = 1000 // each version can have a lock of its own
	more := false
	log := w.view.Facts()
	for u, err := range retain.WithShares(log, retain.Values(log, w.view.Ledger().Genesis.Class, nil, first, last)) {
		if err = cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
		count := counts[u.Op.Enc]
		if count == nil {
			continue
		}
		number, _ := retain.TableOf(u.Op)
		count.Values++
		nameValue(count, u, tables[number].Name)
		value, err := w.reader.Protection(u)
		if err != nil {
			return err
		}
		if w.report.Rules = retain.AppendBinding(w.report.Rules, value.Rules, w.now); len(w.report.Rules) > maxRules {
			w.report.Rules, more = w.report.Rules[:maxRules], true
		}
	}
	if more {
		w.warn(`only the first %d periods and holds are listed; "%s" has those of a key`, maxRules, notice.Run("graven retention show KEY"))
	}
	return nil
}

// commitLosses commits one transaction of a write-off.
func (a *Admin) commitLosses(ctx context.Context, keys []countedKey, by retention.Change) (uint64, error) {
	f := a.newFacts(by)
	f.ID = "" // a key is written off only once, so no two of these requests are equal
	f.note(retain.WriteOffKey, retain.Note{Reason: by.Reason}, nil)
	for _, k := range keys {
		loss := retention.LostKey
		if k.state == retention.KeyErasedLater {
			loss = retention.LostShred
		}
		f.Put([]byte(retain.GoneKey(loss, k.ID.String())), vault.Bytes(nil), vault.PutOptions{})
	}
	if keys[0].Class == "" {
		next, err := a.vault.Ledger().DataKeys.ProposePseudonymKey(ctx, keys[0].ID)
		if err != nil {
			return 0, err
		}
		f.note(retain.PseudonymKey, retain.Note{DataKey: next.String()}, nil)
	}
	return a.commit(ctx, f)
}

const newPseudonyms = "with a new key for pseudonyms, earlier holds, extensions and events on a data subject do not cover its later values, so repeat them; " +
	"and until the old key is restored, a subject's name does not select its earlier values"

// pseudonymWarnings says so for as long as a key for pseudonyms is lost.
func (a *Admin) pseudonymWarnings() []notice.Notice {
	if _, lostAt, _ := a.vault.Ledger().DataKeys.FormerPseudonyms(""); lostAt != 0 { // other warnings report a keyring that fails
		return []notice.Notice{notice.Keyring.Sprintf("record %d wrote off the key for pseudonyms; %s", lostAt, newPseudonyms)}
	}
	return nil
}

// allStored is [Admin.stored], followed by the scopes of a data subject's former pseudonyms.
func (a *Admin) allStored(s retention.Scope) ([]retention.Scope, error) {
	stored, err := a.stored(s)
	all := []retention.Scope{stored}
	s, dates := s.Dates()
	if err != nil || s.Kind != retention.OfDataSubject {
		return all, err
	}
	former, _, err := a.vault.Ledger().DataKeys.FormerPseudonyms(s.Value)
	for _, pseudonym := range former {
		all = append(all, retention.Scope{Kind: retention.OfPseudonym, Value: pseudonym}.During(dates))
	}
	return all, err
}

// noteFormer repeats a hold, an extension or an event for the scopes of former pseudonyms that do not have it yet.
func (f *facts) noteFormer(w *ledger.View, prefix string, scopes []retention.Scope, n retain.Note) {
	for _, s := range scopes {
		var earlier retain.Note
		key := prefix + retain.ScopeText(s)
		fact, err := w.Facts().Fact(key)
		if err == nil && fact.Live {
			earlier, err = retain.NoteOf(w.Facts(), fact)
		}
		if f.err = cmp.Or(f.err, err); !fact.Live || earlier.Until.Before(n.Until) {
			f.note(key, n, nil)
		}
	}
}
