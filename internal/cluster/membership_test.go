package cluster

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/testkit/tally"
)

const labCluster = "000102030405060708090a0b0c0d0e0f"

var (
	labAuthority   = ed25519.NewKeyFromSeed(bytes.Repeat([]byte{1}, 32))
	otherAuthority = ed25519.NewKeyFromSeed(bytes.Repeat([]byte{2}, 32))
)

// trusting is a network whose certificates are from labAuthority.
type trusting struct{ Network }

func (trusting) Authority() (string, []ed25519.PublicKey) {
	return labCluster, []ed25519.PublicKey{labAuthority.Public().(ed25519.PublicKey)}
}

func signedBy(t testing.TB, key ed25519.PrivateKey, m *Membership) *SignedMembership {
	t.Helper()
	s, err := m.Sign(key)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// nextMembership returns what the operator would sign after asking the first node.
func (l *lab) nextMembership() *Membership {
	l.t.Helper()
	p, err := l.node(0).freshPlan(l.t.Context())
	l.must(err)
	if p.Signed == nil {
		return &Membership{Cluster: labCluster, Serial: 1, Nodes: p.Nodes, Gone: p.Gone}
	}
	m, err := p.Signed.Next(labCluster, labAuthority.Public().(ed25519.PublicKey))
	l.must(err)
	return m
}

func (l *lab) signChange(change func(*Membership)) *SignedMembership {
	l.t.Helper()
	m := l.nextMembership()
	change(m)
	s := signedBy(l.t, labAuthority, m)
	ctx, cancel := context.WithTimeout(l.t.Context(), time.Minute)
	defer cancel()
	l.must(l.node(0).ChangeMembership(ctx, s))
	return s
}

func trustingLab(t *testing.T, regions ...string) *lab {
	return begin(t, 71, func(o *Options, _ *base.Options) { o.Network, o.Shards = trusting{o.Network}, 1 }, regions...)
}

// votersAre waits until a node has these voters in all its groups.
func (l *lab) votersAre(m *machine, want ...groups.NodeID) {
	l.t.Helper()
	slices.Sort(want)
	l.until("having the right voters", func(context.Context) error {
		return m.now().node.Load().loop.ask(func(h *groups.Host) error {
			for _, g := range []groups.GroupID{0, 1} {
				if got := h.Status(g).Members; !slices.Equal(got.Voters, want) || len(got.Learners) > 0 {
					return fmt.Errorf("node %d, group %d: %+v", m.member.ID, g, got)
				}
			}
			return nil
		})
	})
}

// TestSignedChanges switches a running cluster to signed changes and makes each kind. The new node
// replays a history that was not signed.
func TestSignedChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := trustingLab(t, "", "", "", "")
		l.must(l.remove(0, 3, time.Minute))
		l.machines[3].crash(false)
		l.signChange(func(*Membership) {})

		n, ctx := l.node(1), t.Context()
		_, _, err := n.Add(ctx, Member{Name: "x", Address: "x"})
		for _, err := range []error{err, n.SetAddress(ctx, "node3", "x", ""), n.Remove(ctx, "node3")} {
			if !errors.Is(err, base.ErrDenied) {
				t.Errorf("an unsigned change: %v", err)
			}
		}

		late := Member{ID: 9, Name: "late", Address: "lab9"}
		ticket := l.signChange(func(m *Membership) { m.Set(late) })
		l.tune = func(o *Options, _ *base.Options) {
			if o.Network = (trusting{o.Network}); o.Self.ID == late.ID {
				o.Membership = ticket
			}
		}
		joined := l.add(late, nil, l.machines[0].founders[:3])
		l.start(joined)
		l.votersAre(joined, 1, 2, 3, 9)

		moveTo := func(address string) func(*Membership) {
			return func(m *Membership) { m.Set(Member{ID: 3, Name: "node3", Address: address}) }
		}
		moved := l.signChange(moveTo("there"))
		l.signChange(moveTo("back"))
		forge := func(key ed25519.PrivateKey, change func(*Membership)) *SignedMembership {
			m := l.nextMembership()
			moveTo("elsewhere")(m)
			change(m)
			return signedBy(t, key, m)
		}
		for what, s := range map[string]*SignedMembership{
			"a replay":        moved,
			"another key":     forge(otherAuthority, func(*Membership) {}),
			"another cluster": forge(labAuthority, func(m *Membership) { m.Cluster = strings.Repeat("f", 32) }),
			"another history": forge(labAuthority, func(m *Membership) { m.Previous = moved.digest() }),
			"two changes":     forge(labAuthority, func(m *Membership) { m.Remove(late) }),
		} {
			if err := n.ChangeMembership(ctx, s); err == nil {
				t.Errorf("%s is accepted", what)
			}
			l.must(n.tell(ctx, directoryCommand{Signed: s})) // past the checks of the node that is asked
			if m, _ := n.member("node3"); m.Address != "back" {
				t.Fatalf("%s is applied: %+v", what, m)
			}
		}

		l.signChange(func(m *Membership) { m.Remove(m.Nodes[1]) })
		l.machines[1].crash(false)
		l.stop(joined)
		l.start(joined)
		l.votersAre(joined, 1, 3, 9)
		l.put(joined.now().node.Load(), "main", "k", "v")
	})
}

