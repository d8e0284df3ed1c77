// Package formatgate answers one question about versions: can every member of a cluster read this?
//
// # Model
//
// Every member runs [Floor] or a later release, so only features that are newer than the floor have a row in [Table]. A
// row says how the feature shows in a ledger: the policy lists its name, or it has a [Mark] in keys and values. The engine
// tests every write against the rows, so no way of writing can go around the gate.
//
// # Invariants
//
//   - A cluster stores a feature of the table only if [Peers.Admit] finds its release on all members that hold the vault.
//   - A feature that this program does not know is of a [Later] release.
//
// To add a format, add its row here and on the compatibility page, and its scenario to internal/tests/upgrade. Routine
// work may write it only to a vault that already has it.
package formatgate

import (
	"fmt"
	"slices"
)

// Release is a version of Graven, such as "0.5.0". The empty one is not known, and is before all others.
type Release string

const (
	// Floor is the oldest release whose clients, servers and cluster members work with this one.
	Floor Release = "0.5.0"
	// Current is the release that this source tree is, or will become.
	Current Release = "0.6.0"
	// Later stands for a release that this program does not know. It is after all others.
	Later Release = "newer than " + Current
)

// Header has the release of a server in its answer to ProveConsistency. One of 0.5.0 or earlier sends none.
const Header = "Graven-Release"

// numbers returns nil unless the release is three numbers.
func (r Release) numbers() []uint32 {
	var major, minor, patch uint32
	_, err := fmt.Sscanf(string(r), "%d.%d.%d", &major, &minor, &patch)
	if err != nil || string(r) != fmt.Sprintf("%d.%d.%d", major, minor, patch) {
		return nil
	}
	return []uint32{major, minor, patch}
}

// Valid reports whether a program can have this version.
func (r Release) Valid() bool { return r.numbers() != nil }

// Before reports whether r is older than other.
func (r Release) Before(other Release) bool {
	if r == Later || other == Later {
		return r != Later
	}
	return slices.Compare(r.numbers(), other.numbers()) < 0
}

// Feature is something that a vault can store, and that releases before Since cannot read.
type Feature struct {
	Name  string // as in a policy, and on the compatibility page
	Since Release
	What  string // for messages
	// InPolicy says that a vault has the feature when its policy lists Name.
	InPolicy bool
	// Mark finds the feature among keys. It is nil if keys do not show it.
	Mark *Mark
}

// Peers are the other replicas of a vault.
type Peers interface {
	// Admit returns an error unless every replica can read the features. It names the nodes that cannot.
	Admit(features ...*Feature) error
	// Have is Admit by the replicas' last answers. It asks none of them, so it suits a choice that every request makes.
	Have(f *Feature) bool
}

// OfPolicy returns the features that are newer than the floor among those that a policy lists.
func OfPolicy(names ...string) (features []*Feature) {
	for _, name := range names {
		if i := slices.IndexFunc(Table, func(f *Feature) bool { return f.InPolicy && f.Name == name }); i >= 0 {
			features = append(features, Table[i])
		} else if !slices.Contains(floorPolicies, name) {
			features = append(features, &Feature{Name: name, Since: Later, What: "the feature " + name, InPolicy: true})
		}
	}
	return features
}

// Known reports whether this program applies a feature that a policy lists. A release announces new rules and new kinds
// of records with such a feature, so that older readers know what they cannot judge.
func Known(name string) bool {
	return !slices.ContainsFunc(OfPolicy(name), func(f *Feature) bool { return f.Since == Later })
}

// Unknown returns those features of a policy that this program does not apply.
func Unknown(names []string) []string { return slices.DeleteFunc(slices.Clone(names), Known) }
