package protection

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/lanes"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/retentionadmin"
	"graven/internal/sql"
	"graven/internal/sql/syntax"
	"graven/internal/testkit/retentiontest"
	"graven/internal/testkit/tally"
)

var (
	people     = []string{"ann", "bob", "cy"}
	folders    = []string{"a/", "b/", "c/"}
	override   = retention.Change{Actor: "officer", Reason: "a test", Override: true}
	secretText = regexp.MustCompile(`secret-\d+-`) // each write has its own
)

// history takes random steps in a vault and in the model.
type history struct {
	*served
	model
	source *served
	device *retentiontest.Fixture
	lane   *lanes.Lane

	random  *rand.Rand
	secrets map[string]value // what each was written as; the filing of a row depends on its table
	read    uint64           // how many records the model has seen
	events  map[string]int
}

// TestReportsTellTheTruth reads every value after each step. What is gone, and what the warnings, the erasure report,
// "retention show" and the coverage say, must all agree with the model.
func TestReportsTellTheTruth(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	histories, ran, events := tally.Cases(3, 9, 600), 0, map[string]int{}
	for seed := range tally.MixedSeeds(3, histories) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			newHistory(t, uint64(seed), events).run(seed%3 == 1)
			ran++
		})
	}
	required := []string{"refused", "inherited", "shredded", "blocked", "waiting", "earlier", "readable key", "readable row", "disposed"}
	required = append(required, "insert", "copy", "create table as", "deleted row", "deleted key", "appended", "under the vault's binding", encryptedMain)
	for _, w := range ways {
		required = append(required, w.name)
	}
	for _, event := range required {
		if ran == histories && events[event] == 0 {
			t.Errorf("no history has the event %q: %v", event, events)
		}
	}
	tally.Add(t, tally.Histories, ran)
}

func newHistory(t *testing.T, seed uint64, events map[string]int) *history {
	fixture := func() *retentiontest.Fixture { return retentiontest.New(t, base.Options{ScrubPeriod: -1}) }
	h := &history{
		served: serve(fixture()), source: serve(fixture()), device: fixture(),
		random: rand.New(rand.NewPCG(seed, 54)), secrets: map[string]value{}, events: events,
	}
	h.model = model{now: h.Clock.Now, bindings: map[string]retention.Binding{}, tables: []*table{{names: []string{"s"}}, {names: []string{"t"}}}}
	h.defaultClass, h.live, h.wasBound = "main", map[string]bool{}, map[[2]string]bool{}
	for _, name := range slices.Sorted(maps.Keys(classes)) {
		if name != "main" && name != encryptedMain {
			h.setClass(name)
		}
	}
	return h
}

func (h *history) setClass(name string) {
	c := retention.Class{Name: filing{class: name}.className(), Mode: retention.Governance, Encrypt: classes[name].encrypt, Closed: h.closed}
	c.Keep.Seconds = int64(classes[name].keep / time.Second)
	h.SetClass(c)
}

func (h *history) run(encryptsDefault bool) {
	times := func(n int, step func()) []func() { return slices.Repeat([]func(){step}, n) }
	writing := slices.Concat(times(15, h.writeKey), times(6, h.writeRow), times(3, h.bindPrefix), times(2, h.bindTable), times(2, h.alterTable))
	writing = slices.Concat(writing, times(3, h.appendValue), times(3, h.deleteKey), times(2, h.deleteRow), times(3, h.correctKey))
	erasing := slices.Concat(times(4, h.placeHold), times(2, h.releaseHold), times(2, h.wait), times(5, h.shred), times(2, h.dispose), times(1, h.reopen))
	for i := range 130 {
		if encryptsDefault && i == 15 {
			h.Class("plain", "none", retention.Governance, false)
			h.setClass(encryptedMain)
			h.defaultClass = encryptedMain
		}
		if i == 65 { // not earlier, because no class is inherited under this binding
			writing = append(writing, times(4, h.bindVault)...)
		}
		h.step(pick(h, slices.Concat(writing, erasing)...))
	}
	h.closed = true // values in clear text can now be disposed of
	h.setClass("books")
	for range 20 {
		h.step(pick(h, erasing...))
	}
	h.Clock.Pass(classes["long"].keep)
	for h.step(h.dispose); len(h.holds) > 0; h.step(h.dispose) {
		h.step(h.releaseHold)
	}
	_, err := check.Live(h.T.Context(), h.Vault, check.Options{}, func(found base.Finding) { h.T.Error(found) })
	h.Must(err)
}

