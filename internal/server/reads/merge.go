package reads

import (
	"iter"
	"slices"
)

// newestFirst merges lists that each have their newest read first. It reads one event ahead in each list, and ends
// at the first error.
func newestFirst(lists []iter.Seq2[Read, error]) iter.Seq2[Read, error] {
	type cursor struct {
		head Read
		next func() (Read, error, bool)
	}
	return func(yield func(Read, error) bool) {
		var open []cursor // the one with the newest head is last
		advance := func(next func() (Read, error, bool)) bool {
			r, err, more := next()
			if err != nil {
				yield(r, err)
				return false
			}
			if more {
				place := len(open)
				for place > 0 && open[place-1].head.Seq > r.Seq {
					place--
				}
				open = slices.Insert(open, place, cursor{r, next})
			}
			return true
		}
		for _, list := range lists {
			next, stop := iter.Pull2(list)
			defer stop()
			if !advance(next) {
				return
			}
		}
		for len(open) > 0 {
			newest := open[len(open)-1]
			open = open[:len(open)-1]
			if !yield(newest.head, nil) || !advance(newest.next) {
				return
			}
		}
	}
}
