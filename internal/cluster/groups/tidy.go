package groups

import (
	"cmp"
	"slices"
)

// spareFiles is how many files the log may take beyond twice what lives in it.
const spareFiles = 4

// tidy lets the log forget the frames that no group needs, and looks whether old files are held
// by few live items. It looks at all groups, so it does so only now and then.
func (h *Host) tidy() {
	if h.since < h.opts.FileBytes/8 && !h.copies {
		return
	}
	h.since = 0
	low, live := h.journal.height, int64(0)
	for _, g := range h.order {
		if at := g.store.needed; at > 0 {
			low = min(low, at)
		}
		live += g.store.bytes + 4*lineBytes
	}
	if low > 0 {
		h.journal.wal.Forget(low - 1)
	}
	h.copies = int64(h.journal.wal.Held()) > spareFiles+2*live/h.opts.FileBytes
}

// again returns what lives of the groups that hold the oldest frames, to be written once more. Old
// files are free when that is durable. As this happens only when the log has grown to more than
// twice what lives in it, no byte is written again more often than new ones are written.
func (h *Host) again() []*item {
	groups := slices.Clone(h.order)
	slices.SortStableFunc(groups, func(a, b *group) int { return cmp.Compare(a.store.needed, b.store.needed) })
	var items []*item
	budget := h.opts.FileBytes / 16
	for _, g := range groups {
		if budget <= 0 {
			break
		}
		if g.store.needed > 0 { // otherwise it is about to be written for the first time
			items = append(items, g.store.copy()...)
			budget -= g.store.bytes + 4*lineBytes
		}
	}
	return items
}