func (h *history) step(do func()) {
	h.Clock.Pass(time.Minute)
	do()
	h.readLog()
	h.compareValues()
	h.compareShow()
	h.compareCoverage()
}

func pick[T any](h *history, from ...T) T { return from[h.random.IntN(len(from))] }

func (h *history) oneIn(n int) bool { return h.random.IntN(n) == 0 }
func (h *history) anyClass() string { return pick(h, "books", "people", "short", "short", "long") }
func (h *history) anyKey() string   { return pick(h, folders...) + pick(h, people...) + "/k" }

func (h *history) newSecret(v value) string {
	secret := fmt.Sprintf("secret-%d-", len(h.secrets))
	h.secrets[secret] = v
	return secret
}

func (h *history) writeKey()    { h.write(pick(h, ways...), write{key: h.anyKey()}) }
func (h *history) appendValue() { h.write(pick(h, appendWays...), write{}) }

// correctKey writes a key with a data subject again in the same class, often without that subject.
func (h *history) correctKey() {
	for _, key := range slices.Backward(slices.Sorted(maps.Keys(h.live))) {
		if was := h.versions(key)[0]; was.subject != "" && was.class != encryptedMain {
			h.write(pick(h, appendWays...), write{key: key, filing: filing{class: was.class}})
			return
		}
	}
}

func (h *history) write(by way, w write) {
	b, bound := h.binding(w.key)
	switch {
	case strings.HasPrefix(by.name, "s3"), w.class != "":
	case bound:
		w.class = pick(h, "", "", "", b.Class, h.anyClass())
	default:
		w.class = pick(h, "", h.anyClass(), h.anyClass())
	}
	if by.name == "api" && h.defaultClass == encryptedMain && !classes[b.Class].encrypt {
		w.class = cmp.Or(w.class, b.Class) // StageBytes does not know the key, and would encrypt
	}
	if f, _, _ := h.inherit(w.key, w.filing); by.name != "lane" && (f.encrypted() || h.oneIn(10)) {
		own := strings.Split(cmp.Or(w.key, h.anyKey()), "/")[1]
		w.subject = pick(h, "", "", own, own, pick(h, people...))
	}
	f, implied, refusal := h.inherit(w.key, w.filing)
	onDevice, _ := h.file(w.key, w.filing)
	large := h.oneIn(6)
	switch {
	case by.name == "lane" && (onDevice.encrypted() || f.encrypted()):
		refusal = "encrypt"
	case refusal == "" && implied && by.name == "client" && (!f.encrypted() || !h.everBound):
		refusal = "must name that class"
	}
	stagesBlindly := slices.Contains([]string{"api", "client", "upload"}, by.name)
	if stagesBlindly && w.class == "" && h.defaultClass == encryptedMain && !f.encrypted() { // it must name the class
		large = false
	}
	secret := h.newSecret(value{filing: f, key: w.key})
	if w.text = []byte(secret); large {
		w.text = append(w.text, make([]byte, record.DefaultGenesis().ValueLimit)...)
	}
	w.reason = pick(h, "", "because of "+secret)
	h.T.Logf("write %q by %s as %q, with %d bytes of %s and the reason %q", w.key, by.name, w.filing, len(w.text), secret, w.reason)

	before := len(h.versions(w.key))
	warnings, err := by.write(h, w)
	h.readLog()
	switch added := len(h.versions(w.key)) - before; {
	case refusal != "" && (added != 0 || !regexp.MustCompile(refusal).MatchString(fmt.Sprint(err))):
		h.T.Fatalf("expected a refusal with %q, got %v and %d new versions", refusal, err, added)
	case refusal != "":
		h.events["refused"]++
	case err != nil || added != 1 || !bytes.Equal(h.versions(w.key)[0].text, w.text):
		h.T.Fatalf("the value is not stored: %v", err)
	case h.isStranded(w.key) != (len(warnings) > 0):
		h.T.Fatalf("the warnings are %q, but the versions are %v", warnings, h.versions(w.key))
	case implied:
		h.events["inherited"]++
	default:
		h.events[by.name]++
	}
}

