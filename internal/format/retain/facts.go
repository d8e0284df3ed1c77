package retain

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"graven/internal/format/ending"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
)

// The keys of facts, and their prefixes.
const (
	Prefix        = "retention/"
	ClassPrefix   = Prefix + "class/"    // + name
	HoldPrefix    = retention.HoldPrefix // + matter/scope
	ReleasePrefix = Prefix + "release/"  // + matter
	UntilPrefix   = Prefix + "until/"    // + scope
	EventPrefix   = Prefix + "event/"    // + scope
	MarkerPrefix  = Prefix + "key/"      // + data key/class/pseudonym
	SubjectPrefix = Prefix + "subject/"  // + pseudonym/class/time/data key
	ShredPrefix   = Prefix + "shred/"    // + data key

	OverrideKey     = Prefix + "override"
	ErasureKey      = Prefix + "erasure" // its history lists the transactions that shred
	PseudonymKey    = Prefix + "pseudonyms"
	ClockJumpKey    = Prefix + "clock/jump"
	ClockBehindKey  = Prefix + "clock/behind"
	ClockConfirmKey = Prefix + "clock/confirmed"
)

// Window is how many records after a version of its marker a data key may be used. A wide transaction must directly
// follow it, so that finding a key's values never reads the op lines of others.
const Window = 32

// MaxFact bounds the value of a fact in bytes.
const MaxFact = 64 << 10

// IsFact reports whether an op writes a fact.
func IsFact(op *record.Op) bool {
	return op.Space == record.SpaceSystem && op.Kind.WritesKey() && bytes.HasPrefix(op.Key, []byte(Prefix))
}

// HasFacts reports whether a transaction writes a fact.
func HasFacts(ops []record.Op) bool {
	for i := range ops {
		if IsFact(&ops[i]) {
			return true
		}
	}
	return false
}

// IsBookkeeping reports whether an op is one that only the vault itself writes: a marker, the list of a subject's keys
// or of a shared batch's, or an observation of the clock.
func IsBookkeeping(op *record.Op) bool {
	if !IsFact(op) {
		return false
	}
	key := string(op.Key)
	under := func(prefix string) bool { return strings.HasPrefix(key, prefix) }
	return key == ClockBehindKey ||
		op.Kind == record.OpPut && (key == ClockJumpKey || under(MarkerPrefix) || under(SubjectPrefix) || under(SharedPrefix) || under(TablePrefix))
}

// OnlyBookkeeping reports whether a transaction has nothing else. The policy allows it whoever may write.
func OnlyBookkeeping(ops []record.Op) bool {
	return !slices.ContainsFunc(ops, func(op record.Op) bool { return !IsBookkeeping(&op) })
}

// NoSubject takes the place of the pseudonym for a data key without a data subject.
const NoSubject = "none"

// DataKey names a data key, with its class and its data subject.
type DataKey struct {
	ID        encryption.KeyID
	Class     string
	Pseudonym string // or [NoSubject]
}

// Marker returns the key of the data key's marker.
func (b DataKey) Marker() string {
	return MarkerPrefix + b.ID.String() + "/" + b.Class + "/" + b.Pseudonym
}

// Listing returns the key that lists the data key under its subject. first is the time of its first use.
func (b DataKey) Listing(first time.Time) string {
	return fmt.Sprintf("%s%s/%s/%012d/%v", SubjectPrefix, b.Pseudonym, b.Class, max(0, first.Unix()), b.ID)
}

// ParseMarker reads what [DataKey.Marker] writes.
func ParseMarker(key string) (DataKey, error) {
	parts := strings.Split(strings.TrimPrefix(key, MarkerPrefix), "/")
	if len(parts) != 3 {
		return DataKey{}, fmt.Errorf("a marker must name a data key, a class and a pseudonym")
	}
	return parseDataKey(parts[0], parts[1], parts[2])
}

// ParseListing reads what [DataKey.Listing] writes.
func ParseListing(key string) (b DataKey, first time.Time, err error) {
	parts := strings.Split(strings.TrimPrefix(key, SubjectPrefix), "/")
	if len(parts) != 4 || len(parts[2]) != 12 {
		return b, first, fmt.Errorf("a listing must name a pseudonym, a class, a time and a data key")
	}
	seconds, err := strconv.ParseUint(parts[2], 10, 63)
	if err != nil {
		return b, first, err
	}
	b, err = parseDataKey(parts[3], parts[1], parts[0])
	return b, time.Unix(int64(seconds), 0), err
}

