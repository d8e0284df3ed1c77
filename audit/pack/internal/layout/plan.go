package layout

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"

	"graven/audit/pack"
	"graven/internal/format/retain"
	"graven/record"
	"graven/record/encryption"
	"graven/record/retention"
	"graven/sql/proven"
)

// Range is the keys of a space in [From, To). An empty bound is open.
type Range struct {
	Space    byte
	From, To []byte
}

func prefixRange(space byte, prefix []byte) Range {
	to := bytes.Clone(prefix)
	for len(to) > 0 && to[len(to)-1] == 0xff {
		to = to[:len(to)-1]
	}
	if len(to) > 0 {
		to[len(to)-1]++
	}
	return Range{space, prefix, to}
}

func keyRange(space byte, key []byte) Range { return Range{space, key, append(bytes.Clone(key), 0)} }

// HoldRange returns the keys of a matter's holds.
func HoldRange(matter string) Range {
	return prefixRange(record.SpaceSystem, []byte(retention.HoldPrefix+matter+"/"))
}

// Holds reports whether a key is in the range.
func (r Range) Holds(space byte, key []byte) bool {
	return space == r.Space && bytes.Compare(r.From, key) <= 0 && (len(r.To) == 0 || bytes.Compare(key, r.To) < 0)
}

// covers reports whether o is within r.
func (r Range) covers(o Range) bool {
	return r.Holds(o.Space, o.From) && (len(r.To) == 0 || len(o.To) > 0 && bytes.Compare(o.To, r.To) <= 0)
}

// outermost sorts ranges, and drops those that another one covers. Ranges of keys and prefixes never overlap in part.
func outermost(ranges []Range) (kept []Range) {
	slices.SortFunc(ranges, func(a, b Range) int { return cmp.Or(cmp.Compare(a.Space, b.Space), bytes.Compare(a.From, b.From)) })
	for _, r := range ranges {
		switch last := len(kept) - 1; {
		case last >= 0 && kept[last].covers(r):
		case last >= 0 && r.covers(kept[last]):
			kept[last] = r
		default:
			kept = append(kept, r)
		}
	}
	return kept
}

// Plan is what a selection selects, given its basis. It is for one walk through the log, by one goroutine.
type Plan struct {
	// Ranges are the keys whose every version is selected, in order. List proofs cover exactly them.
	Ranges []Range
	// Definitions are those among them that hold the definitions of tables. They depend on the holds alone.
	Definitions []Range
	// Tables are those that have a CSV file, by number.
	Tables []*Table
	// Scopes are those of the matter's holds at the position. Filters are the ones that select values and not keys.
	Scopes, Filters []retention.Scope
	// WholeLog means that the parts have every record and every op up to the commit.
	WholeLog bool

	selection pack.Selection
	all       bool              // no hold narrows the selection
	defined   map[string]*Table // the newest definition under each key
	rows      map[string]*Table // by the prefix of row keys, for every number that a table has had
	retired   map[string]bool   // the prefixes that are no table's at the position
	filtered  map[[16]byte]bool // the keys of which a filter has selected a value so far
}

// NewPlan returns the plan of a selection.
func NewPlan(s pack.Selection, basis Basis) (*Plan, error) {
	p := &Plan{selection: s, all: s.Hold == "", defined: map[string]*Table{}, rows: map[string]*Table{}, retired: map[string]bool{}, filtered: map[[16]byte]bool{}}
	keys, err := p.readHolds(basis)
	if err != nil {
		return nil, err
	}
	if p.all {
		keys, p.Filters = []Range{{Space: record.SpaceUser}}, nil
	}
	p.WholeLog = s.WithLog || p.all && !s.Narrowed()
	within := prefixRange(record.SpaceUser, s.Prefix)
	for _, r := range keys {
		switch {
		case s.Narrowed() && len(s.Prefix) == 0:
		case within.covers(r):
			p.Ranges = append(p.Ranges, r)
		case r.covers(within):
			p.Ranges = append(p.Ranges, within)
		}
	}
	if p.all || len(p.Filters) > 0 {
		for _, name := range s.Tables {
			p.Definitions = append(p.Definitions, keyRange(record.SpaceSQL, proven.TableKey(name)))
		}
		if !s.Narrowed() {
			p.Definitions = []Range{prefixRange(record.SpaceSQL, []byte("/table "))}
		}
	}
	if s.Hold != "" {
		p.Ranges = append(p.Ranges, HoldRange(s.Hold))
	}
	if err := p.readTables(basis); err != nil {
		return nil, err
	}
	p.Definitions = outermost(p.Definitions)
	p.Ranges = outermost(append(p.Ranges, p.Definitions...))
	return p, nil
}

