package groups

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/simnet"
)

// tick is what a host's tick takes in the simulation.
const tick = 100 * time.Millisecond

// random is a source for salts that follows from the seed.
type random struct{ r *rand.Rand }

func (r random) Read(p []byte) (int, error) {
	for i := range p {
		p[i] = byte(r.r.Uint64())
	}
	return len(p), nil
}

func folder(d fsx.Disk) fsx.Dir { return fsx.NewDir(d, fsx.VaultRules()).Sub("wal") }

// sim is a cluster with a layer above that applies entries by chaining their digests.
type sim struct {
	*simnet.World
	judge *judge
	nodes []*node
	duels bool // all trouble is duels
	calm  bool // nothing bad happens any more
	sent  int  // proposals so far
}

// node is one node through all its lives.
type node struct {
	s    *sim
	id   NodeID
	disk *fsx.Mem
	host *Host // nil: it is down
	// fuse is how many more changes the disk takes before the power fails; negative: any number.
	fuse    int
	waiting bool // a turn is coming
	apps    map[GroupID]*app
	asked   map[uint64]uint64 // reads: what was committed when it was asked
	// known is what was handed out before the process was killed; the log must know of it.
	known map[GroupID]uint64
}

// app is the layer above, for one group.
type app struct {
	index, saved   uint64 // applied in memory, and on disk
	digest, stored [32]byte
	begun          bool // this life has been handed an entry
}

func newSim(seed uint64, nodes, groups int, c *counts) *sim {
	s := &sim{World: simnet.New(seed), judge: newJudge(groups, c)}
	s.Default = simnet.Link{Delay: time.Millisecond, Jitter: 20 * time.Millisecond, Drop: 0.03, Duplicate: 0.03, Late: 0.03}
	for i := range nodes {
		n := &node{s: s, id: NodeID(i + 1), disk: fsx.NewMem(), apps: map[GroupID]*app{}, known: map[GroupID]uint64{}, fuse: -1}
		n.disk.Record()
		for g := range groups {
			n.apps[GroupID(g+1)] = &app{}
		}
		s.nodes = append(s.nodes, n)
		n.start()
		s.Every(tick, func() bool {
			if n.host != nil {
				n.host.Tick()
				n.host.Tell(n.send)
				n.kick()
			}
			return s.judge.err == nil
		})
	}
	return s
}

// start opens the log, and founds the groups that a crash has taken back or that are new.
func (n *node) start() {
	s := n.s
	disk := fsx.Fault(n.disk, func(c fsx.Call) error {
		if n.fuse == 0 {
			return fsx.ErrIO
		}
		if n.fuse > 0 && c.Mutates() {
			n.fuse--
		}
		return nil
	})
	h, err := Open(Options{Node: n.id, Log: record.VaultID{byte(n.id)}, Dir: folder(disk), Rand: random{s.Rand}, FileBytes: 1 << 14, HoldCommits: s.Rand.IntN(2) == 0})
	if err != nil {
		if n.fuse != 0 {
			s.judge.fail("node %d: open: %w", n.id, err)
		}
		return
	}
	if s.Rand.IntN(3) == 0 {
		h.journal.split = 200 // turns of many frames
	}
	n.host, n.asked = h, map[uint64]uint64{}
	n.s.Attach(uint64(n.id), n.receive)
	for g := range GroupID(len(n.apps)) {
		g++
		a := n.apps[g]
		a.index, a.digest, a.begun = a.saved, a.stored, false
		if commit := h.Status(g).Commit; commit < n.known[g] {
			s.judge.fail("node %d, group %d: the log knows of %d entries, and %d were handed out before the process was killed", n.id, g, commit, n.known[g])
		}
		if slices.Contains(h.Groups(), g) {
			n.install(h.Status(g).Begin)
			continue
		}
		// The first three nodes are the first members; the others join later.
		var members []NodeID
		if n.id <= 3 {
			members = []NodeID{1, 2, 3}
		}
		if a.saved > 1 {
			s.judge.fail("node %d has lost group %d, which had applied %d", n.id, g, a.saved)
		}
		if err := h.Found(g, members, nil); err != nil {
			s.judge.fail("node %d: %w", n.id, err)
		}
		n.install(h.Status(g).Begin)
	}
	n.kick()
}

