package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/testkit/tally"
)

// lopsided returns three nodes with three vaults, in which node 1 leads all nine groups.
func lopsided(t *testing.T, seed uint64) *lab {
	l := begin(t, seed, func(o *Options, _ *base.Options) { o.Shards, o.SpreadAfter = 8, 15*time.Second }, "", "", "")
	l.found("second", "")
	l.found("third", "")
	l.giveAllToFirst()
	return l
}

// giveAllToFirst lets node 1 lead all its groups.
func (l *lab) giveAllToFirst() {
	l.lead(l.machines[0])
	for _, g := range l.node(0).shardIDs() {
		l.give(g, 1)
	}
}

// led counts the groups that each node leads, and those of them that carry a vault.
func (l *lab) led() (all, busy [3]int, terms uint64) {
	now, _ := l.node(0).watchdog.groups()
	for _, s := range now.groups {
		if terms += s.Term; s.Leader == 0 {
			continue
		}
		if all[s.Leader-1]++; l.node(0).carriesVaults(s.Group) {
			busy[s.Leader-1]++
		}
	}
	return all, busy, terms
}

// spreads waits until the result of led is as expected.
func (l *lab) spreads(what string, expected func(all, busy [3]int) bool) {
	l.t.Helper()
	if err := l.insist(2*lastAsk, func(context.Context) error {
		if all, busy, _ := l.led(); !expected(all, busy) {
			return fmt.Errorf("the nodes lead %v groups, and %v with vaults", all, busy)
		}
		return nil
	}); err != nil {
		l.t.Fatalf("spreading %s: %v", what, err)
	}
}

func TestLeadersSpread(t *testing.T) {
	tally.FromCI(t)
	synctest.Test(t, func(t *testing.T) {
		l := lopsided(t, 71)
		time.Sleep(10 * time.Second)
		var writers sync.WaitGroup
		var stop atomic.Bool
		for i, name := range l.vaults {
			for at := range 3 {
				writers.Go(func() { // without an id, so nothing but the node can repeat a write
					v, err := l.node(at).Barrier(t.Context(), name)
					for k := 0; err == nil && !stop.Load(); k++ {
						tx := &vault.Tx{Actor: "lab"}
						tx.Put(fmt.Append(nil, at, "-", k), vault.Bytes([]byte("value")), vault.PutOptions{})
						_, err = v.Commit(t.Context(), tx)
						time.Sleep(time.Duration(150+i) * time.Millisecond)
					}
					if err != nil {
						t.Errorf("a write to %s at node %d failed without a fault: %v", name, at+1, err)
					}
				})
			}
		}
		l.spreads("all groups", func(all, busy [3]int) bool { return all == [3]int{3, 3, 3} && busy == [3]int{1, 1, 1} })
		stop.Store(true)
		writers.Wait()
		_, _, before := l.led()
		time.Sleep(40 * time.Second)
		if _, _, after := l.led(); after != before {
			t.Errorf("leaders kept moving: the terms went from %d to %d", before, after)
		}
		l.until("handing over", l.node(1).HandOver)
		time.Sleep(40 * time.Second)
		if all, _, _ := l.led(); all[1] != 0 {
			t.Errorf("after node 2 has handed over, the nodes lead %v groups", all)
		}
		l.stop()
	})
}

func TestLocksKeepALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := lopsided(t, 72)
		var held atomic.Bool
		held.Store(true)
		var paused atomic.Int64
		var tenures []context.Context
		for _, name := range l.vaults {
			locks := fakeLocks{}
			var tenure context.Context
			locks.pause = func(context.Context) (func(), error) {
				if held.Load() {
					return nil, errors.New("a lock is held")
				}
				if _, _, err := l.node(0).HostLocks(name, locks); !errors.Is(err, base.ErrBusy) {
					t.Errorf("a new stream of locks during the handover: %v", err)
				}
				paused.Add(1)
				return func() {
					if paused.Add(-1); tenure.Err() == nil {
						t.Error("locks are granted again before the leader has changed")
					}
				}, nil
			}
			l.until("hosting locks", func(context.Context) (err error) {
				tenure, _, err = l.node(0).HostLocks(name, locks)
				return err
			})
			tenures = append(tenures, tenure)
		}
		l.spreads("the groups without locks", func(all, _ [3]int) bool { return all == [3]int{3, 3, 3} })
		if slices.ContainsFunc(tenures, func(c context.Context) bool { return c.Err() != nil }) {
			t.Fatal("a group with locks has moved")
		}
		held.Store(false)
		l.spreads("the other groups", func(_, busy [3]int) bool { return busy == [3]int{1, 1, 1} && paused.Load() == 0 })
		l.stop()
	})
}

func TestSurplus(t *testing.T) {
	// A letter is a group and its leader. A capital one carries a vault.
	for leaders, want := range map[string][]groups.GroupID{
		"aA": {0}, "aB": nil, "aAAc": {1, 2, 0}, "cAAccbb": {1, 2}, "aABc": nil, "a-": nil,
	} {
		var all []groups.Status
		for i, leader := range strings.ToLower(leaders) {
			s := groups.Status{Members: groups.Members{Voters: []groups.NodeID{1, 2, 3}}}
			s.Group, s.Leader = groups.GroupID(i), groups.NodeID(max(0, leader-'a'+1))
			all = append(all, s)
		}
		got := map[groups.GroupID]bool{}
		for _, s := range surplus(all, func(g groups.GroupID) bool { return leaders[g] >= 'A' && leaders[g] <= 'Z' }, 3) {
			got[s.Group] = true
		}
		if slices.Sort(want); !slices.Equal(slices.Sorted(maps.Keys(got)), want) {
			t.Errorf("%s: node c may ask for %v, expected %v", leaders, got, want)
		}
	}
}
