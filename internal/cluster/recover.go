package cluster

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/record"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/storage/wal"
)

// Remains is what Recover found of a vault.
type Remains struct {
	Vault string
	Size  uint64 // records that the vault has now
	// Doubtful is how many of its groups were in the log of the cluster and may never have been
	// decided: nobody was told so, as far as this node knows. They are part of the vault now.
	Doubtful int
	// Alone says that the node had not begun to take part in a cluster: nobody else has anything of the
	// vault, and it can be written as before.
	Alone bool
	Err   error // why the vault could not be brought up to date; it is as it was
}

// Recover ends a cluster that has lost too many nodes for ever, on the one that is left, or on
// the one of those whose log is longest: everything that its log holds becomes part of its
// vaults, and the store is one machine's again. Others may have had more, also what was
// acknowledged; nothing here can tell. So the vaults are read-only until each is adopted, with
// the newest checkpoint that anybody has, and that begins a new epoch. The node must not run.
func Recover(ctx context.Context, host base.Host, o base.Options) (list []Remains, err error) {
	n := &Node{opts: Options{Logger: cmp.Or(o.Logger, slog.New(slog.DiscardHandler))}, vaults: o, host: host, shards: map[groups.GroupID]*shard{}}
	n.dir = fsx.NewDir(fsx.Under(host.Disk, "cluster"), folderRules())
	host.Share, host.Close = n.bequeath, nil // the disk is needed once more
	if n.store, err = store.OpenForSync(ctx, host, o, scrub.New); err != nil {
		return nil, err
	}
	defer func() {
		if n.store != nil {
			err = errors.Join(err, n.store.Close())
		}
	}()
	b, err := n.dir.ReadFile("node.json", 4096)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("cluster/node.json: %w: this store does not belong to a cluster node", base.ErrNotFound)
	}
	var id identity
	if err == nil {
		err = json.Unmarshal(b, &id)
	}
	if err != nil {
		return nil, fmt.Errorf("cluster/node.json: %w", err)
	}
	const shortest = 4096 // files may be longer than that, whatever the node was told
	h, err := groups.Open(groups.Options{Node: id.ID, Log: id.Log, Dir: n.dir.Sub("log"), Rand: host.Rand, FileBytes: shortest})
	if err != nil {
		return nil, fmt.Errorf("the cluster log: %w", err)
	}
	defer func() { err = errors.Join(err, h.Close()) }()
	n.loop = newLoop(h, n)
	_, err = n.dir.ReadFile(beganFile, maxBegan)
	alone := errors.Is(err, fs.ErrNotExist) && blank(h)
	doubtful := map[record.VaultID]int{}
	for _, g := range h.Groups() {
		if g == directoryGroup {
			continue
		}
		if err := n.inherit(g, h.Status(g), doubtful); err != nil {
			return nil, err
		}
	}
	others := otherNodes(h, id.ID)
	known := map[record.VaultID]bool{} // one that was moving is in two shards
	for _, s := range n.shards {
		for _, r := range s.replicas() {
			if known[r.id] || n.store.IsRemoved(r.name) {
				continue
			}
			known[r.id] = true
			v, err := s.open(ctx, r) // which writes into it what the log holds
			if err != nil {
				list = append(list, Remains{Vault: r.name, Err: err})
				continue
			}
			list = append(list, Remains{Vault: r.name, Size: v.View().Size(), Doubtful: doubtful[r.id], Err: n.leaveKeyrings(v, others)})
		}
	}
	names, err := n.store.Vaults(ctx)
	if err != nil {
		return list, err
	}
	for _, name := range names { // one that was between two shards is in none
		if n.storesMirror(name) { // it has a log of its own, and needs no adoption
			continue
		}
		if !slices.ContainsFunc(list, func(r Remains) bool { return r.Vault == name }) {
			_, size, err := n.store.Founded(ctx, name)
			list = append(list, Remains{Vault: name, Size: size, Alone: alone, Err: err})
		}
	}
	slices.SortFunc(list, func(a, b Remains) int { return strings.Compare(a.Vault, b.Vault) })
	err = n.store.Close()
	n.store = nil
	if err != nil {
		return list, err
	}
	return list, leave(ctx, n.host, o, alone)
}

