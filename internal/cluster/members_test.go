package cluster

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
)

// TestSetAddress lets a node move. It cannot take the place of another one.
func TestSetAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, "", "", "")
		l.start()
		names := []string{l.machines[0].member.Name, l.machines[1].member.Name}
		l.until("moving a node", func(ctx context.Context) error {
			return l.node(0).SetAddress(ctx, names[1], "elsewhere:7412", "http://elsewhere:7410")
		})
		l.until("moving it on", func(ctx context.Context) error {
			return l.node(2).SetAddress(ctx, names[1], "there:7412", "") // clients find it where it was
		})
		if m, err := l.node(2).member(names[1]); err != nil || m.Address != "there:7412" || m.API != "http://elsewhere:7410" {
			t.Errorf("the node is at %q and %q (%v)", m.Address, m.API, err)
		}
		if err := l.node(2).SetAddress(t.Context(), names[0], "there:7412", ""); !errors.Is(err, base.ErrConflict) {
			t.Errorf("two nodes at one address: %v", err)
		}
		if err := l.node(2).SetAddress(t.Context(), "nobody", "here:7412", ""); !errors.Is(err, base.ErrNotFound) {
			t.Errorf("a node that is not there: %v", err)
		}
		l.stop()
	})
}

// TestBadNameIsNotTaken founds a vault that cannot be: the directory hears nothing of it.
func TestBadNameIsNotTaken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 1, "", "", "")
		l.start()
		l.found("main", "")
		if err := l.node(0).CreateVault(t.Context(), base.CreateOptions{Vault: "../main"}); !errors.Is(err, base.ErrInvalid) {
			t.Errorf("a vault with a name that is none: %v", err)
		}
		if p, _, _ := l.node(0).directory.snapshot(); len(p.Vaults) != 1 {
			t.Errorf("the directory has %v", p.Vaults)
		}
		l.stop()
	})
}

// lead lets a machine lead the directory.
func (l *lab) lead(late *machine) {
	l.t.Helper()
	l.until("giving it the lead", func(context.Context) error {
		for _, m := range l.machines {
			if p := m.now(); p != nil {
				_ = p.node.Load().loop.ask(func(h *groups.Host) error { return h.Transfer(directoryGroup, late.member.ID) })
			}
		}
		if _, _, term := late.now().node.Load().directory.snapshot(); term == 0 {
			return errNotHere
		}
		return nil
	})
}

// TestStrangerLeads lets a node come back when a node leads that joined while it was away: it must
// hear of that one from others, for the directory that names it comes from there.
func TestStrangerLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 18, nil, "", "", "")
		away := l.machines[2]
		l.stop(away)
		var late *machine
		l.until("adding a node", func(ctx context.Context) error {
			self, all, err := l.node(0).Add(ctx, Member{Name: "late", Address: "lab of late"})
			if err == nil {
				late = l.add(self, nil, all)
			}
			return err
		})
		l.start(late)
		l.lead(late)
		l.start(away)
		l.until("hearing of it", func(context.Context) error {
			_, err := away.now().node.Load().member("late")
			return err
		})
		if _, _, term := late.now().node.Load().directory.snapshot(); term == 0 {
			t.Error("another node leads by now: this shows nothing")
		}
		l.stop()
	})
}

// TestJoinUnderStranger lets a node begin when the directory is led by one that joined after it was
// added, of which its ticket does not know.
func TestJoinUnderStranger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 19, nil, "", "", "")
		join := func(name string) (m *machine) {
			l.until("adding a node", func(ctx context.Context) error {
				self, all, err := l.node(0).Add(ctx, Member{Name: name, Address: "lab of " + name})
				if err == nil {
					m = l.add(self, nil, all)
				}
				return err
			})
			return m
		}
		first, second := join("first"), join("second")
		l.start(second)
		l.lead(second)
		l.start(first)
		l.put(first.now().node.Load(), "main", "k", "v")
		l.stop()
	})
}

// TestRemoveWhatIsNeeded takes a node out while another one is off: the one that is left could decide
// nothing any more.
func TestRemoveWhatIsNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 20, nil, "", "", "")
		a, b, c := l.machines[0].member.Name, l.machines[1], l.machines[2].member.Name
		l.stop(b)
		if err := l.node(0).Remove(t.Context(), c); !errors.Is(err, base.ErrInvalid) {
			t.Errorf("the one before the last can go: %v", err)
		}
		l.until("removing the one that is off", func(ctx context.Context) error { return l.node(0).Remove(ctx, b.member.Name) })
		l.put(l.node(0), "main", "k", "v")
		if err := l.node(0).Remove(t.Context(), a); !errors.Is(err, base.ErrInvalid) {
			t.Errorf("a node removes itself: %v", err)
		}
		if err := l.node(2).Remove(t.Context(), a); err != nil {
			t.Errorf("one of two that are there cannot go: %v", err)
		}
		l.put(l.node(2), "main", "k", "w")
		l.stop(l.machines[0], l.machines[2])
	})
}

