package retain

import (
	"slices"
	"strings"

	"graven/record"
	"graven/record/retention"
)

// The features of a policy that put the rule into force. Each extends those before it. A program that does not know one
// opens the vault read-only.
const (
	// Feature has classes, holds, encryption and erasure.
	Feature = "retention/1"
	// LocksFeature adds locks, scopes of single versions, and the encrypted metadata of objects.
	LocksFeature = "locks/1"
	// ProtectionFeature adds bindings, approvals, and scopes of tables and dates.
	ProtectionFeature = "protection/1"
	// WriteOffFeature adds the record of lost data keys.
	WriteOffFeature = "write-off/1"
	// PruneFeature adds the disposal of old versions, and copies of values that are written again after it.
	PruneFeature = "prune/1"
	// MoveFeature adds disposals that move a block's survivors into copies, the disposal of those copies, and the
	// expiration of current objects.
	MoveFeature = "prune/2"
)

// FeaturesUpTo returns a feature after those that it extends. It is empty unless the feature is one of this package.
func FeaturesUpTo(feature string) []string {
	all := []string{Feature, LocksFeature, ProtectionFeature, WriteOffFeature, PruneFeature, MoveFeature}
	return all[:slices.Index(all, feature)+1]
}

// FeatureFor returns the feature that a transaction needs in a vault with retention.
func FeatureFor(ops []record.Op) string {
	var prunes, writesOff bool
	for i := range ops {
		switch op := &ops[i]; {
		case !IsFact(op):
		case string(op.Key) == ExpiringKey:
			return MoveFeature
		case string(op.Key) == PruningKey, string(op.Key) == LifecycleKey:
			prunes = true
		case string(op.Key) == WriteOffKey: // the other facts of a write-off require this one
			writesOff = true
		}
	}
	if prunes {
		return PruneFeature
	}
	if writesOff {
		return WriteOffFeature
	}
	feature := Feature
	for i := range ops {
		op := &ops[i]
		if op.IsObjectMeta() && op.Enc != "" {
			feature = LocksFeature
		}
		if !IsFact(op) {
			continue
		}
		switch key := string(op.Key); {
		case strings.HasPrefix(key, BindPrefix), strings.HasPrefix(key, TablePrefix), hasScope(key, retention.OfTable), hasScope(key, retention.OfDates):
			return ProtectionFeature
		case key == ApproversKey, strings.HasPrefix(key, ApprovalPrefix):
			return ProtectionFeature
		case hasScope(key, retention.OfVersion):
			feature = LocksFeature
		}
	}
	return feature
}

// hasScope reports whether the key of a fact ends with a scope of some kind.
func hasScope(key string, of retention.ScopeKind) bool {
	kind, scope, _ := strings.Cut(strings.TrimPrefix(key, Prefix), "/")
	if kind == "hold" {
		_, scope, _ = strings.Cut(scope, "/")
	}
	return kind != "release" && strings.HasPrefix(scope, string(of)+":")
}