// install gets from a peer what the log begins behind.
func (n *node) install(at Install) {
	a := n.apps[at.Group]
	if at.Index <= a.index {
		return
	}
	if a.index, a.begun = at.Index, false; at.Index == 1 {
		return // nothing was applied yet
	}
	t := n.s.judge.truth[at.Group]
	if at.Index > t.last() {
		n.s.judge.fail("node %d, group %d: the log begins behind %d, nobody saw more than %d", n.id, at.Group, at.Index, t.last())
		return
	}
	if a.digest = t.digests[at.Index-1]; string(at.Data) != string(a.digest[:]) {
		n.s.judge.fail("node %d, group %d: the description at %d is not the one that was cut there", n.id, at.Group, at.Index)
	}
	n.s.judge.counts.installs++
}

func (n *node) receive(from uint64, frame []byte) {
	if err := n.host.Step(NodeID(from), frame); err != nil {
		n.s.judge.fail("node %d: from %d: %w", n.id, from, err)
	}
	clear(frame) // the host must not keep it
	n.kick()
}

// kick lets a turn come soon.
func (n *node) kick() {
	if n.waiting || n.host == nil {
		return
	}
	n.waiting = true
	n.s.After(time.Duration(n.s.Rand.IntN(3))*time.Millisecond, func() {
		n.waiting = false
		if n.host != nil && n.host.Ready() && n.s.judge.err == nil {
			n.turn()
		}
	})
}

func (n *node) send(to NodeID, frame []byte) { n.s.Send(uint64(n.id), uint64(to), frame) }

func (n *node) turn() {
	out, err := n.host.Turn(n.send)
	if err != nil {
		if n.fuse != 0 {
			n.s.judge.fail("node %d: %w", n.id, err)
		}
		n.crash()
		return
	}
	j := n.s.judge
	for _, at := range out.Installs {
		if at.From == 0 {
			j.fail("node %d: nobody sent %+v", n.id, at)
		}
		n.install(at)
	}
	for _, c := range out.Committed {
		n.apply(c)
	}
	for _, r := range out.Roles {
		j.role(n.id, r)
		if last := j.truth[r.Group].last(); r.Leading && last > n.apps[r.Group].index {
			j.fail("node %d leads group %d with %d entries applied; %d were decided before", n.id, r.Group, n.apps[r.Group].index, last)
		}
	}
	for _, r := range out.Reads {
		want, asked := n.asked[r.Ctx]
		delete(n.asked, r.Ctx)
		switch {
		case !asked:
			j.fail("node %d: an answer that nobody asked for: %+v", n.id, r)
		case r.Lost:
			j.counts.lost++
		case r.Index < want:
			j.fail("node %d, group %d: a read at %d; %d was decided when it was asked", n.id, r.Group, r.Index, want)
		default:
			j.counts.reads++
		}
	}
	for g := range n.apps {
		j.status(n.id, g, n.host.Status(g))
	}
	n.kick()
}

func (n *node) apply(c Committed) {
	a, j := n.apps[c.Group], n.s.judge
	for _, e := range c.Entries {
		j.committed(n.id, c.Group, e)
		if e.Index > a.index+1 || a.begun && e.Index != a.index+1 {
			j.fail("node %d, group %d: entry %d comes behind %d", n.id, c.Group, e.Index, a.index)
		}
		if e.Index <= a.index {
			continue // handed out again after a restart
		}
		a.index, a.begun, a.digest = e.Index, true, digest(a.digest, e)
		if a.digest != j.truth[c.Group].digests[e.Index-1] {
			j.fail("node %d, group %d: another state at %d", n.id, c.Group, e.Index)
		}
	}
}

