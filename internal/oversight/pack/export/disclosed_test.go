package export

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/layout"
	"graven/internal/oversight/pack/verify"
)

// A marker is qz, the kind of thing that it names, and the number of a customer. Customer 0 has none.
// The kinds are listed, because any word would sometimes match the base64 of a signature.
var markerPattern = regexp.MustCompile(`qz(actor|class|column|folder|grant|matter|people|plan|row|stream|table|value)\d+z`)

type customer struct {
	number int
	letter byte // decides the order of its names
}

func (c customer) name(kind string) string {
	if c.number == 0 {
		return "m" + kind
	}
	name := fmt.Sprintf("%cqz%s%dz", c.letter, kind, c.number)
	if !markerPattern.MatchString(name) {
		panic("markerPattern lacks the kind " + kind)
	}
	return name
}

func (c customer) search() pack.Selection {
	return pack.Selection{Events: &events.Query{Stream: c.name("stream")}}
}

func (f *fixture) addEvent(c customer, hour int) {
	f.commit(func(tx *vault.Tx) {
		b := &events.Batch{Stream: c.name("stream"), Hour: march.Add(time.Duration(hour) * time.Hour), Arrived: march}
		tx.Put(b.Key("A"), vault.Bytes([]byte(eventAt(hour, c.name("value")))), vault.PutOptions{Type: events.MediaType})
	})
}

// addCustomer gives a customer something of every kind. One transaction also writes a key of another.
func (f *fixture) addCustomer(c, other customer, rng *rand.Rand) {
	folder, table, class := c.name("folder")+"/", c.name("table"), c.name("class")
	f.Class(class, "1y", retention.Governance, false)
	f.bind(class, retention.OfPrefix, folder)
	f.bind(class, retention.OfPrefix, "events/"+c.name("stream")+"/")
	f.sql(fmt.Sprintf(`CREATE TABLE %s (id text PRIMARY KEY, %s text UNIQUE); CREATE TABLE %s (who text PRIMARY KEY) WITH (class = 'people', data_subject = 'who')`,
		table, c.name("column"), c.name("people")))
	f.bind(class, retention.OfTable, table)
	f.sql(fmt.Sprintf(`INSERT INTO %s VALUES ('%s', NULL); INSERT INTO %s VALUES ('%s')`, table, c.name("row"), c.name("people"), c.name("row")))
	for i := range 1 + rng.IntN(3) {
		f.addEvent(c, i)
		f.commit(func(tx *vault.Tx) {
			tx.Actor, tx.Reason = c.name("actor"), c.name("value")
			putIn(tx, record.SpaceUser, fmt.Sprint(folder, i), c.name("value"), "")
			putIn(tx, record.SpaceUser, folder+"same", c.name("value"), "")
			if other.number != 0 {
				putIn(tx, record.SpaceUser, other.name("folder")+"/shared", other.name("value"), "")
			}
		})
	}
	f.commit(func(tx *vault.Tx) { putIn(tx, record.SpaceSystem, "grant/email:"+c.name("grant"), c.name("value"), "") })
	f.hold(c.name("matter"), retention.OfPrefix, folder)
	f.hold(c.name("matter"), retention.OfTable, table)
	f.hold(c.name("plan"), retention.OfClass, class)
	if rng.IntN(2) == 0 {
		return
	}
	f.commit(func(tx *vault.Tx) {
		f.Must(retentionadmin.Lock(tx, retention.VersionScope([]byte(folder+"0"), 1), retention.Lock{Mode: retention.Governance, Until: f.Clock.Now().Add(time.Hour)}))
	})
	f.hide(folder+"same", 1)
}

func withCustomers(t *testing.T, seed uint64) (*fixture, customer) {
	f, rng := newFixture(t), rand.New(rand.NewPCG(seed, 117))
	f.Class("people", "none", retention.Governance, true)
	var all []customer
	for _, number := range rng.Perm(12) {
		all = append(all, customer{number, byte('a' + rng.IntN(26))})
	}
	for i, c := range all {
		f.addCustomer(c, all[(i+1)%len(all)], rng)
	}
	return f, customer{}
}

// markersIn returns the markers of a file with the first word of their lines. It also looks into base64.
func markersIn(file []byte) map[string][]string {
	found := map[string][]string{}
	for line := range bytes.Lines(file) {
		words := bytes.Fields(line)
		for _, word := range words {
			decoded, _ := base64.StdEncoding.AppendDecode(nil, word)
			for _, marker := range markerPattern.FindAllString(string(word)+" "+string(decoded), -1) {
				found[marker] = append(found[marker], string(words[0]))
			}
		}
	}
	return found
}

