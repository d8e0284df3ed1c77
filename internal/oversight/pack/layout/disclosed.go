package layout

// From version 6 on, a package proves only the rules and definitions that its entries need, and its report lists what its
// proofs cannot help showing (docs/format.md §31.14).

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/sql/proven"
)

// Current is the version of the format that a writer uses.
const Current = 6

// noKeys is a range in a space that has no keys. Its list proves the commit of a package that has no other range.
var noKeys = keyRange(0xff, []byte("none"))

// isSparing reports whether the basis may lack the rules and the definitions that no entry needs.
func (p *Plan) isSparing() bool { return p.Version >= 6 && !p.WholeLog }

// ChangesOf returns those of [Plan.Changes] that have a kind of change.
func (p *Plan) ChangesOf(kind string) []Range {
	return slices.DeleteFunc(slices.Clone(p.Changes), func(r Range) bool {
		own, _ := changeOf(&record.Op{Kind: record.OpPut, Space: r.Space, Key: r.From})
		return own != kind
	})
}

// Withhold takes some kinds of changes out of the ranges. Nothing then proves that none of those is missing.
func (p *Plan) Withhold(kinds []string) {
	p.withheld, p.Ranges = kinds, slices.Clone(p.required)
	for _, c := range changes {
		if !slices.Contains(kinds, c.kind) {
			p.Ranges = append(p.Ranges, p.ChangesOf(c.kind)...)
		}
	}
	if p.Ranges = outermost(p.Ranges); len(p.Ranges) == 0 && p.Version >= 6 {
		p.Ranges = []Range{noKeys}
	}
}

// heldTableRanges returns the markers and the definitions of the tables that the matter's holds name.
func (p *Plan) heldTableRanges() (markers, definitions []Range) {
	for scope := range p.holds {
		if scope.Kind == retention.OfTable {
			markers = append(markers, prefixRange(record.SpaceSystem, []byte(retain.TablePrefix+scope.Value+"/")))
			definitions = append(definitions, keyRange(record.SpaceSQL, proven.TableKey(scope.Value)))
		}
	}
	return markers, definitions
}

// Needs collects the keys of the rules and definitions that a package cannot do without.
type Needs struct {
	plan   *Plan
	rules  map[string]bool
	tables map[int64]bool
}

// Needs returns a collector for the walk of a plan whose basis has all rules and definitions.
func (p *Plan) Needs() *Needs { return &Needs{p, map[string]bool{}, map[int64]bool{}} }

// Add takes note of an op that the package discloses.
func (n *Needs) Add(seq uint64, op *record.Op, s *Selected) {
	number, _ := retain.TableOf(op)
	if s.Kind == KindRow {
		n.tables[number] = true
	}
	// Under a hold on a class, a verifier needs the class of each op to tell whether it is an entry.
	byClass := slices.ContainsFunc(n.plan.Filters, func(f retention.Scope) bool { return f.Kind == retention.OfClass })
	if !op.HasValue() || op.Enc != "" || !byClass && (s.Kind == "" || s.Omitted != "") {
		return
	}
	if b := n.plan.classes.BindingAt(op, seq); b != nil {
		n.rules[retain.BindKey(b.Scope)] = true
		if b.Scope.Kind == retention.OfTable {
			n.rules[retain.TableMarker(b.Scope.Value, number)] = true
		}
	}
}

// Of returns the versions of a basis that the package needs. It keeps all versions of a key, or none.
func (n *Needs) Of(basis Basis) Basis {
	p := n.plan
	if !p.isSparing() {
		return basis
	}
	markers, named := p.heldTableRanges()
	needed := map[string]bool{}
	for _, d := range p.definitions {
		isNeeded := func(number int64) bool { return n.tables[number] || p.held[string(proven.RowPrefix(number))] }
		needed[d.key] = needed[d.key] || isNeeded(d.Number) || slices.ContainsFunc(d.earlier, isNeeded)
	}
	return slices.DeleteFunc(slices.Clone(basis), func(v Version) bool {
		holds := func(r Range) bool { return r.Holds(v.Op.Space, v.Op.Key) }
		if v.Op.Space == record.SpaceSQL {
			return !p.selection.Narrowed() && !needed[string(v.Op.Key)] && !slices.ContainsFunc(named, holds)
		}
		return p.IsRule(&v.Op) && !p.isDeclaration(&v.Op) && !n.rules[string(v.Op.Key)] && !slices.ContainsFunc(markers, holds)
	})
}

// DecideLike gives a plan the rules of one with a larger basis, so that it also files the ops that the package leaves out.
func (p *Plan) DecideLike(full *Plan) { p.classes = full.classes }

