package cluster

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/testkit/retentiontest"
)

// Bytes that were pruned and are written again through a follower reach every replica, also one that was down and one that
// is made again.
func TestPrunedBytesReturnOnAllNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 82, oneShard, "", "", "")
		leader := l.leader()
		follower, down := l.others(leader)[0], l.others(leader)[1]
		class := retention.Class{Name: "main", Mode: retention.Governance, PruneAfter: retention.Period{Seconds: 1}}
		_, err := retentionadmin.New(l.replica(follower)).SetClass(t.Context(), class, officer)
		l.must(err)
		values := map[string]string{"short": "an old value", "large": strings.Repeat("v", 300<<10)}
		write := func(remove bool) {
			v, tx := l.replica(follower), &vault.Tx{}
			for key, value := range values {
				if remove {
					tx.Delete([]byte(key), vault.DeleteOptions{})
					continue
				}
				c, err := v.StageBytes(t.Context(), []byte(value), "")
				l.must(err)
				tx.Put([]byte(key), c, vault.PutOptions{})
			}
			_, err := v.Commit(t.Context(), tx)
			l.must(err)
		}
		write(false)
		write(true)
		l.stop(down)
		time.Sleep(2 * time.Second)
		r, err := disposal.RetentionOf(l.replica(follower)).Dispose(t.Context(), retention.DisposeRequest{Change: officer})
		if l.must(err); len(r.Disposed) != 2 {
			t.Fatalf("the report is %+v, expected two blocks", r)
		}
		write(false)
		l.start(down)
		l.replica(down)
		l.rebuild(follower)
		for _, m := range l.machines {
			l.with(m, "reading the copies", func(_ context.Context, v *vault.Vault) error {
				for key, want := range values {
					if got, err := retentiontest.Get(v.View(), key); string(got) != want {
						return fmt.Errorf("%s gives %d bytes and %v", key, len(got), err)
					}
				}
				return nil
			})
		}
		l.equal()
		l.stop()
	})
}

// The leader makes the copies for a disposal that a follower has planned.
func TestSurvivorsMoveOnAllNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 83, oneShard, "", "", "")
		others := l.others(l.leader())
		v, down := l.replica(others[0]), others[1]
		class := retention.Class{Name: "main", Mode: retention.Governance, PruneAfter: retention.Period{Seconds: 1}}
		_, err := retentionadmin.New(v).SetClass(t.Context(), class, officer)
		l.must(err)
		for _, value := range []string{strings.Repeat("v", 50<<10), "survivor"} {
			tx := &vault.Tx{}
			tx.Put([]byte("key"), vault.Bytes([]byte(value)), vault.PutOptions{})
			_, err := v.Commit(t.Context(), tx)
			l.must(err)
		}
		l.stop(down)
		time.Sleep(2 * time.Second)
		r, err := disposal.RetentionOf(v).Dispose(t.Context(), retention.DisposeRequest{Change: officer})
		l.must(err)
		if len(r.Disposed) != 1 || r.Disposed[0].Moved != 1 {
			t.Fatalf("the report is %+v, expected one block with one survivor", r)
		}
		l.start(down)
		l.replica(down)
		l.rebuild(others[0])
		for _, m := range l.machines {
			l.with(m, "reading the survivor", func(_ context.Context, v *vault.Vault) error {
				if got, err := retentiontest.Get(v.View(), "key"); string(got) != "survivor" {
					return fmt.Errorf("it gives %d bytes and %v", len(got), err)
				}
				return nil
			})
		}
		l.equal()
		l.stop()
	})
}
