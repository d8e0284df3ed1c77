package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/cluster/layout"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
)

// TestReadyMeansServing asks once after each fault, as a balancer does.
func TestReadyMeansServing(t *testing.T) {
	for name, fault := range map[string]func(l *lab){
		"the majority has died":             func(l *lab) { l.machines[1].crash(false); l.machines[2].crash(false) },
		"one group's leader cannot hear it": func(l *lab) { l.net.cut(1, 2) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := begin(t, 73, nil, "", "", "")
				p, _ := l.node(0).directory.place("main")
				l.giveAllToFirst()
				l.give(p.Shard, 2)
				(&ward{lab: l}).becomes(l.machines[0], true, "")
				fault(l)
				time.Sleep(lookTicks * l.node(0).opts.Tick)
				if st, _ := l.node(0).Status(); st.Ready {
					t.Error("the node is ready, and cannot answer a read")
				}
			})
		})
	}
}

func TestNotReadyWhileTheOnlyVaultIsImported(t *testing.T) {
	n := &Node{shards: map[groups.GroupID]*shard{}, host: base.Host{After: time.After}}
	n.watchdog = &watchdog{node: n}
	n.watchdog.listing.Stop()
	n.watchdog.loose.Store(&listing{})
	s := &shard{node: n}
	r := &replica{shard: s, name: "ledger"}
	r.held.Store(true)
	s.names, n.shards[1] = map[string]*replica{"ledger": r}, s
	var st Status
	if n.describeVaults(&st, &plan{Layout: layout.Layout{Vaults: []placement{{Name: "ledger", Shard: 1}}}}); !strings.Contains(fmt.Sprint(st.Problems), "no vault is available") {
		t.Errorf("problems %q, warnings %q", st.Problems, st.Warnings)
	}
}

// TestCatchUpFindsNewVaults asks a node that has missed the creation of a vault.
func TestCatchUpFindsNewVaults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 74, nil, "eu", "eu", "eu", "us")
		late := l.node(2)
		l.giveAllToFirst()
		l.net.cut(1, 3)
		l.found("new", "eu")
		l.found("far", "us")
		short, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if _, err := late.CatchUpAll(short); !errors.Is(err, base.ErrBusy) {
			t.Errorf("a node that is cut off: %v", err)
		}
		l.net.heal()
		elsewhere, err := late.CatchUpAll(t.Context())
		if names, _ := late.Vaults(t.Context()); err != nil || len(names) != 2 || fmt.Sprint(elsewhere) != "map[us:]" {
			t.Errorf("vaults %q, other regions %v, %v", names, elsewhere, err)
		}
		l.stop()
	})
}

func TestBroughtBlocksAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 75, nil, "", "", "")
		leader := l.leader()
		follower := l.others(leader)[0]
		for i := range 4 {
			value := fmt.Sprint(i, strings.Repeat("v", 300<<10))
			v, err := leader.now().node.Load().Barrier(t.Context(), "main")
			var content vault.Content
			if err == nil {
				content, err = v.Stage(t.Context(), strings.NewReader(value))
			}
			if err == nil {
				tx := &vault.Tx{Actor: "lab"}
				tx.Put([]byte("key"), content, vault.PutOptions{})
				_, err = v.Commit(t.Context(), tx)
			}
			if err != nil {
				t.Fatal(err)
			}
			l.shows(follower, "key", value)
		}
		r, _ := follower.now().node.Load().named("main")
		if synctest.Wait(); len(r.shard.brought.blocks) > 1 {
			t.Errorf("the follower remembers %d blocks", len(r.shard.brought.blocks))
		}
		l.stop()
	})
}