// TestSigningNeedsEveryNode refuses the switch while a node is down, and so cannot verify it.
func TestSigningNeedsEveryNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 72, func(o *Options, _ *base.Options) {
			o.Network = trusting{o.Network}
		}, "", "", "")
		s := signedBy(t, labAuthority, l.nextMembership())
		l.stop(l.machines[2])
		time.Sleep(5 * time.Second)
		if err := l.node(0).ChangeMembership(t.Context(), s); err == nil || l.node(0).Membership() != nil {
			t.Errorf("with a node that is down: %v", err)
		}
	})
}

// TestLeaderWithoutSignature lets the leader of all groups change members on its own. The others do
// not follow, and go on without it.
func TestLeaderWithoutSignature(t *testing.T) {
	tally.FromCI(t)
	for what, change := range map[string]groups.Change{
		"removes a node":        {Remove: []groups.NodeID{2}},
		"takes a vote away":     {Learners: []groups.NodeID{2}},
		"adds a stranger":       {Voters: []groups.NodeID{77}},
		"brings back a node":    {Voters: []groups.NodeID{4}},
		"removes several nodes": {Remove: []groups.NodeID{2, 3}},
	} {
		t.Run(what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := trustingLab(t, "", "", "", "")
				l.signChange(func(*Membership) {})
				l.signChange(func(m *Membership) { m.Remove(m.Nodes[3]) })
				l.machines[3].crash(false)
				l.mu.Lock()
				l.machines = l.machines[:3]
				l.mu.Unlock()
				time.Sleep(3 * time.Second)
				l.leadAll()
				n := l.node(0)
				l.must(n.tell(t.Context(), directoryCommand{Leave: new(groups.NodeID(2))}))
				l.must(n.tell(t.Context(), directoryCommand{Node: &Member{ID: 3, Address: "elsewhere"}}))
				for _, g := range []groups.GroupID{0, 1} {
					l.until("proposing", func(context.Context) error {
						return n.loop.ask(func(h *groups.Host) error { return h.ChangeMembers(g, change) })
					})
				}
				time.Sleep(100 * time.Millisecond) // long enough to commit, too short for the leader to undo it
				st, err := l.node(2).Status()
				l.must(err)
				for _, g := range st.Groups {
					if !slices.Equal(g.Members.Voters, []groups.NodeID{1, 2, 3}) {
						t.Fatalf("group %d follows: %+v", g.Group, g.Members)
					}
				}
				l.put(l.node(1), "main", "k", "v")
				l.machines[0].crash(false)
				l.put(l.node(2), "main", "k", "w")
				p, err := l.node(1).freshPlan(t.Context())
				if err != nil || !slices.Equal(signedParts(p.Nodes), l.machines[0].founders[:3]) {
					t.Errorf("the directory has %+v (%v)", p.Nodes, err)
				}
			})
		})
	}
}

