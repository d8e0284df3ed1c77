package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
)

// judge holds what clients saw against what the disks hold in the end. All nodes were closed.
func (d *diary) judge(vaults []string) error {
	var disks []fsx.Disk
	for _, m := range d.lab.all() {
		disks = append(disks, m.disk)
	}
	for _, vault := range vaults {
		first := truth(disks[0], vault)
		for i, disk := range disks {
			if err := d.whole(disk, vault); err != nil {
				return fmt.Errorf("vault %s, replica %d: %w", vault, i, err)
			}
			if err := sameTruth(first, truth(disk, vault)); err != nil {
				return fmt.Errorf("vault %s, replicas 0 and %d: %w", vault, i, err)
			}
		}
		written, err := d.kept(disks[0], vault)
		if err != nil {
			return fmt.Errorf("vault %s: %w", vault, err)
		}
		if err := d.linear(vault, written); err != nil {
			return fmt.Errorf("vault %s: %w", vault, err)
		}
	}
	return nil
}

// alone opens the disk of a closed node as a store of its own.
func alone(disk fsx.Disk) (*store.Store, error) {
	return store.Open(context.Background(), base.Host{
		Disk: disk, Now: time.Now, Owner: "a judge", Rand: rand.NewChaCha8([32]byte{}),
	}, base.Options{ReadOnly: true, ScrubPeriod: -1, CacheBytes: 1 << 20}, scrub.New)
}

// whole checks a replica like the command check.
func (d *diary) whole(disk fsx.Disk, vault string) error {
	store, err := alone(disk)
	if err != nil {
		return err
	}
	report, err := check.Run(context.Background(), store, vault, check.Options{})
	if err = errors.Join(err, store.Close()); err != nil {
		return err
	}
	for _, f := range report.Findings {
		if !f.Mended {
			return fmt.Errorf("check finds %+v", f)
		}
	}
	return nil
}

// truth reads the files that must be the same on all replicas.
func truth(d fsx.Disk, vault string) map[string]string {
	files := map[string]string{}
	root := "vaults/" + vault + "/"
	for _, folder := range []string{"log", "blocks", "tile"} {
		for name, text := range allFiles(d, root+folder) {
			name = strings.TrimPrefix(name, root)
			if strings.HasPrefix(name, "blocks/healed/") { // a replica's own repairs; their first copies are compared
				continue
			}
			// log/current is a hint. Room for a group that was not decided may have needed a file. What
			// waits for its group does so until the next leader decides something, and what was on its
			// way until the vault is opened again.
			if name != "log/current" && text != "" && !strings.HasPrefix(name, "blocks/open/up-") && !strings.HasPrefix(name, "blocks/open/new-") {
				files[name] = text
			}
		}
	}
	return files
}

// allFiles reads everything below a folder.
func allFiles(d fsx.Disk, folder string) map[string]string {
	files := map[string]string{}
	list, err := d.ReadDir(folder)
	if err != nil {
		return files
	}
	for _, e := range list {
		name := strings.TrimPrefix(folder+"/"+e.Name, "./")
		if e.Dir {
			for name, text := range allFiles(d, name) {
				files[name] = text
			}
			continue
		}
		f, err := d.Open(name, fsx.Read)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		size, _ := f.Size()
		b := make([]byte, size)
		_, _ = f.ReadAt(b, 0)
		_ = f.Close()
		files[name] = string(b)
	}
	return files
}

func sameTruth(a, b map[string]string) error {
	if len(a) < 3 {
		return fmt.Errorf("there are only %d files", len(a))
	}
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(a))) { // a difference in the log explains one in blocks
		if text := a[name]; b[name] != text {
			common := min(len(text), len(b[name]))
			return fmt.Errorf("%s has %d bytes here, and other %d there; the longer one ends with %.2000q", name, len(text), len(b[name]), text[common:]+b[name][common:])
		}
	}
	for name := range b {
		if _, ok := a[name]; !ok {
			return fmt.Errorf("%s is there alone", name)
		}
	}
	return nil
}

