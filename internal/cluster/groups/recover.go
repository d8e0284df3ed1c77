package groups

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"graven/internal/storage/wal"
)

// recover reads the log, goes on behind it, and starts the groups that it holds. The items that
// are read go the same way as those of a turn.
func (h *Host) recover() error {
	j := &h.journal
	stores := map[GroupID]*store{}
	report, err := j.wal.Read(func(g wal.Group) error {
		j.height, j.line = g.Height+1, g.First+uint64(g.Records)
		var payload []byte
		for _, s := range g.Sections {
			if s.Class != class || payload != nil {
				return fmt.Errorf("%w: frame %d has a section of class %q", ErrCorrupt, g.Height, s.Class)
			}
			payload = s.Bytes
		}
		items, err := parseItems(g.Lines, payload, g.Height)
		if err != nil {
			return fmt.Errorf("frame %d: %w", g.Height, err)
		}
		for _, it := range items {
			if err := replay(stores, it); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		// What stands behind damage may contradict what stands before it; then that is the reason.
		again, other := j.wal.Read(nil)
		if other != nil || again.Damage == nil {
			return err
		}
		report = again
	}
	if d := report.Damage; d != nil {
		return fmt.Errorf("%w: %s: offset %d: %s; this node may have acknowledged entries that are now lost: remove it from its groups, and add it again with a new node id", wal.ErrDamaged, d.File, d.Offset, d.Reason)
	}
	if t := report.Torn; t != nil {
		h.opts.Logger.Info("the last frame of the log was torn; its contents had not been acknowledged to any node", "file", t.File, "offset", t.Offset, "reason", t.Reason)
	}
	if err := j.wal.Resume(); err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(stores)) {
		s := stores[id]
		if s.needed == 0 {
			continue // the crash came while it was founded
		}
		g, err := h.newGroup(id, s)
		if err != nil {
			return err
		}
		h.groups[id], h.order = g, append(h.order, g)
		h.mark(g)
	}
	h.since = h.opts.FileBytes
	h.tidy()
	return nil
}

// replay lets one item of the log happen again.
//
// The log may begin anywhere in a group's life, because old files are gone. Then there is a whole
// copy of the group further on. Before that come lines without a beginning, and maybe the first
// part of a copy that a crash has cut off: until whole is read, nothing that a group seems to be
// counts, and what contradicts it only shows that it was such a part.
func replay(stores map[GroupID]*store, it *item) error {
	s := stores[it.group]
	switch {
	case it.word == gone:
		delete(stores, it.group)
		return nil
	case it.word == start && (s == nil || s.needed == 0):
		s = &store{}
		stores[it.group] = s
	case s == nil:
		return nil
	}
	err := s.apply(it)
	if err != nil && s.needed == 0 {
		delete(stores, it.group)
		return nil
	}
	return err
}

// Entries calls fn with the entries from one index to another, both included, as far as the log
// has them: for a layer above that recovers. The last ones may never be committed, and what was
// is not always known to be after a crash: who asks must know from elsewhere which of them count.
// An error of fn ends it and is returned.
func (h *Host) Entries(id GroupID, from, to uint64, fn func(Entry) error) error {
	g, err := h.find(id)
	if err != nil {
		return err
	}
	s := g.store
	for i := max(from, s.begin.index+1); i <= min(to, s.begin.index+uint64(len(s.entries))); i++ {
		e := s.entries[i-s.begin.index-1]
		if err := fn(Entry{i, e.GetTerm(), dataOf(e)}); err != nil {
			return err
		}
	}
	return nil
}

// Cut lets the group's log begin behind an index, from the next turn on. The layer above holds
// everything up to there on its own disk; of that it must already have been handed the entries.
// Data describes it, in few bytes, to nodes that are too far behind. An index that was cut
// already changes nothing.
func (h *Host) Cut(id GroupID, index uint64, data []byte) error {
	g, err := h.find(id)
	if err != nil {
		return err
	}
	if index > g.handed || len(data) > MaxData {
		return fmt.Errorf("group %d: compact through entry %d with %d bytes: %w: entries up to %d were delivered", id, index, len(data), ErrInvalid, g.handed)
	}
	if index <= g.store.begin.index || g.cut != nil && index <= g.cut.index {
		return nil
	}
	term, err := g.store.Term(index)
	if err != nil {
		return fmt.Errorf("group %d: compact through entry %d: %w", id, index, err)
	}
	// The members are those of that index, not of today: the changes behind it will be applied
	// to them again after a restart, and on every node that begins there.
	at, found := slices.BinarySearchFunc(g.history, index, func(m membersAt, i uint64) int { return cmp.Compare(m.index, i) })
	if !found {
		at--
	}
	members := g.history[at].members
	g.history = slices.Clone(g.history[at:])
	g.cut = &item{word: cut, group: id, index: index, term: term, members: members, data: slices.Clone(data)}
	h.mark(g)
	return nil
}