// isStranded reports whether a key's newest value expires in clear text, but its record has another class.
func (h *history) isStranded(key string) bool {
	v := h.versions(key)[0]
	line, err := h.Vault.View().Record(v.seq)
	h.Must(err)
	parsed, err := record.Parse(line)
	h.Must(err)
	return key != "" && classes[v.class].keep > 0 && !v.encrypted() && parsed.Body.(*record.Tx).Class != v.class
}

func (h *history) deleteKey() {
	if len(h.live) == 0 {
		return
	}
	by, w := pick(h, deleteWays...), write{key: pick(h, slices.Sorted(maps.Keys(h.live))...)}
	want := len(h.values)
	if !h.oneIn(4) {
		w.reason, want = "because of "+h.newSecret(value{filing: h.fileDelete(w.key), key: w.key}), want+1
	}
	h.T.Logf("delete %s by %s, with the reason %q", w.key, by.name, w.reason)
	_, err := by.write(h, w)
	if h.readLog(); err != nil || len(h.values) != want {
		h.T.Fatalf("the log has %d values, expected %d: %v", len(h.values), want, err)
	}
	delete(h.live, w.key)
	h.events["deleted key"]++
}

func personOf(row int) string { return people[row%len(people)] }

func (h *history) writeRow() {
	t, row, by := pick(h, h.tables...), h.random.IntN(4), pick(h, "insert", "insert", "insert", "copy")
	if !t.exists && t == h.tables[0] {
		by = "create table as"
	} else if !t.exists {
		h.sql("CREATE TABLE %s (id int PRIMARY KEY, person text NOT NULL, note text, n int) %s", t.name(), h.clearTextOf(t, "WITH"))
	}
	h.declareClearText(t)
	if t.exists = true; by == "copy" {
		row = 4 + len(h.secrets) // it replaces no row
	}
	h.fitTables()
	secret := h.newSecret(value{table: t, row: row})
	h.T.Logf("write %s to row %d of %s by %s", secret, row, t.name(), by)
	switch h.events[by]++; by {
	case "insert":
		h.sql("INSERT INTO %s VALUES (%d, '%s', '%s', 0) ON CONFLICT (id) DO UPDATE SET note = excluded.note", t.name(), row, personOf(row), secret)
	case "copy":
		parsed, err := sql.Parse("COPY " + t.name() + " FROM STDIN")
		h.Must(err)
		in, err := h.session.CopyIn(parsed[0].Statement.(*syntax.Copy))
		h.Must(err)
		_, err = in.Load(h.T.Context(), strings.NewReader(fmt.Sprintf("%d\t%s\t%s\t0\n", row, personOf(row), secret)), sql.CopyControl{})
		h.Must(errors.Join(err, in.Close()))
	default:
		h.sql("BEGIN")
		h.sql("CREATE TABLE %s %s AS SELECT %d AS id, '%s' AS person, '%s' AS note, 0 AS n", t.name(), h.clearTextOf(t, "WITH"), row, personOf(row), secret)
		h.sql("ALTER TABLE %s ADD PRIMARY KEY (id)", t.name())
		h.sql("COMMIT")
	}
}

// clearTextOf returns the clause that exempts a table without a binding from an encrypted default class, or "".
func (h *history) clearTextOf(t *table, keyword string) string {
	if h.defaultClass != encryptedMain || t.encrypted != "" || h.tableBinding(t).Class != "" {
		return ""
	}
	return keyword + " (class = 'plain')"
}

func (h *history) declareClearText(t *table) {
	if clause := h.clearTextOf(t, "SET"); t.exists && clause != "" {
		h.sql("ALTER TABLE %s %s", t.name(), clause)
	}
}

func (h *history) deleteRow() {
	if t, person := pick(h, h.tables...), pick(h, people...); t.exists {
		h.T.Logf("delete the rows of %s from %s", person, t.name())
		h.events["deleted row"] += len(h.sql("DELETE FROM %s WHERE person = '%s' RETURNING id", t.name(), person))
	}
}

