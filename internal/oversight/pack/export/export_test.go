package export

import (
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/proof/tsa/tsatest"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/record/stamping"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/layout"
	"graven/internal/oversight/pack/verify"
	"graven/internal/testkit/retentiontest"
)

func TestKeysAndPositions(t *testing.T) {
	f := newFixture(t)
	f.put("a/1", "one")
	f.put("b", "other")
	second := f.put("a/1", "two")
	f.put("a/2_late", "three")
	f.delete("a/2_late")
	f.append("", "loose")
	columns := []string{"action", "kind", "key", "version", "latest", "content"}

	m, r := f.export(prefix("a/"), 0)
	expect(t, "the trail of a/", m.outline(columns...), `
put key a/1 1 false one
put key a/1 2 true two
put key a/2_late 1 false three
delete key a/2_late 2 true
`)
	if r.Counts != (pack.Counts{Entries: 4, Keys: 2, Values: 3, Lists: 4, Parts: 1}) || !r.Complete {
		t.Errorf("the report is %+v", r)
	}

	m, _ = f.export(pack.Selection{}, second)
	expect(t, "the earlier trail", m.outline(columns...), "put key a/1 1 false one\nput key b 1 true other\nput key a/1 2 true two\n")
	for name := range m {
		if strings.Contains(m.text(name), "a/2_late") && name != layout.Page {
			t.Errorf("%s discloses a key that was written later", name)
		}
	}

	m, _ = f.export(pack.Selection{}, 0)
	if got := m.outline(columns...); !strings.HasSuffix(got, "delete key a/2_late 2 true\nappend keyless loose\n") {
		t.Errorf("the whole trail is\n%s", got)
	}
	for _, s := range []pack.Selection{prefix("nothing/"), prefix("\xff\xff"), prefix(strings.Repeat("a", record.MaxKey))} {
		if _, r := f.export(s, 0); r.Entries != 0 {
			t.Errorf("%v has %d entries", s, r.Entries)
		}
	}
	if _, r := f.export(pack.Selection{}, 1); r.Entries != 0 {
		t.Errorf("the new vault has %d entries", r.Entries)
	}
}

// Concurrent writers share groups, so positions fall inside them.
func TestEveryPositionMatchesTheHistory(t *testing.T) {
	f := newFixture(t)
	var writers sync.WaitGroup
	for w := range 8 {
		writers.Go(func() {
			random := rand.New(rand.NewPCG(1, uint64(w)))
			for i := range 4 {
				tx, key := &vault.Tx{}, fmt.Appendf(nil, "%c/%d", 'a'+random.IntN(2), random.IntN(2))
				if random.IntN(4) == 0 {
					tx.Delete(key, vault.DeleteOptions{AllowAbsent: true})
				} else {
					tx.Put(key, vault.Bytes(fmt.Append(nil, w, i)), vault.PutOptions{})
				}
				if _, err := f.Vault.Commit(ctx, tx); err != nil {
					t.Error(err)
				}
			}
		})
	}
	writers.Wait()
	for at := uint64(1); at <= f.Vault.View().Seq(); at++ {
		view, err := f.Vault.View().At(at)
		f.Must(err)
		var expected []string
		for newest, err := range view.List(ledger.Query{Prefix: []byte("a/"), Deleted: true}) {
			f.Must(err)
			for e, err := range view.History(newest.Key) {
				f.Must(err)
				expected = append(expected, fmt.Sprintf("%d %s %d %t\n", e.Seq, e.Key, e.N, e.N == newest.N))
			}
		}
		m, _ := f.export(prefix("a/"), at)
		got := slices.Sorted(strings.Lines(m.outline("record", "key", "version", "latest")))
		if slices.Sort(expected); !slices.Equal(got, expected) {
			t.Fatalf("at %d the trail has %q, expected %q", at, got, expected)
		}
	}
}

