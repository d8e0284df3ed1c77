package block

import (
	"errors"

	"graven/internal/format/record"
)

// Predict returns the record that [Store.Seal] will give for the block at the tail of a class, and changes nothing.
// ok is false if the block is empty. Nobody may append to the class meanwhile.
//
// The leader of a cluster needs it: it may end a block only after the record is decided.
func Predict(s *Store, class string) (rec record.Block, ok bool, err error) {
	s.sealing.Lock()
	defer s.sealing.Unlock()
	s.mu.RLock()
	c := s.lookupClass(class)
	b, count := c.open[c.tail], 0
	if b != nil {
		count = b.count
	}
	s.mu.RUnlock()
	if count == 0 {
		return rec, false, nil
	}
	h, err := s.files.open(s.source(b.source))
	if err != nil {
		return rec, false, err
	}
	defer s.files.release(h)
	plan, err := s.planSeal(b, h, uint64(count))
	if errors.Is(err, ErrDamaged) {
		plan, err = s.planHealed(b, h, count, err)
	}
	return plan.rec, err == nil, err
}
