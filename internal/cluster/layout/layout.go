// Package layout is the part of the cluster directory's state machine that assigns vaults to shards. Every change is
// deterministic, and one that makes no sense changes nothing. A vault never leaves its region.
package layout

import (
	"slices"
	"strings"

	"graven/internal/cluster/groups"
)

// Layout says which shards there are, and which vaults they carry.
type Layout struct {
	Shards []ShardPlan `json:"shards"` // by group
	Vaults []Placement `json:"vaults"` // by name
}

// Shard finds a group that carries vaults.
func (p *Layout) Shard(g groups.GroupID) (ShardPlan, bool) {
	if i := slices.IndexFunc(p.Shards, func(s ShardPlan) bool { return s.Group == g }); i >= 0 {
		return p.Shards[i], true
	}
	return ShardPlan{}, false
}

// ShardPlan is a group that carries vaults. Its members are the nodes of its region.
type ShardPlan struct {
	Group    groups.GroupID  `json:"group"`
	Region   string          `json:"region"`
	Founders []groups.NodeID `json:"founders"` // who begins it; later nodes join
}

// Placement is where a vault belongs.
type Placement struct {
	Name   string         `json:"name"`
	Region string         `json:"region"`
	Shard  groups.GroupID `json:"shard"`
	// To is the shard that it is on its way to; 0: it stays. See internal/cluster/move.go.
	To    groups.GroupID `json:"to,omitempty"`
	Moves uint64         `json:"moves,omitempty"` // how often it has moved
	Size  uint64         `json:"size,omitempty"`  // records that it had when it left its last shard
}

// AddShards gives a region count new shards.
func (p *Layout) AddShards(region string, founders []groups.NodeID, count int) {
	slices.Sort(founders)
	next := groups.GroupID(1) // 0 is the directory
	if n := len(p.Shards); n > 0 {
		next = p.Shards[n-1].Group + 1
	}
	for range count {
		p.Shards = append(p.Shards, ShardPlan{next, region, founders})
		next++
	}
}

// Place gives a new vault to the shard of its region that has the fewest.
func (p *Layout) Place(name, region string) {
	v := Placement{Name: name, Region: region}
	at, there := slices.BinarySearchFunc(p.Vaults, v, func(a, b Placement) int { return strings.Compare(a.Name, b.Name) })
	if there {
		return
	}
	load := map[groups.GroupID]int{}
	for _, o := range p.Vaults {
		load[o.Shard]++
	}
	for _, s := range p.Shards {
		if s.Region == v.Region && (v.Shard == 0 || load[s.Group] < load[v.Shard]) {
			v.Shard = s.Group
		}
	}
	if v.Shard != 0 { // else there is no such region
		p.Vaults = slices.Insert(p.Vaults, at, v)
	}
}

// Move starts a vault's move to another shard of its region.
func (p *Layout) Move(name string, to groups.GroupID) {
	for i := range p.Vaults {
		v := &p.Vaults[i]
		there := slices.ContainsFunc(p.Shards, func(s ShardPlan) bool { return s.Group == to && s.Region == v.Region })
		if v.Name == name && v.To == 0 && v.Shard != to && there {
			v.To = to
		}
	}
}

// Left completes the move of a vault that has left its shard with size records, after so many earlier moves.
func (p *Layout) Left(name string, moves, size uint64) {
	for i := range p.Vaults {
		v := &p.Vaults[i]
		if v.Name == name && v.To != 0 && v.Moves == moves {
			v.Shard, v.To, v.Moves, v.Size = v.To, 0, v.Moves+1, size
		}
	}
}
