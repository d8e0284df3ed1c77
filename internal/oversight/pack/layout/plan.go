package layout

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
	"strings"

	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/events"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/oversight/pack"
	"graven/internal/sql/proven"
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

// Borders reports whether a part of the range has one of its ends.
func (r Range) Borders(part Range) bool {
	return bytes.Equal(part.From, r.From) || bytes.Equal(part.To, r.To)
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
	// Changes are those that hold the locks, S3 holds and S3 deletes of the selected versions; see [Plan.Withhold].
	Changes []Range
	// HasTables says that the basis may need definitions. That depends on the holds alone.
	HasTables bool
	// Pointers are those among them that hold the pointers which a search lists.
	Pointers []Range
	// Tables are those that have a CSV file, by number.
	Tables []*Table
	// Scopes are those of the matter's holds at the position. Filters are the ones that select values and not keys.
	Scopes, Filters []retention.Scope
	// WholeLog means that the parts have every record and every op up to the commit.
	WholeLog bool
	// Version is that of the format. From version 2 on, fill Named before the walk.
	Version int
	Named   Named
	// Tally is what the search of a package for events has read so far.
	Tally events.Tally
	// Guesses is counted only before [SearchVersion].
	Guesses pack.Guesses
	// Disclosed is what the proofs so far show outside the selection. It is empty before version 6, and with the whole log.
	Disclosed proof.Disclosure

	required []Range // all but Changes
	withheld []string
	names    []string // sorted: the stored keys of the basis, and those with which the ranges begin
	// For [Plan.DisclosedNotes].
	rules, keyFacts, fileMeta, otherDefinitions, otherDates int

	definitions []definition           // by record
	byNumber    map[int64][]definition // the same
	earlierRows map[Digest]rowVersion  // by key, the last version so far of each row that may have a later one

	search    *events.Search // nil unless the package is for events
	selection pack.Selection
	all       bool                                  // no hold and no subject narrows the selection, except by dates
	dated     bool                                  // the selection or a hold has dates
	defined   map[string]*Table                     // the newest definition under each key
	rows      map[string]*Table                     // by the prefix of row keys, for every number that a table has had
	retired   map[string]bool                       // the prefixes that are no table's at the position
	held      map[string]bool                       // the prefixes of tables under a hold
	holds     map[retention.Scope][]retention.Dates // what is selected, and for which dates
	classes   retain.Classes
	empty     EmptyLines // of the entries that are counted so far
	walk
}

// NeedsVersion4 returns why earlier versions of the format cannot express a selection, or nil if they can.
func NeedsVersion4(s pack.Selection) error {
	switch {
	case s.OwnDates:
		return errors.New("selecting by own dates requires version 4 of the format")
	case s.Events != nil && s.Events.Extended():
		return errors.New("a search with alternatives or aliases requires version 4 of the format")
	}
	return nil
}

var wholeVault = retention.Scope{Kind: retention.OfPrefix}

