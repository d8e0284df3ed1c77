package locks

import (
	"cmp"
	"slices"
	"time"
)

// Entry is a lock that an owner holds or waits for.
type Entry struct {
	Owner   int64 // its ID
	Name    Name
	Mode    Mode
	Granted bool
	Since   time.Time // when the wait began; zero if that is not known
}

// List returns the locks at one instant. There can be millions of row locks, so it has only those with a waiter.
func (m *Manager) List() (list []Entry) {
	m.mu.Lock()
	for name, l := range m.locks {
		if name.Kind == Row && len(l.queue) == 0 {
			continue
		}
		for _, h := range l.holders {
			list = append(list, Entry{Owner: h.owner.ID, Name: name, Mode: (h.modes | h.lasting).Firm(), Granted: true})
		}
		for _, w := range l.queue {
			list = append(list, Entry{Owner: w.owner.ID, Name: name, Mode: w.Mode.Firm(), Since: w.since})
		}
	}
	m.mu.Unlock()
	slices.SortStableFunc(list, func(a, b Entry) int { return cmp.Compare(a.Owner, b.Owner) })
	return list
}

func (m *Manager) waiterOf(owner int64) *waiter {
	for w := range m.waiting {
		if w.owner.ID == owner {
			return w
		}
	}
	return nil
}

// Awaited returns the lock that the owner with an ID waits for.
func (m *Manager) Awaited(owner int64) (name Name, waits bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if w := m.waiterOf(owner); w != nil {
		return w.Name, true
	}
	return Name{}, false
}

// Blockers returns the IDs of the owners that an owner waits for: holders, and requests ahead in the queue.
func (m *Manager) Blockers(owner int64) (ids []int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	w := m.waiterOf(owner)
	if w == nil {
		return nil
	}
	l := m.locks[w.Name]
	for _, h := range l.holders {
		if h.blocks(w) {
			ids = append(ids, h.owner.ID)
		}
	}
	for _, ahead := range l.queue[:slices.Index(l.queue, w)] {
		if !w.passes && w.Mode.Conflicts(ahead.Mode) {
			ids = append(ids, ahead.owner.ID)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Names returns PostgreSQL's names of the modes. [Write] counts as [Exclusive].
func (m Mode) Names() (names []string) {
	if m&Write != 0 {
		m |= Exclusive
	}
	for i, name := range []string{"AccessShare", "RowShare", "RowExclusive", "ShareUpdateExclusive", "Share", "ShareRowExclusive", "Exclusive", "AccessExclusive"} {
		if m&(1<<i) != 0 {
			names = append(names, name+"Lock")
		}
	}
	return names
}