func TestWideTransactionsSpanParts(t *testing.T) {
	f := newFixture(t)
	f.putMany("k/", partEntries+50)
	f.delete("k/0007")
	m, r := f.export(prefix("k/"), 0)
	if r.Counts != (pack.Counts{Entries: partEntries + 51, Keys: partEntries + 50, Values: partEntries + 50, Lists: 5, Parts: 2}) {
		t.Errorf("the counts are %+v", r.Counts)
	}
	if strings.Contains(m.text(layout.PartFile(1))+m.text(layout.PartFile(2)), "secret") {
		t.Error("the proofs disclose other ops of the wide transaction")
	}
	if _, r = f.export(pack.Selection{}, 0); r.Entries != 2*partEntries+101 || r.Parts != 3 {
		t.Errorf("the counts of the whole vault are %+v", r.Counts)
	}
}

func TestAwkwardKeys(t *testing.T) {
	f := newFixture(t)
	large := strings.Repeat("\x00large", 60_000)
	for _, put := range [][2]string{
		{"../../etc/passwd", "x"},
		{"Case", "upper"},
		{"case", "lower"},
		{"CON", "\x00"},
		{"\xff\x00", "binary"},
		{"b64:AA==", ""},
		{"page.HTML", "<script>alert(1)</script>"},
		{"scan.PDF", large},
		{"=cmd|' /C calc'!A0", "f"},
		{" \u00a0+1", "f"},
		{"</script>\u2028\"", "s"},
		{strings.Repeat("é", 511) + "z", "long"},
	} {
		f.commit(func(tx *vault.Tx) {
			content, err := f.Vault.StageBytes(ctx, []byte(put[1]), "")
			f.Must(err)
			tx.Actor = "\t@evil,\n\"x"
			tx.Put([]byte(put[0]), content, vault.PutOptions{Type: "-type"})
		})
	}
	m, _ := f.export(pack.Selection{}, 0)
	var names []string
	for _, e := range m.trail() {
		names = append(names, strings.TrimPrefix(e["file"], "files/000001/"+e["record"]+"-0"))
		if e["actor"] != "\t@evil,\n\"x" || e["type"] != "-type" || e["key"] == "scan.PDF" && m.text(e["file"]) != large {
			t.Errorf("the entry is %q", e)
		}
	}
	expect(t, "the names", strings.Join(names, " "),
		"-etc_passwd.txt -Case.txt -case.txt -CON.bin .txt -b64_AA.txt -page.HTML.txt -scan.pdf -cmd_C_calc_A0.txt -1.txt -script.txt -"+strings.Repeat("é", 31)+"z.txt")
	for _, cell := range []string{",b64:/wA=,", ",b64:YjY0OkFBPT0=,", ",'=cmd|' /C calc'!A0,", ",' \u00a0+1,", ",\"'\t@evil,\n\"\"x\",", ",'-type,"} {
		if !strings.Contains(m.text(layout.TrailCSV), cell) {
			t.Errorf("trail.csv lacks the cell %q", cell)
		}
	}
}

func TestTables(t *testing.T) {
	f := newFixture(t)
	f.put("key", "value")
	f.sql(`ALTER DATABASE main SET lc_ctype = 'C';
		CREATE TABLE orders (id int PRIMARY KEY, item text UNIQUE);
		CREATE TABLE notes (body text);
		INSERT INTO orders VALUES (2, 'pears'), (10, NULL), (3, '');
		UPDATE orders SET item = E'=1+1,\n"x"' WHERE id = 2;
		DELETE FROM orders WHERE id = 3;
		ALTER TABLE orders ADD COLUMN n int DEFAULT -1;
		INSERT INTO notes VALUES (NULL), ('')`)
	before := f.Vault.View().Seq()
	m, r := f.export(pack.Selection{Tables: []string{"orders"}}, 0)
	const orders = "id,item,n\n2,\"'=1+1,\n\"\"x\"\"\",-1\n10,,-1\n"
	expect(t, "orders", m.text("tables/1-orders.csv"), orders)
	expect(t, "its trail", m.outline("actor", "action", "kind", "table", "row", "latest"), `
clerk put table orders false
clerk put row orders id=2 false
clerk put row orders id=3 false
clerk put row orders id=10 true
clerk put row orders id=2 true
clerk delete row orders id=3 true
clerk put table orders true
`)
	if r.Tables != 1 || r.Rows != 2 || r.Keys != 0 {
		t.Errorf("the counts are %+v", r.Counts)
	}

	f.sql(`TRUNCATE orders; INSERT INTO orders VALUES (1, 'new', 0); ALTER TABLE orders RENAME TO "sales/../x"; DROP TABLE notes`)
	m, _ = f.export(pack.Selection{}, before)
	expect(t, "the earlier orders", m.text("tables/1-orders.csv"), orders)
	expect(t, "the earlier notes", m.text("tables/2-notes.csv"), "body\n\n\"\"\n")
	for _, s := range []pack.Selection{{}, {Tables: []string{"sales/../x", "notes"}, Prefix: []byte("k")}} {
		m, r = f.export(s, 0)
		expect(t, "the renamed table", m.text("tables/3-sales_x.csv"), "id,item,n\n1,new,0\n")
		trail := m.outline("kind", "latest")
		if r.Tables != 1 || r.Keys != 1 || strings.Count(trail, "row false") != 7 || strings.Count(trail, "row true") != 1 {
			t.Errorf("%v: the counts are %+v, and the trail is\n%s", s, r.Counts, trail)
		}
	}
}

