package cluster

import (
	"context"
	"testing"
	"testing/synctest"

	"graven/internal/engine/vault"
)

func TestRepeatIsReportedByEveryNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 82, oneShard, "", "", "")
		leader := l.leader()
		followers := l.others(leader)
		for i, m := range []*machine{followers[0], followers[0], followers[1], leader} {
			l.with(m, "writing", func(ctx context.Context, v *vault.Vault) error {
				tx := &vault.Tx{Actor: "lab", ID: "once"}
				tx.Put([]byte("key"), vault.Bytes([]byte("value")), vault.PutOptions{})
				r, err := v.Commit(ctx, tx)
				if err == nil && r.Replayed != (i > 0) {
					t.Errorf("attempt %d, at node %d: Replayed is %v", i+1, m.member.ID, r.Replayed)
				}
				return err
			})
		}
		l.stop()
	})
}