func (h *history) alterTable() {
	t := pick(h, h.tables...)
	switch h.declareClearText(t); {
	case !t.exists:
	case h.oneIn(2):
		h.T.Logf("rewrite %s", t.name())
		h.sql("ALTER TABLE %s ALTER n TYPE bigint USING n + 1", t.name())
	default:
		name := fmt.Sprint(t.names[0], len(t.names))
		h.T.Logf("rename %s to %s", t.name(), name)
		h.sql("ALTER TABLE %s RENAME TO %s", t.name(), name)
		t.names = append(t.names, name)
	}
}

func (h *history) unbind(s retention.Scope) {
	h.T.Logf("unbind %v", s)
	_, err := retentionadmin.New(h.Vault).Unbind(h.T.Context(), s, override)
	h.Must(err)
}

func (h *history) bind(b retention.Binding) error {
	h.T.Log(b)
	_, _, err := sql.Bind(h.T.Context(), h.Vault, b, override)
	h.everBound = h.everBound || err == nil
	return err
}

func (h *history) bindPrefix() {
	b := retention.Binding{Class: h.anyClass(), Scope: retention.Scope{Kind: retention.OfPrefix, Value: pick(h, "a/", "a/an", "b/")}}
	h.noteBound()
	defer h.findOwners(b.Scope.Value)
	if _, bound := h.bindings[b.Scope.Value]; bound && h.oneIn(2) {
		h.unbind(b.Scope)
		delete(h.bindings, b.Scope.Value)
		return
	}
	if classes[b.Class].encrypt {
		b.SubjectSegment, b.RequireSubject = pick(h, 0, 2, 2), h.oneIn(2)
	}
	h.Must(h.bind(b))
	h.bindings[b.Scope.Value] = b
}

// bindVault binds or unbinds everything that has no other binding.
func (h *history) bindVault() {
	b := retention.Binding{Class: h.anyClass(), Scope: retention.Scope{Kind: retention.OfPrefix}}
	_, bound := h.bindings[""]
	if bound && !h.oneIn(4) {
		h.unbind(b.Scope)
		delete(h.bindings, "")
		return
	}
	keepsOwn := func(t *table) bool {
		return t.binding == nil && t.encrypted != "" && t.misfits(b.Class) && (!bound || !classes[b.Class].encrypt)
	}
	if err := h.bind(b); !slices.ContainsFunc(h.tables, keepsOwn) {
		h.Must(err)
		h.bindings[""] = b
		h.fitTables()
	} else if !errors.Is(err, base.ErrDenied) {
		h.T.Fatalf("binding the vault against the class of a table: %v", err)
	}
}

func (h *history) bindTable() {
	t := pick(h, h.tables...)
	if t.binding != nil && (t.binding.Scope.Value != t.name() || h.oneIn(2)) {
		was := *t.binding
		h.unbind(was.Scope)
		t.binding = nil
		if all, bound := h.bindings[""]; bound && t.misfits(all.Class) {
			_, err := h.try("INSERT INTO %s VALUES (-1, 'ann', '%s', 0)", t.name(), h.newSecret(value{table: t}))
			if !errors.Is(err, base.ErrDenied) {
				h.T.Fatalf("a row for %s, which does not fit the vault's binding: %v", t.name(), err)
			}
			was.Scope.Value, t.binding = t.name(), &was
			h.Must(h.bind(was)) // as the error advises
		}
		return
	}
	b := retention.Binding{Class: h.anyClass(), Scope: retention.Scope{Kind: retention.OfTable, Value: t.name()}}
	if classes[b.Class].encrypt {
		b.SubjectColumn = "person"
	}
	if err := h.bind(b); t.encrypted == "" || classes[b.Class].encrypt {
		h.Must(err)
		t.binding = &b
		h.fitTables()
	} else if !errors.Is(err, base.ErrDenied) {
		h.T.Fatalf("binding an encrypted table to a class in clear text: %v", err)
	}
}

