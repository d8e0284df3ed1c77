package block

import (
	"fmt"
	"testing"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

func TestTablesThatAreSetAside(t *testing.T) {
	const blocks, each = 5, 20
	for _, forgery := range []string{"none", "duplicate", "unmentioned"} {
		disk := fsx.NewMem()
		s := openOn(t, disk)
		var recs []record.Block
		var lists [][]Artifact
		for i := range blocks {
			list := arts(fmt.Sprint("block ", i), each)
			if forgery == "duplicate" && i == 3 {
				list[7] = lists[1][7]
			}
			put(t, s, "main", list...)
			recs, lists = append(recs, sealFull(t, s, "main")), append(lists, list)
			must(t, s.Sealed(recs[i]))
			s.Forget(s.Mark()) // so that the writer does not notice the duplicate
		}
		must(t, s.Close())

		s, index := openOn(t, disk), newShelf()
		s.SetFinder(index)
		order := NewOrder(s, Mark{})
		for _, rec := range recs {
			must(t, s.LoadSealed(rec))
			order.SetAside(rec)
		}
		replay := func() error {
			for i, list := range lists {
				if forgery == "unmentioned" && i == 2 {
					continue
				}
				before := order.Mark()
				for _, a := range append(list, lists[0][0]) {
					if err := order.Mention("main", a.ID); err != nil {
						return err
					}
				}
				if _, err := index.take(s, before, order.Mark()); err != nil {
					return err
				}
				if n := inCatalogs(t, s); n > each {
					t.Errorf("%d artifacts are in memory at block %d", n, i)
				}
				s.Forget(order.Mark())
			}
			return order.Finish()
		}
		if forgery == "none" {
			must(t, replay())
		} else {
			wants(t, replay(), ErrDamaged)
		}
	}
}
