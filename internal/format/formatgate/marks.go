package formatgate

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"graven/internal/format/record"
)

// Mark describes the live keys that show a feature.
type Mark struct {
	Space  byte
	Prefix string
	Exact  bool   // Prefix is the whole key
	Type   string // what the media type must begin with
	// Test says whether a value has the feature. If it is nil, every value has.
	Test func(value []byte) bool
}

// MaxMarked bounds the values that are read for a [Mark], in bytes. No catalogue is larger.
const MaxMarked = 64 << 20

// Covers reports whether the mark is about a key of its space, whose value has a media type.
func (m *Mark) Covers(key []byte, mediaType string) bool {
	return bytes.HasPrefix(key, []byte(m.Prefix)) && (!m.Exact || len(key) == len(m.Prefix)) && strings.HasPrefix(mediaType, m.Type)
}

func (m *Mark) coversOp(op *record.Op) bool {
	return op.Kind == record.OpPut && op.Space == m.Space && m.Covers(op.Key, op.Type)
}

// Marked are the features that have a mark.
var Marked = slices.DeleteFunc(append(slices.Clone(Table), LaterSQL), func(f *Feature) bool { return f.Mark == nil })

// Watches reports whether an op puts a key that some mark is about.
func Watches(op *record.Op) bool {
	return slices.ContainsFunc(Marked, func(f *Feature) bool { return f.Mark.coversOp(op) })
}

// OfPut returns the features that a put of a value stores.
func OfPut(op *record.Op, value []byte) (features []*Feature) {
	for _, f := range Marked {
		if m := f.Mark; m.coversOp(op) && (m.Test == nil || m.Test(value)) {
			features = append(features, f)
		}
	}
	return features
}

// SQLVersion is the newest version of SQL tables that this program knows.
const SQLVersion = 4

func isLaterCatalog(value []byte) bool {
	var catalog struct{ V int }
	return json.Unmarshal(value, &catalog) == nil && catalog.V > SQLVersion
}
