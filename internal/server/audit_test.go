package server_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/local"
	"graven/internal/maintenance/scrub"
	"graven/internal/server"
	ledger "graven/internal/server/reads"
	"graven/internal/storage/fsx"
	"graven/internal/testkit/tally"
)

// recordReads gives a vault a policy that wants its reads recorded.
func recordReads(t *testing.T, v *vault.Vault, purpose bool) {
	t.Helper()
	setReads(t, v, "strict", purpose)
}

func setReads(t *testing.T, v *vault.Vault, how string, purpose bool) {
	t.Helper()
	doc, number := v.Policy()
	doc.Reads, doc.Purpose = how, purpose
	if _, err := v.SetPolicy(t.Context(), doc, number); err != nil {
		t.Fatal(err)
	}
}

// events are all that the read ledger of the vault main has.
func events(t *testing.T, s *store.Store) (list []ledger.Read) {
	t.Helper()
	v, err := s.Vault(t.Context(), "main.reads")
	if errors.Is(err, base.ErrNoVault) {
		return nil
	}
	if err != nil {
		t.Fatal(err)
	}
	for r, err := range ledger.All(ledger.View(v.View())) {
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, r)
	}
	slices.Reverse(list)
	return list
}

// TestEveryReadIsRecorded tries every route of the server: what comes back with something of the vault in it has its record.
func TestEveryReadIsRecorded(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	r := start(t, server.Options{SQL: enters})
	r.put(t, "p/a", "v")
	recordReads(t, r.vault, false)
	auditor := r.grant(t, server.Grant{Actor: "eve", Roles: []string{"admin"}})
	silent := map[string]bool{} // that show nothing of what is in a vault
	for _, route := range []string{"GET /log/{vault}/{path...}", "GET /witnesses/{vault}", "GET /timestamps/{vault}", "POST /timestamps/{vault}/stamps", "POST /timestamps/{vault}/renewals", ledgerAPI + "ListVaults", ledgerAPI + "ProveConsistency", ledgerAPI + "GetStatus", ledgerAPI + "ListSnapshots"} {
		silent[route] = true
	}
	for _, route := range []string{"GET /anchoring/{vault}", "GET /anchoring/{vault}/anchors", "POST /anchoring/{vault}/anchors"} {
		silent[route] = true
	}
	for _, route := range []string{
		"GET /policy/{vault}", "POST /policy/{vault}/proposals", "POST /authority/{vault}/proposals", "POST /witnesses/{vault}/proposals",
		"POST /documents/{vault}", "POST /checks/{vault}", "POST /checks/{vault}/snapshots/{number}", "GET /retention/{vault}/end", "GET /access/{vault}/self",
		"POST /events/{vault}/{stream}", "POST /events/{vault}/{stream}/v1/logs",
	} {
		silent[route] = true
	}
	for _, method := range []string{"GetRetention", "SetClass", "ExtendRetention", "RecordEvent", "PlaceHold", "ReleaseHold", "Shred", "Dispose", "ConfirmClock"} {
		silent[retentionAPI+method] = true
	}
	routes := slices.Sorted(maps.Keys(entries))
	follow := slices.Index(routes, ledgerAPI+"Follow") // which may have more to say while others are tried
	for _, route := range append(slices.Delete(routes, follow, follow+1), ledgerAPI+"Follow") {
		e := entries[route]
		shows := !silent[route] && (e.right.roles != nil) && !strings.HasPrefix(route, adminAPI) && !strings.Contains(route, "Commit") && !strings.Contains(route, "/uploads/") && !strings.HasPrefix(route, "PUT") && !strings.HasPrefix(route, "DELETE")
		before := len(events(t, r.store))
		if end := r.try(t, auditor, route, "main", e); end.Code != e.gone && !(e.right.roles == nil && end.Code == "permission_denied") {
			t.Errorf("%s: %+v", route, end)
		}
		list := events(t, r.store)
		if got := len(list) > before; got != shows {
			t.Errorf("%s: recorded: %v, wanted %v", route, got, shows)
		}
		if shows && len(list) > before && (list[len(list)-1].Actor != "eve" || list[len(list)-1].Auth != "token") {
			t.Errorf("%s: %+v", route, list[len(list)-1])
		}
	}
	a, _ := r.do(t, "GET", "/log/main/tile/entries/000.p/2", nil)
	if got := a.Header.Get("Cache-Control"); got != "private, no-store" {
		t.Errorf("a cache may keep what is recorded each time: %s", got)
	}
	if list := events(t, r.store); a.StatusCode != 200 || list[len(list)-1].Count != 2 || list[len(list)-1].Actor != "admin" {
		t.Errorf("a bundle of records: %s, %+v", a.Status, list[len(list)-1])
	}
}

