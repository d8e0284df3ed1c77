package retention

import "time"

// Expiry counts the values that are not erased, and whose last period, extension or lock ends before a time. It leaves
// out values that never had one, and those whose retention has no end yet.
type Expiry struct {
	Seq    uint64    `json:"seq"` // the newest record that counts
	Now    time.Time `json:"now"`
	Before time.Time `json:"before"`
	// Groups are sorted by their first end.
	Groups []ExpiryGroup `json:"groups"`
}

// ExpiryGroup counts the values of one place and class, either those whose retention has ended or the others.
type ExpiryGroup struct {
	// Kind and Name are as in [CoverageGroup].
	Kind   string    `json:"kind"`
	Name   string    `json:"name"`
	Class  string    `json:"class"`
	Ended  bool      `json:"ended"`
	Values uint64    `json:"values"`
	Held   uint64    `json:"held"` // a legal hold keeps them all the same
	First  time.Time `json:"first"`
	Last   time.Time `json:"last"`
}
