package layout

// Package retain decides the class of a value from the facts of a log. These types give it the facts that a package has.
// Each implements the methods of retain.Log that its one caller uses.

import (
	"iter"
	"maps"
	"slices"
	"strings"

	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/retain"
)

// RuleRanges returns the bindings and the markers of tables. Versions 2 to 5 have them all in the basis.
func RuleRanges() []Range {
	return []Range{prefixRange(record.SpaceSystem, []byte(retain.BindPrefix)), prefixRange(record.SpaceSystem, []byte(retain.TablePrefix))}
}

func isFact(op *record.Op, prefix string) bool {
	return retain.IsFact(op) && strings.HasPrefix(string(op.Key), prefix)
}

// IsRule reports whether an op belongs to the basis without being an entry.
func (p *Plan) IsRule(op *record.Op) bool {
	return p.Version > 1 && (isFact(op, retain.BindPrefix) || isFact(op, retain.TablePrefix)) || p.isDeclaration(op)
}

// readRules reads the bindings, and the numbers of the tables that are held.
func (p *Plan) readRules(basis Basis) (err error) {
	log := basisLog{versions: map[string][]retain.Fact{}, values: map[record.ID][]byte{}}
	for _, v := range slices.Backward(basis) {
		if !p.IsRule(&v.Op) || p.isDeclaration(&v.Op) {
			continue
		}
		key := string(v.Op.Key)
		log.versions[key] = append(log.versions[key], retain.Fact{Key: key, Seq: v.Seq, Live: v.Op.HasValue(), Value: v.Op.Value})
		if v.HasValue() {
			log.values[v.Op.Value] = v.Value
		} else if name, number, err := retain.ParseTableMarker(key); err == nil {
			p.holdTable(name, number)
		}
	}
	p.classes, err = retain.ReadClasses(log)
	return err
}

// basisLog is for [retain.ReadClasses].
type basisLog struct {
	retain.Log
	versions map[string][]retain.Fact // the newest first
	values   map[record.ID][]byte
}

func (l basisLog) Value(f retain.Fact) ([]byte, error) { return l.values[f.Value], nil }

func (l basisLog) Facts(prefix string) iter.Seq2[retain.Fact, error] {
	return func(yield func(retain.Fact, error) bool) {
		for _, key := range slices.Sorted(maps.Keys(l.versions)) {
			if strings.HasPrefix(key, prefix) && !yield(l.versions[key][0], nil) {
				return
			}
		}
	}
}

func (l basisLog) History(key string) iter.Seq2[retain.Fact, error] {
	return func(yield func(retain.Fact, error) bool) {
		for _, f := range l.versions[key] {
			if !yield(f, nil) {
				return
			}
		}
	}
}

// markerLog is for [retain.Classes.FilingOf].
type markerLog struct {
	retain.Log
	facts Facts
}

func (l markerLog) FirstFact(prefix, _ string) (retain.Fact, error) {
	id, err := encryption.ParseKeyID(strings.TrimSuffix(strings.TrimPrefix(prefix, retain.MarkerPrefix), "/"))
	if err != nil {
		return retain.Fact{}, err
	}
	key, err := l.facts.Marker(id)
	return retain.Fact{Key: key.Marker(), Seq: 1}, err // any Seq but 0 says that it exists
}