// NewPlan returns the plan of a selection in a version of the format.
func NewPlan(version int, s pack.Selection, basis Basis) (*Plan, error) {
	p := &Plan{
		Version: version, Named: Named{}, selection: s, dated: !s.Dates.IsZero(), holds: map[retention.Scope][]retention.Dates{},
		defined: map[string]*Table{}, rows: map[string]*Table{}, retired: map[string]bool{}, held: map[string]bool{},
		byNumber: map[int64][]definition{}, earlierRows: map[Digest]rowVersion{},
		walk: walk{filtered: map[Digest]bool{}, versions: map[Digest]bool{}, authors: map[Digest]Remarks{}, omitted: map[string]uint64{}},
	}
	if err := p.readHolds(basis); err != nil {
		return nil, err
	}
	keys, tables := p.addScopes()
	if version == 1 && (p.dated || tables || s.Pseudonym != "" || s.Events != nil) {
		return nil, errors.New("dates, a data subject, events and holds on tables require version 2 of the format")
	}
	if err := p.readRules(basis); err != nil {
		return nil, err
	}
	p.WholeLog = s.WithLog || p.all && !s.Narrowed()
	within := prefixRange(record.SpaceUser, s.Prefix)
	for _, r := range keys {
		switch {
		case s.Narrowed() && len(s.Prefix) == 0:
		case within.covers(r):
			p.required = append(p.required, r)
		case r.covers(within):
			p.required = append(p.required, within)
		}
	}
	markers, heldTables := p.heldTableRanges()
	if version > 1 {
		for _, r := range p.required {
			p.Changes = append(p.Changes, changeRanges(r)...)
		}
		if !p.isSparing() {
			markers = RuleRanges()
		}
		p.required = append(p.required, markers...)
	}
	if err := p.addSearch(s.Events, basis); err != nil {
		return nil, err
	}
	if p.HasTables = p.all || tables || len(p.Filters) > 0; p.HasTables {
		p.required = append(p.required, p.definitionRanges(basis, heldTables)...)
	}
	if s.Hold != "" {
		p.required = append(p.required, HoldRange(s.Hold))
	}
	if err := p.readTables(basis); err != nil {
		return nil, err
	}
	p.Changes = outermost(p.Changes)
	p.Withhold(nil)
	p.readNames(basis)
	return p, nil
}

// readHolds finds the holds that are in force.
func (p *Plan) readHolds(basis Basis) error {
	live := map[string]bool{}
	for _, v := range basis {
		if v.Op.Space == record.SpaceSystem && !p.IsRule(&v.Op) {
			live[string(v.Op.Key)] = v.Op.HasValue()
		}
	}
	for _, key := range slices.Sorted(maps.Keys(live)) {
		if !live[key] {
			continue
		}
		_, scope, err := retain.ParseHoldKey(key)
		if err != nil {
			return fmt.Errorf("the hold %q: %w", key, err)
		}
		p.Scopes = append(p.Scopes, scope)
	}
	return nil
}

// addScopes returns the keys that the selection's scopes cover, and whether one of them names a table.
func (p *Plan) addScopes() (keys []Range, tables bool) {
	scopes := p.Scopes
	if s := &p.selection; s.Pseudonym != "" {
		scopes = []retention.Scope{{Kind: retention.OfPseudonym, Value: s.Pseudonym}}
	} else if s.Hold == "" || slices.Contains(scopes, wholeVault) {
		scopes = []retention.Scope{wholeVault}
	}
	for _, scope := range scopes {
		scope, dates := scope.Dates()
		if key, named := scope.VersionKey(); named { // a version is proven with the history of its key
			scope = retention.Scope{Kind: retention.OfKey, Value: key}
		}
		p.holds[scope] = append(p.holds[scope], dates)
		switch p.all = p.all || scope == wholeVault; scope.Kind {
		case retention.OfKey:
			keys = append(keys, keyRange(record.SpaceUser, []byte(scope.Value)))
		case retention.OfPrefix:
			keys = append(keys, prefixRange(record.SpaceUser, []byte(scope.Value)))
		case retention.OfTable:
		default:
			p.Filters = append(p.Filters, scope)
		}
	}
	for _, scope := range p.Scopes {
		scope, dates := scope.Dates()
		p.dated, tables = p.dated || !dates.IsZero(), tables || scope.Kind == retention.OfTable
	}
	return keys, tables
}

// holdTable takes note of a table's marker.
func (p *Plan) holdTable(name string, number int64) {
	if prefix := string(proven.RowPrefix(number)); number > 0 && p.holds[retention.Scope{Kind: retention.OfTable, Value: name}] != nil {
		p.held[prefix] = true
	}
}