func TestEncryptedAndErased(t *testing.T) {
	f := newFixture(t)
	f.Class("people", "none", retention.Governance, true)
	f.Class("short", "1d", retention.Governance, false)
	large := bytes.Repeat([]byte("ann "), 70_000)
	f.Put("ann", large, "people", "ann")
	f.Put("bob", []byte("Bob's secret"), "people", "bob")
	f.Put("old", []byte("expired"), "short", "")
	f.Put("large", large[1:], "short", "")
	f.Put("same", []byte("expired"), "short", "") // the block holds these bytes once
	f.sql(`CREATE TABLE contacts (id int PRIMARY KEY, who text) WITH (class = 'people', data_subject = 'who');
		INSERT INTO contacts VALUES (1, 'ann'), (2, 'bob')`)
	before := f.Vault.View().Seq()
	shred, disposal := f.shred("bob"), f.expire("short")

	for _, s := range []pack.Selection{{}, {Prefix: []byte("s"), Tables: []string{"contacts"}}} {
		m, r := f.export(s, before) // erasure is as of now
		expect(t, "contacts", m.text("tables/1-contacts.csv"), "id,who\n1,ann\n")
		rows := fmt.Sprintf("same short %d\n/table 'contacts  main\na1 a0 a1  people\na1 a0 a2  people %d\n", disposal, shred)
		if s.Narrowed() {
			expect(t, "the narrow trail", m.outline("key", "class", "erased"), rows)
			continue
		}
		expect(t, "the trail", m.outline("key", "class", "erased"), fmt.Sprintf("ann people\nbob people %d\nold short %d\nlarge short %[2]d\n", shred, disposal)+rows)
		ann := m.trail()[0]
		if m.text(ann["file"]) != string(large) || record.IDOf(m[ann["stored"]].Data).Hex() != ann["sha256"] || r.Erased != 5 {
			t.Errorf("the entry is %q, and the counts are %+v", ann, r.Counts)
		}
	}
}