// listsIt reports whether a disclosure accounts for a marker on a kind of line.
func listsIt(d *proof.Disclosure, marker, line string) bool {
	names := map[string][]string{"leaf": d.Neighbours, "tree": d.Beginnings, "path": d.Beginnings, "record": d.Keys, "then": d.Keys, "after": d.Keys}[line]
	isActor := strings.HasPrefix(marker, "qzactor") && (line == "then" || line == "after") && d.Ops > 0
	return isActor || slices.ContainsFunc(names, func(name string) bool { return strings.Contains(name, marker) })
}

func TestAPackageShowsOnlyWhatItsReportLists(t *testing.T) {
	t.Parallel()
	for seed := range uint64(4) {
		f, own := withCustomers(t, seed)
		pseudonym, err := PseudonymOf(f.Vault, own.name("row"))
		f.Must(err)
		listed := 0
		for _, s := range []pack.Selection{
			prefix(own.name("folder") + "/"),
			{Prefix: []byte(own.name("folder") + "/"), Dates: retention.Dates{Before: f.later()}},
			{Tables: []string{own.name("table")}},
			{Hold: own.name("matter")},
			{Hold: own.name("plan")},
			{Pseudonym: pseudonym},
			own.search(),
		} {
			m, report := f.export(s, 0)
			result, err := f.verify(m, verify.Options{})
			f.Must(err)
			d, notes := &result.Disclosed, strings.Join(report.Notes, "\n")
			for name, file := range m {
				for marker, lines := range markersIn(file.Data) {
					for _, line := range lines {
						// Under a hold on a class, the verifier needs the class of the other writes of a transaction.
						isRule := s.Hold == own.name("plan") && strings.Contains(notes, "bindings and table markers") && (name == layout.BasisFile || line == "support")
						if listed++; !isRule && (!strings.HasPrefix(name, "proofs/") || !listsIt(d, marker, line)) {
							t.Errorf("seed %d, %v: %s has %s on a line %q, which the report does not list", seed, s, name, marker, line)
						}
					}
				}
			}
			for what, n := range map[string]int{"next to the selection": len(d.Neighbours), "names of other keys": len(d.Beginnings), "sizes and hashes": int(d.Ops)} {
				if strings.Contains(notes, fmt.Sprintf("%s: %d.", what, n)) != (n > 0) {
					t.Errorf("seed %d, %v: the report does not count %d %s:\n%s", seed, s, n, what, notes)
				}
			}
			if report.Entries == 0 || len(d.Neighbours) > 2*int(report.Lists) {
				t.Errorf("seed %d, %v: %+v has the neighbours %q", seed, s, report.Counts, d.Neighbours)
			}
			if !slices.ContainsFunc(result.Says, func(s string) bool { return strings.HasPrefix(s, layout.DisclosedNote) }) {
				t.Errorf("seed %d, %v: the verifier says only %q", seed, s, result.Says)
			}
		}
		if listed == 0 {
			t.Errorf("seed %d: the search found no marker at all", seed)
		}
	}
}

func TestAProofShowsOnlyWhatItsDisclosureLists(t *testing.T) {
	t.Parallel()
	for seed := range uint64(3) {
		f, own := withCustomers(t, seed)
		folder, view := own.name("folder")+"/", f.Vault.View()
		newest, err := view.Get([]byte(folder + "same"))
		f.Must(err)
		at := f.later().UTC().Format(pack.TimeLayout)
		f.addCustomer(customer{99, 'n'}, own, rand.New(rand.NewPCG(seed, 1)))
		listed := 0
		for _, subject := range []string{
			folder + "0", folder + "zzz", fmt.Sprintf(`history:{"key":%q}`, folder+"same"), fmt.Sprintf(`past:{"key":%q,"time":%q}`, folder+"same", at),
			fmt.Sprintf(`list:{"prefix":%q}`, folder), fmt.Sprintf(`count:{"prefix":%q}`, folder), fmt.Sprintf(`list:{"prefix":%q,"time":%q}`, folder, at),
			fmt.Sprintf(`op:{"seq":%d,"op":0}`, newest.Seq),
		} {
			file, err := prove.Subject(f.Vault.View(), subject)
			f.Must(err)
			var d proof.Disclosure
			f.Must(d.AddProof(file, nil))
			for marker, lines := range markersIn(file) {
				for _, line := range lines {
					if listed++; !listsIt(&d, marker, line) {
						t.Errorf("seed %d: %s has %s on a line %q, which %+v does not list", seed, subject, marker, line, d)
					}
				}
			}
		}
		if listed == 0 {
			t.Errorf("seed %d: the search found no marker at all", seed)
		}
	}
}

