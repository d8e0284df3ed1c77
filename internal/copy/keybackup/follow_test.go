package keybackup

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"graven/internal/copy/archive"
	"graven/internal/copy/delta"
	"graven/internal/copy/keybackup/recovery"
	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/archivetest"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/retentiontest"
)

func (f *fixture) options(every time.Duration) *FollowOptions {
	return &FollowOptions{Place: f.place, Recipients: f.to, Archive: "s3://records", Every: every, Logger: slog.New(slog.DiscardHandler)}
}

func (f *fixture) expectPoint(size uint64, heldBack string) {
	f.T.Helper()
	if p := recovery.PointOf(f.Vault); p.Size != size || !strings.Contains(p.HeldBack, heldBack) || heldBack == "" && p.HeldBack != "" {
		f.T.Errorf("the recovery point is %+v, expected size %d and %q", p.Note, size, heldBack)
	}
}

func TestKeysGoBeforeTheIndex(t *testing.T) {
	f := newFixture(t)
	o, bucket := f.options(time.Hour), archivetest.New(f.Clock.Now)
	keys := Follow(f.Store, *o)
	defer keys.Close()
	var atIndex *memory
	bucket.Before = func(_, key string) error {
		if strings.HasPrefix(key, "index/") && len(key) > len("index/") {
			atIndex = f.place.clone()
		}
		return nil
	}
	ledger := archive.New(bucket, archive.Place{Bucket: "records"}, archive.Options{Now: f.Clock.Now}).
		Follow(f.Store, archive.FollowOptions{Every: time.Hour, Logger: o.Logger, BeforeIndex: keys.BeforeIndex, Archived: keys.Archived})
	proctest.Eventually(t, func() error {
		if p := recovery.PointOf(f.Vault); p == nil || p.Size == 0 {
			return errors.New("there is no recovery point")
		}
		return nil
	})
	for i := range 4 {
		f.add(fmt.Sprint(i))
	}
	ledger.Close()
	f.expectPoint(f.Vault.View().Size(), "")
	f.place = atIndex
	f.expectAll("ann", "3")
}

func TestWhatHoldsThePointBack(t *testing.T) {
	f := newFixture(t)
	leader := newFollowed(f.Vault, f.options(0), true)
	archived := func() uint64 {
		size := f.Vault.View().Size()
		leader.step(f.ctx, 0, archiveResult{size: size})
		return size
	}
	first := archived()
	f.add("cy")
	f.place.down = errors.New("an outage")
	archived()
	f.expectPoint(first, "an outage")
	leader = newFollowed(f.Vault, f.options(0), true) // a restart
	must(f.Vault.Rotate(f.ctx))
	unsigned := archived()
	if !recovery.MissesRotation(f.Vault) {
		t.Error("the archive may delete the backup of the recovery point")
	}
	f.expectPoint(first, "an outage")

	must(f.Vault.Rotate(f.ctx)) // the keys for that backup are gone for good
	f.place.down = nil
	leader.step(f.ctx, 0, archiveResult{size: unsigned, failure: "no bucket"})
	f.expectPoint(first, "no bucket")
	last := archived()
	if recovery.MissesRotation(f.Vault) {
		t.Error("the archive still postpones its deletions")
	}
	f.expectPoint(last, "")
	f.add("dan")
	f.Clock.Pass(time.Hour)
	if f.expectPoint(last, "no backup has finished"); recovery.PointOf(f.Vault).AgeSeconds != 3600 {
		t.Errorf("after an hour the point is %v", recovery.PointOf(f.Vault))
	}
	leader.step(f.ctx, 0, archiveResult{size: last, failure: "a lost block", damaged: true})
	f.expectPoint(0, "a lost block")
	last = archived()
	f.expectPoint(last, "")
	must(f.Vault.Rotate(f.ctx))
	clear(f.place.files) // with the only copy of the signing key that the archive needs
	leader.step(f.ctx, 0, archiveResult{size: last, failure: "no bucket"})
	f.expectPoint(0, "no bucket")
	f.expectPoint(archived(), "")

	lost := datakeys.BatchOf(must(leader.keys.PseudonymKey()))
	delete(f.place.files, leader.vault+"/"+batchFile(lost))
	f.Must(f.dir().Discard(lost.Path()))
	archived()
	f.expectPoint(0, "the keyring lacks")
}

func TestOtherNodesFollowTheLeader(t *testing.T) {
	f := newFixture(t)
	leader, size := newFollowed(f.Vault, f.options(time.Hour), true), f.Vault.View().Size()
	leader.step(f.ctx, 0, archiveResult{size: size})
	f.shred("ann")
	replica, apart := f.ledgerCopy(base.Options{}), f.ledgerCopy(base.Options{})
	apart.place = f.place.clone() // a folder that only this node has
	node, lonely := newFollowed(replica.Vault, f.options(time.Hour), false), newFollowed(apart.Vault, apart.options(time.Hour), false)
	step := func(n *followed, pending bool) {
		t.Helper()
		if n.step(f.ctx, 0, archiveResult{}); n.shredPending(n.v.View()) != pending {
			t.Errorf("the shred is pending: %v; %s", !pending, n.failure)
		}
	}
	step(node, true)
	step(leader, false) // long before its next round
	step(node, false)
	replica.expectPoint(size, "")

	step(lonely, true)
	lonely.waiting = lonely.waiting.Add(-leaderWithin)
	if step(lonely, false); apart.place.marks() != 1 {
		t.Error("the shred has not reached the folder of a former leader")
	}

	next := f.ledgerCopy(base.Options{})
	step(newFollowed(next.Vault, f.options(time.Hour), true), false)
	next.expectPoint(size, "")
}

