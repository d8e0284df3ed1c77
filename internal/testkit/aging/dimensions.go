package aging

import (
	"fmt"

	"graven/internal/engine/vault"
	"graven/internal/format/record/retention"
)

// A Dimension is something of which a store can have many.
type Dimension string

// The dimensions that [Store.Add] knows.
const (
	Holds         Dimension = "holds"
	ReleasedHolds Dimension = "released-holds"
	Subjects      Dimension = "subjects" // in steps of 20
	Streams       Dimension = "streams"
	Tables        Dimension = "tables"
)

// Add gives an office so many steps more of a dimension, each in at most a second. None of them touches the probes.
func (s *Store) Add(what Dimension, steps int) (err error) {
	defer s.catch(&err)
	d := s.openDesk()
	defer d.leave()
	for i := range steps {
		d.add(what, i)
	}
	return s.Settle()
}

func (d desk) add(what Dimension, i int) {
	switch name := fmt.Sprint("more_", i); what {
	case Holds, ReleasedHolds:
		d.hold(name, retention.Scope{Kind: retention.OfPrefix, Value: "clients/" + name + "/"})
		if what == ReleasedHolds {
			d.release(name)
		}
	case Subjects:
		tx := &vault.Tx{Actor: "intake"}
		for j := range 20 {
			tx.Put(fmt.Appendf(nil, "docs/%s-%d/1", name, j), vault.Bytes([]byte(d.text())), vault.PutOptions{})
		}
		must(d.Main.Commit(d.ctx, tx))
	case Streams:
		d.events(name, 1)
	case Tables:
		d.sql("CREATE TABLE %s (id int PRIMARY KEY, note text)", name)
	default:
		check(fmt.Errorf("there is no dimension %q", what))
	}
}