// readHolds finds the holds that are in force, and returns the keys that they cover.
func (p *Plan) readHolds(basis Basis) (keys []Range, err error) {
	live := map[string]bool{}
	for _, v := range basis {
		if v.Op.Space == record.SpaceSystem {
			live[string(v.Op.Key)] = v.Op.HasValue()
		}
	}
	for _, key := range slices.Sorted(maps.Keys(live)) {
		if !live[key] {
			continue
		}
		_, scope, err := retain.ParseHoldKey(key)
		if err != nil {
			return nil, fmt.Errorf("the hold %q: %w", key, err)
		}
		versioned, named := scope.VersionKey()
		switch p.Scopes = append(p.Scopes, scope); {
		case named: // a version is proven with the history of its key
			keys = append(keys, keyRange(record.SpaceUser, []byte(versioned)))
		case scope.Kind == retention.OfKey:
			keys = append(keys, keyRange(record.SpaceUser, []byte(scope.Value)))
		case scope.Kind != retention.OfPrefix:
			p.Filters = append(p.Filters, scope)
		case scope.Value == "":
			p.all = true
		default:
			keys = append(keys, prefixRange(record.SpaceUser, []byte(scope.Value)))
		}
	}
	return keys, nil
}

// readTables finds every number that the tables have had, and the tables that exist at the position.
func (p *Plan) readTables(basis Basis) error {
	live := map[string]*Table{}
	for _, v := range basis {
		key := string(v.Op.Key)
		if delete(live, key); !v.HasValue() {
			continue
		}
		t, err := readTable(v.Value)
		if err != nil {
			return fmt.Errorf("the definition of a table in record %d: %w", v.Seq, err)
		}
		p.defined[key], live[key], p.rows[string(proven.RowPrefix(t.Number))] = t, t, t
		for _, number := range t.earlier {
			if prefix := string(proven.RowPrefix(number)); p.rows[prefix] == nil {
				p.rows[prefix] = t
			}
		}
	}
	if !p.all {
		return nil
	}
	for prefix := range p.rows {
		p.Ranges, p.retired[prefix] = append(p.Ranges, prefixRange(record.SpaceSQL, []byte(prefix))), true
	}
	p.Tables = slices.SortedFunc(maps.Values(live), func(a, b *Table) int { return cmp.Compare(a.Number, b.Number) })
	for _, t := range p.Tables {
		delete(p.retired, string(proven.RowPrefix(t.Number)))
	}
	return nil
}

// rowPrefix returns the first two values of a key of SQL. For a row they are its table's number and 0.
func rowPrefix(key []byte) string {
	number, _, _ := bytes.Cut(key, []byte(" "))
	return string(key[:min(len(key), len(number)+len(" a0 "))])
}

// Retired reports whether a key is a row under a number that no table has at the position.
func (p *Plan) Retired(space byte, key []byte) bool {
	return space == record.SpaceSQL && p.retired[rowPrefix(key)]
}

// Complete reports whether the proofs show that nothing is missing.
func (p *Plan) Complete() bool { return p.WholeLog || len(p.Filters) == 0 }

// Tracks reports whether an op writes a key of the ranges.
func (p *Plan) Tracks(op *record.Op) bool {
	after := sort.Search(len(p.Ranges), func(i int) bool {
		return cmp.Or(cmp.Compare(p.Ranges[i].Space, op.Space), bytes.Compare(p.Ranges[i].From, op.Key)) > 0
	})
	return op.Kind.WritesKey() && after > 0 && p.Ranges[after-1].Holds(op.Space, op.Key)
}

// Selected says what a selected op is.
type Selected struct {
	Kind    string // empty if the op is not selected
	Table   *Table // of a row or a definition
	Class   string // of a value
	Tracked bool   // the key is in the ranges, so its history is complete
	First   bool   // a filter has selected the key for the first time
}

// Facts is what [Plan.Select] needs beyond a transaction.
type Facts interface {
	DefaultClass() string
	// Marker returns what the marker of a data key says.
	Marker(id encryption.KeyID) (retain.DataKey, error)
}

