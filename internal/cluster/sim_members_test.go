package cluster

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/format/merkle"
	"graven/internal/testkit/tally"
)

// TestMembersChangeWhileNodesAreDown is [TestSimulation] with other troubles, and takes the same variables. In each
// round some nodes are down while others are added, removed and moved. Then only a bare majority of the present members
// runs, usually with those that were down, and each of them must write. Clients work all the time, and the same judge
// looks for what they were promised. Odd seeds sign their changes.
func TestMembersChangeWhileNodesAreDown(t *testing.T) {
	tally.FromCI(t)
	simulate(t, tally.RareCases(2, 4, 60, 2000), (*simulation).changeMembers)
}

func (s *simulation) changeMembers(t *testing.T) {
	op := newOperator(t, s.seed, 3+int(s.seed%3), s.seed%2 == 1)
	l := op.lab
	op.counts, s.lab, s.vaults = s.counts, l, l.vaults
	s.diary = &diary{lab: l, heads: map[string]map[uint64]merkle.Hash{}, notes: map[string]map[string]uint64{}}

	var enough atomic.Bool
	ended := make(chan bool)
	c := &client{diary: s.diary, random: rand.New(rand.NewPCG(s.seed, 100)), vaults: s.vaults, keys: 4, last: map[string]string{}, long: s.seed%8 < 2}
	go func() { c.live(func() bool { return enough.Load() || l.wrong() != nil }); close(ended) }()
	if err := op.live(); err != nil {
		l.fail("%w", err)
	}
	enough.Store(true)
	<-ended
	for _, m := range l.machines {
		if m.removed {
			m.crash(false)
		}
	}
	if l.wrong() == nil {
		if err := s.agree(); err != nil {
			l.fail("all nodes run again, and yet: %w", err)
		}
	}
	s.end()
}

// operator changes members as the manual says, and turns machines off and on.
type operator struct {
	*labMesh
	random *rand.Rand
	counts map[string]int
	signs  bool
	astray *machine // it was moved last, and may still run at its old address
	serial int      // makes names, addresses and values unique
}

// newOperator starts a cluster with the vault main.
func newOperator(t *testing.T, seed uint64, nodes int, signs bool) *operator {
	t.Cleanup(func() { time.Sleep(time.Minute) }) // net/http closes some connections after a delay
	l := newLab(t, seed, make([]string, nodes)...)
	op := &operator{labMesh: newLabMesh(l), random: rand.New(rand.NewPCG(seed, 2)), counts: map[string]int{}, signs: signs}
	cut := uint64(10 + op.random.IntN(200))
	l.tune = func(o *Options, _ *base.Options) {
		o.CutEntries, o.Shards = cut, 1
		op.plug(o)
	}
	l.start()
	l.found("main", "")
	if signs {
		l.must(op.command(nil, func(ctx context.Context, n *Node) error {
			_, err := op.sign(ctx, n, func(*Membership) {})
			return err
		}))
	}
	return op
}

func (op *operator) live() error {
	for range 3 {
		if err := op.round(); err != nil {
			return err
		}
	}
	op.lab.start()
	return nil
}

// round leaves a bare majority running.
func (op *operator) round() error {
	l := op.lab
	for _, m := range op.shuffled(l.all()) { // those that stay off miss a second round
		if op.random.IntN(4) > 0 {
			op.boot(m)
		}
	}
	for _, m := range op.shuffled(op.running())[:1+op.random.IntN(2)] {
		if op.canSpare(len(l.all())) {
			op.crash(m)
		}
	}
	away := slices.DeleteFunc(l.all(), func(m *machine) bool { return m.now() != nil })
	for range 1 + op.random.IntN(5) {
		change := []func() error{op.add, op.remove, op.move}[op.random.IntN(3)]
		if err := change(); err != nil {
			return err
		}
	}
	if op.random.IntN(3) == 0 {
		op.compact()
	}
	if op.random.IntN(2) == 0 { // otherwise the last change is known only where it had to be
		time.Sleep(time.Duration(op.random.IntN(3000)) * time.Millisecond)
	}
	order := op.shuffled(l.all())
	if op.random.IntN(5) > 0 {
		order = slices.Concat(slices.DeleteFunc(away, func(m *machine) bool { return m.removed }), slices.DeleteFunc(order, func(m *machine) bool { return m.now() == nil }))
	}
	majority, blackout := order[:len(order)/2+1], op.random.IntN(3) == 0
	for _, m := range l.all() {
		if blackout || !slices.Contains(majority, m) {
			op.crash(m)
		}
	}
	for _, m := range majority {
		op.boot(m)
	}
	op.counts["majorities"]++
	return op.resume(majority)
}

