package cluster

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"graven"
	"graven/internal/fsx"
)

// Node 3 is down while node 4 replaces node 1. Then node 2 fails, and only a stranger can tell node 3 of the change.
func TestAMajorityWithANodeThatMissedAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
		defer cancel()
		check := func(err error) {
			t.Helper()
			if err != nil {
				t.Fatal(err)
			}
		}
		s, nodes, ends := newStreet(t, 3), make([]*Node, 4), make([]func(), 4)
		start := func(i int, m Member, known []Member) {
			n, end, err := s.open(ctx, m, known)
			if err != nil {
				t.Error(err)
				return
			}
			nodes[i], ends[i] = n, sync.OnceFunc(end)
			t.Cleanup(ends[i])
		}
		var opening sync.WaitGroup
		for i, m := range s.members {
			opening.Go(func() { start(i, m, nil) })
		}
		opening.Wait()
		block, _ := pem.Decode(s.key)
		parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
		check(err)
		key := parsed.(ed25519.PrivateKey)
		id, _ := nodes[1].opts.Network.(authority).Authority()
		next := &Membership{Cluster: id, Serial: 1, Nodes: append([]Member{}, s.members...)}
		change := func() {
			t.Helper()
			signed, err := next.Sign(key)
			check(err)
			check(nodes[1].ChangeMembership(ctx, signed))
			next, err = signed.Next(id, key.Public().(ed25519.PublicKey))
			check(err)
		}
		check(nodes[1].CreateVault(ctx, graven.CreateOptions{Vault: "main"}))
		change()
		time.Sleep(5 * time.Second)

		ends[2]()
		joins := Member{ID: 4, Name: "n4", Address: "n4.invalid:1"}
		next.Set(joins)
		change()
		s.disks[joins.ID] = fsx.NewMem()
		start(3, joins, s.members)
		time.Sleep(30 * time.Second) // it becomes a voter
		next.Remove(s.members[0])
		change()
		ends[0]()
		ends[1]()

		ends[3]()
		start(2, s.members[2], nil)
		forged, err := next.Sign(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))
		check(err)
		for _, signed := range []*SignedMembership{forged, nodes[2].Membership()} {
			text, err := json.Marshal(signed)
			check(err)
			if nodes[2].hearOf(text); nodes[2].toldOf.Load() != nil {
				t.Errorf("node 3 believes %s", text)
			}
		}
		start(3, joins, s.members)
		time.Sleep(30 * time.Second)
		v, err := nodes[2].Barrier(ctx, "main")
		check(err)
		tx := &graven.Tx{}
		tx.Put([]byte("k"), graven.Bytes([]byte("v")), graven.PutOptions{})
		_, err = v.Commit(ctx, tx)
		check(err)
	})
}
