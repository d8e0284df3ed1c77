package cluster

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
)

func TestAForwardedWriteInheritsFromTheVersionThatOvertookIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var overtake atomic.Pointer[func()]
		l := begin(t, 69, func(o *Options, _ *base.Options) {
			o.Network = filtered{o.Network, func(_ groups.NodeID, r *http.Request) bool {
				if r.Method == http.MethodPost && strings.HasSuffix(r.URL.Path, "/commit") {
					if first := overtake.Swap(nil); first != nil {
						(*first)()
					}
				}
				return true
			}}
		}, "", "", "")
		l.encrypting("none")
		leader := l.leader()
		l.secret(leader, "its data key", "value", "ann")
		l.sameKeyrings(l.machines...)
		follower, first := l.replica(l.others(leader)[0]), func() { l.secret(leader, "cv", "first", "ann") }
		overtake.Store(&first)
		tx := &vault.Tx{}
		tx.Put([]byte("cv"), vault.Bytes([]byte("a correction")), vault.PutOptions{})
		_, err := follower.Commit(t.Context(), tx)
		l.must(err)
		report, err := retentionadmin.New(l.replica(leader)).Shred(t.Context(), retention.ShredRequest{DataSubject: "ann", Change: officer})
		if l.must(err); overtake.Load() != nil {
			t.Fatal("the write was not forwarded")
		}
		l.erased(leader, "cv", report.Shredded[0].Seq)
	})
}
