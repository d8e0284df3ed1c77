package object

// A disposal hides the versions that it prunes only in a vault that S3 has written to, and that is not closed. Hiding takes a
// key for each version, for good. In other vaults such versions are left out of listings, and hidden only when they would
// become current.

import (
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
)

// maxUncovered bounds the pruned versions that one deletion hides. Any further one becomes current, and can be deleted in turn.
const maxUncovered = 10_000

// isPruned reports whether pruning has removed the bytes of a version. If damage prevents an answer, the version stays
// listed, and a read of it reports the damage.
func (b *Bucket) isPruned(e ledger.Entry) bool {
	if b.pruned == nil {
		b.pruned = retentionadmin.New(b.vault).Explainer(b.view).Pruned
	}
	pruned, err := b.pruned(e)
	return err == nil && pruned
}

// hideUncovered also hides the pruned versions that the deletion would make current, unless a rule forbids that.
func (d *Deletion) hideUncovered() error {
	if !d.bucket.Prunes() {
		return nil
	}
	deleted := map[retention.Scope]bool{}
	for _, version := range d.hidden {
		deleted[version] = true
	}
	for _, key := range slices.Compact(slices.Sorted(slices.Values(d.keys))) {
		for e, err := range d.bucket.versions([]byte(key), d.bucket.Seq()) {
			if err != nil {
				return err
			}
			if deleted[scopeOf(e)] {
				continue
			}
			if len(d.hidden) == len(deleted)+maxUncovered || !d.bucket.isPruned(e) {
				break
			}
			p, err := d.bucket.Protection(e)
			if err != nil {
				return err
			}
			if _, locked := p.allowsDeletion(false); locked != nil {
				break
			}
			d.hidden = append(d.hidden, scopeOf(e))
		}
	}
	return nil
}
