package cluster

import (
	"errors"
	"slices"
	"testing"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/format/record"
)

// TestStolenNode tells the directory what a node of region b may say that is in other hands: it gets
// no other region, and others keep their keys.
func TestStolenNode(t *testing.T) {
	founders := []Member{
		{ID: 1, Name: "a", Address: "1", Region: "us", Cosigner: "good"},
		{ID: 2, Name: "e", Address: "2", Region: "eu"},
	}
	p := firstPlan(founders, 1)
	for _, c := range []directoryCommand{
		{Node: &Member{ID: 9, Name: "e2", Address: "9", Region: "us"}}, // a node that there is no certificate of
		{Node: &Member{ID: 9, Name: "e", Address: "9", Region: "us"}},  // gets the thief's name
		{Leave: new(groups.NodeID(2))},
		{Node: &Member{ID: 2, Name: "e", Address: "2", Region: "us"}},
		{Node: &Member{ID: 8, Name: "e", Address: "8", Region: "us"}},
		{Leave: new(groups.NodeID(1))},
		{Node: &Member{ID: 1, Name: "a", Address: "1", Region: "us"}},
		{Cosigns: &cosigns{Node: 1, VKey: "evil"}},
	} {
		p.apply(c)
	}
	for _, m := range p.Nodes {
		if m.Name == "e" && m.Region != "eu" || m.Cosigner == "evil" {
			t.Errorf("the directory believes %+v", m)
		}
	}
	if !slices.ContainsFunc(p.Gone, func(m Member) bool { return m.ID == 1 && m.Cosigner == "good" }) {
		t.Errorf("the key of a node that left is forgotten: %+v", p.Gone)
	}
	for _, c := range []directoryCommand{{Cosigns: &cosigns{Node: 1}}, {Began: &began{Node: 1}}} {
		if err := c.mayTell(2); !errors.Is(err, base.ErrDenied) {
			t.Errorf("node 2 speaks for node 1: %v", err)
		}
	}
	d := &directory{plan: *firstPlan(founders, 1)}
	for _, s := range d.plan.Shards {
		for _, m := range founders {
			if d.hears(m.ID, s.Group) != (m.Region == s.Region) {
				t.Errorf("group %d of region %s and node %s of region %s", s.Group, s.Region, m.Name, m.Region)
			}
		}
	}
}

// TestAddedWithAKey adds a node in whose name somebody else says with which key it cosigns.
func TestAddedWithAKey(t *testing.T) {
	p := firstPlan([]Member{{ID: 1, Name: "a", Address: "a"}}, 1)
	p.apply(directoryCommand{Node: &Member{ID: 2, Name: "b", Address: "b", Cosigner: "of a thief", Log: &record.VaultID{1}}})
	if m := p.Nodes[1]; m.Cosigner != "" || m.Log != nil {
		t.Errorf("it is believed: %+v", m)
	}
}