// resume requires a write through each node of a majority.
func (op *operator) resume(majority []*machine) error {
	if !op.signs && op.areStrangers(majority) {
		// Nothing tells a member from a stranger here. The manual has the operator name the members in the tickets.
		op.counts["tickets edited"]++
		for _, m := range majority {
			op.crash(m)
			for _, o := range majority {
				m.known = append(slices.Clip(m.known), op.current(o))
			}
			op.boot(m)
		}
	}
	for _, m := range majority {
		op.serial++
		if err := op.lab.insist(time.Minute, func(ctx context.Context) error {
			v, err := m.now().node.Load().Barrier(ctx, "main")
			if err != nil {
				return err
			}
			return putPlain("resumed", fmt.Sprint(op.serial))(ctx, v)
		}); err != nil {
			return fmt.Errorf("%d of %d members run, and node %d does not write: %w", len(majority), len(op.lab.all()), m.member.ID, err)
		}
	}
	return nil
}

// areStrangers reports whether the nodes form two sets, such that no two nodes of different sets list each other.
func (op *operator) areStrangers(nodes []*machine) bool {
	lists := func(m, other *machine) bool {
		p, _, _ := m.now().node.Load().directory.snapshot()
		return hasMember(slices.Concat(p.Nodes, m.founders, m.known), other.member.ID)
	}
	time.Sleep(time.Second) // they replay their logs
	reached := slices.Clone(nodes[:1])
	for i := 0; i < len(reached); i++ {
		for _, m := range nodes {
			if !slices.Contains(reached, m) && lists(m, reached[i]) && lists(reached[i], m) {
				reached = append(reached, m)
			}
		}
	}
	return len(reached) < len(nodes)
}

// add returns when the new node votes.
func (op *operator) add() error {
	if len(op.lab.all()) == 6 {
		return nil
	}
	op.serial++
	name := fmt.Sprint("late", op.serial)
	self := Member{ID: groups.NodeID(100 + op.serial), Name: name, Address: name + ":1", Bound: true}
	var known []Member
	if err := op.command(nil, func(ctx context.Context, n *Node) (err error) {
		if !op.signs {
			self, known, err = n.Add(ctx, self)
			return err
		}
		ticket, err := op.sign(ctx, n, func(next *Membership) {
			known = slices.Clone(next.Nodes)
			next.Set(self)
		})
		op.tickets.Store(self.ID, ticket)
		return err
	}); err != nil {
		return fmt.Errorf("adding node %s: %w", name, err)
	}
	m := op.lab.add(self, nil, known)
	op.note("add", m)
	op.boot(m)
	return op.lab.insist(time.Minute, func(context.Context) error {
		if !votes(m.now().node.Load()) {
			return fmt.Errorf("node %d does not get a vote", self.ID)
		}
		return nil
	})
}

// remove takes out a node that runs or one that is down. Sometimes it is left running.
func (op *operator) remove() error {
	all := op.lab.all()
	m := op.shuffled(all)[0]
	if len(all) <= 3 || m.now() != nil && !op.canSpare(len(all)-1) {
		return nil
	}
	err := op.takeOut(m)
	if err == nil && op.random.IntN(4) > 0 {
		op.crash(m)
	}
	return err
}