// TestForgedDirectory gives a node that was away a snapshot of the directory.
func TestForgedDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := trustingLab(t, "", "", "")
		first := l.signChange(func(*Membership) {})
		l.signChange(func(m *Membership) { m.Nodes[0].API = "http://a" })
		l.leadAll()
		time.Sleep(3 * time.Second)
		all := groups.Members{Voters: []groups.NodeID{1, 2, 3}}
		judge := func(next groups.Members, change func(*plan)) error {
			p, _, _ := l.node(2).directory.snapshot()
			change(&p)
			text, err := json.Marshal(p)
			l.must(err)
			return l.node(2).guard.AllowSnapshot(directoryGroup, all, next, 1, text)
		}
		l.must(judge(all, func(*plan) {}))
		for what, err := range map[string]error{
			"no signature":    judge(all, func(p *plan) { p.Signed = nil }),
			"an older one":    judge(all, func(p *plan) { p.Signed, p.Nodes[0].API = first, "" }),
			"another address": judge(all, func(p *plan) { p.Nodes[1].Address = "elsewhere" }),
			"another region":  judge(all, func(p *plan) { p.Shards[0].Region = "moon" }),
			"fewer voters":    judge(groups.Members{Voters: all.Voters[:1], Learners: all.Voters[1:]}, func(*plan) {}),
			"more voters":     judge(groups.Members{Voters: []groups.NodeID{1, 2, 3, 4}}, func(*plan) {}),
		} {
			if err == nil {
				t.Errorf("a directory with %s is allowed", what)
			}
		}

		away, n := l.machines[2], l.node(0)
		cut := func(change func(*plan)) {
			l.must(n.tell(t.Context(), directoryCommand{}))
			p, applied, _ := n.directory.snapshot()
			change(&p)
			text, err := json.Marshal(p)
			l.must(err)
			l.must(n.loop.ask(func(h *groups.Host) error { return h.Cut(directoryGroup, applied, text) }))
		}
		l.stop(away)
		l.must(n.tell(t.Context(), directoryCommand{}))
		cut(func(p *plan) { p.Nodes[1].Address = "elsewhere" })
		l.start(away)
		time.Sleep(4 * time.Second)
		if m, _ := l.node(2).member("node2"); m.Address != "lab2" {
			t.Fatalf("the forged directory is installed: %+v", m)
		}
		l.signChange(func(m *Membership) { m.Nodes[0].API = "http://b" })
		cut(func(*plan) {})
		l.until("installing the true directory", func(context.Context) error {
			if m, _ := l.node(2).member("node1"); m.API != "http://b" {
				return errNotHere
			}
			return nil
		})
	})
}