func TestTheSamePlaceAfterANewOrigin(t *testing.T) {
	f := newFixture(t)
	next, stale := f.ledgerCopy(base.Options{}), f.ledgerCopy(base.Options{})
	for i := range 9 {
		f.add(fmt.Sprint(i))
	}
	f.shred("0") // a later record than the new history's shred
	lost := f.Vault.View().Size()
	newFollowed(f.Vault, f.options(0), true).step(f.ctx, 0, archiveResult{size: lost})

	next.restore(f.place)
	next.newOrigin("second.example")
	must(retentionadmin.New(next.Vault).ConfirmHolds(f.ctx, retentiontest.By))
	next.add("cy")
	next.shred("ann")
	newFollowed(next.Vault, f.options(0), false).step(f.ctx, 0, archiveResult{})
	if next.expectPoint(0, ""); next.shred("ann") == "" {
		t.Error("the progress of the lost history counts for a new shred")
	}
	server := newFollowed(next.Vault, f.options(0), true)
	server.step(f.ctx, 0, archiveResult{size: next.Vault.View().Size()})
	next.expectPoint(next.Vault.View().Size(), "")
	if !strings.Contains(next.shred("ann"), "--take-over") || f.place.marks() != 1 {
		t.Errorf("before the take-over, the backup has %d marks; pending: %q", f.place.marks(), next.shred("ann"))
	}
	next.Vault.Keyring().TakeOver(f.place.String())
	server.step(f.ctx, 0, archiveResult{size: next.Vault.View().Size()})
	if next.expectPoint(next.Vault.View().Size(), ""); next.shred("ann") != "" || f.place.marks() != 2 {
		t.Errorf("the backup has %d marks; pending: %q", f.place.marks(), next.shred("ann"))
	}
	next.expectAll("bob", "cy")
	if r := stale.restore(f.place); r.Newest != lost || len(r.Successors) != 1 {
		t.Errorf("a restore of the old origin says %q", r.Lines())
	}
}

func (f *fixture) newOrigin(origin string) {
	f.adopt(func() error {
		_, err := f.Store.AdoptNewOrigin(f.ctx, "main", vault.NewOriginOptions{Origin: origin, Reason: "a fire"})
		return err
	})
}

func TestAnEndedOriginIsNotAdoptedAgain(t *testing.T) {
	f := newFixture(t)
	f.save()
	second, equal := f.ledgerCopy(base.Options{}), f.ledgerCopy(base.Options{})
	for range 4 {
		f.add("ann")
	}
	longer := f.ledgerCopy(base.Options{})
	second.restore(f.place)
	second.newOrigin("second.example")
	second.save()
	for _, old := range []*fixture{equal, longer} {
		old.restore(f.place)
		old.adopt(func() error {
			if _, err := old.Store.Adopt(f.ctx, "main", vault.AdoptOptions{NothingNewer: true}); !errors.Is(err, base.ErrLost) {
				t.Errorf("adopting the ended origin gives %v", err)
			}
			return nil
		})
	}
	equal.newOrigin("third.example")
	equal.save()
	if r := equal.ledgerCopy(base.Options{}).restore(f.place); r.Successors != nil {
		t.Errorf("an abandoned recovery counts as a successor: %q", r.Lines())
	}
}

func TestAFolderOnTheStoresDiskWarns(t *testing.T) {
	f, dir := newFixture(t), t.TempDir()
	for _, place := range []Place{folder(dir + "/not/mounted"), f.place} {
		o := f.options(0)
		o.Site = func(context.Context) (Site, error) { return SiteOf(place, dir, ""), nil }
		newFollowed(f.Vault, o, true).step(f.ctx, 0, archiveResult{size: f.Vault.View().Size()})
		if f.expectPoint(f.Vault.View().Size(), ""); (recovery.Warnings(f.Vault) == nil) != (place == f.place) {
			t.Errorf("for %v the warnings are %q", place, recovery.Warnings(f.Vault))
		}
	}
}

func TestAMirrorWithoutDataKeysWarns(t *testing.T) {
	f := newFixture(t)
	store := must(store.OpenForSync(f.ctx, base.Host{Disk: fsx.NewMem(), Now: f.Clock.Now, Rand: rand.Reader}, base.Options{}, scrub.New))
	defer store.Close()
	must(delta.Sync(f.ctx, delta.SourceOf(f.Vault), delta.NewMirror(store, "copy", delta.Options{})))
	mirror := must(store.Vault(f.ctx, "copy"))
	if got := recovery.Warnings(mirror); got != nil {
		t.Errorf("without a recovery point the warnings are %q", got)
	}
	newFollowed(mirror, f.options(0), true).step(f.ctx, 0, archiveResult{size: mirror.View().Size()})
	if got := recovery.Warnings(mirror); len(got) != 1 || !strings.Contains(got[0].Text, "no data keys") {
		t.Errorf("the warnings are %q", got)
	}
}
