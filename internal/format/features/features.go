// Package features says which features of a vault this program applies. A newer release announces new rules and new
// kinds of records with a feature in the signed policy. Readers stop judging what such a feature may change, and say so.
package features

import (
	"slices"

	"graven/internal/format/retain"
	"graven/internal/format/stampkeys"
	"graven/record"
)

// Kinds are the features that stand for kinds of records. A genesis record lists them.
var Kinds = []string{"authority/1", "block/1", "commit/1", "genesis/1", "policy/1", "tx/1"}

// AppendOnly is the feature of append-only tables.
const AppendOnly = "append-only/1"

// Known reports whether this program applies a feature that a policy lists.
func Known(f string) bool {
	return f == AppendOnly || f == record.FeatureClosed || f == stampkeys.Feature || len(retain.FeaturesUpTo(f)) > 0 || slices.Contains(Kinds, f)
}

// Unknown returns the features of a list that this program does not apply.
func Unknown(list []string) []string { return slices.DeleteFunc(slices.Clone(list), Known) }