// crash ends a life: the process is killed, or the power fails and takes what was not synced. Some
// time later the next one begins.
func (n *node) crash() {
	s := n.s
	s.judge.counts.crashes++
	s.Detach(uint64(n.id))
	if n.fuse = -1; s.Rand.IntN(4) == 0 {
		s.judge.counts.kills++
		for g := range n.apps {
			if n.host != nil {
				n.known[g] = n.host.Status(g).Applied
			}
		}
		n.disk.Kill()
	} else {
		clear(n.known)
		var states []*fsx.Mem
		for c := range n.disk.CrashStates(fsx.CrashOptions{MaxPerPrefix: 12, Seed: s.Rand.Uint64(), From: len(n.disk.Ops())}) {
			states = append(states, c.Disk)
		}
		n.disk = states[s.Rand.IntN(len(states))]
		n.disk.Record()
	}
	n.host = nil
	// Half of them are back before the others notice.
	s.After(time.Duration(s.Rand.IntN([]int{20, 3000}[s.Rand.IntN(2)]))*time.Millisecond, func() {
		if n.start(); n.host == nil && s.judge.err == nil {
			n.crash()
		}
	})
}

// leader returns a node that says that it leads a group, nil if none does.
func (s *sim) leader(g GroupID) *node {
	for _, i := range s.Rand.Perm(len(s.nodes)) {
		if n := s.nodes[i]; n.host != nil && n.host.Status(g).Leading {
			return n
		}
	}
	return nil
}

func (s *sim) group() GroupID { return GroupID(s.Rand.IntN(len(s.judge.truth)) + 1) }

// write proposes something new.
func (s *sim) write(g GroupID) {
	n := s.leader(g)
	if n == nil {
		return
	}
	s.sent++
	data := fmt.Appendf(nil, "%d %0*d", s.sent, s.Rand.IntN(200), 0)
	term := n.host.Status(g).Term
	index, err := n.host.Propose(g, term, data)
	if err == nil {
		s.judge.truth[g].proposed[[2]uint64{index, term}] = string(data)
	}
	clear(data)
	n.kick()
}

// read asks any node.
func (s *sim) read(g GroupID) {
	n := s.nodes[s.Rand.IntN(len(s.nodes))]
	if n.host == nil {
		return
	}
	s.sent++
	n.asked[uint64(s.sent)] = s.judge.truth[g].last()
	if err := n.host.ReadIndex(g, uint64(s.sent)); err != nil {
		s.judge.fail("node %d: %w", n.id, err)
	}
	n.kick()
}

// save lets a node keep its state on disk, and cut the log.
func (s *sim) save(g GroupID) {
	n := s.nodes[s.Rand.IntN(len(s.nodes))]
	a := n.apps[g]
	if n.host == nil || a.index < 2 || n.host.Status(g).Applied < a.index {
		return
	}
	a.saved, a.stored = a.index, a.digest
	at := a.index - uint64(s.Rand.IntN(int(min(a.index-1, 5))))
	d := s.judge.truth[g].digests[at-1]
	if err := n.host.Cut(g, at, d[:]); err != nil {
		s.judge.fail("node %d: %w", n.id, err)
	}
	s.judge.counts.cuts++
	n.kick()
}

// change changes the members of a group, keeping three voters or more if there are so many nodes.
func (s *sim) change(g GroupID) {
	n := s.leader(g)
	if n == nil || len(s.nodes) < 4 {
		return
	}
	var c Change
	now := n.host.Status(g).Members
	voters := len(now.Voters)
	for _, i := range s.Rand.Perm(len(s.nodes))[:1+s.Rand.IntN(3)] {
		id := s.nodes[i].id
		voter := slices.Contains(now.Voters, id)
		switch {
		case !voter && s.Rand.IntN(3) > 0:
			c.Voters = append(c.Voters, id)
			voters++
		case !voter:
			c.Learners = append(c.Learners, id)
		case voters > 3 && s.Rand.IntN(2) == 0:
			c.Remove = append(c.Remove, id)
			voters--
		case voters > 3:
			c.Learners = append(c.Learners, id)
			voters--
		}
	}
	if n.host.ChangeMembers(g, c) == nil {
		s.judge.counts.changes++
	}
	n.kick()
}

