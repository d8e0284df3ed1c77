package retention

import (
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// ScopeKind says how a [Scope] selects values.
type ScopeKind string

const (
	// OfClass selects all values of a class.
	OfClass ScopeKind = "class"
	// OfPrefix selects all versions of the keys with a prefix. The empty prefix selects every value of the vault, also
	// rows of tables and values without a key.
	OfPrefix ScopeKind = "prefix"
	// OfKey selects all versions of one key.
	OfKey ScopeKind = "key"
	// OfVersion selects one version of one key; see [VersionScope].
	OfVersion ScopeKind = "version"
	// OfDataSubject selects the encrypted values of one data subject. A hold or an extension also keeps the versions
	// that a later binding gives to the subject. The ledger stores it as [OfPseudonym].
	OfDataSubject ScopeKind = "data-subject"
	// OfPseudonym selects the same by the subject's pseudonym, which is a keyed hash of its name in 32 hex digits.
	OfPseudonym ScopeKind = "pseudonym"
	// OfTable selects all versions of the rows of a SQL table, also after it is renamed, rewritten or dropped, and those of
	// later tables with its name. The name has no quotes, and begins with "SCHEMA." outside the schema public.
	OfTable ScopeKind = "table"
	// OfDates narrows another scope to the values that were written within a range of time; see [Scope.During].
	OfDates ScopeKind = "dates"
)

// Limits in bytes.
const (
	MaxScope  = 850 // of the value of a scope
	MaxMatter = 128
	MaxReason = 4096
)

// Scope selects present and future values.
type Scope struct {
	Kind  ScopeKind `json:"kind"`
	Value string    `json:"value"`
}

// String returns the scope for people.
func (s Scope) String() string {
	if inner, dates := s.Dates(); !dates.IsZero() {
		return fmt.Sprintf("%v, written %v", inner, dates)
	}
	if s == (Scope{Kind: OfPrefix}) {
		return "the whole vault"
	}
	return fmt.Sprintf("%s %q", strings.ReplaceAll(string(s.Kind), "-", " "), s.Value)
}

var pseudonym = regexp.MustCompile(`^[0-9a-f]{32}$`)

// Check returns an error unless the scope is well formed.
func (s Scope) Check() error {
	switch s.Kind {
	case OfClass:
		return CheckClassName(s.Value)
	case OfPseudonym:
		if !pseudonym.MatchString(s.Value) {
			return fmt.Errorf("the pseudonym %.40q must be 32 lower-case hex digits", s.Value)
		}
	case OfKey, OfDataSubject, OfTable:
		if s.Value == "" {
			return fmt.Errorf("the %s must not be empty", strings.ReplaceAll(string(s.Kind), "-", " "))
		}
	case OfVersion:
		if err := s.checkVersion(); err != nil {
			return err
		}
	case OfDates:
		if err := s.checkDates(); err != nil {
			return err
		}
	case OfPrefix:
	default:
		return fmt.Errorf("the kind of scope %.40q must be %s, %s, %s, %s, %s, %s or %s", s.Kind, OfClass, OfPrefix, OfKey, OfVersion, OfTable, OfDates, OfDataSubject)
	}
	if len(s.Value) > MaxScope || !utf8.ValidString(s.Value) {
		return fmt.Errorf("the %s %.40q must be at most %d bytes of UTF-8", s.Kind, s.Value, MaxScope)
	}
	return nil
}

// CheckMatter returns an error unless a legal matter can have this name.
func CheckMatter(matter string) error {
	if matter == "" || len(matter) > MaxMatter || !utf8.ValidString(matter) ||
		strings.ContainsFunc(matter, func(r rune) bool { return r == '/' || unicode.IsControl(r) }) {
		return fmt.Errorf("the matter %.40q must be 1 to %d bytes of UTF-8, without '/' and control characters", matter, MaxMatter)
	}
	return nil
}
