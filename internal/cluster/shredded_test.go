package cluster

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
)

// A follower also destroys shredded keys when it is asked about the shred, and when it restarts. Here neither happens.
func TestFollowersShredUnasked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 67, func(o *Options, _ *base.Options) {
			o.Network = filtered{o.Network, func(_ groups.NodeID, r *http.Request) bool { return !strings.HasSuffix(r.URL.Path, "/shredded") }}
		}, "", "", "")
		l.encrypting("none")
		leader := l.leader()
		l.secret(leader, "key", "value", "subject")
		l.sameKeyrings(l.machines...)
		id := l.dataKey(leader, "key")
		for _, m := range l.machines {
			if len(m.keyLines(id)) == 0 {
				t.Errorf("node %d lacks the key before the shred", m.member.ID)
			}
		}
		if report := l.shred(leader, "subject"); len(pending(report, "has not confirmed")) != 2 {
			t.Errorf("the report has %q pending, expected both followers", report.Pending)
		}
		l.until("the end of the key", func(context.Context) error {
			for _, m := range l.machines {
				if files := m.keyLines(id); len(files) > 0 {
					return fmt.Errorf("node %d still has it in %v", m.member.ID, files)
				}
			}
			return nil
		})
	})
}
