package block

import "graven/internal/format/record"

// SetAside takes the table of a numbered block out of memory until the mentions reach it. So a replay of a whole log
// needs only a few tables at a time. The block must have been loaded without an error. Call it before the first mention.
func (o *Order) SetAside(rec record.Block) {
	s, waiting := o.store, o.aside[rec.Class]
	if n := len(waiting); n > 0 && *waiting[n-1].Number >= *rec.Number {
		return // they are taken back in the order of their numbers
	}
	s.mu.Lock()
	c := s.class(rec.Class)
	b := c.sealed[*rec.Number]
	table := b.frames
	b.frames = nil
	s.mu.Unlock()
	s.drop(c.artifacts, []*frameList{table})
	o.aside[rec.Class] = append(waiting, rec)
}

// takeBack loads the first table of a class that was set aside. After an error the Order gives no usable Mark.
func (o *Order) takeBack(class string) error {
	rec := o.aside[class][0]
	o.aside[class] = o.aside[class][1:]
	err := o.store.reload(rec)
	o.spoil(err)
	return err
}

// asideBefore reports whether the table of an earlier block than that of a position is set aside.
func (o *Order) asideBefore(at ClassMark) bool {
	waiting := o.aside[at.Class]
	return len(waiting) > 0 && *waiting[0].Number < at.Number
}

// reload registers the artifacts of a numbered block again. Like the first load it refuses duplicates, of which only
// the Finder may know by now.
func (s *Store) reload(rec record.Block) error {
	entries, _, damage := s.locate(rec)
	unique := entries[:0]
	for _, e := range entries {
		duplicate, err := s.Mentioned(rec.Class, e.ID)
		switch {
		case err != nil:
			return err
		case !duplicate:
			unique = append(unique, e)
		case damage == nil:
			damage = s.duplicate(rec, e)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.class(rec.Class)
	b := c.sealed[*rec.Number]
	b.frames = c.artifacts.newList(b.source, *rec.Number)
	for _, e := range unique {
		c.artifacts.put(b.frames, e.ID, e.Offset, uint32(e.Size))
	}
	return damage
}

func (s *Store) duplicate(rec record.Block, e Entry) *Damage {
	return &Damage{File: s.files.path(sealedName(rec.ID)), Offset: e.start(), What: "frame", ID: e.ID, Wanted: "an artifact that the class does not have yet", Got: "a duplicate"}
}