func TestAPackageDoesNotGrowWithTheCustomers(t *testing.T) {
	t.Parallel()
	f, sizes := newFixture(t), map[int]int{}
	f.Class("plan", "1y", retention.Governance, false)
	for number := range 400 {
		c := customer{number, byte('a' + number%26)}
		f.bind("plan", retention.OfPrefix, "events/"+c.name("stream")+"/")
		if f.addEvent(c, 0); number+1 != 4 && number+1 != 400 {
			continue
		}
		m, _ := f.export(customer{}.search(), 0)
		for name, file := range m {
			if name != layout.Page { // it is always the same, and would hide the growth
				sizes[number+1] += len(file.Data)
			}
		}
	}
	if sizes[400] > sizes[4]*3/2 {
		t.Errorf("by the number of customers, the package has %v bytes", sizes)
	}
}

func TestOnlyAnEmptyListThatNamesOthersIsWithheld(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.page.off = false
	f.Class("mail", "1y", retention.Governance, false)
	f.Class("people", "none", retention.Governance, true)
	f.bind("mail", retention.OfPrefix, "a/")
	f.Put("b/person", nil, "people", "ann")
	f.put("a/1", "v")
	check := func(s pack.Selection, withheld string) {
		t.Helper()
		m, report := f.export(s, 0)
		says := strings.Contains(strings.Join(report.Notes, " "), "NOT PROVEN")
		if strings.Join(report.Withheld, " ") != withheld || says != (withheld != "") {
			t.Errorf("%v withholds %q, expected %q; the notes are %q", s, report.Withheld, withheld, report.Notes)
		}
		f.reseal(m, func(r *pack.Report) {
			if r.Withheld = nil; withheld == "" {
				r.Withheld = []string{layout.KindLock}
			}
		})
		_, err := f.verify(m, verify.Options{})
		refused(t, "the opposite claim", err, "")
	}
	check(prefix("a/"), "")
	f.hide("b/person", 1)
	check(prefix("a/"), "s3-delete")
	f.hide("a/1", 1)
	check(prefix("a/"), "")
	f.hold("secret-case", retention.OfPrefix, "b/")
	f.hold("another-case", retention.OfPrefix, "b/")
	check(prefix("a/"), "s3-hold")
	check(pack.Selection{Prefix: []byte("a/"), WithLog: true}, "")
}

func TestTheBasisCannotInventOrHideWhatItNeeds(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.page.off = false
	f.Class("mail", "1y", retention.Governance, false)
	f.bind("mail", retention.OfPrefix, "a/")
	f.put("a/1", "v")
	f.sql(`CREATE TABLE held (id int PRIMARY KEY); INSERT INTO held VALUES (1)`)
	f.hold("case", retention.OfTable, "held")
	f.sql(`ALTER TABLE held RENAME TO renamed; TRUNCATE renamed; INSERT INTO renamed VALUES (2)`)

	m, _ := f.export(prefix("a/"), 0)
	basis := m.text(layout.BasisFile)
	m.set(layout.BasisFile, strings.Replace(basis, "version ", "version 1", 1))
	f.reseal(m, nil)
	_, err := f.verify(m, verify.Options{})
	refused(t, "a binding that no record has", err, "")

	m, report := f.export(pack.Selection{Hold: "case"}, 0)
	if rows := strings.Count(m.outline("kind"), "row"); rows != 2 || !report.Complete {
		t.Errorf("the package of the hold has %d rows, and complete is %t", rows, report.Complete)
	}
	without := func(text string) func(*writer) {
		return replan(t, func(b layout.Basis) layout.Basis {
			return slices.DeleteFunc(b, func(v layout.Version) bool { return strings.Contains(string(v.Op.Key), text) })
		})
	}
	for _, text := range []string{"retention/table/held/", "/table 'held"} {
		refused(t, "a basis without "+text, f.forge(pack.Selection{Hold: "case"}, without(text), func(*seqSet) {}), layout.BasisFile)
	}
	var forged *writer
	f.Must(f.forge(pack.Selection{Hold: "case"}, func(w *writer) { forged = w; without("/table 'renamed")(w) }, func(*seqSet) {}))
	if forged.report.Complete {
		t.Error("a package without the table's later name counts as complete")
	}
}
