package protection

// The model shares no code with the rule. It takes one thing from the log: which values share a data key.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

const day = 24 * time.Hour

// encryptedMain stands for the class "main" from the time at which it encrypts.
const encryptedMain = "main, encrypted"

var classes = map[string]struct {
	keep    time.Duration
	encrypt bool
}{"main": {}, encryptedMain: {0, true}, "books": {10 * day, false}, "people": {0, true}, "short": {5 * day, true}, "long": {30 * day, true}}

type filing struct{ class, subject string }

func (f filing) encrypted() bool   { return classes[f.class].encrypt }
func (f filing) className() string { return strings.TrimSuffix(f.class, ", encrypted") }

// value is a version of a key or of a row, an appended value, or a companion. Appended values count as versions of the key "".
type value struct {
	filing
	key       string
	table     *table
	row       int
	companion bool

	seq     uint64
	written time.Time
	op      record.Op
	dataKey string
	text    []byte
	gone    bool

	owners  []string // the subjects that later bindings have given to it
	awaited bool     // so does the next version of its key
}

func (v *value) String() string {
	return fmt.Sprintf("the value of record %d under %q, of type %q and filed as %v,", v.seq, v.op.Key, v.op.Type, v.filing)
}

func (v *value) isVersionOf(key string) bool { return !v.companion && v.table == nil && v.key == key }

type table struct {
	names     []string // from the oldest to the present one
	exists    bool
	encrypted string // its class, which outlasts a binding
	personal  bool   // it has a subject column
	binding   *retention.Binding
}

func (t *table) name() string { return t.names[len(t.names)-1] }

func (m *model) tableBinding(t *table) retention.Binding {
	if t.binding != nil {
		return *t.binding
	}
	return m.bindings[""]
}

// fileRow returns how a row's next version is stored. Without a binding, a table declares clear text.
func (m *model) fileRow(t *table, row int) filing {
	if t.personal {
		return filing{t.encrypted, personOf(row)}
	}
	return filing{class: cmp.Or(t.encrypted, m.tableBinding(t).Class, "main")}
}

// fitTables gives each table what its binding demands.
func (m *model) fitTables() {
	for _, t := range m.tables {
		if b := m.tableBinding(t); t.exists && classes[b.Class].encrypt {
			t.encrypted, t.personal = b.Class, t.personal || b.SubjectColumn != ""
		}
	}
}

// misfits reports whether a table must be written again before it can have a class.
func (t *table) misfits(class string) bool {
	return t.exists && t.encrypted != class && (t.encrypted != "" || classes[class].encrypt)
}

type hold struct {
	matter       string
	scope        retention.Scope
	from, before time.Time // both are zero, or neither
}

func (h hold) covers(v *value) bool {
	if !h.from.IsZero() && (v.written.Before(h.from) || !v.written.Before(h.before)) {
		return false
	}
	switch h.scope.Kind {
	case retention.OfPrefix:
		return strings.HasPrefix(v.key, h.scope.Value)
	case retention.OfTable:
		return v.table != nil && slices.Contains(v.table.names, h.scope.Value)
	case retention.OfDataSubject:
		if v.table != nil && v.table.personal {
			return personOf(v.row) == h.scope.Value
		}
		return v.subject == h.scope.Value || slices.Contains(v.owners, h.scope.Value)
	}
	return v.key == h.scope.Value
}

type model struct {
	now          func() time.Time
	bindings     map[string]retention.Binding // by prefix; that of the whole vault has ""
	defaultClass string
	live         map[string]bool // the keys that can be deleted
	tables       []*table
	holds        []hold
	values       []*value // from the oldest to the newest
	everBound    bool
	wasBound     map[[2]string]bool // a key, and the subject that a binding took from it
	closed       bool               // the class "books" is
}

func (m *model) binding(key string) (b retention.Binding, found bool) {
	for n := len(key); n >= 0 && !found; n-- {
		b, found = m.bindings[key[:n]]
	}
	return b, found
}

// inherit is [model.file] with what the key's previous version adds. implied says that the class comes from there.
func (m *model) inherit(key string, asked filing) (f filing, implied bool, refusal string) {
	f, refusal = m.file(key, asked)
	_, bound := m.binding(key)
	versions := m.versions(key)
	if key == "" || len(versions) == 0 || strings.HasPrefix(refusal, "is bound") {
		return f, false, refusal
	}
	was := versions[0]
	switch {
	case asked.class != "", was.className() == f.className():
	case bound && was.encrypted() && !f.encrypted():
		return f, false, "its binding would store|not encrypted"
	case bound, was.class == "main":
	case f.encrypted() && !was.encrypted():
		return f, false, "name one of them"
	default:
		f.class, implied = was.class, true
	}
	if !f.encrypted() {
		return f, implied, refusal
	}
	f.subject = cmp.Or(f.subject, was.subject)
	return f, implied, ""
}

// file returns how the rules store a key's next value, or a pattern for the reasons for which it is refused.
func (m *model) file(key string, asked filing) (f filing, refusal string) {
	b, bound := m.binding(key)
	f = filing{cmp.Or(b.Class, asked.class, m.defaultClass), asked.subject}
	if b.SubjectSegment != 0 {
		f.subject = strings.Split(key, "/")[b.SubjectSegment-1]
	}
	switch {
	case bound && asked.class != "" && asked.class != f.class && asked.subject != "" && !asked.encrypted():
		return f, "is bound to|not encrypted"
	case bound && asked.class != "" && asked.class != f.class, asked.subject != "" && asked.subject != f.subject, b.RequireSubject && f.subject == "":
		return f, "is bound to"
	case f.subject != "" && !f.encrypted():
		return f, "not encrypted"
	}
	return f, ""
}

