package cluster

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/vault"
)

// What reviews found of nodes that join and leave.

// slowValues brings the first long value to nodes 2 and 3 alone, and holds up the next one, until goOn is closed.
type slowValues struct {
	Network
	first      *sync.Map
	held, goOn chan bool
}

func (s slowValues) Client(to groups.NodeID) *http.Client {
	c := s.Network.Client(to)
	next := c.Transport
	c.Transport = roundTrip(func(r *http.Request) (*http.Response, error) {
		if r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/blocks/") {
			first, _ := s.first.LoadOrStore("", r.URL.Path)
			select {
			case <-s.goOn:
			default:
				if first != r.URL.Path {
					select {
					case s.held <- true:
					default:
					}
					<-s.goOn
				} else if to > 3 {
					return nil, errors.New("connection reset")
				}
			}
		}
		return next.RoundTrip(r)
	})
	return c
}

func (l *lab) leadAll() {
	l.lead(l.machines[0])
	for _, g := range l.node(0).shardIDs() {
		l.give(g, 1)
	}
}

func (l *lab) remove(by, i int, within time.Duration) error {
	ctx, cancel := context.WithTimeout(l.t.Context(), within)
	defer cancel()
	return l.node(by).Remove(ctx, l.machines[i].member.Name)
}

func (l *lab) join(region string) (m *machine) {
	l.until("adding a node", func(ctx context.Context) error {
		self, all, err := l.node(0).Add(ctx, Member{Name: "late", Address: "lab of late", Region: region})
		if err == nil {
			m = l.add(self, nil, all)
		}
		return err
	})
	l.start(m)
	return m
}

func write(ctx context.Context, n *Node, name string, values ...string) error {
	v, err := n.Vault(ctx, name)
	if err != nil {
		return err
	}
	tx := &vault.Tx{Actor: "lab"}
	for _, value := range values {
		content, err := v.StageBytes(ctx, []byte(value), "")
		if err != nil {
			return err
		}
		tx.Put([]byte(value[:1]), content, vault.PutOptions{})
	}
	_, err = v.Commit(ctx, tx)
	return err
}

// TestTwoLeaveWhileAValueIsBrought: of two long values the first is on nodes 1 to 3 when 2 and 3 leave.
func TestTwoLeaveWhileAValueIsBrought(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := slowValues{first: &sync.Map{}, held: make(chan bool, 1), goOn: make(chan bool)}
		l := begin(t, 61, func(o *Options, _ *base.Options) { s := s; s.Network = o.Network; o.Network = s }, "", "", "", "", "")
		l.leadAll()
		a, b := strings.Repeat("a", 1e6), strings.Repeat("b", 1e6)
		done := make(chan error, 1)
		go func() { done <- write(context.Background(), l.node(0), "main", a, b) }()
		<-s.held
		for _, i := range []int{1, 2} {
			if err := l.remove(0, i, time.Minute); err != nil {
				t.Fatal(err)
			}
			l.machines[i].crash(false)
		}
		l.net.keepFrom(4, true)
		l.net.keepFrom(5, true)
		close(s.goOn)
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		l.machines[0].crash(false) // one of three, right behind the acknowledgement
		l.net.keepFrom(4, false)
		l.net.keepFrom(5, false)
		l.shows(l.machines[3], "a", a)
	})
}