// trouble is what operators fear.
func (s *sim) trouble() {
	if s.duels {
		s.duel(s.group())
		return
	}
	n := s.nodes[s.Rand.IntN(len(s.nodes))]
	switch s.Rand.IntN(12) {
	case 0, 1:
		if n.host != nil {
			n.crash()
		}
	case 2, 3, 4:
		n.fuse = s.Rand.IntN(12) // in the middle of some turn
	case 5:
		perm := s.Rand.Perm(len(s.nodes))
		var parts [2][]uint64
		for i, p := range perm {
			parts[i*2/len(perm)] = append(parts[i*2/len(perm)], uint64(s.nodes[p].id))
		}
		s.Split(parts[:]...)
		s.judge.counts.splits++
	case 6:
		s.Cut(uint64(n.id), uint64(s.nodes[s.Rand.IntN(len(s.nodes))].id))
	case 7, 8:
		s.duel(s.group())
	default:
		s.Heal()
	}
}

// duel lets the leader of a group fail, and two others ask for its place at the same moment; and
// the one that failed, who may decide between them, fails again while it votes.
func (s *sim) duel(g GroupID) {
	n := s.leader(g)
	if n == nil {
		return
	}
	s.judge.counts.duels++
	voters := n.host.Status(g).Members.Voters
	n.crash()
	s.RunUntil(25*time.Millisecond, func() bool { return n.host != nil })
	for _, id := range voters {
		if other := s.nodes[id-1]; other != n && other.host != nil {
			_ = other.host.Campaign(g) // who cannot, does not
			other.kick()
		}
	}
	s.After(time.Duration(s.Rand.IntN(50))*time.Millisecond, func() {
		if !s.calm {
			n.fuse = s.Rand.IntN(3)
		}
	})
}

// run lets a cluster live through troubles, and then heals it and wants it to go on.
func (s *sim) run(long time.Duration) error {
	each := func(wait time.Duration, do func()) {
		s.Every(wait, func() bool {
			if !s.calm && s.judge.err == nil {
				do()
			}
			return !s.calm && s.judge.err == nil
		})
	}
	each(15*time.Millisecond, func() { s.write(s.group()) })
	each(70*time.Millisecond, func() { s.read(s.group()) })
	each(400*time.Millisecond, func() { s.save(s.group()) })
	each(900*time.Millisecond, func() { s.change(s.group()) })
	each(900*time.Millisecond, s.trouble)
	each(1700*time.Millisecond, func() {
		g := s.group()
		if n := s.leader(g); n != nil {
			_ = n.host.Transfer(g, s.nodes[s.Rand.IntN(len(s.nodes))].id) // no voter: refused
			n.kick()
		}
	})
	s.RunUntil(long, func() bool { return s.judge.err != nil })
	s.calm = true
	s.Heal()
	s.Default = simnet.Link{Delay: time.Millisecond}
	for _, n := range s.nodes {
		n.fuse = -1
	}
	s.Run(10 * time.Second)
	for g := range GroupID(len(s.judge.truth)) {
		s.write(g + 1)
	}
	goal := map[GroupID]uint64{}
	for g, t := range s.judge.truth {
		goal[g] = t.last() + 1
	}
	if !s.RunUntil(30*time.Second, func() bool { return s.judge.err != nil || s.settled(goal) }) {
		s.judge.fail("no progress after all is well again: %s", s.describe())
	}
	return s.judge.err
}

// settled reports whether all members have applied all that was decided, up to a goal at least.
func (s *sim) settled(goal map[GroupID]uint64) bool {
	for g, t := range s.judge.truth {
		n := s.leader(g)
		if n == nil || t.last() < goal[g] {
			return false
		}
		members := n.host.Status(g).Members
		for _, id := range members.All() {
			other := s.nodes[id-1]
			if other.apps[g].index < t.last() || fmt.Sprint(other.host.Status(g).Members) != fmt.Sprint(members) {
				return false
			}
		}
	}
	return true
}

func (s *sim) describe() (text string) {
	for _, n := range s.nodes {
		for g := range GroupID(len(n.apps)) {
			if n.host != nil {
				text += fmt.Sprintf("\nnode %d: applied %d of %d, %+v", n.id, n.apps[g+1].index, s.judge.truth[g+1].last(), n.host.Status(g+1))
			}
		}
	}
	return text
}

// simulate runs one seed, and adds what happened to the counts.
func simulate(seed uint64, nodes int, duels bool, c *counts) error {
	s := newSim(seed, nodes, 3, c)
	s.duels = duels
	return s.run(30 * time.Second)
}