func TestHolds(t *testing.T) {
	f := newFixture(t)
	f.Class("people", "none", retention.Governance, true)
	f.Class("mail", "1y", retention.Governance, false)
	for _, key := range []string{"a/1", "a/b/1", "k", "k2"} {
		f.put(key, "v")
	}
	f.Put("m/1", []byte("v"), "mail", "")
	f.append("mail", "loose")
	f.Put("p/ann", []byte("v"), "people", "ann")
	f.Put("p/bob", []byte("v"), "people", "bob")
	f.sql(`CREATE TABLE c (id int PRIMARY KEY, who text) WITH (class = 'people', data_subject = 'who'); INSERT INTO c VALUES (1, 'ann'), (2, 'bob')`)
	for range 20 { // beyond the window of any marker
		f.put("filler", "v")
	}
	f.delete("p/ann")
	f.delete("p/bob")
	f.hold("keys", retention.OfPrefix, "a/")
	f.hold("keys", retention.OfPrefix, "a/b/")
	f.hold("keys", retention.OfKey, "k")
	long := strings.Repeat("l", 801)
	f.put(long, "v")
	f.put(long, "w")
	f.hold("versions", retention.OfVersion, "k2@1")
	f.hold("versions", retention.OfVersion, retention.VersionScope([]byte(long), 2).Value)
	f.hold("mail", retention.OfClass, "mail")
	f.hold("ann", retention.OfDataSubject, "ann")
	f.hold("all", retention.OfPrefix, "")
	const ann = "put key p/ann\nput table c\nput row c id=1\ndelete key p/ann\n"
	for _, c := range []struct {
		selection pack.Selection
		complete  bool
		trail     string
	}{
		{pack.Selection{Hold: "keys"}, true, "put key a/1\nput key a/b/1\nput key k\n"},
		{pack.Selection{Hold: "keys", Prefix: []byte("a/b")}, true, "put key a/b/1\n"},
		{pack.Selection{Hold: "keys", Tables: []string{"c"}}, true, ""},
		{pack.Selection{Hold: "versions"}, false, "put key k2\nput key " + long + "\n"},
		{pack.Selection{Hold: "mail"}, false, "put key m/1\nappend keyless\n"},
		{pack.Selection{Hold: "mail", Prefix: []byte("m"), WithLog: true}, true, "put key m/1\n"},
		{pack.Selection{Hold: "ann"}, false, ann},
		{pack.Selection{Hold: "ann", WithLog: true}, true, ann},
		{pack.Selection{Hold: "all", Prefix: []byte("k")}, true, "put key k\nput key k2\n"},
	} {
		m, r := f.export(c.selection, 0)
		var trail strings.Builder
		for _, e := range m.trail() {
			if e["table"] != "" {
				e["key"] = e["table"] + " " + e["row"]
			}
			if e["kind"] != layout.KindHold {
				fmt.Fprintln(&trail, strings.TrimSpace(e["action"]+" "+e["kind"]+" "+e["key"]))
			}
		}
		expect(t, c.selection.String(), trail.String(), c.trail)
		text := strings.Replace(m.text(pack.ReportFile), "NOT PROVEN: that the later S3 tags", "", 1) // every matter has that note
		text = strings.Replace(text, "NOT PROVEN: that the entries have no ", "", 1)                  // the other matters are next to the holds of S3
		if r.Complete != c.complete || strings.Contains(text, "NOT PROVEN") == c.complete {
			t.Errorf("%v: the report is\n%s", c.selection, r.Text())
		}
		if disclosed := strings.Contains(m.text(layout.PartFile(1)), "filler"); disclosed != c.selection.WithLog {
			t.Errorf("%v: other records are disclosed: %t", c.selection, disclosed)
		}
	}
	_, whole := f.export(pack.Selection{}, 0)
	if _, r := f.export(pack.Selection{Hold: "all"}, 0); r.Entries != whole.Entries+1 || r.Tables != 1 {
		t.Errorf("a hold on everything has %+v, the vault %+v", r.Counts, whole.Counts)
	}

	released, err := retentionadmin.New(f.Vault).ReleaseHold(ctx, "keys", nil, retentiontest.By)
	f.Must(err)
	if _, err := Write(ctx, f.Vault, pack.Selection{Hold: "keys"}, memory{}, Options{}); !errors.Is(err, base.ErrNotFound) {
		t.Errorf("a released matter gives %v", err)
	}
	f.export(pack.Selection{Hold: "keys"}, released-1)
}

