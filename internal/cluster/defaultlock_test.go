package cluster

import (
	"crypto/rand"
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/retain"
)

func TestEveryNodeRefusesAPutWithoutItsDefaultLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 83, oneShard, "", "", "")
		leader := l.replica(l.leader())
		setting := &vault.Tx{}
		setting.In(record.SpaceSystem)
		setting.Put([]byte(retain.DefaultKey), vault.Bytes([]byte(`{"v":1,"mode":"governance","days":1}`)), vault.PutOptions{})
		_, err := leader.Commit(t.Context(), setting)
		l.must(err)
		pair, err := proof.GenerateKey("ann", proof.TypeEd25519, rand.Reader)
		l.must(err)
		signer, err := proof.NewMessageSigner(pair.SKey)
		l.must(err)
		for _, refuse := range []bool{true, false} {
			policy, number := leader.Policy()
			policy.Actors, policy.Refuse = []record.PolicyActor{{Actor: "ann", Keys: []string{pair.VKey}}}, refuse
			_, err = leader.SetPolicy(t.Context(), policy, number)
			l.must(err)
			for i, m := range l.machines {
				tx := &vault.Tx{Actor: "ann", ID: rand.Text(), Sign: signer.SignRequest}
				tx.Put([]byte("a"), vault.Bytes(nil), vault.PutOptions{})
				_, err := l.replica(m).Commit(t.Context(), tx)
				if !refuse {
					l.must(err)
				} else if !errors.Is(err, base.ErrDenied) || !strings.Contains(err.Error(), "cannot lock this write") {
					t.Errorf("node %d gives %v", i, err)
				}
			}
		}
		l.stop()
	})
}
