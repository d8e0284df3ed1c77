package cluster

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/simnet"
)

// trouble is what happens to a cluster, one thing after the other, all from a seed.
type trouble struct {
	*lab
	random  *rand.Rand
	vaults  []string
	kinds   []string       // of this seed
	counts  map[string]int // what happened
	rotten  *machine       // whose disk rots: only one does, so that others can help
	ghosts  []string       // nodes of which nobody knows whether they were added
	joined  int
	away    map[*machine]time.Time // until then it stays off
	founded []string
	counted string   // a group that counts on who leaves
	leaving *machine // nil: none
	rots    int      // bits that flipped
}

// troubles are the kinds of them. What ends them is in cure.
var troubles = map[string]func(*trouble, *machine) string{
	"kill":      func(t *trouble, m *machine) string { m.crash(false); return "" },
	"power":     func(t *trouble, m *machine) string { m.crash(true); return "" },
	"blackout":  (*trouble).blackout,
	"fuse":      (*trouble).fuse,
	"freeze":    (*trouble).freeze,
	"isolate":   (*trouble).isolate,
	"one-way":   (*trouble).oneWay,
	"split":     (*trouble).split,
	"bad line":  (*trouble).badLine,
	"clock":     (*trouble).clockJump,
	"full disk": (*trouble).fullDisk,
	"slow disk": (*trouble).slowDisk,
	"hand over": (*trouble).handOver,
	"rot":       (*trouble).rot,
	"absence":   (*trouble).absence,
	"bad write": (*trouble).badWrite,
	"found":     (*trouble).foundVault,
	"join":      (*trouble).join,
	"leave":     (*trouble).leave,
	"move":      (*trouble).move,
}

// live lets something happen now and then until stop says so. Machines that are off come back.
func (t *trouble) live(stop func() bool) {
	t.rotten = t.machines[t.random.IntN(len(t.machines))]
	for !stop() {
		t.sleep(50, 1500)
		machines := t.all()
		m := machines[t.random.IntN(len(machines))]
		kind := t.kinds[t.random.IntN(len(t.kinds))]
		if t.random.IntN(3) == 0 {
			t.net.heal()
			t.net.be(fine)
		}
		said := troubles[kind](t, m)
		if said != "nothing" {
			t.counts[kind]++
			t.note("--- %s: node %d %s", kind, m.member.ID, said)
		}
		for _, m := range t.all() {
			if t.random.IntN(3) > 0 && time.Now().After(t.away[m]) {
				m.boot()
			}
		}
		t.restartDead()
		t.farewell()
	}
}

func (t *trouble) sleep(from, to int) {
	time.Sleep(time.Duration(from+t.random.IntN(to-from)) * time.Millisecond)
}

// restartDead starts nodes again that gave up because of their disk, as their supervisor does.
func (t *trouble) restartDead() {
	for _, m := range t.all() {
		p := m.now()
		if p == nil || p.disk.full.Load() {
			continue
		}
		var dead error
		n := p.node.Load()
		if err := n.loop.ask(func(*groups.Host) error { dead = n.loop.dead; return nil }); err == nil && dead != nil {
			t.note("--- node %d is started again: %v", m.member.ID, dead)
			t.counts["dead"]++
			m.crash(false)
			m.boot()
		}
	}
}

// blackout takes the power from all machines at once.
func (t *trouble) blackout(*machine) string {
	for _, m := range t.all() {
		m.crash(true)
	}
	for _, m := range t.all() {
		m.boot()
	}
	return "and all others"
}

// fuse lets the power fail in the middle of something.
func (t *trouble) fuse(m *machine) string {
	p := m.now()
	if p == nil {
		return "nothing"
	}
	k := t.random.IntN(40)
	p.disk.fuse.Store(int64(k))
	return fmt.Sprintf("in %d changes of its disk", k)
}

// freeze stops a whole process, which then goes on as if nothing had happened.
func (t *trouble) freeze(m *machine) string {
	p := m.now()
	if p == nil {
		return "nothing"
	}
	long := time.Duration(t.random.IntN(5000)) * time.Millisecond
	p.ice.close()
	time.AfterFunc(long, p.ice.open)
	return long.String()
}

// absence lets a machine be off for so long that the log of the others goes on without it.
func (t *trouble) absence(m *machine) string {
	for _, until := range t.away {
		if time.Now().Before(until) {
			return "nothing"
		}
	}
	m.crash(t.random.IntN(2) == 0)
	long := time.Duration(5+t.random.IntN(10)) * time.Second
	t.away[m] = time.Now().Add(long)
	return long.String()
}