// TestConditionsTellNothing: who writes under conditions hears that one does not hold, and not what is there.
func TestConditionsTellNothing(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.put(t, "a", "1")
	recordReads(t, r.vault, false)
	if end, _ := r.ask(t, token, ledgerAPI+"Commit", `{"vault":"main","ops":[{"require":{"key":"a","if":{"present":true}}},{"put":{"key":"b","text":"2"}}]}`); end.Code != "" {
		t.Errorf("a condition that holds: %+v", end)
	}
	end, heard := r.ask(t, token, ledgerAPI+"Commit", `{"vault":"main","ops":[{"require":{"key":"a","if":{"absent":true}}},{"put":{"key":"b","text":"2"}}]}`)
	if end.Code != "failed_precondition" || strings.Contains(heard, "sha256") || strings.Contains(heard, "found") {
		t.Errorf("one that does not: %+v, %s", end, heard)
	}
}

// TestReadLedger asks afterwards who has read what.
func TestReadLedger(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.put(t, "people/ada", "1815", "people/alan", "1912", "other", "x")
	recordReads(t, r.vault, true)
	bob := r.grant(t, server.Grant{Actor: "bob", Roles: []string{"read"}, Prefix: "people/"})
	as := []string{"Authorization", "Bearer " + bob}
	if a, text := r.do(t, "GET", "/values/main/people/ada", nil, as...); a.StatusCode != http.StatusBadRequest || !strings.Contains(text, "Graven-Purpose") {
		t.Errorf("without a purpose: %s %s", a.Status, text)
	}
	as = append(as, "Graven-Purpose", "care", "Graven-Case", "7")
	a, text := r.do(t, "GET", "/values/main/people/ada", nil, as...)
	if text != "1815" || a.Header.Get("Graven-Read") == "" || a.Header.Get("Graven-Read-Checkpoint") == "" {
		t.Errorf("%s: %s, %v", a.Status, text, a.Header)
	}
	r.do(t, "GET", "/values/main/people/nobody", nil, as...)
	r.do(t, "GET", "/values/main/other", nil, as...)
	if a, text := r.do(t, "POST", ledgerAPI+"List", strings.NewReader(`{"vault":"main","prefix":"people/"}`), append(as, "Content-Type", "application/json")...); a.StatusCode != 200 {
		t.Errorf("%s: %s", a.Status, text)
	}
	for _, path := range []string{"/values/main.reads/x", "/uploads/main.reads"} { // nobody writes there, not even the operator
		method, headers := "PUT", []string(nil)
		if strings.HasPrefix(path, "/uploads/") {
			method, headers = "POST", []string{"Upload-Length", "1"}
		}
		if a, text := r.do(t, method, path, strings.NewReader("x"), headers...); a.StatusCode != http.StatusForbidden {
			t.Errorf("%s: %s %s", path, a.Status, text)
		}
	}
	if a, _ := r.do(t, "GET", "/values/main.reads/actor/bob", nil, as...); a.StatusCode != http.StatusForbidden {
		t.Errorf("who has read the vault, to one who may only read: %s", a.Status)
	}

	own, err := r.store.Vault(t.Context(), "main.reads")
	if err != nil {
		t.Fatal(err)
	}
	tell := func(of func(func(ledger.Read, error) bool)) (out string) {
		for x, err := range of {
			if err != nil {
				t.Fatal(err)
			}
			out += fmt.Sprintf("%s %s %s %q %d %s;", x.Actor, x.How, x.Key, x.Outcome, x.Count, x.Purpose)
		}
		return out
	}
	if got := tell(ledger.About(ledger.View(own.View()), []byte("people/ada"))); got != `bob List people/ "" 2 care;bob GET people/ada "" 1 care;bob GET people/ada "Bad Request" 0 ;` {
		t.Errorf("reads of people/ada: %s", got)
	}
	if got := tell(ledger.About(ledger.View(own.View()), []byte("other"))); got != `bob GET other "Forbidden" 0 care;` {
		t.Errorf("reads of other: %s", got)
	}
	if got := tell(ledger.By(ledger.View(own.View()), "bob")); strings.Count(got, ";") != 6 || !strings.Contains(got, `"Forbidden"`) || !strings.Contains(got, `"Not Found"`) {
		t.Errorf("bob: %s", got)
	}
	before := len(events(t, r.store))
	if a, text := r.do(t, "GET", "/values/main.reads/actor/bob", nil, "Graven-Purpose", "audit"); a.StatusCode != 200 || !strings.Contains(text, `"v":1,"how":"GET"`) {
		t.Errorf("%s: %s", a.Status, text)
	}
	if list := events(t, r.store); len(list) != before+1 || !list[before].Self {
		t.Errorf("who reads the read ledger adds %d events", len(list)-before)
	}
	if end, _ := r.ask(t, token, ledgerAPI+"Follow", `{"vault":"main.reads"}`); end.Code != "" {
		t.Errorf("%+v", end)
	}
	time.Sleep(50 * time.Millisecond) // time for it to be told of itself for ever
	if list := events(t, r.store); len(list) > before+2 {
		t.Errorf("who follows the read ledger adds %d events", len(list)-before-1)
	}
	r.handler.Close()
	if found, notes, err := compareLedger(r.vault, own); err != nil || len(found)+len(notes) > 0 {
		t.Errorf("%q, %q, %v", found, notes, err)
	}
}