// TestHandOverSpreads stops the node that leads most: the others share that.
func TestHandOverSpreads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 21, func(o *Options, _ *base.Options) { o.Shards = 8 }, "", "", "")
		l.until("leading all", func(context.Context) error {
			for g := range groups.GroupID(9) {
				if err := l.node(0).loop.ask(func(h *groups.Host) error {
					if h.Status(g).Leading {
						return nil
					}
					return errNotHere
				}); err != nil {
					for i := 1; i < 3; i++ {
						_ = l.node(i).loop.ask(func(h *groups.Host) error { return h.Transfer(g, 1) })
					}
					return err
				}
			}
			return nil
		})
		l.until("handing over", l.node(0).HandOver)
		led := map[groups.NodeID]int{}
		l.until("new leaders", func(context.Context) error {
			clear(led)
			for g := range groups.GroupID(9) {
				_ = l.node(1).loop.ask(func(h *groups.Host) error { led[h.Status(g).Leader]++; return nil })
			}
			if led[2]+led[3] < 9 {
				return errNotHere
			}
			return nil
		})
		if led[2] < 3 || led[3] < 3 {
			t.Errorf("of nine groups node 2 leads %d and node 3 %d", led[2], led[3])
		}
		l.stop()
	})
}

// TestLeaveWithALongValue takes nodes out that have a long value which two of five lack. The first may go at
// once; the second one only when others have read the value: two disks of four are too few.
func TestLeaveWithALongValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 45, nil, "", "", "", "", "")
		l.lead(l.machines[0])
		for _, g := range l.node(0).shardIDs() {
			l.give(g, 1)
		}
		l.put(l.node(0), "main", "first", "v")
		for _, m := range l.machines {
			l.shows(m, "first", "v")
		}
		for _, id := range []groups.NodeID{4, 5} {
			l.net.cut(1, id) // the value does not come there
		}
		long := strings.Repeat("long ", 200_000)
		v, err := l.node(0).Vault(t.Context(), "main")
		if err != nil {
			t.Fatal(err)
		}
		content, err := v.StageBytes(t.Context(), []byte(long), "")
		if err != nil {
			t.Fatal(err)
		}
		tx := &vault.Tx{Actor: "lab"}
		tx.Put([]byte("k"), content, vault.PutOptions{})
		if _, err := v.Commit(t.Context(), tx); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		l.net.keepFrom(4, true) // nor can they ask for it
		l.net.keepFrom(5, true)
		l.net.heal()
		leaves := func(i int, within time.Duration) error {
			ctx, cancel := context.WithTimeout(t.Context(), within)
			defer cancel()
			return l.node(0).Remove(ctx, l.machines[i].member.Name)
		}
		if err := leaves(1, time.Minute); err != nil {
			t.Fatal(err)
		}
		l.machines[1].crash(false)
		if err := leaves(2, 20*time.Second); !errors.Is(err, base.ErrBusy) {
			t.Fatalf("the value is on two disks of four, and one of them may go: %v", err)
		}
		l.net.keepFrom(4, false)
		l.until("letting it go", func(context.Context) error { return l.node(0).counts(3) })
		l.machines[2].crash(false)
		l.shows(l.machines[3], "k", long)
		l.net.keepFrom(5, false)
		l.shows(l.machines[4], "k", long)
		l.stop(l.machines[0], l.machines[3], l.machines[4])
	})
}

// TestLeadingUnaware takes out the leader of a shard while it does not hear the leader of the directory: it
// never learns of that, and another one takes its place.
func TestLeadingUnaware(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 46, nil, "", "", "", "")
		at, _ := l.node(0).directory.place("main")
		l.lead(l.machines[1])
		l.give(at.Shard, 1)
		l.net.cut(2, 1)
		if err := l.node(1).tell(t.Context(), directoryCommand{Leave: &l.machines[0].member.ID}); err != nil {
			t.Fatal(err)
		}
		l.until("the directory counting without it", func(context.Context) error {
			return l.node(1).loop.ask(func(h *groups.Host) error {
				if slices.Contains(h.Status(directoryGroup).Members.All(), 1) {
					return errNotHere
				}
				return nil
			})
		})
		// Once the network has healed, it could hear that it has left, and hand over by itself.
		l.until("another one leading the shard", func(context.Context) error {
			if slices.ContainsFunc([]int{1, 2, 3}, func(i int) bool { return leads(l.node(i), at.Shard) }) {
				return nil
			}
			return errNotHere
		})
		if _, err := l.node(0).member(l.machines[0].member.Name); err != nil {
			t.Errorf("it knows, and the test shows nothing: %v", err)
		}
		l.net.heal()
		l.until("letting it go", func(context.Context) error { return l.node(1).counts(1) })
		l.put(l.node(2), "main", "k", "v")
		l.machines[0].crash(false)
		l.stop(l.machines[1:]...)
	})
}