// readTables finds every number that the tables have had, and the tables that exist at the position.
func (p *Plan) readTables(basis Basis) error {
	var err error
	if p.definitions, err = readDefinitions(basis); err != nil {
		return err
	}
	newest := map[string]uint64{}
	for _, v := range basis {
		newest[string(v.Op.StoredKey())] = v.Seq
	}
	live, isSelected := map[string]*Table{}, selectedTables(p.selection, p.definitions)
	for _, d := range p.definitions {
		t := d.Table
		p.defined[d.key], p.byNumber[t.Number] = t, append(p.byNumber[t.Number], d)
		if !isSelected(t) {
			p.otherDefinitions++
			continue
		}
		if p.rows[string(proven.RowPrefix(t.Number))] = t; newest[string(record.SpaceSQL)+d.key] == d.seq {
			live[d.key] = t
		}
		for _, number := range t.earlier {
			if prefix := string(proven.RowPrefix(number)); p.rows[prefix] == nil {
				p.rows[prefix] = t
			}
		}
	}
	for prefix := range p.rows {
		if p.all || p.held[prefix] {
			p.required, p.retired[prefix] = append(p.required, prefixRange(record.SpaceSQL, []byte(prefix))), true
		}
	}
	for _, t := range slices.SortedFunc(maps.Values(live), func(a, b *Table) int { return cmp.Compare(a.Number, b.Number) }) {
		prefix := string(proven.RowPrefix(t.Number))
		if delete(p.retired, prefix); !p.dated && (p.all || p.held[prefix]) {
			p.Tables = append(p.Tables, t)
		}
	}
	return nil
}

// rowPrefix returns the first two values of a key of SQL. For a row they are its table's number and 0.
func rowPrefix(key []byte) string {
	number, _, _ := bytes.Cut(key, []byte(" "))
	return string(key[:min(len(key), len(number)+len(" a0 "))])
}

// Retired reports whether no version of a key counts as the latest. That holds for a row under a number that no table
// has at the position, and for bindings, markers, locks, S3 deletes, and the declaration and pointers of a stream.
func (p *Plan) Retired(space byte, key []byte) bool {
	if space == record.SpaceSQL {
		return p.retired[rowPrefix(key)]
	}
	return space != record.SpaceUser && !HoldRange(p.selection.Hold).Holds(space, key) || p.IsPointer(space, key)
}

// Complete reports whether the proofs show that nothing is missing.
func (p *Plan) Complete() bool { return p.WholeLog || len(p.Filters) == 0 && !p.lacksDefinition() }

// lacksDefinition reports whether the basis may have left out a table that a hold names.
func (p *Plan) lacksDefinition() bool {
	for prefix := range p.held {
		if p.rows[prefix] == nil && p.isSparing() && !p.selection.Narrowed() {
			return true
		}
	}
	return false
}

// Tracks reports whether an op writes a key of the ranges.
func (p *Plan) Tracks(op *record.Op) bool {
	return op.Kind.WritesKey() && inRanges(p.Ranges, op.Space, op.Key)
}

// inRanges takes ranges as [outermost] returns them.
func inRanges(ranges []Range, space byte, key []byte) bool {
	after := sort.Search(len(ranges), func(i int) bool {
		return cmp.Or(cmp.Compare(ranges[i].Space, space), bytes.Compare(ranges[i].From, key)) > 0
	})
	return after > 0 && ranges[after-1].Holds(space, key)
}

// NewOriginNote begins each note of a report that describes a loss after which the log took a new origin.
const NewOriginNote = "NEW ORIGIN after a loss: "