// TestTakenInAndNotHere: node 3 never gets a vault that was taken in, and that two others have and write.
func TestTakenInAndNotHere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLab(t, 62, "", "", "")
		l.tune = func(o *Options, _ *base.Options) { o.Shards = 1 }
		fill(t, l.machines[1].disk, "ledger", 40)
		l.start()
		l.net.keepFrom(3, true)
		time.Sleep(3 * time.Second)
		l.give(1, 2)
		l.until("a write", func(ctx context.Context) error { return write(ctx, l.node(0), "ledger", "k") })
		l.leadAll()
		if err := l.remove(0, 1, time.Minute); err != nil {
			t.Fatal(err)
		}
		l.machines[1].crash(false)
		late := l.join("")
		l.net.keepFrom(late.member.ID, true) // it does not get the vault either
		hasASay := func(context.Context) error {
			return l.node(0).loop.ask(func(h *groups.Host) error {
				if len(h.Status(1).Members.Voters) < 3 {
					return errNotHere
				}
				return nil
			})
		}
		if l.insist(time.Minute, hasASay) == nil {
			t.Error("a node decides on a vault that one node of three has")
		}
		l.net.keepFrom(3, false)
		l.net.keepFrom(late.member.ID, false)
		l.until("getting a say", hasASay)
		l.machines[0].crash(false) // one of three
		l.until("reading what was acknowledged", func(ctx context.Context) error {
			_, err := get(ctx, l.machines[2].now().node.Load(), "ledger", "k")
			return err
		})
	})
}

// TestRemoveFromAfar asks a node of another region to remove one of two, and ends that when Remove returns.
func TestRemoveFromAfar(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 63, nil, "eu", "eu", "us", "us", "us")
		at, _ := l.node(0).directory.place("main")
		l.lead(l.machines[2])
		l.until("leading", func(context.Context) error {
			_ = l.node(0).loop.ask(func(h *groups.Host) error { return h.Transfer(at.Shard, 2) })
			if !leads(l.node(1), at.Shard) {
				return errNotHere
			}
			return nil
		})
		if err := l.remove(2, 1, time.Minute); err != nil {
			t.Fatal(err)
		}
		l.machines[1].crash(false)
		l.until("writing", func(ctx context.Context) error { return write(ctx, l.node(0), "main", "k") })
	})
}

// TestLeaveAndLack removes three of five, two of which lack a long value: who has left is told nothing.
func TestLeaveAndLack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 65, nil, "", "", "", "", "")
		l.leadAll()
		l.put(l.node(0), "main", "first", "v")
		for _, m := range l.machines {
			l.shows(m, "first", "v")
		}
		l.net.cut(1, 4)
		l.net.cut(1, 5)
		if err := write(t.Context(), l.node(0), "main", strings.Repeat("a", 1e6)); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		l.net.keepFrom(4, true)
		l.net.keepFrom(5, true)
		l.net.heal()
		for _, i := range []int{1, 3, 4} {
			_ = l.remove(0, i, 5*time.Second)
		}
		l.net.keepFrom(4, false) // from here on nothing is wrong with any node or link
		l.net.keepFrom(5, false)
		if err := l.insist(time.Hour, func(context.Context) error { return errors.Join(l.node(0).counts(4), l.node(0).counts(5)) }); err != nil {
			t.Errorf("an hour later: %v", err)
		}
	})
}

// TestOneGroupHoldsUpAll removes a node while one group of the leader waits, as for room on its disk.
func TestOneGroupHoldsUpAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 66, nil, "", "", "", "")
		l.leadAll()
		defer busy(l.node(0), 1)()
		_ = l.node(0).loop.ask(func(h *groups.Host) error { _, err := h.Propose(1, h.Status(1).Term, []byte("{}")); return err })
		_ = l.remove(0, 3, 4*time.Second) // after five seconds the node would hand the group over
		if err := l.node(0).counts(4); err == nil || !strings.Contains(err.Error(), "groups [1] ") {
			t.Errorf("only group 1 is held up: %v", err)
		}
	})
}

// TestRegionAgain adds a node to a region whose last one has left.
func TestRegionAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := begin(t, 64, nil, "eu", "eu", "eu", "us")
		if err := l.remove(0, 3, time.Minute); err != nil {
			t.Fatal(err)
		}
		l.machines[3].crash(false)
		late := l.join("us")
		l.until("founding", func(ctx context.Context) error {
			return late.now().node.Load().CreateVault(ctx, base.CreateOptions{Vault: "there"})
		})
	})
}