// TestSignedChurn replaces nodes while one is away, so that it and the new ones replay changes of nodes
// that are gone, or get snapshots. The guard must never stop an honest leader.
func TestSignedChurn(t *testing.T) {
	tally.FromCI(t)
	seeds := uint64(30)
	if testing.Short() {
		seeds = 2
	}
	for seed := range tally.Seeds(seeds) {
		synctest.Test(t, func(t *testing.T) {
			var tickets sync.Map
			l := begin(t, seed, func(o *Options, _ *base.Options) {
				o.Network, o.Shards, o.CutEntries = trusting{o.Network}, 1, 5+200*(seed%2)
				if s, ok := tickets.Load(o.Self.ID); ok {
					o.Membership = s.(*SignedMembership)
				}
			}, "", "", "", "")
			l.signChange(func(*Membership) {})
			away, voters := l.machines[1+l.draw(3)], []groups.NodeID{1, 2, 3, 4}
			away.crash(true)
			time.Sleep(5 * time.Second)
			for id := groups.NodeID(5); id < 8; id++ {
				known, node := l.nextMembership().Nodes, Member{ID: id, Name: fmt.Sprint("late", id), Address: fmt.Sprint("lab", id)}
				tickets.Store(id, l.signChange(func(m *Membership) { m.Set(node) }))
				m := l.add(node, nil, known)
				l.start(m)
				voters = append(voters, id)
				l.votersAre(m, voters...)
				for i := range 3 {
					l.put(l.node(0), "main", "k", fmt.Sprint(id, i))
				}
				if l.draw(2) == 0 {
					l.lead(m)
				}
				others := slices.DeleteFunc(l.all()[1:], func(o *machine) bool { return o == away })
				leaves := others[l.draw(len(others))]
				l.signChange(func(m *Membership) { m.Remove(leaves.member) })
				time.Sleep(time.Second)
				leaves.crash(false)
				leaves.removed = true
				voters = slices.DeleteFunc(voters, func(id groups.NodeID) bool { return id == leaves.member.ID })
				if n := l.node(0); l.draw(3) == 0 {
					p, applied, _ := n.directory.snapshot()
					l.must(n.cutDirectory(&p, applied, 1))
				}
			}
			l.start(away)
			for _, m := range l.all() {
				l.votersAre(m, voters...)
				l.shows(m, "k", "7 2")
			}
			if history := l.tail(1 << 20); strings.Contains(history, "is ignored for now") {
				t.Errorf("seed %d:\n%s", seed, history)
			}
		})
	}
}

// TestSnapshotFromNewNode lets a node that was away get the directory from one that joined after the snapshot was made.
func TestSnapshotFromNewNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := trustingLab(t, "", "", "", "")
		l.signChange(func(*Membership) {})
		away := l.machines[3]
		l.stop(away)
		l.signChange(func(m *Membership) { m.Nodes[0].API = "http://a" })
		time.Sleep(5 * time.Second)
		for i := range 3 {
			p, applied, _ := l.node(i).directory.snapshot()
			l.must(l.node(i).cutDirectory(&p, applied, 1))
		}
		known, late := l.nextMembership().Nodes, Member{ID: 9, Name: "late", Address: "lab9"}
		ticket := l.signChange(func(m *Membership) { m.Set(late) })
		l.tune = func(o *Options, _ *base.Options) {
			if o.Network = (trusting{o.Network}); o.Self.ID == late.ID {
				o.Membership = ticket
			}
		}
		joined := l.add(late, nil, known)
		l.start(joined)
		l.votersAre(joined, 1, 2, 3, 4, 9)
		l.lead(joined)
		l.start(away)
		l.votersAre(away, 1, 2, 3, 4, 9)
	})
}

func TestMembershipVector(t *testing.T) {
	const file = "../../testdata/format/membership/second.json"
	m := &Membership{Cluster: labCluster, Serial: 1, Nodes: []Member{
		{ID: 3, Name: "b", Address: "10.0.0.2:7412", Region: "eu", Cosigner: "is not signed"},
		{ID: 1, Name: "a", Address: "10.0.0.1:7412", Region: "eu", API: "https://a.example.com", Bound: true},
	}}
	m, err := signedBy(t, labAuthority, m).Next(labCluster, labAuthority.Public().(ed25519.PublicKey))
	if err != nil {
		t.Fatal(err)
	}
	m.Remove(m.Nodes[1])
	got, err := json.Marshal(signedBy(t, labAuthority, m))
	if err != nil {
		t.Fatal(err)
	}
	if want, err := os.ReadFile(file); err != nil || !bytes.Equal(bytes.TrimSpace(want), got) {
		t.Errorf("%s (%v) differs from\n%s", file, err, got)
	}
}