func (h *history) placeHold() {
	held := hold{matter: pick(h, "one", "two", "three"), scope: pick(h,
		retention.Scope{Kind: retention.OfKey, Value: h.anyKey()}, retention.Scope{Kind: retention.OfPrefix, Value: pick(h, folders...)},
		retention.Scope{Kind: retention.OfTable, Value: pick(h, h.tables...).name()}, retention.Scope{Kind: retention.OfDataSubject, Value: pick(h, people...)})}
	if len(h.values) > 0 && h.oneIn(3) { // the bounds are the times of records
		held.scope = pick(h, held.scope, retention.Scope{Kind: retention.OfPrefix})
		if held.from, held.before = pick(h, h.values...).written, pick(h, h.values...).written; !held.from.Before(held.before) {
			held.before = h.now().Add(day)
		}
	}
	if !slices.Contains(h.holds, held) {
		scope := held.scope.During(retention.Dates{From: held.from, Before: held.before})
		h.T.Logf("hold %v for %s", scope, held.matter)
		_, err := retentionadmin.New(h.Vault).PlaceHold(h.T.Context(), held.matter, scope, retentiontest.By)
		h.Must(err)
		h.holds = append(h.holds, held)
	}
}

func (h *history) releaseHold() {
	if len(h.holds) > 0 {
		matter := pick(h, h.holds...).matter
		h.T.Logf("release %s", matter)
		_, err := retentionadmin.New(h.Vault).ReleaseHold(h.T.Context(), matter, nil, retentiontest.By)
		h.Must(err)
		h.holds = slices.DeleteFunc(h.holds, func(held hold) bool { return held.matter == matter })
	}
}

func (h *history) wait() {
	h.Clock.Pass(pick(h, day, 5*day-10*time.Minute, 12*day))
	h.T.Logf("wait until %v", h.now())
}

func (h *history) reopen() {
	h.T.Log("reopen")
	h.stop()
	h.Reopen()
	h.start()
}

func plaintext(w *ledger.View, op *record.Op) ([]byte, error) {
	v, err := w.ValueOf(op)
	if err != nil {
		return nil, err
	}
	return v.Bytes()
}

// readLog adds the values of new records to the model. It knows them by their secrets, so it also finds the rows that a
// rewrite has copied. All else that is written with a key is a companion.
func (h *history) readLog() {
	for w := h.Vault.View(); h.read < w.Size(); h.read++ {
		line, err := w.Record(h.read)
		h.Must(err)
		parsed, err := record.Parse(line)
		if h.Must(err); parsed.Kind != record.KindTx {
			continue
		}
		ops, err := w.Ops(h.read)
		h.Must(err)
		ops = slices.DeleteFunc(slices.Clone(ops), func(op record.Op) bool {
			return !op.HasValue() || op.Kind == record.OpPut && op.Space == record.SpaceSystem
		})
		texts := make([][]byte, len(ops))
		for i := range ops {
			texts[i], err = plaintext(w, &ops[i])
			h.Must(err)
		}
		for i, op := range ops {
			v, found := h.secrets[string(secretText.Find(texts[i]))]
			if !found && op.Space != record.SpaceSQL {
				v, found = h.secrets[string(secretText.Find(bytes.Join(texts, nil)))]
			}
			if v.seq, v.written, v.op, v.text = h.read, h.now(), op, texts[i]; found {
				h.add(&v)
			}
		}
	}
}

func (h *history) add(v *value) {
	if v.table != nil {
		v.filing = h.fileRow(v.table, v.row)
	} else if v.key == "" {
		v.companion = v.op.IsReason()
		h.events["appended"]++
	} else if v.companion = v.op.Space != record.SpaceUser || string(v.op.Key) != v.key; !v.companion {
		h.live[v.key] = true
	}
	_, _, b := h.place(v)
	if v.companion && v.op.Kind == record.OpAppend && v.op.Enc != "" && b.Class != "" && !v.encrypted() {
		v.class = h.defaultClass // a binding in clear text does not take the default encryption from a reason or a custody record
	}
	if b.Class != "" && b.Scope.Value == "" {
		h.events["under the vault's binding"]++
	}
	h.events[v.class]++
	if id, err := encryption.ParseName(v.op.Enc); err == nil {
		v.dataKey = id.String()
	}
	if others := h.byDataKey()[v.dataKey]; v.encrypted() != (v.dataKey != "") || len(others) > 0 && others[0].filing != v.filing {
		h.T.Fatalf("%v has the data key %q, which it shares with %v", v, v.dataKey, others)
	}
	h.remember(v)
}