// Notes says in sentences what the proofs of a package with this plan show, and what they do not. Call it
// after the walk.
func (p *Plan) Notes(position uint64) []string {
	s := p.selection
	notes := []string{
		fmt.Sprintf("The package contains %.500s, up to record %d.", s, position),
		"Every entry of the trail is in the log, and every file is the value that its record names.",
	}
	if s.Events != nil {
		return slices.Concat(notes, p.searchNotes(position), []string{"That the log's state follows from its records is its own claim; graven audit checks it."})
	}
	if p.dated {
		notes = append(notes, "A version outside the dates is listed in "+Omitted+" without its value, and does not count as missing. Tables have no CSV file.")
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
	if (p.all || len(p.held) > 0) && len(p.rows) > 0 {
		which := "the selected tables"
		if !p.all {
			which = "the tables under a hold on a table"
		}
		notes = append(notes, "No row of "+which+" is missing, and the history of each is complete.")
		if !p.dated {
			notes[len(notes)-1] += " The CSV file of a table has its rows at that record, except erased ones."
		}
	}
	if p.lacksDefinition() {
		notes = append(notes, "NOT PROVEN: that no table under a hold is missing. The package has no definition for some rows that the vault has marked with its name.")
	}
	if p.HasChanges() {
		notes = append(notes, ChangesFile+" has the old and the new value of each field that an entry changes.")
		if p.isSparing() || s.Narrowed() {
			notes = append(notes, "That the tables have had no names other than those in the package is the vault's claim.")
		}
	}
	filtered := "value under a hold on a class or a data subject is missing, and no later delete of its key."
	if s.Pseudonym != "" {
		filtered = "value of the data subject is missing, and no other version of its key is unlisted."
		notes = append(notes, "Only values that were written for the data subject are found. Only the vault's keyring shows whose pseudonym it is.")
	}
	switch {
	case len(p.Filters) > 0 && p.WholeLog:
		notes = append(notes, "No "+filtered)
	case len(p.Filters) > 0:
		notes = append(notes, "NOT PROVEN: that no "+filtered+" Only a package with the whole log proves that.")
	case p.all && !s.Narrowed():
		notes = append(notes, "No table is missing, and no value that was appended without a key.")
	default:
		notes = append(notes, "Values that were appended without a key are not selected.")
	}
	notes = append(notes, p.omissions()...)
	if p.WholeLog {
		notes = append(notes, "The proofs contain the whole log up to there, without the values that are not selected.")
	}
	if p.isSparing() {
		notes = append(notes, "The class of a value in clear text is the vault's claim, because the package has only some of its bindings.")
	}
	return append(notes, "Times and actors are the log's own claims, as is that its state follows from its records; graven audit checks the state.")
}

func (p *Plan) omissions() (notes []string) {
	const companions = "S3 metadata, S3 delete, lock, custody record, lane receipt or reason"
	switch {
	case p.Version == 1:
		notes = append(notes, "Version 1 of the format does not show whether an entry has any "+companions+", or a class from a binding.")
	case p.unproven:
		notes = append(notes, "NOT PROVEN: that no "+companions+" of an entry is missing. Here that requires the whole log, and the receipt of each resolved conflict.")
	case len(p.withheld) > 0 && !p.WholeLog:
		notes = append(notes, "NOT PROVEN: that the entries have no "+strings.Join(p.withheld, ", no ")+", as the vault claims. That proof would name keys outside the selection; "+
			"a package with the whole log has it.", "Otherwise, no "+companions+" of an entry is missing.")
	default:
		notes = append(notes, "No "+companions+" of an entry is missing.")
	}
	if p.Version > 2 && p.selection.Hold != "" {
		notes = append(notes, attachedNote)
	}
	if p.goesByOwnDates() {
		notes = append(notes, OwnDatesNote)
	}
	for _, why := range slices.Sorted(maps.Keys(p.omitted)) {
		notes = append(notes, fmt.Sprintf("LEFT OUT, and listed in %s as %q: %d.", Omitted, why, p.omitted[why]))
	}
	return append(notes, "The trail never has SQL indexes and sequences, or the vault's administration, such as grants, policies and periods.")
}

func scopeList(scopes []retention.Scope) string {
	const most = 5
	var texts []string
	for _, s := range scopes[:min(len(scopes), most)] {
		texts = append(texts, fmt.Sprintf("%s %.128q", s.Kind, s.Value))
	}
	if len(scopes) > most {
		texts = append(texts, fmt.Sprintf("and %d more", len(scopes)-most))
	}
	return cmp.Or(strings.Join(texts, ", "), "none")
}
