// Package formatgate says which release introduced each stored feature, and so which releases can use a vault.
//
// # Model
//
// [Table] has a row for each feature. A row also says how the feature shows in a ledger: the policy lists its name, or
// it has a [Mark] in keys and values. The engine tests every write against the rows, so no way of writing can go around
// the gate. The same rows find what a vault already has, so no floor is stored, and the answer is also right for what
// earlier releases wrote.
//
// # Invariants
//
//   - A cluster stores a feature that [Stops] older releases only if all members that hold the vault have that release.
//   - A feature that this program does not know is of a [Later] release.
//
// To add a format, add its row here and on the compatibility page, and its scenario to internal/tests/upgrade. Routine
// work may write it only where the vault already needs its release.
package formatgate

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Release is a version of Graven, such as "0.3.0". The empty one is not known, and is before all others.
type Release string

// The releases.
const (
	V010 Release = "0.1.0"
	V020 Release = "0.2.0"
	V030 Release = "0.3.0"
	V040 Release = "0.4.0"
	V050 Release = "0.5.0"
	V060 Release = "0.6.0"
	// Current is the release that this source tree is, or will become.
	Current = V060
	// Later stands for a release that this program does not know. It is after all others.
	Later Release = "newer than " + Current
)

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

// Effect is what a feature means for the releases before its own.
type Effect int

const (
	// Ignored features leave the store usable for them.
	Ignored Effect = iota
	// Outside features are in files that are not part of a store, such as proofs and backups.
	Outside
	// Limits means that they cannot use all of the store. A node of theirs still applies the vault's records.
	Limits
	// Stops means in addition that such a node could not apply the record, serve the vault, or keep the feature's rule.
	Stops
)

// Feature is a row of [Table].
type Feature struct {
	Name   string // as in a policy, and on the compatibility page
	Since  Release
	Effect Effect
	What   string // for messages
	// InPolicy says that a vault has the feature when its policy lists Name.
	InPolicy bool
	// Mark finds the feature among keys. It is nil if keys do not show it.
	Mark *Mark
}

// Peers are the other replicas of a vault.
type Peers interface {
	// Admit returns an error unless every replica can apply the features. It names the nodes that cannot.
	Admit(features ...*Feature) error
	// Have reports whether every replica is known to have a feature. It asks none of them, so it suits every request.
	Have(f *Feature) bool
}

// Needs returns the oldest release that can use all the features, and those of them that this release introduced.
func Needs(features []*Feature) (oldest Release, because []*Feature) {
	oldest = V010
	for _, f := range features {
		switch {
		case f.Effect < Limits:
		case oldest.Before(f.Since):
			oldest, because = f.Since, []*Feature{f}
		case oldest == f.Since && !Has(because, f):
			because = append(because, f)
		}
	}
	return oldest, because
}

// Has reports whether a feature is in a list.
func Has(features []*Feature, f *Feature) bool {
	return slices.ContainsFunc(features, func(other *Feature) bool { return other.Name == f.Name })
}

// Describe names features in a message.
func Describe(features []*Feature) string {
	var texts []string
	for _, f := range features {
		texts = append(texts, cmp.Or(f.What, f.Name))
	}
	return strings.Join(texts, "; ")
}

// OfPolicy returns the feature that a policy lists under a name.
func OfPolicy(name string) *Feature {
	for _, f := range Table {
		if f.InPolicy && f.Name == name {
			return f
		}
	}
	return &Feature{Name: name, Since: Later, Effect: Stops, What: "the feature " + name, InPolicy: true}
}

// Known reports whether this program applies a feature that a policy lists. A release announces new rules and new kinds
// of records with such a feature, so that older readers know what they cannot judge.
func Known(name string) bool { return OfPolicy(name).Since != Later }

// Unknown returns those features of a policy that this program does not apply.
func Unknown(names []string) []string { return slices.DeleteFunc(slices.Clone(names), Known) }
