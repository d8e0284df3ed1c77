package retain

import (
	"bytes"
	"slices"
	"strings"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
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
	// RecordsFeature adds the destruction of single versions, reopenings, periods from a record's own date, and the
	// disposal of expired clear text in an open class.
	RecordsFeature = "retention/2"
	// MetadataFeature adds the destruction of a version's S3 headers and tags with it, shared batches of events, and
	// upper limits.
	MetadataFeature = "retention/3"
)

// RecordsKey is empty. It is put with every note for which [Note.NeedsRecords] holds, so that the transaction needs
// [RecordsFeature].
const RecordsKey = Prefix + "version-2"

// Marks returns the empty facts that must be put with a note.
func (n Note) Marks() (keys []string) {
	if n.Expiring() {
		keys = append(keys, ExpiringKey)
	}
	if n.NeedsRecords() {
		keys = append(keys, RecordsKey)
	}
	if n.hasLimit() {
		keys = append(keys, LimitsKey)
	}
	return keys
}

// NeedsRecords reports whether only a reader that knows [RecordsFeature] can read a note.
func (n Note) NeedsRecords() bool {
	if n.Action != nil && strings.HasPrefix(Prefix+n.Action.Target, DestroyPrefix) {
		return true
	}
	if n.Action != nil {
		n, _ = ParseNote([]byte(n.Action.To)) // it is zero for a removal
	}
	return n.Class != nil && (n.Class.FromOwnDate || n.Class.FreeExpired)
}

// FeaturesUpTo returns a feature after those that it extends. It is empty unless the feature is one of this package.
func FeaturesUpTo(feature string) []string {
	all := []string{Feature, LocksFeature, ProtectionFeature, WriteOffFeature, PruneFeature, MoveFeature, RecordsFeature, MetadataFeature}
	return all[:slices.Index(all, feature)+1]
}

// FeatureFor returns the feature that a transaction needs in a vault with retention.
func FeatureFor(ops []record.Op) string {
	var records, moves, prunes, writesOff bool
	for i := range ops {
		switch op := &ops[i]; {
		case !IsFact(op):
		case bytes.HasPrefix(op.Key, []byte(DestroyMetadataPrefix)), bytes.HasPrefix(op.Key, []byte(SharedPrefix)), string(op.Key) == LimitsKey:
			return MetadataFeature
		case string(op.Key) == RecordsKey, bytes.HasPrefix(op.Key, []byte(DestroyPrefix)), bytes.HasPrefix(op.Key, []byte(ReopenPrefix)):
			records = true
		case string(op.Key) == ExpiringKey:
			moves = true
		case string(op.Key) == PruningKey, string(op.Key) == LifecycleKey:
			prunes = true
		case string(op.Key) == WriteOffKey: // the other facts of a write-off require this one
			writesOff = true
		}
	}
	if records {
		return RecordsFeature
	}
	if moves {
		return MoveFeature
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
