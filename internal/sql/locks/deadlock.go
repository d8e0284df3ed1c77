package locks

// deadlocks reports whether the request that o has just queued closes a cycle of waiting owners. A cycle that only
// exists because of the order of a queue is no deadlock: a request in it is allowed to pass the queue.
func (m *Manager) deadlocks(o *Owner) bool {
	if found, _ := m.path(o, o, false, map[*Owner]bool{}); found {
		return true
	}
	for o.waits != nil {
		found, queued := m.path(o, o, true, map[*Owner]bool{})
		if !found {
			break
		}
		queued.passes = true
		m.wake(queued.Name, m.locks[queued.Name])
	}
	return false
}

// path reports whether from waits for to, directly or through other owners. If queues is set, it also follows
// requests that wait for earlier requests, and returns one such request on the path.
func (m *Manager) path(from, to *Owner, queues bool, seen map[*Owner]bool) (found bool, queued *waiter) {
	w := from.waits
	if w == nil || seen[from] {
		return false, nil
	}
	seen[from] = true
	reaches := func(next *Owner) (bool, *waiter) {
		if next == to {
			return true, nil
		}
		return m.path(next, to, queues, seen)
	}
	l := m.locks[w.Name]
	for i := range l.holders {
		if h := &l.holders[i]; h.blocks(w) {
			if found, queued := reaches(h.owner); found {
				return true, queued
			}
		}
	}
	for _, ahead := range l.queue {
		if ahead == w || w.passes || !queues {
			break
		}
		if w.Mode.Conflicts(ahead.Mode) {
			if found, _ := reaches(ahead.owner); found {
				return true, w
			}
		}
	}
	return false, nil
}