// leave lets the store be one machine's.
func leave(ctx context.Context, host base.Host, o base.Options, alone bool) error {
	s, err := store.Open(ctx, host, o, scrub.New)
	if err != nil {
		return err
	}
	return errors.Join(s.Leave(ctx, alone), s.Close())
}

// inherit finds out which vaults a shard carries, decided or not, and counts the groups of each
// that may not have been.
func (n *Node) inherit(id groups.GroupID, status groups.Status, doubtful map[record.VaultID]int) error {
	s := &shard{id: id, node: n, vaults: map[record.VaultID]*replica{}, names: map[string]*replica{}}
	n.shards[id] = s
	has, err := contentsOf(status.Begin)
	if err != nil {
		return err
	}
	for _, c := range has.Vaults {
		s.add(&replica{shard: s, name: c.Name, id: c.Vault, moves: c.Moves})
	}
	return s.entries(func(e groups.Entry) error {
		if vault, ok := wal.PackedFor(e.Data); ok {
			if e.Index > status.Commit {
				doubtful[vault]++
			}
			return nil
		}
		var c command
		if len(e.Data) == 0 || json.Unmarshal(e.Data, &c) != nil || c.Create == nil {
			return nil
		}
		id, err := c.Create.Vault()
		if err != nil {
			return err
		}
		name, err := c.Create.Name()
		if err == nil && s.named(name) == nil {
			s.add(&replica{shard: s, name: name, id: id, moves: c.Moves})
		}
		return err
	})
}

// heir lets a vault have all of its groups that the log holds.
type heir struct{ *replica }

// bequeath implements [base.Host.Share].
func (n *Node) bequeath(g *record.Genesis, synced uint64) (base.Shared, error) {
	shared, err := n.share(g, synced)
	if err != nil {
		return nil, err
	}
	return heir{shared.(*replica)}, nil
}

// Filed implements [base.Shared]. A group whose chunk block is not here ends it: there is
// nobody to ask for that. Of a vault that was moving two shards may have groups.
func (h heir) Filed(func(*wal.Group) (bool, error)) error {
	carriers := slices.DeleteFunc(slices.Collect(maps.Values(h.shard.node.shards)), func(s *shard) bool { return s.vaults[h.id] == nil })
	slices.SortFunc(carriers, func(a, b *shard) int { return cmp.Compare(a.vaults[h.id].moves, b.vaults[h.id].moves) })
	byHeight := map[uint64]wal.Group{} // of two with one height the later shard's counts
	for _, s := range carriers {
		if err := s.entries(func(e groups.Entry) error {
			if id, ok := wal.PackedFor(e.Data); !ok || id != h.id {
				return nil
			}
			_, term, g, err := wal.Unpack(e.Data)
			if err == nil && term == e.Term && g.First+uint64(g.Records) > h.synced {
				byHeight[g.Height] = g
			}
			return err
		}); err != nil {
			return err
		}
	}
	h.found = nil
	for _, height := range slices.Sorted(maps.Keys(byHeight)) {
		g := byHeight[height]
		if n := len(h.found); n > 0 && h.found[n-1].Height+1 != height || !h.whole(&g) {
			break
		}
		h.found = append(h.found, g)
	}
	return nil
}

// whole reports whether all chunk blocks that a group admits are here.
func (h heir) whole(g *wal.Group) bool {
	for line := range bytes.Lines(g.Lines) {
		rec, err := record.Parse(bytes.TrimSuffix(line, []byte{'\n'}))
		if err != nil {
			continue
		}
		if b, ok := rec.Body.(*record.Block); ok && b.Number == nil && !h.hasBlock(b.ID) {
			return false
		}
	}
	return true
}

// hasBlock looks for the file of a chunk block.
func (h heir) hasBlock(id record.ID) bool {
	folder := "vaults/" + h.name + "/blocks/"
	for _, name := range []string{"open/up-" + id.Hex(), "sealed/" + id.Hex()[:2] + "/" + id.Hex() + ".blk", "disposed/" + id.Hex() + ".stub"} {
		if _, err := h.shard.node.host.Disk.Stat(folder + name); err == nil {
			return true
		}
	}
	return false
}