// foundVault asks for a new vault in the middle of everything.
func (t *trouble) foundVault(m *machine) string {
	p := m.now()
	if p == nil || len(t.founded) == 2 {
		return "nothing"
	}
	name := fmt.Sprint("late", len(t.founded))
	t.founded = append(t.founded, name)
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	return fmt.Sprintf("founds vault %s: %v", name, p.node.Load().CreateVault(ctx, base.CreateOptions{Vault: name}))
}

// move lets a vault go to another group. Whoever goes away meanwhile, it arrives.
func (t *trouble) move(m *machine) string {
	p := m.now()
	if p == nil {
		return "nothing"
	}
	vault, to := t.vaults[t.random.IntN(len(t.vaults))], uint64(1+t.random.IntN(2))
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	return fmt.Sprintf("moves vault %s to group %d: %v", vault, to, p.node.Load().MoveVault(ctx, vault, to))
}

func (t *trouble) isolate(m *machine) string {
	for _, o := range t.all() {
		t.net.cut(m.member.ID, o.member.ID)
		t.net.cut(o.member.ID, m.member.ID)
	}
	return ""
}

func (t *trouble) oneWay(m *machine) string {
	o := t.other(m)
	t.net.cut(m.member.ID, o.member.ID)
	return fmt.Sprint("to ", o.member.ID)
}

func (t *trouble) other(m *machine) *machine {
	list := slices.DeleteFunc(t.all(), func(o *machine) bool { return o == m })
	return list[t.random.IntN(len(list))]
}

func (t *trouble) split(*machine) string {
	list := t.all()
	t.random.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	for i, a := range list[:len(list)/2] {
		_ = i
		for _, b := range list[len(list)/2:] {
			t.net.cut(a.member.ID, b.member.ID)
			t.net.cut(b.member.ID, a.member.ID)
		}
	}
	return fmt.Sprint(len(list)/2, " nodes from the others")
}

func (t *trouble) badLine(*machine) string {
	t.net.be(simnet.Link{
		Delay: time.Millisecond, Jitter: time.Duration(t.random.IntN(60)) * time.Millisecond,
		Drop: t.random.Float64() / 5, Duplicate: t.random.Float64() / 5, Late: t.random.Float64() / 10,
	})
	return "and all others"
}

func (t *trouble) clockJump(m *machine) string {
	p := m.now()
	if p == nil {
		return "nothing"
	}
	jump := time.Duration(t.random.IntN(7200)-3600) * time.Second
	p.clock.Store(int64(jump))
	return jump.String()
}

func (t *trouble) fullDisk(m *machine) string {
	p := m.now()
	if p == nil {
		return "nothing"
	}
	p.disk.full.Store(true)
	time.AfterFunc(time.Duration(t.random.IntN(5000))*time.Millisecond, func() { p.disk.full.Store(false) })
	return ""
}

// badWrite lets one call on the disk fail: a write, a sync, or whatever it is.
func (t *trouble) badWrite(m *machine) string {
	p := m.now()
	if p == nil {
		return "nothing"
	}
	k := 1 + t.random.IntN(40)
	p.disk.fail.Store(int64(k))
	return fmt.Sprintf("in %d changes", k)
}

func (t *trouble) slowDisk(m *machine) string {
	p := m.now()
	if p == nil {
		return "nothing"
	}
	p.disk.slow.Store(int64(t.random.IntN(200)) * int64(time.Millisecond))
	time.AfterFunc(time.Duration(t.random.IntN(5000))*time.Millisecond, func() { p.disk.slow.Store(0) })
	return ""
}

func (t *trouble) handOver(m *machine) string {
	p := m.now()
	if p == nil {
		return "nothing"
	}
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	return fmt.Sprint(p.node.Load().HandOver(ctx))
}

// rot flips a bit on the disk of the one machine whose disk does such things.
func (t *trouble) rot(*machine) string {
	vault := t.vaults[t.random.IntN(len(t.vaults))]
	name, at := t.rotten.flip(t.random, func(name string) bool {
		return strings.HasPrefix(name, "vaults/"+vault+"/log/") || strings.HasPrefix(name, "vaults/"+vault+"/blocks/")
	})
	if name == "" {
		return "nothing"
	}
	t.rots++
	return fmt.Sprintf("(it is node %d) in %s at %d", t.rotten.member.ID, name, at)
}