// kept reads the log of a vault. Every acknowledged write is in it where its receipt says, no id
// stands in it twice, and it continues everything that was ever signed. It returns the records by id.
func (d *diary) kept(disk fsx.Disk, vault string) (map[string]uint64, error) {
	store, err := alone(disk)
	if err != nil {
		return nil, err
	}
	defer store.Close()
	v, err := store.Vault(context.Background(), vault)
	if err != nil {
		return nil, err
	}
	if err := signedInTime(v, d.notes[vault]); err != nil {
		return nil, err
	}
	w := v.View()
	written, heads := map[string]uint64{}, d.heads[vault]
	var tree frontier
	for seq := range w.Size() {
		if root, signed := heads[seq]; signed && root != tree.root() {
			return nil, fmt.Errorf("for size %d root %v was signed, the log has %v", seq, root, tree.root())
		}
		line, err := w.Record(seq)
		if err != nil {
			return nil, err
		}
		tree.add(merkle.LeafHash(line))
		rec, err := record.Parse(line)
		if err != nil {
			return nil, err
		}
		tx, ok := rec.Body.(*record.Tx)
		if !ok || tx.Actor != "client" {
			continue
		}
		if first, twice := written[tx.ID]; twice {
			return nil, fmt.Errorf("%s happened twice: as record %d and %d", tx.ID, first, seq)
		}
		written[tx.ID] = seq
	}
	for size, root := range heads {
		if size > w.Size() || size == w.Size() && root != tree.root() {
			return nil, fmt.Errorf("size %d was signed with root %v; the log has %d records, and root %v", size, root, w.Size(), tree.root())
		}
	}
	for _, a := range d.acts {
		if a.vault != vault || a.kind == reads {
			continue
		}
		seq, ok := written[a.id]
		if a.result == done && (!ok || seq != a.seq) {
			return nil, fmt.Errorf("%v was acknowledged, the log has it as record %d", a, seq)
		}
		if a.result == refused && ok && a.tries == 1 {
			return nil, fmt.Errorf("%v was refused, and is record %d", a, seq)
		}
	}
	return written, nil
}

// frontier is the right edge of a Merkle tree: the roots of its full subtrees, the greatest first.
type frontier struct {
	size  uint64
	roots []merkle.Hash
}

func (f *frontier) add(leaf merkle.Hash) {
	for n := f.size; n&1 == 1; n >>= 1 {
		last := len(f.roots) - 1
		leaf, f.roots = merkle.NodeHash(f.roots[last], leaf), f.roots[:last]
	}
	f.roots = append(f.roots, leaf)
	f.size++
}

func (f *frontier) root() merkle.Hash {
	if f.size == 0 {
		return merkle.EmptyRoot()
	}
	root := f.roots[len(f.roots)-1]
	for i := len(f.roots) - 2; i >= 0; i-- {
		root = merkle.NodeHash(f.roots[i], root)
	}
	return root
}

// linear asks for an order of what happened to each key that explains all answers, and in which
// nothing that ended before something else began comes behind it.
func (d *diary) linear(vault string, written map[string]uint64) error {
	byKey := map[string][]porcupine.Operation{}
	for _, a := range d.acts {
		if a.vault != vault || a.kind == appends {
			continue
		}
		_, happened := written[a.id]
		back := a.back
		switch {
		case a.kind == reads || a.result == done:
		case happened: // it may have taken effect long after the client had given up
			a.result, back = done, math.MaxInt64
		case a.result != refused || a.tries > 1:
			continue // it never happened, and why it was refused at last nobody knows
		}
		byKey[a.key] = append(byKey[a.key], porcupine.Operation{ClientId: a.client, Input: a, Call: a.call, Return: back})
	}
	for key, ops := range byKey {
		if result := porcupine.CheckOperationsTimeout(register, ops, time.Minute); result != porcupine.Ok {
			text := ""
			for _, o := range ops {
				text += fmt.Sprintf("\n%v", o.Input)
			}
			return fmt.Errorf("what clients saw of %s has no order (%v):%s", key, result, text)
		}
	}
	return nil
}

// register is one key: its state is the value, "" if there is none.
var register = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, _ any) (bool, any) {
		a := input.(*act)
		switch {
		case a.kind == reads:
			return a.value == state, state
		case a.cond != nil && (a.wanted == state) != (a.result == done):
			return false, state
		case a.result == refused:
			return true, state
		}
		return true, a.value
	},
}

// whereabouts says of a vault where each node has it, for whoever looks for the reason of a failure.
func (l *lab) whereabouts(vault string) {
	for _, m := range l.all() {
		p := m.now()
		if p == nil {
			l.note("node %d is off", m.member.ID)
			continue
		}
		n := p.node.Load()
		at, _ := n.directory.place(vault)
		l.note("node %d: %+v", m.member.ID, at)
		_ = n.loop.ask(func(h *groups.Host) error {
			s := h.Status(directoryGroup)
			l.note("  directory: led by %d in %d, applied %d, %+v", s.Leader, s.Term, s.Applied, s.Members)
			s = h.Status(at.Shard)
			l.note("  its group: led by %d in %d, applied %d of %d, %+v", s.Leader, s.Term, s.Applied, s.Last, s.Members)
			return nil
		})
		for _, id := range n.shardIDs() {
			s := n.shard(id)
			d, left := s.departure(vault)
			text := fmt.Sprintf("  group %d: applied %d, leads in %d", id, s.applied.Load(), s.leads.Load())
			if left {
				text += fmt.Sprintf(", left with %d records after %d moves", d.Size, d.Moves)
			}
			if r := s.named(vault); r != nil {
				text += fmt.Sprintf(", here since move %d, gone: %v", r.moves, r.gone.Load())
				if v := r.vault.Load(); v != nil {
					text += fmt.Sprintf(", has %d records", v.View().Size())
				}
			}
			l.note("%s", text)
		}
	}
}
