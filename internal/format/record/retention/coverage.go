package retention

// MaxGroups bounds the prefixes that a [Coverage] names, and likewise its tables. The others share one group.
const MaxGroups = 1000

// Coverage counts all versions of the values that are not erased. It leaves out the vault's own settings, the
// definitions of tables and their indexes, which are always in clear text.
type Coverage struct {
	Seq    uint64 `json:"seq"` // the newest record that counts
	Values uint64 `json:"values"`
	// Groups are those in which some value lacks a protection, sorted by kind and name.
	Groups []CoverageGroup `json:"groups"`
}

// CoverageGroup counts the values of one place that lack each protection.
type CoverageGroup struct {
	// Kind is "prefix", "other prefixes", "table", "dropped table", "other tables", "appended", "companions" or "unknown".
	Kind string `json:"kind"`
	// Name is a prefix up to its next slash, the name of a table, or the key space of unknown values.
	Name   string `json:"name"`
	Values uint64 `json:"values"`

	Clear         uint64 `json:"clear"`         // not encrypted
	NoSubject     uint64 `json:"noSubject"`     // out of reach for the erasure of a data subject
	NotKept       uint64 `json:"notKept"`       // no period, lock or hold is in force
	Unbound       uint64 `json:"unbound"`       // no binding covers the place
	BeforeBinding uint64 `json:"beforeBinding"` // older than the binding, and without what it demands
}
