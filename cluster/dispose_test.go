package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"graven"
	"graven/record/retention"
)

// Every replica frees the blocks: one that follows, one that was down, and one that is made again from the stubs.
func TestDisposalOnAllNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 81, oneShard, "", "", "")
		l.encrypting("none")
		leader := l.leader()
		follower, down := l.others(leader)[0], l.others(leader)[1]
		l.secret(leader, "first", "v", "someone")
		l.stop(down)
		l.secret(follower, "short", "v", "someone")
		l.secret(leader, "large", strings.Repeat("v", 300<<10), "someone")
		shred := l.shred(leader, "someone").Shredded[0].Seq
		dispose := func(m *machine) *retention.DisposeReport {
			r, err := l.replica(m).Retention().Dispose(t.Context(), retention.DisposeRequest{Change: officer})
			l.must(err)
			return r
		}
		if r := dispose(follower); len(r.Disposed) != 1 || len(r.Pending) > 0 || len(r.Kept) != 1 || r.Kept[0].Because != retention.KeptBusy {
			t.Fatalf("a follower reports %+v, expected the chunk block, and an open block that stays", r)
		}
		if r := dispose(leader); len(r.Disposed) != 1 || len(r.Kept) > 0 {
			t.Fatalf("the leader reports %+v, expected the other block", r)
		}
		l.start(down)
		l.replica(down)
		l.rebuild(follower)
		for _, m := range l.machines {
			l.with(m, "freeing the blocks", func(_ context.Context, v *graven.Vault) error {
				for name, content := range allFiles(m.disk, "vaults/main/blocks") {
					if strings.Contains(content, "GRVNENC1") {
						return fmt.Errorf("%s has an encrypted value", name)
					}
				}
				e, err := v.View().Get([]byte("short"))
				if err == nil {
					_, err = v.View().StoredValue(e)
				}
				if !errors.Is(err, graven.ErrErased) {
					return fmt.Errorf("the stored value gives %v", err)
				}
				return nil
			})
			l.erased(m, "large", shred)
		}
		l.equal()
		l.stop()
	})
}