// Select decides whether an op is an entry. Call it for the ops up to the position, in the order of the log.
func (p *Plan) Select(tx *record.Tx, op *record.Op, facts Facts) (Selected, error) {
	s := Selected{Tracked: p.Tracks(op)}
	s.Kind, s.Table = p.kindOf(op, s.Tracked)
	if s.Kind == "" || !s.Tracked && !p.all && len(p.Filters) == 0 {
		return Selected{}, nil
	}
	var pseudonym string
	if op.HasValue() {
		s.Class = cmp.Or(tx.Class, facts.DefaultClass())
	}
	if id, err := encryption.ParseName(op.Enc); op.Enc != "" && err == nil && (s.Kind == KindRow || len(p.Filters) > 0) {
		b, err := facts.Marker(id)
		if err != nil {
			return Selected{}, err
		}
		s.Class, pseudonym = b.Class, b.Pseudonym
	}
	if s.Tracked || p.all {
		return s, nil
	}
	sum := sha256.Sum256(op.StoredKey())
	key := [16]byte(sum[:])
	if !op.HasValue() && p.filtered[key] {
		return s, nil
	}
	if !slices.Contains(p.Filters, retention.Scope{Kind: retention.OfClass, Value: s.Class}) &&
		(s.Kind != KindKey || !slices.Contains(p.Filters, retention.Scope{Kind: retention.OfVersion, Value: fmt.Sprintf("%x#%d", sha256.Sum256(op.Key), op.N)})) &&
		!slices.Contains(p.Filters, retention.Scope{Kind: retention.OfPseudonym, Value: pseudonym}) {
		return Selected{}, nil
	}
	if s.First = op.Kind.WritesKey() && !p.filtered[key]; s.First {
		p.filtered[key] = true
	}
	return s, nil
}

// kindOf returns the kind of entry that an op would be, or "" if the prefix and the tables leave it out.
func (p *Plan) kindOf(op *record.Op, tracked bool) (string, *Table) {
	s := &p.selection
	switch {
	case op.Kind == record.OpAppend && !s.Narrowed():
		return KindKeyless, nil
	case !op.Kind.WritesKey():
	case op.Space == record.SpaceUser && (!s.Narrowed() || len(s.Prefix) > 0 && bytes.HasPrefix(op.Key, s.Prefix)):
		return KindKey, nil
	case op.Space == record.SpaceSystem && tracked:
		return KindHold, nil
	case op.Space == record.SpaceSQL && p.rows[rowPrefix(op.Key)] != nil:
		return KindRow, p.rows[rowPrefix(op.Key)]
	case op.Space == record.SpaceSQL && tracked:
		return KindTable, p.defined[string(op.Key)]
	}
	return "", nil
}

// Notes says in sentences what the proofs of a package with this plan show, and what they do not.
func (p *Plan) Notes(position uint64) []string {
	s := p.selection
	notes := []string{
		fmt.Sprintf("The package contains %.500s, up to record %d.", s, position),
		"Every entry of the trail is in the log, and every file is the value that its record names.",
	}
	if s.Hold != "" {
		notes = append(notes, "The list of the matter's holds is complete. In force: "+scopeList(p.Scopes)+".")
	}
	if slices.ContainsFunc(p.Ranges, func(r Range) bool { return r.Space == record.SpaceUser }) {
		which := "the selected keys"
		if len(p.Filters) > 0 {
			which = "the keys under a hold on a key or a prefix"
		}
		notes = append(notes, "None of "+which+" is missing, deleted ones included, and the history of each is complete.")
	}
	if p.all && len(p.rows) > 0 {
		notes = append(notes, "No row of the selected tables is missing, and the history of each is complete. The CSV file of a table has its rows at that record, except erased ones.")
	}
	switch {
	case len(p.Filters) > 0 && p.WholeLog:
		notes = append(notes, "No value under a hold on a class or a data subject is missing, and no later delete of its key.")
	case len(p.Filters) > 0:
		notes = append(notes, "NOT PROVEN: that no value under a hold on a class or a data subject is missing, and no later delete of its key. Only a package with the whole log proves that.")
	case p.all && !s.Narrowed():
		notes = append(notes, "No table is missing, and no value that was appended without a key.")
	default:
		notes = append(notes, "Values that were appended without a key are not selected.")
	}
	if p.WholeLog {
		notes = append(notes, "The proofs contain the whole log up to there, without the values that are not selected.")
	}
	return append(notes, "Times and actors are the log's own claims, as is that its state follows from its records; graven audit checks the state.")
}

func scopeList(scopes []retention.Scope) string {
	const most = 5
	var texts []string
	for _, s := range scopes[:min(len(scopes), most)] {
		texts = append(texts, fmt.Sprintf("%s %.64q", s.Kind, s.Value))
	}
	if len(scopes) > most {
		texts = append(texts, fmt.Sprintf("and %d more", len(scopes)-most))
	}
	return cmp.Or(strings.Join(texts, ", "), "none")
}