func TestEvidence(t *testing.T) {
	f := newFixture(t)
	f.Class("people", "none", retention.Governance, true)
	f.put("a/plain", "one")
	f.Put("a/secret", []byte("two"), "people", "ann")
	f.Put("a/erased", []byte("three"), "people", "bob")
	f.shred("bob")
	f.Clock.Pass(time.Hour)
	stamper, stamped := f.stamp(), f.Clock.Real().Truncate(time.Second)
	f.Clock.Pass(time.Hour)
	_, err := stamper.Renew(ctx, stamping.RenewRequest{Hash: stamping.SHA512}, nil)
	f.Must(err)
	trusted := verify.Options{Roots: []*x509.Certificate{f.authority.Root}}

	m, r := f.export(prefix("a/"), 0)
	result, err := f.verify(m, trusted)
	f.Must(err)
	if r.Stamped != 2 || r.Roots != 1 || !result.LastStamp.Truncate(time.Second).Equal(stamped) {
		t.Errorf("the counts are %+v, and the last stamp is of %v, expected %v", r.Counts, result.LastStamp, stamped)
	}
	_, err = f.verify(m, verify.Options{Roots: []*x509.Certificate{tsatest.New(f.Clock.Real).Root}})
	refused(t, "another root", err, ".ers")

	f.put("a/late", "four")
	late, _ := f.export(prefix("a/"), 0)
	_, err = f.verify(late, trusted)
	refused(t, "a value without a stamp", err, "no time stamp")

	f.Clock.Pass(2 * 365 * 24 * time.Hour)
	_, err = f.verify(m, trusted)
	refused(t, "expired evidence", err, "expired")
	_, err = f.verify(m, verify.Options{})
	f.Must(err)
}

func TestErrorsComeBeforeFiles(t *testing.T) {
	f := newFixture(t)
	f.put("a", "b")
	for _, c := range []struct {
		selection pack.Selection
		at        uint64
		expected  error
	}{
		{pack.Selection{Tables: []string{"none"}}, 0, base.ErrNotFound},
		{pack.Selection{Hold: "none"}, 0, base.ErrNotFound},
		{pack.Selection{Hold: "a/b"}, 0, base.ErrInvalid},
		{pack.Selection{Tables: []string{""}}, 0, base.ErrInvalid},
		{prefix(strings.Repeat("a", record.MaxKey+1)), 0, base.ErrInvalid},
		{pack.Selection{}, 99, base.ErrFuture},
	} {
		m := memory{}
		if _, err := Write(ctx, f.Vault, c.selection, m, Options{At: record.Moment{At: c.at}}); !errors.Is(err, c.expected) || len(m) > 0 {
			t.Errorf("%.60v at %d: %v after %d files, expected %v", c.selection, c.at, err, len(m), c.expected)
		}
	}
	cancelled, cancel := context.WithCancel(ctx)
	defer cancel()
	if _, err := Write(cancelled, f.Vault, pack.Selection{}, memory{}, Options{Progress: func(int, int64) { cancel() }}); !errors.Is(err, context.Canceled) {
		t.Errorf("after the cancellation: %v", err)
	}
}

func TestShredDuringTheExport(t *testing.T) {
	f := newFixture(t)
	f.Class("people", "none", retention.Governance, true)
	f.Put("ann", []byte("secret"), "people", "ann")
	shred := sync.OnceFunc(func() { f.shred("ann") })
	if _, err := Write(ctx, f.Vault, pack.Selection{}, memory{}, Options{Progress: func(int, int64) { shred() }}); !errors.Is(err, base.ErrBusy) {
		t.Errorf("the error is %v, expected one that asks to start again", err)
	}
}

func TestSignatures(t *testing.T) {
	f := newFixture(t)
	f.put("a", "b")
	m := memory{}
	_, err := Write(ctx, f.Vault, pack.Selection{}, m, Options{Unsigned: true})
	f.Must(err)
	if _, err := f.verify(m, verify.Options{}); !errors.Is(err, verify.ErrUnsigned) {
		t.Errorf("an unsigned package gives %v", err)
	}
	if r, err := f.verify(m, verify.Options{AllowUnsigned: true}); err != nil || r.Signed {
		t.Errorf("an allowed unsigned package gives %+v, %v", r, err)
	}

	f.Options.ReadOnly = true
	f.Reopen()
	m, _ = f.export(pack.Selection{}, 0)
	if _, err := newFixture(t).verify(m, verify.Options{AllowUnsigned: true}); !errors.Is(err, proof.ErrSignature) {
		t.Errorf("another log's key gives %v", err)
	}
	if _, err := f.Vault.OpenCheckpoint(m[pack.ReportFile].Data); err == nil {
		t.Error("the report passes for a checkpoint")
	}
	sign, err := f.Vault.View().ReportSigner()
	f.Must(err)
	if _, err := sign(f.Vault.View().Head().Text()); !errors.Is(err, base.ErrInvalid) {
		t.Errorf("signing a checkpoint as a report gives %v", err)
	}
}