// flip flips one bit of one file, and says where.
func (m *machine) flip(r *rand.Rand, which func(name string) bool) (file string, at int64) {
	m.lab.mu.Lock()
	disk := m.disk
	m.lab.mu.Unlock()
	var names []string
	files := map[string]string{}
	for _, vault := range m.lab.vaults {
		for _, folder := range []string{"log", "blocks"} {
			maps.Copy(files, allFiles(disk, "vaults/"+vault+"/"+folder))
		}
	}
	for name, text := range files {
		if which(name) && strings.Trim(text, "\x00") != "" {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return "", 0
	}
	slices.Sort(names)
	file = names[r.IntN(len(names))]
	text := files[file]
	at = r.Int64N(int64(len(strings.TrimRight(text, "\x00"))))
	if !m.flipAt(file, at, 1<<r.IntN(8)) {
		return "", 0 // it was sealed this moment
	}
	return file, at
}

// flipAt flips bits of one byte, and reports whether the file is there.
func (m *machine) flipAt(file string, at int64, bits byte) bool {
	m.lab.mu.Lock()
	defer m.lab.mu.Unlock()
	f, err := m.disk.Open(file, fsx.ReadWrite)
	if err != nil {
		return false
	}
	defer f.Close()
	b := make([]byte, 1)
	if _, err := f.ReadAt(b, at); err != nil {
		return false
	}
	b[0] ^= bits
	_, err = f.WriteAt(b, at)
	return err == nil
}

// join adds a new machine to the cluster, if there are not too many.
func (t *trouble) join(m *machine) string {
	p := m.now()
	if p == nil || len(t.all()) > 5 || t.joined == 3 {
		return "nothing"
	}
	t.joined++
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	name := fmt.Sprint("late", t.joined)
	self, all, err := p.node.Load().Add(ctx, Member{Name: name, Address: "lab of " + name})
	if err != nil || p.ended.Load() {
		t.ghosts = append(t.ghosts, name)
		return fmt.Sprintf("lets nobody in: %v", err)
	}
	t.add(self, nil, all).boot()
	return fmt.Sprintf("lets node %d in", self.ID)
}

// leave takes a machine out of the cluster, if there are enough.
func (t *trouble) leave(m *machine) string {
	p := m.now()
	if p == nil || len(t.all()) < 4 || t.leaving != nil {
		return "nothing"
	}
	o := t.other(m)
	t.ghosts = append(t.ghosts, o.member.Name)
	ctx, cancel := context.WithTimeout(context.Background(), 3*time.Second)
	defer cancel()
	err := p.node.Load().Remove(ctx, o.member.Name)
	t.mu.Lock()
	o.removed = true
	t.mu.Unlock()
	t.leaving = o
	return fmt.Sprintf("removes node %d: %v", o.member.ID, err)
}

// farewell turns off a machine that leaves, when no group counts on it any more. Who does not wait
// for that, and removes one machine after the other, can lose a majority.
func (t *trouble) farewell() bool {
	if t.leaving == nil {
		return true
	}
	for _, m := range t.all() {
		p := m.now()
		if p == nil {
			return false
		}
		st, err := p.node.Load().Status()
		if err != nil {
			return false
		}
		for _, g := range st.Groups {
			if slices.Contains(g.Members.All(), t.leaving.member.ID) {
				t.counted = fmt.Sprintf("%+v at node %d", g, m.member.ID)
				return false
			}
		}
	}
	t.note("--- node %d is gone", t.leaving.member.ID)
	t.leaving.crash(false)
	t.leaving = nil
	return true
}

// cure ends all troubles, and lets operators end what they began.
func (t *trouble) cure() error {
	t.note("--- all is well again")
	t.net.heal()
	t.net.be(fine)
	for _, m := range t.all() {
		p := m.boot()
		p.ice.open()
		p.disk.fuse.Store(-1)
		p.disk.fail.Store(0)
		p.disk.full.Store(false)
		p.disk.slow.Store(0)
	}
	t.restartDead()
	for _, name := range t.ghosts {
		if err := t.insist(time.Minute, func(ctx context.Context) error {
			p := t.all()[t.draw(len(t.all()))].now()
			if p == nil {
				return base.ErrBusy
			}
			err := p.node.Load().Remove(ctx, name)
			if _, gone := p.node.Load().member(name); gone != nil {
				return nil
			}
			return err
		}); err != nil {
			return fmt.Errorf("node %s cannot be removed: %w", name, err)
		}
	}
	for end := time.Now().Add(time.Minute); !t.farewell(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			return fmt.Errorf("groups count on node %d, which was removed: %s", t.leaving.member.ID, t.counted)
		}
	}
	return nil
}
