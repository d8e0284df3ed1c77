package retention

import "graven/internal/format/notice"

// Loss says what a write-off has recorded as lost.
type Loss string

// The kinds of loss.
const (
	LostKey   Loss = "key"   // the data key
	LostShred Loss = "shred" // the record that shredded the data key
)

// WriteOffRequest requires a reason, except for a dry run.
type WriteOffRequest struct {
	DryRun bool `json:"dryRun,omitempty"`
	Change
	// Exists reports whether this machine has a file. If it is set, an embedded vault searches the known backups of its
	// keyring for the missing keys. A server always does that.
	Exists func(path string) bool `json:"-"`
}

// WriteOffReport says what a write-off has recorded, or would record.
type WriteOffReport struct {
	DryRun  bool     `json:"dryRun"`
	Records []uint64 `json:"records"`
	Lost    KeyCount `json:"lost"`
	Erased  KeyCount `json:"erasedByLostRecord"`
	// PseudonymKey is set if the key for the pseudonyms of data subjects is lost. The write-off replaces it.
	PseudonymKey bool `json:"pseudonymKey"`
	// Rules are the periods and holds that still cover the values.
	Rules    []Rule          `json:"rules"`
	Warnings []notice.Notice `json:"warnings,omitempty"`
}
