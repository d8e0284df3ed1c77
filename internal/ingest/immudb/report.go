package immudb

import (
	"encoding/base64"
	"strings"
	"unicode/utf8"
)

// Outcome says what became of an entry of the source. The names are stored in the evidence.
type Outcome string

// Each entry has exactly one of these outcomes.
const (
	Value      Outcome = "value"
	Delete     Outcome = "delete"
	Reference  Outcome = "reference"
	SetMember  Outcome = "set_member"
	Document   Outcome = "document"
	Row        Outcome = "row"
	RowDelete  Outcome = "row_delete"
	Definition Outcome = "definition"  // of a table, a column or a primary key
	IndexEntry Outcome = "index_entry" // of a secondary index; it only repeats a row

	Expired      Outcome = "expired"       // the source no longer sends the value
	Truncated    Outcome = "truncated"     // the source has removed the value, and its chain records that
	NotRecreated Outcome = "not_recreated" // an index, a check, a view, a sequence or the definition of a collection
	Unreadable   Outcome = "unreadable"    // the REST API cannot send the value
	Unsupported  Outcome = "unsupported"   // only the evidence has it: an unknown entry, or a row that no table can hold
)

// An entry may have these as well.
const (
	Expiring    Outcome = "expiring"    // it will expire in the source, but not in the vault
	Unindexed   Outcome = "unindexed"   // immudb hides it from reads, so it has a key of its own
	Moved       Outcome = "moved"       // its key is too long or reserved, so it has another
	Overwritten Outcome = "overwritten" // it replaced a value that did not come from this source
)

// ordinary reports whether an outcome needs no attention.
func (o Outcome) ordinary() bool {
	switch o {
	case Value, Delete, Reference, SetMember, Document, Row, RowDelete, Definition, IndexEntry:
		return true
	}
	return false
}

// Counts has the number of entries with each outcome.
type Counts map[Outcome]uint64

// MaxFindings is the number of entries that a report names for each outcome. The evidence names all.
const MaxFindings = 100

// Finding names an entry whose outcome needs attention.
type Finding struct {
	Outcome Outcome `json:"outcome"`
	Tx      uint64  `json:"tx"`
	What    string  `json:"what"`             // the key in the source, or a description
	Detail  string  `json:"detail,omitempty"` // the time of expiry, the key in the vault, or the reason
}

// Report is the result of a run.
type Report struct {
	Source string `json:"source"`
	// State is the server's state, up to which the chain was recomputed.
	State State `json:"state"`
	// SavedState is the user's own state that the chain leads through. Without one, and after it, the check shows only
	// that the source is consistent with itself.
	SavedState *State `json:"saved_state"`
	// Resumed is the transaction that an earlier run had reached, and that the chain also leads through.
	Resumed      *State    `json:"resumed"`
	Transactions uint64    `json:"transactions"` // that this run completed
	Entries      Counts    `json:"entries"`      // of this run
	Totals       Counts    `json:"totals"`       // of all runs
	Tables       []string  `json:"tables"`       // that exist now
	Findings     []Finding `json:"findings"`     // of this run
}

// Lost returns the number of entries, of all runs, that the source has but that did not arrive as data.
func (r *Report) Lost() uint64 { return r.Totals[Unreadable] + r.Totals[Unsupported] }

// add counts the entries of a commit.
func (r *Report) add(c *cursor) {
	for _, e := range c.Entries {
		for _, o := range e.Outcomes {
			if r.Entries[o]++; !o.ordinary() && r.Entries[o] <= MaxFindings {
				r.Findings = append(r.Findings, Finding{o, c.Header.ID, e.what, e.detail(o)})
			}
		}
	}
	if r.Totals = c.Totals; c.complete() {
		r.Transactions++
	}
}

// keyText writes a key as the graven command reads it.
func keyText(key []byte) string {
	if text := string(key); utf8.ValidString(text) && !strings.HasPrefix(text, "b64:") {
		return text
	}
	return "b64:" + base64.StdEncoding.EncodeToString(key)
}