func parseDataKey(id, class, pseudonym string) (b DataKey, err error) {
	b = DataKey{Class: class, Pseudonym: pseudonym}
	if b.ID, err = encryption.ParseKeyID(id); err != nil {
		return b, err
	}
	if err := retention.CheckClassName(class); err != nil || pseudonym == NoSubject {
		return b, err
	}
	return b, retention.Scope{Kind: retention.OfPseudonym, Value: pseudonym}.Check()
}

// ScopeText returns a scope as the keys of facts have it.
func ScopeText(s retention.Scope) string { return string(s.Kind) + ":" + s.Value }

func parseScope(text string) (retention.Scope, error) {
	kind, value, ok := strings.Cut(text, ":")
	s := retention.Scope{Kind: retention.ScopeKind(kind), Value: value}
	if inner, _ := s.Dates(); !ok || inner.Kind == retention.OfDataSubject {
		return s, fmt.Errorf("%.60q is not a scope of the ledger", text)
	}
	return s, s.Check()
}

// HoldKey returns the key of a hold.
func HoldKey(matter string, s retention.Scope) string {
	return HoldPrefix + matter + "/" + ScopeText(s)
}

// ParseHoldKey reads what [HoldKey] writes.
func ParseHoldKey(key string) (matter string, s retention.Scope, err error) {
	matter, scope, _ := strings.Cut(strings.TrimPrefix(key, HoldPrefix), "/")
	if err := retention.CheckMatter(matter); err != nil {
		return "", s, err
	}
	s, err = parseScope(scope)
	return matter, s, err
}

// Note is the value of every fact that has one. Each kind of fact uses some of the fields.
type Note struct {
	V         int                   `json:"v"`
	Class     *retention.Class      `json:"class,omitempty"`
	Binding   *retention.Binding    `json:"binding,omitempty"`
	Approvers retention.Approvers   `json:"approvers,omitzero"`
	Action    *retention.Action     `json:"action,omitempty"`
	Prune     []retention.PruneRule `json:"prune,omitempty"`
	Mode      retention.Mode        `json:"mode,omitempty"`
	Until     time.Time             `json:"until,omitzero"`
	From      time.Time             `json:"from,omitzero"` // the time that the vault expected
	To        time.Time             `json:"to,omitzero"`   // the time that the host's clock showed
	DataKey   string                `json:"dataKey,omitempty"`
	Reason    string                `json:"reason,omitempty"`
}

// Encode returns the note as one line of JSON.
func (n Note) Encode() ([]byte, error) {
	if len(n.Reason) > retention.MaxReason || !utf8.ValidString(n.Reason) {
		return nil, fmt.Errorf("the reason must be at most %d bytes of UTF-8", retention.MaxReason)
	}
	n.V, n.Until, n.From, n.To = 1, n.Until.UTC(), n.From.UTC(), n.To.UTC()
	return json.Marshal(n)
}

// ParseNote reads what [Note.Encode] writes and nothing else, so that no two readers can understand it differently.
func ParseNote(text []byte) (Note, error) {
	var n Note
	if err := json.Unmarshal(text, &n); err != nil {
		return n, fmt.Errorf("its value is not valid: %w", err)
	}
	if again, err := n.Encode(); err != nil || !bytes.Equal(again, text) {
		return n, fmt.Errorf("its value is not in the canonical form of version 1")
	}
	return n, nil
}

// ReadsBack reports whether the rule may need earlier lines or values to judge some lines of a log. They must be durable
// first. For bookkeeping and for values it needs only the versions of facts.
func ReadsBack(lines []byte) bool {
	if bytes.Contains(lines, []byte(`,"wide":{`)) || bytes.Contains(lines, []byte(`"space":"00","key":"`+ending.RemovedPrefix)) {
		return true
	}
	const fact = `"space":"00","key":"` + Prefix
	for _, rest, found := bytes.Cut(lines, []byte(fact)); found; _, rest, found = bytes.Cut(rest, []byte(fact)) {
		if !bytes.HasPrefix(rest, []byte("key/")) && !bytes.HasPrefix(rest, []byte("subject/")) && !bytes.HasPrefix(rest, []byte("shared/")) {
			return true
		}
	}
	return false
}
