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
	"graven/internal/cluster/mesh"
	"graven/internal/engine/base"
)

// probing is a network in which each machine of a lab listens at the address that it was made with,
// which can also be spelled in upper case.
type probing struct {
	Network
	lab **lab
}

func (p probing) Probe(_ context.Context, m Member) error {
	for _, o := range (*p.lab).all() {
		switch {
		case !strings.EqualFold(o.member.Address, m.Address) || o.now() == nil:
		case o.member.ID == m.ID:
			return nil
		default:
			return mesh.ErrWrongPeer
		}
	}
	return errors.New("connection refused")
}

func probingLab(t *testing.T, regions ...string) (l *lab) {
	l = begin(t, 76, func(o *Options, _ *base.Options) { o.Network, o.Shards = probing{o.Network, &l}, 1 }, regions...)
	return l
}

func TestMistypedAddress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := probingLab(t, "", "", "")
		n, ctx := l.node(0), t.Context()
		for _, step := range []struct {
			stop          bool // node 3, first
			name, address string
			want          error
			former        string
		}{
			{false, "node2", "lab3", base.ErrConflict, ""},
			{false, "node2", "LAB3", base.ErrConflict, ""},
			{false, "node2", "typo", nil, "lab2"},
			{false, "node2", "another typo", nil, "lab2"},
			{false, "node3", "typo", base.ErrInvalid, ""}, // node 2 is not at its address either
			{false, "node2", "lab2", nil, ""},
			{true, "node2", "typo", base.ErrInvalid, ""},
			{false, "node1", "typo", base.ErrInvalid, ""},
			{false, "node2", "LAB2", nil, ""},
			{false, "node3", "new place", nil, "lab3"},
		} {
			if step.stop {
				l.stop(l.machines[2])
				time.Sleep(5 * time.Second)
			}
			err := n.SetAddress(ctx, step.name, step.address, "")
			if m, _ := n.member(step.name); !errors.Is(err, step.want) || m.Former != step.former {
				t.Fatalf("%+v: %v, and the node is %+v", step, err, m)
			}
			if warned := fmt.Sprint(n.Warnings(ctx)); err == nil && strings.Contains(warned, "still reached at lab2") != (step.former == "lab2") {
				t.Errorf("%+v: the warnings are %s", step, warned)
			}
		}
		for _, c := range []struct{ name, address, says string }{
			{"d", "Lab2", `node "node2" listens at`},
			{"d", "lab1", `lab1 is the address of node "node1"; give the new node`},
			{"node1", "lab9", "choose another name"},
		} {
			if _, _, err := n.Add(ctx, Member{Name: c.name, Address: c.address}); !errors.Is(err, base.ErrConflict) || !strings.Contains(err.Error(), c.says) {
				t.Errorf("%+v: %v", c, err)
			}
		}
	})
}

// TestMistypedNodesDoNotCount adds nodes that never start, while a voter is down.
func TestMistypedNodesDoNotCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := probingLab(t, "", "", "")
		l.leadAll()
		l.stop(l.machines[2])
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for _, name := range []string{"d", "e"} {
			_, _, err := l.node(0).Add(ctx, Member{Name: name, Address: "nowhere " + name})
			l.must(err)
		}
		time.Sleep(5 * time.Second)
		l.put(l.node(0), "main", "k", "v")
		l.must(l.node(0).Remove(ctx, "d"))

		// The voter may also go down after the command's check. The leader then waits for it.
		l.must(l.node(0).tell(ctx, directoryCommand{Leave: new(groups.NodeID(2))}))
		time.Sleep(10 * time.Second)
		l.put(l.node(0), "main", "k", "w")
		l.start(l.machines[2])
		l.until("letting it go", func(context.Context) error { return l.node(0).counts(2) })
	})
}
