package groups

import (
	"errors"
	"slices"
)

// Campaign lets this node ask for the leadership now, without waiting for the clock. Others
// refuse while they hear a leader.
func (h *Host) Campaign(id GroupID) error {
	g, err := h.find(id)
	if err != nil {
		return err
	}
	err = g.try("campaign", g.raw.Campaign)
	h.mark(g)
	return err
}

// Remove forgets a group for good. It is durable with the next turn.
func (h *Host) Remove(id GroupID) error {
	g, err := h.find(id)
	if err != nil && !errors.Is(err, ErrBroken) {
		return err
	}
	delete(h.groups, id)
	h.queue = slices.DeleteFunc(h.queue, func(it *item) bool { return it.group == id })
	h.order = slices.DeleteFunc(h.order, func(o *group) bool { return o == g })
	h.due = slices.DeleteFunc(h.due, func(o *group) bool { return o == g })
	h.held = slices.DeleteFunc(h.held, func(t tidings) bool { return t.group == id })
	h.queue = append(h.queue, &item{word: gone, group: id})
	return nil
}