// takeOut removes a node from the cluster.
func (op *operator) takeOut(m *machine) error {
	if err := op.command(m, func(ctx context.Context, n *Node) (err error) {
		if !op.signs {
			return n.Remove(ctx, m.member.Name)
		}
		_, err = op.sign(ctx, n, func(next *Membership) {
			if now, ok := findMember(next.Nodes, m.member.ID); ok {
				next.Remove(now)
			}
		})
		return err
	}); err != nil {
		return fmt.Errorf("removing node %d: %w", m.member.ID, err)
	}
	op.lab.mu.Lock()
	m.removed = true
	op.lab.mu.Unlock()
	op.note("remove", m)
	return nil
}

// move gives a node another address. One that runs is stopped first, or stays at the old address until it restarts.
func (op *operator) move() error {
	if m := op.astray; m != nil && !m.removed && m.now() != nil { // one move at a time
		op.crash(m)
		op.boot(m)
	}
	op.astray = nil
	m := op.shuffled(op.lab.all())[0]
	runs := m.now() != nil
	if runs && !op.canSpare(len(op.lab.all())) {
		return nil
	}
	if op.random.IntN(4) > 0 {
		op.crash(m)
	} else {
		op.astray = m
	}
	if err := op.setAddress(m); err != nil || !runs {
		return err
	}
	op.boot(m)
	return nil
}

// setAddress moves a node to a new address, at which its next process listens.
func (op *operator) setAddress(m *machine) error {
	op.serial++
	address := fmt.Sprintf("moved%d:1", op.serial)
	if err := op.command(m, func(ctx context.Context, n *Node) (err error) {
		if !op.signs {
			return n.SetAddress(ctx, m.member.Name, address, "")
		}
		_, err = op.sign(ctx, n, func(next *Membership) {
			now, _ := findMember(next.Nodes, m.member.ID)
			now.Address = address
			next.Set(now)
		})
		return err
	}); err != nil {
		return fmt.Errorf("moving node %d: %w", m.member.ID, err)
	}
	op.listens.Store(m.member.ID, address)
	op.note("move", m)
	return nil
}

// compact cuts the directory's log on the nodes that run, so that the others need a snapshot.
func (op *operator) compact() {
	for _, m := range op.running() {
		n := m.now().node.Load()
		p, applied, _ := n.directory.snapshot()
		op.lab.must(n.cutDirectory(&p, applied, 1))
	}
}

// command runs at any node but one. A refusal changes nothing, and the command is run again, for a minute.
func (op *operator) command(except *machine, do func(context.Context, *Node) error) (err error) {
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(time.Second) {
		at := slices.DeleteFunc(op.shuffled(op.running()), func(m *machine) bool { return m == except })[0]
		ctx, cancel := context.WithDeadline(context.Background(), end)
		err = do(ctx, at.now().node.Load())
		if cancel(); err == nil {
			return nil
		}
		op.lab.note("--- node %d refuses: %v", at.member.ID, err)
	}
	return err
}

// canSpare reports whether a majority of so many members would run with one node less.
func (op *operator) canSpare(members int) bool { return len(op.running())-1 > members/2 }

func (op *operator) running() []*machine {
	return slices.DeleteFunc(op.lab.all(), func(m *machine) bool { return m.now() == nil })
}

// current returns a member with the address that it was given last.
func (op *operator) current(m *machine) Member {
	member := m.member
	if address, moved := op.listens.Load(member.ID); moved {
		member.Address = address.(string)
	}
	return member
}

func (op *operator) shuffled(list []*machine) []*machine {
	op.random.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}

func (op *operator) crash(m *machine) {
	if m.now() != nil {
		op.note("crash", m)
		m.crash(op.random.IntN(2) == 0)
	}
}

func (op *operator) boot(m *machine) {
	if m.now() == nil {
		op.note("boot", m)
		op.lab.start(m)
	}
}

func (op *operator) note(what string, m *machine) {
	op.counts[what]++
	op.lab.note("--- %s: node %d, %s at %s", what, m.member.ID, m.member.Name, op.current(m).Address)
}
