// Package stampkeys names the keys of the system space under which a vault keeps its time stamps (docs/format.md §29).
// The engine needs nothing else of them: it enables the feature, lets the vault write them, and reads times from them.
package stampkeys

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"graven/internal/format/record"
)

// Feature is the policy feature of a vault with time stamps or anchors.
const Feature = "timestamps/1"

// The keys, and their prefixes.
const (
	Prefix    = "timestamp/"
	Settings  = Prefix + "settings"  // deleted while no authority is named
	Anchoring = Prefix + "anchoring" // the settings of anchors
	Head      = Prefix + "head"      // its value is the key of the newest initial stamp

	StampPrefix   = Prefix + "stamp/"   // + end of its records / time
	ExpiryPrefix  = Prefix + "expiry/"  // + time; its value is the key of the newest initial stamp that expires then
	RenewalPrefix = Prefix + "renewal/" // + number
	TablePrefix   = Prefix + "table/"   // + the key of a stamp or a renewal, without Prefix
	PagePrefix    = Prefix + "page/"    // + number of the renewal / its kind and hash / first record
	CRLPrefix     = Prefix + "crl/"     // + its SHA-256
)

// Seconds returns a time as keys have it: POSIX seconds in 12 digits, rounded up.
func Seconds(t time.Time) string {
	return fmt.Sprintf("%012d", max(0, t.Add(time.Second-1).Unix()))
}

// ParseSeconds reads what [Seconds] writes.
func ParseSeconds(text string) (time.Time, bool) {
	seconds, err := strconv.ParseUint(text, 10, 63)
	return time.Unix(int64(seconds), 0).UTC(), err == nil && len(text) == 12
}

// Stamp returns the key of the initial stamp that covers records before to.
func Stamp(to uint64, at time.Time) string {
	return fmt.Sprintf("%s%016x/%s", StampPrefix, to, Seconds(at))
}

// After returns the lowest key that a stamp of a record, or of later ones, can have.
func After(seq uint64) string { return fmt.Sprintf("%s%016x", StampPrefix, seq+1) }

// ParseStamp reads what [Stamp] writes.
func ParseStamp(key string) (to uint64, at time.Time, ok bool) {
	end, seconds, _ := strings.Cut(strings.TrimPrefix(key, StampPrefix), "/")
	to, err := strconv.ParseUint(end, 16, 64)
	at, ok = ParseSeconds(seconds)
	return to, at, ok && err == nil && key == Stamp(to, at)
}

// Writes reports whether an op writes one of the keys.
func Writes(op *record.Op) bool {
	return op.Space == record.SpaceSystem && op.Kind.WritesKey() && bytes.HasPrefix(op.Key, []byte(Prefix))
}

func setsUp(op *record.Op) bool {
	return Writes(op) && (string(op.Key) == Settings || string(op.Key) == Anchoring)
}

// Enables reports whether a transaction needs the [Feature], because all it does is to put settings.
func Enables(ops []record.Op) bool {
	return len(ops) == 1 && ops[0].Kind == record.OpPut && setsUp(&ops[0])
}

// OnlyBookkeeping reports whether a transaction only puts stamps, renewals or anchors. The policy allows it whoever may
// write.
func OnlyBookkeeping(ops []record.Op) bool {
	return !slices.ContainsFunc(ops, func(op record.Op) bool { return op.Kind != record.OpPut || !Writes(&op) || setsUp(&op) })
}