// Knows reports whether a stored key is in the selection, or is or begins a key that the package is about.
func (p *Plan) Knows(stored []byte) bool {
	if i, _ := slices.BinarySearch(p.names, string(stored)); i < len(p.names) && strings.HasPrefix(p.names[i], string(stored)) {
		return true
	}
	space, key := stored[0], stored[1:]
	number, _, _ := bytes.Cut(key, []byte(" "))
	isIndex := space == record.SpaceSQL && inRanges(p.Ranges, space, []byte(string(number)+" a0 "))
	return isIndex || inRanges(p.Ranges, space, key) || inRanges(p.Changes, space, key)
}

// readNames lists the keys of the basis and the bounds of the ranges.
func (p *Plan) readNames(basis Basis) {
	p.names = []string{string(record.SpaceSQL) + "/catalog"}
	for i := range basis {
		p.names = append(p.names, string(basis[i].Op.StoredKey()))
		if p.IsRule(&basis[i].Op) && !p.isDeclaration(&basis[i].Op) {
			p.rules++
		}
	}
	for _, r := range slices.Concat(p.required, p.Changes) {
		p.names = append(p.names, string(append([]byte{r.Space}, r.From...)))
	}
	slices.Sort(p.names)
}

// DiscloseList adds what a list proof shows outside the selection. Of a range's lists, only the first and the last show any.
func (p *Plan) DiscloseList(file []byte) error {
	if !p.isSparing() {
		return nil
	}
	return p.Disclosed.AddProof(file, p.Knows)
}

// DiscloseOp takes note of an op that a part has, but that is neither an entry nor omitted.
func (p *Plan) DiscloseOp(op *record.Op) {
	if p.isSparing() && (len(op.Key) == 0 || !p.Knows(op.StoredKey())) {
		p.Disclosed.AddOp(op)
	}
}

// DiscloseSupport takes note of an op of a supporting record.
func (p *Plan) DiscloseSupport(op *record.Op) {
	isKeyFact := func(prefix string) bool { return isFact(op, prefix) }
	if slices.ContainsFunc(keyFacts, isKeyFact) {
		p.keyFacts++
	} else {
		p.DiscloseOp(op)
	}
}

// keyFacts are the prefixes of the facts about data keys and blocks. They name classes and pseudonyms, and nothing else.
var keyFacts = []string{retain.MarkerPrefix, retain.SubjectPrefix, retain.ShredPrefix, retain.LostPrefix, retain.SharedPrefix, retain.DisposePrefix}

// NamesOthers reports whether a disclosure has text that a user chose, other than the names of classes.
func NamesOthers(d *proof.Disclosure) bool {
	return slices.ContainsFunc(slices.Concat(d.Neighbours, d.Beginnings), func(stored string) bool {
		key, isSystem := strings.CutPrefix(stored, string(rune(record.SpaceSystem)))
		begins := func(prefix string) bool { return strings.HasPrefix(key, prefix) }
		_, name, _ := strings.Cut(strings.TrimPrefix(key, retain.Prefix), "/")
		return !isSystem || name != "" && !begins(retain.ClassPrefix) && !begins("timestamp/") && !slices.ContainsFunc(keyFacts, begins)
	})
}

// DisclosedNote begins each note of a report that lists what the package shows outside its selection.
const DisclosedNote = "ALSO DISCLOSED"

// DisclosedNotes lists what the package shows outside its selection. Call it after the walk.
func (p *Plan) DisclosedNotes() (notes []string) {
	add := func(n int, where, what string) {
		if n > 0 && p.Version >= 6 {
			notes = append(notes, fmt.Sprintf("%s in %s, %s: %d.", DisclosedNote, where, what, n))
		}
	}
	add(p.otherDefinitions, "files/", "definitions of other tables that have had a name of a selected one")
	add(p.otherDates, "files/", "definitions of the selected tables from outside the dates")
	if p.Version >= 6 && p.WholeLog {
		return append(notes, DisclosedNote+" in proofs/: all bindings, and the keys, actors, sizes and hashes of the whole vault, with those of its grants, holds and policies. "+
			"A hash gives away a value that is not encrypted, to whoever can guess it.")
	}
	d := &p.Disclosed
	add(len(d.Neighbours), "proofs/lists", "the names and hashes of keys next to the selection")
	add(len(d.Beginnings), "proofs/lists", "the beginnings of the names of other keys")
	add(int(d.Ops), "proofs/records", "other writes and conditions of the same transactions, with their keys, sizes and hashes")
	add(p.keyFacts, "proofs/records", "facts about data keys and erased blocks, which name classes and pseudonyms")
	add(p.rules, BasisFile, "versions of the bindings and table markers that apply")
	add(p.fileMeta, "files/", "lists of file metadata, which may name other files of their folders")
	add(int(p.empty.Others), "stored/", "the pseudonyms and the ciphertext of other persons' events")
	if len(d.Neighbours) > 0 || d.Ops > 0 {
		notes = append(notes, GuessableNote)
	}
	return notes
}

// GuessableNote is in the report of a package without the whole log, if its proofs have the hashes of other values.
const GuessableNote = DisclosedNote + " by such a hash: a value that is not encrypted, to whoever can guess it."
