package formatgate

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"graven/record"
)

// Mark describes the live keys that show a feature.
type Mark struct {
	Space  byte
	Prefix string
	Exact  bool   // Prefix is the whole key
	Except string // a longer prefix that is left out, if it is set
	Type   string // what the media type must begin with
	// Test says whether a value has the feature. If it is nil, every value has.
	Test func(value []byte) bool
	// Unsure says that such a vault only may have the feature. To know it would take all its data, or the older release.
	Unsure bool
	// PerKey says that an older release loses only the use of each key that has the mark, such as one table.
	PerKey bool
}

func perKey(m *Mark) *Mark {
	m.PerKey = true
	return m
}

// At returns the feature as a write of one key needs it. With [Mark.PerKey], a vault has it only if that key has.
func (f *Feature) At(key []byte) *Feature {
	if f.Mark == nil || !f.Mark.PerKey {
		return f
	}
	narrow, mark := *f, *f.Mark
	narrow.Mark, mark.Prefix, mark.Exact = &mark, string(key), true
	return &narrow
}

// MaxMarked bounds the values that are read for a [Mark], in bytes. No definition or grant is larger.
const MaxMarked = 64 << 20

// Covers reports whether the mark is about a key of its space.
func (m *Mark) Covers(key []byte) bool {
	excepted := m.Except != "" && bytes.HasPrefix(key, []byte(m.Except))
	if excepted || !bytes.HasPrefix(key, []byte(m.Prefix)) {
		return false
	}
	return !m.Exact || len(key) == len(m.Prefix)
}

// CoversType reports whether the mark is about values of a media type.
func (m *Mark) CoversType(mediaType string) bool { return strings.HasPrefix(mediaType, m.Type) }

func (m *Mark) coversOp(op *record.Op) bool {
	return op.Space == m.Space && m.Covers(op.Key) && m.CoversType(op.Type)
}

// Marked are the features that have a mark.
var Marked = slices.DeleteFunc(append(slices.Clone(Table), LaterSQL), func(f *Feature) bool { return f.Mark == nil })

// Watches reports whether an op puts a key that some mark is about. It is fast for users' keys and for rows.
func Watches(op *record.Op) bool {
	defines := op.Space == record.SpaceSQL && bytes.HasPrefix(op.Key, []byte("/"))
	if !defines && op.Space != record.SpaceSystem {
		return false
	}
	return op.Kind == record.OpPut && slices.ContainsFunc(Marked, func(f *Feature) bool { return f.Mark.coversOp(op) })
}

// OfPut returns the features that a put of a value is sure to store.
func OfPut(op *record.Op, value []byte) (features []*Feature) {
	for _, f := range Marked {
		m := f.Mark
		if m.Unsure || !m.coversOp(op) {
			continue
		}
		if m.Test == nil || m.Test(value) {
			features = append(features, f)
		}
	}
	return features
}

// SQLVersion is the newest version of SQL tables that this program knows.
const SQLVersion = 4

const catalogKey = "/catalog"

// catalogFrom marks a catalogue of some version, or of a later one.
func catalogFrom(version int) *Mark {
	return &Mark{Space: record.SpaceSQL, Prefix: catalogKey, Exact: true, Test: func(value []byte) bool {
		var catalog struct{ V int }
		return json.Unmarshal(value, &catalog) == nil && catalog.V >= version
	}}
}

// tableWith marks the definition of a table that has one of the members, at any depth. In canonical JSON a string
// contains no quotation mark, so only a member's name can match.
func tableWith(members ...string) *Mark {
	return &Mark{Space: record.SpaceSQL, Prefix: "/table ", Test: func(value []byte) bool {
		return slices.ContainsFunc(members, func(name string) bool { return bytes.Contains(value, []byte(`"`+name+`":`)) })
	}}
}

func systemKey(key string) *Mark { return &Mark{Space: record.SpaceSystem, Prefix: key, Exact: true} }

func systemKeys(prefix string) *Mark { return &Mark{Space: record.SpaceSystem, Prefix: prefix} }

func isGrantOfVersion2(value []byte) bool {
	var grant struct {
		Roles  []string
		Tables []json.RawMessage
	}
	if json.Unmarshal(value, &grant) != nil {
		return false
	}
	return len(grant.Tables) > 0 || slices.Contains(grant.Roles, "governance")
}

func hasArrayColumn(table []byte) bool { return bytes.Contains(table, []byte(`[]"`)) }
