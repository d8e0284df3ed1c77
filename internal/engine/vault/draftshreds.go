package vault

// A shred is refused while its subject has an unfinished upload, but cannot ask a node that is down. So a replica removes
// such uploads when it applies the shred.

import (
	"errors"
	"slices"
	"time"

	"graven/internal/format/record"
	"graven/internal/format/retain"
)

// discardShreddedDrafts follows a group that another replica has decided.
func (c *committer) discardShreddedDrafts(g *group) {
	isErasure := func(key []byte) bool { return key[0] == record.SpaceSystem && string(key[1:]) == retain.ErasureKey }
	if g.decided != nil && g.after.Policy.Retains() && slices.ContainsFunc(g.touched, isErasure) {
		c.vault.discardShreddedDrafts(g.before.Next)
	}
}

// discardShreddedDrafts removes the uploads whose subjects have lost their last data key after the upload began, or in a
// record from the seq unseen on. The second test needs no clock. The first lets a startup finish after a crash.
func (v *Vault) discardShreddedDrafts(unseen uint64) {
	if v.replica.shared == nil || !v.View().Policy().Retains() {
		return
	}
	names, _ := v.Drafts() // a later shred reports what cannot be read
	for _, name := range names {
		d := &Draft{vault: v, name: name}
		u, err := d.upload()
		if err != nil || u.pseudonym == "" || u.pseudonym == retain.NoSubject {
			continue
		}
		seq, at, err := v.lastShred(u.pseudonym)
		if err == nil && seq != 0 && (seq >= unseen || !at.Before(u.Started)) {
			err = errors.Join(d.Discard(), v.ledger.Dir.SyncDiscards(draftFolder))
		}
		if err != nil {
			v.ledger.Options.Logger.Error("the upload of a shredded data subject may remain; will retry at the next shred or startup", "vault", v.ledger.Name, "upload", name, "err", err)
		}
	}
}

// lastShred returns the record that shredded a subject's last data key, or 0 if the subject has one or never had one.
func (v *Vault) lastShred(pseudonym string) (seq uint64, at time.Time, err error) {
	w := v.View()
	for listed, err := range w.Facts().Facts(retain.SubjectPrefix + pseudonym + "/") {
		var key retain.DataKey
		var marker retain.Fact
		if err == nil {
			key, _, err = retain.ParseListing(listed.Key)
		}
		if err == nil {
			marker, err = w.Facts().Fact(key.Marker())
		}
		if err != nil || marker.Live {
			return 0, at, err
		}
		seq = max(seq, marker.Seq)
	}
	at, err = w.TimeOf(seq)
	return seq, at, err
}