// TestReadsOfSigners: a vault into which only those write who sign has its reads recorded all the same.
func TestReadsOfSigners(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.put(t, "a", "1")
	doc, number := r.vault.Policy()
	doc.Reads, doc.Refuse = "strict", true
	if _, err := r.vault.SetPolicy(t.Context(), doc, number); err != nil {
		t.Fatal(err)
	}
	if a, text := r.do(t, "GET", "/values/main/a", nil); text != "1" {
		t.Errorf("%s: %s", a.Status, text)
	}
	if n := len(events(t, r.store)); n != 1 {
		t.Errorf("%d events", n)
	}
	r.handler.Close()
	if _, err := r.vault.View().In(record.SpaceSystem).Get([]byte("reads")); err != nil {
		t.Errorf("the vault does not know its read ledger, whose loss would not show: %v", err)
	}
}

// TestOddReads: whatever a reader says of himself, the read ledger can be read.
func TestOddReads(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.put(t, "a", "1")
	tx := &vault.Tx{}
	tx.In(record.SpaceSQL)
	tx.Put([]byte("a7 a1 'secret "), vault.Bytes(nil), vault.PutOptions{})
	if _, err := r.vault.Commit(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
	recordReads(t, r.vault, false)
	r.do(t, "GET", "/values/main/a", nil, "Graven-Purpose", strings.Repeat("x", 999)+"é", "Graven-Case", strings.Repeat("y", 5000))
	r.do(t, "GET", "/values/main?key=\xff", nil)
	r.do(t, "GET", "/values/main/"+strings.Repeat("k", 3000), nil)
	r.do(t, "HEAD", "/values/main/a", nil)
	if end, heard := r.ask(t, token, ledgerAPI+"Prove", `{"vault":"main","subject":"list:{\"space\":\"73\"}"}`); end.Code != "" || !strings.Contains(heard, "secret") {
		t.Errorf("%+v, %s", end, heard)
	}
	if end, _ := r.ask(t, r.grant(t, server.Grant{Actor: "pete", Roles: []string{"prove"}}), ledgerAPI+"Prove", `{"vault":"main","subject":"record:4"}`); end.Code != "permission_denied" {
		t.Errorf("a whole record with the keys of a table, for who may see no values: %+v", end)
	}
	if end, _ := r.ask(t, token, ledgerAPI+"Find", `{"vault":"main","value":"sha256:4c94485e0c21ae6c41ce1dfe7b6bfaceea5ab68e40a2476f50208e526f506081"}`); end.Code != "" {
		t.Errorf("a search that finds nothing: %+v", end)
	}
	list := events(t, r.store)
	if len(list) != 7 || len(list[0].Purpose) > 1010 || len(list[0].Case) != 1000 || list[2].Key != nil {
		t.Errorf("%d events: %+v", len(list), list)
	}
	own, err := r.store.Vault(t.Context(), "main.reads")
	if err != nil {
		t.Fatal(err)
	}
	if found, notes, err := compareLedger(r.vault, own); err != nil || len(found)+len(notes) > 0 {
		t.Errorf("%q, %q, %v", found, notes, err)
	}
}

// TestForgedReads: what somebody with the keys does to a read ledger shows.
func TestForgedReads(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	r := start(t, server.Options{})
	r.put(t, "a", "1")
	recordReads(t, r.vault, false)
	r.do(t, "GET", "/values/main/a", nil)
	r.handler.Close()
	own, err := r.store.Vault(t.Context(), "main.reads")
	if err != nil {
		t.Fatal(err)
	}
	q, _ := r.do(t, "GET", "/values/main/a", nil)
	seq, err := strconv.ParseUint(q.Header.Get("Graven-Read"), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	note, err := base64.StdEncoding.DecodeString(q.Header.Get("Graven-Read-Checkpoint"))
	if err != nil {
		t.Fatal(err)
	}
	if e, err := ledger.Kept(own, seq, note); err != nil || string(e.Key) != "a" {
		t.Errorf("the receipt: %+v, %v", e, err)
	}
	if _, err := ledger.Kept(own, seq+9, note); !errors.Is(err, base.ErrInvalid) {
		t.Errorf("a receipt of a record that its checkpoint does not cover: %v", err)
	}
	forge := func(what, key, doc string) {
		t.Helper()
		tx := &vault.Tx{Actor: "admin"}
		for _, k := range []string{key, "actor/admin"} {
			tx.Put([]byte(k), vault.Bytes([]byte(doc)), vault.PutOptions{})
		}
		if _, err := own.Commit(t.Context(), tx); err != nil {
			t.Fatal(err)
		}
		if found, _, err := compareLedger(r.vault, own); err != nil || len(found) == 0 {
			t.Errorf("%s: nothing found, %v", what, err)
		}
	}
	other := start(t, server.Options{}) // another history of the same length
	other.put(t, "a", "2")
	recordReads(t, other.vault, false)
	other.do(t, "GET", "/values/main/a", nil)
	other.handler.Close()
	cut, err := other.store.Vault(t.Context(), "main.reads")
	if err != nil {
		t.Fatal(err)
	}
	if found, _, err := compareLedger(r.vault, cut); err != nil || len(found) < 2 {
		t.Errorf("another read ledger: %q, %v", found, err)
	}
	list := events(t, r.store)
	e := list[len(list)-1]
	head := fmt.Sprintf(`"size":%d,"root":%q`, e.Size, e.Root)
	tail := fmt.Sprintf(`"count":%d,"bytes":%d,"items":%q}`, e.Count, e.Bytes, e.Items)
	forge("a root that the vault never had", "key/a", `{"v":1,"how":"GET","auth":"admin","key":"a",`+strings.Replace(head, `"root":"`, `"root":"AAAA`, 1)[:len(head)]+`",`+tail)
	forge("an event under another key", "key/b", `{"v":1,"how":"GET","auth":"admin","key":"a",`+head+","+tail)
}

// TestNoLedgerNoAnswer fails every call to the disk in its turn, while somebody reads: what he has got is in the read
// ledger after a restart, or if the policy allows that, the ledger says that it may not be.
func TestNoLedgerNoAnswer(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	for _, how := range record.ReadModes {
		for _, onwards := range []bool{false, true} {
			step := tally.Cases(16, 4, 1)
			for n := tally.Offset(step); ; n += step {
				f := newFailing(t, how)
				f.fail(n, onwards)
				got := 0
				for range 3 {
					if f.read() {
						got++
					}
				}
				calls := f.stop()
				kept, gaps := f.restart()
				if kept < got && (how == "strict" || gaps == 0) {
					t.Errorf("%s, call %d fails, onwards %v: %d answers, %d records of them, and %d gaps", how, n, onwards, got, kept, gaps)
				}
				if calls <= n {
					if how == "strict" && n < 10 || got != 3 {
						t.Errorf("%s: %d calls were failed; %d answers without", how, n, got)
					}
					break
				}
			}
		}
	}
}

// TestBoundedStops: when the records of answers that have left cannot be written, no others leave. If that was for want of room,
// they are written as soon as there is some, and answers leave again.
func TestBoundedStops(t *testing.T) {
	t.Parallel()
	for _, full := range []bool{false, true} {
		f := newFailing(t, "bounded")
		f.only = func(c fsx.Call) bool {
			return strings.Contains(c.Name, "main.reads") && (full && c.Op == "reserve" || !full && (c.Mutates() || c.Op == "sync"))
		}
		// The first read waits for its record, so no record is being written when the disk begins to fail.
		if !f.read() {
			t.Fatalf("full: %t: the first read was refused", full)
		}
		got := 1
		f.fail(0, true)
		most := ledger.Ahead + 2
		if full { // there is some room that was reserved before
			most = 50_000
		}
		for f.read() {
			if got++; got > most {
				t.Fatalf("full: %t: %d answers without a ledger", full, got)
			}
		}
		if got < 2 {
			t.Errorf("full: %t: no answer left ahead of a record that could not be written", full)
		}
		if f.read() {
			t.Errorf("full: %t: an answer behind one that had to be refused", full)
		}
		f.stop()
		if full {
			if !f.read() {
				t.Error("no answer when there is room again")
			}
			got++
			f.handler.Close()
		}
		if kept, gaps := f.restart(); full && (kept != got || gaps != 0) || !full && (kept >= got || gaps != 1) {
			t.Errorf("full: %t: %d answers, %d records, %d gaps", full, got, kept, gaps)
		}
	}
}

// failing is a server over a disk that fails when it is told to.
type failing struct {
	t       *testing.T
	disk    *fsx.Mem
	store   *store.Store
	handler *server.Server

	mu      sync.Mutex
	armed   bool
	onwards bool
	from, n int // calls from there on are counted, and the nth fails
	calls   int
	only    func(fsx.Call) bool // of calls that fail; nil: any
}

var errFull = fmt.Errorf("a test: %w", fsx.ErrNoSpace)

func newFailing(t *testing.T, how string) *failing {
	t.Helper()
	f := &failing{t: t, disk: fsx.NewMem()}
	disk := fsx.Fault(f.disk, func(c fsx.Call) error {
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.calls = c.N + 1; f.armed && (f.only == nil || f.only(c)) && (c.N-f.from == f.n || f.onwards && c.N-f.from > f.n) {
			return errFull
		}
		return nil
	})
	var err error
	f.store, err = store.Create(t.Context(), base.Host{Disk: disk, Now: time.Now, Rand: rand.Reader, Owner: "a test"}, base.CreateOptions{}, base.Options{}, scrub.New)
	if err != nil {
		t.Fatal(err)
	}
	v, err := f.store.Vault(t.Context(), "main")
	if err != nil {
		t.Fatal(err)
	}
	tx := &vault.Tx{}
	tx.Put([]byte("a"), vault.Bytes([]byte("secret")), vault.PutOptions{})
	if _, err := v.Commit(t.Context(), tx); err != nil {
		t.Fatal(err)
	}
	setReads(t, v, how, false)
	if f.handler, err = server.New(f.store, server.Options{Token: token}); err != nil {
		t.Fatal(err)
	}
	return f
}

// fail lets the nth call to the disk fail from now on, and onwards all behind it.
func (f *failing) fail(n int, onwards bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.armed, f.onwards, f.from, f.n = true, onwards, f.calls, n
}

// read reports whether there was an answer.
func (f *failing) read() bool {
	q := httptest.NewRequestWithContext(f.t.Context(), "GET", "/values/main/a", nil)
	q.Header.Set("Authorization", "Bearer "+token)
	w := httptest.NewRecorder()
	f.handler.ServeHTTP(w, q)
	return strings.Contains(w.Body.String(), "secret")
}

// stop lets the disk be whole again. It tells how many calls there were since fail.
func (f *failing) stop() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.armed = false
	return f.calls - f.from
}

// restart opens the store again, and counts what the read ledger has: answers, and gaps.
func (f *failing) restart() (kept, gaps int) {
	f.t.Helper()
	_ = f.store.Close() // as it can
	again, err := store.Open(context.WithoutCancel(f.t.Context()), base.Host{Disk: f.disk, Now: time.Now, Rand: rand.Reader, Owner: "a test"}, base.Options{}, scrub.New)
	if err != nil {
		f.t.Fatal(err)
	}
	defer again.Close()
	for _, e := range events(f.t, again) {
		if e.Outcome == "" {
			kept++
		}
	}
	return kept, len(gapsOf(f.t, again))
}

// gapsOf are those that the read ledger of main tells of.
func gapsOf(t *testing.T, s *store.Store) []ledger.Gap {
	t.Helper()
	v, err := s.Vault(t.Context(), "main.reads")
	if errors.Is(err, base.ErrNoVault) {
		return nil
	}
	if err != nil {
		t.Fatal(err)
	}
	gaps, err := ledger.Gaps(ledger.View(v.View()))
	if err != nil {
		t.Fatal(err)
	}
	return gaps
}

// TestAnchors: a vault hears of its read ledger when that is founded, and at the end of all that was read since, and not of each
// read. Who reads behind an anchor asks for the next.
func TestAnchors(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.put(t, "a", "1")
	recordReads(t, r.vault, false)
	anchors := func() (n int) {
		for _, err := range r.vault.View().In(record.SpaceSystem).History([]byte("reads")) {
			if err != nil {
				t.Fatal(err)
			}
			n++
		}
		return n
	}
	for round := range 3 {
		for range 20 {
			r.do(t, "GET", "/values/main/a", nil)
		}
		if got := anchors(); got != round+1 {
			t.Errorf("%d anchors after %d reads, wanted %d", got, 20*(round+1), round+1)
		}
		r.handler.Close()
		r.handler.Close() // there is nothing new
		if got := anchors(); got != round+2 {
			t.Errorf("%d anchors after %d ends, wanted %d", got, round+1, round+2)
		}
	}
	find := func(name string) (*vault.Vault, error) { return r.store.Vault(t.Context(), name) }
	l, err := ledger.Open(t.Context(), r.vault, time.Now, find, find)
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if first, second := l.Due(), l.Due(); !first || second {
			t.Errorf("an anchor is due: %t, and then: %t", first, second)
		}
		if err := l.Anchor(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

// TestOwnReads: each reader hears what is recorded of himself, and nothing of others.
func TestOwnReads(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.put(t, "p/a", "1")
	recordReads(t, r.vault, false)
	as := func(actor string) []string {
		return []string{"Authorization", "Bearer " + r.grant(t, server.Grant{Actor: actor, Roles: []string{"read"}, Prefix: "p/"})}
	}
	bob, bobby := as("bob"), as("bobby")
	for range 3 {
		r.do(t, "GET", "/values/main/p%2Fa", nil, bob...)
	}
	r.do(t, "GET", "/values/main/p%2Fa", nil, bobby...)
	_, text := r.do(t, "GET", "/reads/main", nil, bobby...)
	if strings.Count(text, "\n") != 1 || !strings.Contains(text, `"event":{"v":1,"how":"GET","auth":"token","key":"p/a"`) {
		t.Errorf("bobby: %s", text)
	}
	var newest struct{ Seq uint64 }
	_, text = r.do(t, "GET", "/reads/main", nil, bob...)
	if err := json.Unmarshal([]byte(strings.SplitN(text, "\n", 2)[0]), &newest); err != nil || strings.Count(text, "\n") != 3 {
		t.Errorf("bob: %s, %v", text, err)
	}
	if _, text = r.do(t, "GET", fmt.Sprint("/reads/main?before=", newest.Seq), nil, bob...); strings.Count(text, "\n") != 2 {
		t.Errorf("bob, before record %d: %s", newest.Seq, text)
	}
	if list := events(t, r.store); !list[len(list)-1].Self || list[len(list)-1].Actor != "bob" {
		t.Errorf("who reads his own log: %+v", list[len(list)-1])
	}
}

// TestGaps: a server that ends in order leaves no gap, and of one that does not the next says so.
func TestGaps(t *testing.T) {
	t.Parallel()
	r := start(t, server.Options{})
	r.put(t, "a", "1")
	setReads(t, r.vault, "bounded", false)
	receipts := 0
	for range 200 {
		a, text := r.do(t, "GET", "/values/main/a", nil)
		if text != "1" {
			t.Fatalf("%s: %s", a.Status, text)
		}
		if a.Header.Get("Graven-Read") != "" {
			receipts++
		}
	}
	if receipts == 0 || receipts == 200 {
		t.Errorf("%d of 200 answers waited for their records", receipts)
	}
	if gaps := gapsOf(t, r.store); len(gaps) != 1 || !gaps[0].Open {
		t.Errorf("while a server answers: %v", gaps)
	}
	r.handler.Close()
	if gaps, n := gapsOf(t, r.store), len(events(t, r.store)); len(gaps) != 0 || n != 200 {
		t.Errorf("after its end: %v, %d events", gaps, n)
	}
	r.do(t, "GET", "/values/main/a", nil)
	began := gapsOf(t, r.store)
	for range 2 { // the second finds nothing
		next, err := server.New(r.store, server.Options{Token: token})
		if err != nil {
			t.Fatal(err)
		}
		q := httptest.NewRequestWithContext(t.Context(), "GET", "/values/main/a", nil)
		q.Header.Set("Authorization", "Bearer "+token)
		next.ServeHTTP(httptest.NewRecorder(), q)
		next.Close()
		gaps := gapsOf(t, r.store)
		if len(began) != 1 || len(gaps) != 1 || gaps[0].Open || !gaps[0].From.Equal(began[0].From) || gaps[0].Answers != ledger.Ahead {
			t.Errorf("behind a server that did not end: %v, wanted one from %v", gaps, began)
		}
	}
	own, err := r.store.Vault(t.Context(), "main.reads")
	if err != nil {
		t.Fatal(err)
	}
	if found, notes, err := compareLedger(r.vault, own); err != nil || len(found) > 0 || len(notes) != 1 || !strings.Contains(notes[0], "up to 1024 answers") {
		t.Errorf("%q, %q, %v", found, notes, err)
	}
}

// BenchmarkReads reads a value of 1 KiB over HTTP, without a record of it, and with one that it waits for, or that follows.
func BenchmarkReads(b *testing.B) {
	for _, how := range []string{"", "strict", "bounded"} {
		for _, readers := range []int{1, 64} {
			b.Run(fmt.Sprintf("reads=%s/readers=%d", cmp.Or(how, "off"), readers), func(b *testing.B) {
				dir := filepath.Join(b.TempDir(), "store")
				store, err := local.Create(b.Context(), dir, base.CreateOptions{}, base.Options{})
				if err != nil {
					b.Fatal(err)
				}
				defer store.Close()
				v, err := store.Vault(b.Context(), "main")
				if err != nil {
					b.Fatal(err)
				}
				tx := &vault.Tx{}
				for i := range 1000 {
					tx.Put(fmt.Appendf(nil, "key/%d", i), vault.Bytes(bytes.Repeat([]byte{'a'}, 1024)), vault.PutOptions{})
				}
				if _, err := v.Commit(b.Context(), tx); err != nil {
					b.Fatal(err)
				}
				if how != "" {
					doc, number := v.Policy()
					doc.Reads = how
					if _, err := v.SetPolicy(b.Context(), doc, number); err != nil {
						b.Fatal(err)
					}
				}
				h, err := server.New(store, server.Options{Token: token})
				if err != nil {
					b.Fatal(err)
				}
				s := httptest.NewServer(h)
				defer s.Close()
				client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: readers}}
				var next atomic.Int64
				var mu sync.Mutex
				var times []time.Duration
				var reading sync.WaitGroup
				b.ResetTimer()
				for range readers {
					reading.Go(func() {
						for {
							n := next.Add(1)
							if n > int64(b.N) {
								return
							}
							q, _ := http.NewRequestWithContext(b.Context(), "GET", fmt.Sprintf("%s/values/main/key/%d", s.URL, n%1000), nil)
							q.Header.Set("Authorization", "Bearer "+token)
							began := time.Now()
							a, err := client.Do(q)
							if err != nil {
								b.Error(err)
								return
							}
							_, err = io.Copy(io.Discard, a.Body)
							_ = a.Body.Close()
							if err != nil || a.StatusCode != 200 {
								b.Error(a.Status, err)
								return
							}
							mu.Lock()
							times = append(times, time.Since(began))
							mu.Unlock()
						}
					})
				}
				reading.Wait()
				b.StopTimer()
				slices.Sort(times)
				b.ReportMetric(float64(times[len(times)/2].Microseconds()), "p50-us")
			})
		}
	}
}

// compareLedger compares a vault with its read ledger. What is undecided is among the notes.
func compareLedger(of, own *vault.Vault) (found, notes []string, err error) {
	var undecided []string
	found, notes, err = ledger.Compare(of, own, func(*vault.Vault) error { return nil }, func(what string) { undecided = append(undecided, what) })
	return found, append(notes, undecided...), err
}
