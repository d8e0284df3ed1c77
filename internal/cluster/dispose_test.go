package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/engine/vault"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/disposal"
	"graven/internal/maintenance/retentionadmin"
)

// Every replica frees the blocks: one that follows, one that was down, and one that is made again from the stubs.
// The values are unreadable on every node as soon as one has acknowledged the disposal.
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
		// The leader is as slow to remove the blocks as it can be: it takes this for a disposal of its own.
		_, err := l.replica(leader).Dispose(func() {
			r, err := disposal.RetentionOf(l.replica(follower)).Dispose(t.Context(), retention.DisposeRequest{Change: officer})
			l.must(err)
			if len(r.Disposed) != 2 || len(r.Pending)+len(r.Kept) > 0 {
				t.Fatalf("a follower reports %+v, expected the chunk block, and the block that was open", r)
			}
			w := l.replica(leader).View()
			for _, key := range []string{"short", "large"} {
				e, err := w.Get([]byte(key))
				l.must(err)
				if _, err = w.StoredValue(e); !errors.Is(err, retention.ErrErased) {
					t.Errorf("after the disposal was acknowledged, the leader reads %s with the error %v", key, err)
				}
			}
			if len(allFiles(leader.disk, "vaults/main/blocks/disposed")) > 0 {
				t.Error("the leader has already removed the blocks, so its reads show nothing")
			}
		})
		l.must(err)
		l.start(down)
		l.replica(down)
		l.rebuild(follower)
		for _, m := range l.machines {
			l.with(m, "freeing the blocks", func(_ context.Context, v *vault.Vault) error {
				for name, content := range allFiles(m.disk, "vaults/main/blocks") {
					if strings.Contains(content, "GRVNENC1") {
						return fmt.Errorf("%s has an encrypted value", name)
					}
				}
				e, err := v.View().Get([]byte("short"))
				if err == nil {
					_, err = v.View().StoredValue(e)
				}
				if !errors.Is(err, retention.ErrErased) {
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

// A node cannot overwrite the Raft log for one vault, so a disposal of clear text says that it may stay there.
func TestDisposalOfClearTextWarnsOfTheRaftLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 82, oneShard, "", "", "")
		leader := l.leader()
		class := retention.Class{Name: "people", Keep: retention.Period{Seconds: 1}, Mode: retention.Compliance}
		_, err := retentionadmin.New(l.replica(leader)).SetClass(t.Context(), class, officer)
		l.must(err)
		l.secret(leader, "letter", "clear text", "")
		class.Closed = true
		_, err = retentionadmin.New(l.replica(leader)).SetClass(t.Context(), class, officer)
		l.must(err)
		time.Sleep(3 * time.Second) // in virtual time
		r, err := disposal.RetentionOf(l.replica(leader)).Dispose(t.Context(), retention.DisposeRequest{Change: officer})
		l.must(err)
		if len(r.Disposed) != 1 || len(r.Pending) > 0 || !strings.Contains(strings.Join(notice.Texts(r.Shred.Warnings), "\n"), "Raft log") {
			t.Errorf("the report is %+v, with the warnings %q", r, r.Shred.Warnings)
		}
		l.stop()
	})
}
