package aging

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"time"

	"graven/internal/format/proof/tsa/tsatest"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
	"graven/internal/oversight/timestamps"
)

const (
	// Round is the time that one round of [Store.Office] takes.
	Round = 5*time.Minute + time.Second
	// RoundRecords is about the number of records that a round adds to the vault "main".
	RoundRecords = 120
)

// Probes says where the data is that every office has in the middle of its life. A question about that data has the same
// answer at every age.
//
// The actor "rare" writes the keys case/0 to case/9, which the matter "probe" holds. Then come the rows of the table rates,
// the order -2, ten events of the stream "small", and a read of case/1 for the case "inquiry". After End, the data subjects
// cy and dee get ten values each, under people/cy/ and docs/dee/.
type Probes struct {
	Before     uint64    // the position before case/0
	Record     uint64    // the record of case/9
	After      uint64    // the position after it
	Begin, End time.Time // around all but the data subjects
}

// Office is the life of a busy vault, for a number of rounds. The store must be empty.
//
// Each round has documents in the encrypted classes records and people, plain values, SQL, S3 objects, events and recorded
// reads. The keys config/hot and state/latest, and the order -1, change several times in each. Every second round is stamped
// by an authority on loopback. Every twentieth replaces a hold and erases a data subject.
func (s *Store) Office(rounds int) (probes Probes, err error) {
	defer s.catch(&err)
	s.class("records", "7y", "docs/", 2)
	s.class("people", "", "people/", 2)
	policy, number := s.Main.Policy()
	policy.Reads = "strict"
	must(s.Main.SetPolicy(s.ctx, policy, number))

	authority := tsatest.New(s.Now)
	listener := httptest.NewServer(authority)
	defer listener.Close()
	stamper := timestamps.New(s.Main, timestamps.Options{Now: s.Now})
	authorities := []stamping.Authority{{URL: listener.URL, Roots: [][]byte{authority.Root.Raw}}}
	must(stamper.Set(s.ctx, stamping.Settings{Authorities: authorities}, By))

	d := s.openDesk()
	defer d.leave()
	d.sql("CREATE TABLE orders (id int PRIMARY KEY, customer int, amount int, note text)")
	d.sql("CREATE INDEX ON orders (customer)")
	d.sql("CREATE TABLE rates (id int PRIMARY KEY, rate int)")
	d.sql("CREATE TABLE queue (id int PRIMARY KEY, job text)")
	d.sql("INSERT INTO orders VALUES (-1, -1, 0, 'running total')")
	for i := range rounds {
		s.passUntil(time.Duration(i)*Round + 10*time.Second)
		s.put("monitor", "heartbeat", fmt.Sprintln("alive", i))
		d.read("heartbeat", "monitoring")
		check(s.Settle())
		d.work(i)
		if i%2 == 1 {
			must(stamper.Stamp(s.ctx))
		}
		if i%20 == 19 {
			d.counsel(i)
		}
		if i == rounds/2 {
			probes = d.probes()
		}
	}
	return probes, s.Settle()
}

func (d desk) work(round int) {
	for j := range 7 {
		clerk, invoice := fmt.Sprint("clerk-", j), fmt.Sprintf("invoices/%06d-%d", round, j)
		d.put(clerk, fmt.Sprintf("docs/s-%06d/%d-%d", d.dice.IntN(3*round+3), round, j), d.text())
		d.put(clerk, fmt.Sprintf("people/p-%06d/%d", 2*round+j%2, j), d.text())
		d.put(clerk, invoice, d.text())
		d.read(invoice, "billing")
		d.events("app", 5)
	}
	for j := range 5 {
		d.put("monitor", "config/hot", d.text())
		d.sql("INSERT INTO orders VALUES (%d, %d, 1, 'new')", 5*round+j, round)
	}
	for j := range 2 {
		d.sql("UPDATE orders SET amount = amount + 1 WHERE id = %d", d.dice.IntN(5*round+5))
		d.sql("UPDATE orders SET amount = amount + 1 WHERE id = -1")
		d.s3(http.MethodPut, fmt.Sprintf("objects/%06d/%d", round, j), d.text())
		d.s3(http.MethodPut, "state/latest", d.text())
		d.read("config/hot", "monitoring")
	}
	d.sql("INSERT INTO queue VALUES (%d, 'mail')", round)
	d.sql("DELETE FROM queue WHERE id = %d", round-1)
	d.s3(http.MethodPut, fmt.Sprintf("objects/%06d/0", d.dice.IntN(round+1)), d.text())
	d.s3(http.MethodPut, fmt.Sprintf("locks/%06d", round), d.text())
	d.s3(http.MethodDelete, fmt.Sprintf("locks/%06d", round), "")
}

// counsel replaces the hold of 20 rounds ago, and erases a data subject.
func (d desk) counsel(round int) {
	d.hold(fmt.Sprint("matter-", round), retention.Scope{Kind: retention.OfDataSubject, Value: fmt.Sprintf("p-%06d", 2*round)})
	if round >= 20 {
		d.release(fmt.Sprint("matter-", round-20))
	}
	d.erase(fmt.Sprintf("p-%06d", 2*round-9))
}

func (d desk) probes() Probes {
	d.Pass(time.Second)
	p := Probes{Begin: d.Now(), Before: d.Main.View().Seq()}
	for j := range 10 {
		p.Record = d.put("rare", fmt.Sprint("case/", j), fmt.Sprintln("exhibit", j))
	}
	p.After = d.Main.View().Seq()
	d.sql("INSERT INTO rates VALUES (1, 10), (2, 20)")
	d.sql("UPDATE rates SET rate = 11 WHERE id = 1")
	d.sql("INSERT INTO orders VALUES (-2, -2, 5, 'probe')")
	d.events("small", 10)
	d.read("case/1", "inquiry")
	d.Pass(time.Second)
	p.End = d.Now()
	for _, folder := range []string{"people/cy/", "docs/dee/"} {
		for j := range 10 {
			d.put("intake", fmt.Sprint(folder, j), d.text())
		}
	}
	d.hold("probe", retention.Scope{Kind: retention.OfPrefix, Value: "case/"})
	return p
}