// fileDelete returns how the reason for deleting a key is stored, if the writer names no class and no subject.
func (m *model) fileDelete(key string) filing {
	f, _ := m.file(key, filing{})
	if _, bound := m.binding(key); bound && f.encrypted() {
		f.subject = cmp.Or(f.subject, m.versions(key)[0].subject)
	}
	return f
}

func (m *model) versions(key string) (list []*value) {
	for _, v := range slices.Backward(m.values) {
		if v.isVersionOf(key) {
			list = append(list, v)
		}
	}
	return list
}

// noteBound precedes a change of a prefix's binding.
func (m *model) noteBound() {
	for _, v := range m.values {
		if b, _ := m.binding(v.key); b.SubjectSegment != 0 {
			m.wasBound[[2]string{v.key, strings.Split(v.key, "/")[b.SubjectSegment-1]}] = true
		}
	}
}

// findOwners follows a change of a prefix's binding. A delete has no subject, even if its reason has.
func (m *model) findOwners(prefix string) {
	for _, v := range m.values {
		hasSubject := slices.ContainsFunc(m.versions(v.key), func(o *value) bool { return o.seq == v.seq && o.subject != "" })
		switch b, _ := m.binding(v.key); {
		case hasSubject, !strings.HasPrefix(v.key, prefix):
		case b.SubjectSegment != 0:
			v.owners = append(v.owners, strings.Split(v.key, "/")[b.SubjectSegment-1])
		case b.RequireSubject:
			v.awaited = true
		}
	}
}

// remember appends a value, which may show whose the earlier versions of its key are.
func (m *model) remember(next *value) {
	for _, v := range m.values {
		if v.awaited && next.isVersionOf(v.key) {
			v.owners, v.awaited = append(v.owners, next.subject), false
		}
	}
	m.values = append(m.values, next)
}

// matters returns those whose holds cover a value, in order.
func (m *model) matters(v *value) (list []string) {
	for _, h := range m.holds {
		if h.covers(v) {
			list = append(list, h.matter)
		}
	}
	return sortedSet(list)
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

// until is zero for a value without a period.
func (v *value) until() time.Time {
	if classes[v.class].keep == 0 {
		return time.Time{}
	}
	return v.written.Add(classes[v.class].keep)
}

func (m *model) expired(v *value) bool { return !v.until().IsZero() && !m.now().Before(v.until()) }
func (m *model) kept(v *value) bool    { return m.now().Before(v.until()) || len(m.matters(v)) > 0 }

func (m *model) byDataKey() map[string][]*value {
	groups := map[string][]*value{}
	for _, v := range m.values {
		if v.dataKey != "" {
			groups[v.dataKey] = append(groups[v.dataKey], v)
		}
	}
	return groups
}

// fates returns, for each data key that a request concerns, the list of the report that must have it.
func (m *model) fates(r retention.ShredRequest) (fates map[string]string, blocked bool) {
	fates = map[string]string{}
	for key, values := range m.byDataKey() {
		switch first := values[0]; {
		case r.Expired && (first.gone || !m.expired(values[len(values)-1])), !r.Expired && first.subject != r.DataSubject:
		case first.gone:
			fates[key] = "earlier"
		case slices.ContainsFunc(values, m.kept):
			fates[key], blocked = "blocked", !r.Expired && !r.Partial
		default:
			fates[key] = "shredded"
		}
	}
	blocked = blocked || m.leavesData(r)
	for key, fate := range fates {
		if blocked && fate == "shredded" {
			fates[key] = "waiting"
		}
	}
	return fates, blocked
}

// leavesData reports whether a request is for all of a subject, some of whose own values stay readable.
func (m *model) leavesData(r retention.ShredRequest) bool {
	isTheirs := func(v *value) bool { return v.subject == r.DataSubject }
	hasRows := slices.ContainsFunc(m.values, func(v *value) bool { return v.table != nil && isTheirs(v) })
	looksLikeCopy := func(v *value) bool { // both tables have the same columns
		return hasRows && v.table != nil && !v.table.personal && !v.gone && personOf(v.row) == r.DataSubject
	}
	return !r.Expired && !r.Partial && (slices.ContainsFunc(m.values, looksLikeCopy) || slices.ContainsFunc(m.leftReadable(r.DataSubject), func(v *value) bool {
		return !v.companion && (v.subject == "" || v.table == nil && !slices.ContainsFunc(m.versions(v.key), isTheirs))
	}))
}

// leftReadable returns the versions of a subject's keys and rows that no erasure reaches, and their reasons. A key is theirs
// if one of its versions was, or if a binding has said so while it existed. A row is theirs if its table now has a subject column.
func (m *model) leftReadable(subject string) (list []*value) {
	for _, v := range m.values {
		next, _ := m.file(v.key, filing{})
		theirs := next.subject == subject || m.wasBound[[2]string{v.key, subject}] || slices.ContainsFunc(m.versions(v.key), func(o *value) bool { return o.subject == subject })
		if v.table != nil {
			theirs = m.fileRow(v.table, v.row).subject == subject
		} else if v.key == "" {
			continue
		}
		if theirs && !v.gone && (!v.companion || v.op.IsReason()) && v.subject != subject {
			list = append(list, v)
		}
	}
	return list
}
