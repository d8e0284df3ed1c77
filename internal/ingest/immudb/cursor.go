package immudb

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	"graven/internal/engine/base"
)

const (
	cursorVersion = 1
	cursorType    = "application/vnd.graven.immudb-cursor+json"
)

// cursor is stored by every commit. It says how far the import has come, and is the evidence for that commit.
type cursor struct {
	Version  int        `json:"version"`
	Database string     `json:"database"`
	Hash     Hash       `json:"hash"`  // the accumulated hash of the source transaction
	First    int        `json:"first"` // the index of Entries[0] in the source transaction; above 0 only after a split
	Totals   Counts     `json:"totals"`
	Header   header     `json:"header"`
	Entries  []evidence `json:"entries"`
}

// evidence is an entry and what became of it. It has no value if a key of the vault holds the same bytes, or
// if the value is stored encrypted.
type evidence struct {
	entry
	Outcomes []Outcome `json:"outcomes"`
	StoredAs string    `json:"storedAs,omitempty"` // the key in the vault, unless it is the prefix and the source's key
	Reason   string    `json:"reason,omitempty"`   // for an unsupported row

	what string // for the report
}

func (e *evidence) note(o Outcome) {
	if !slices.Contains(e.Outcomes, o) {
		e.Outcomes = append(e.Outcomes, o)
	}
}

func (e *evidence) detail(o Outcome) string {
	switch o {
	case Expired, Expiring:
		return time.Unix(e.Metadata.Expiration.At, 0).UTC().Format(time.RFC3339)
	case Moved, Unindexed:
		return e.StoredAs
	}
	return e.Reason
}

// done returns how many entries of the source transaction have been imported.
func (c *cursor) done() int { return c.First + len(c.Entries) }

func (c *cursor) complete() bool { return c.done() == c.Header.Count }

func (c *cursor) after(other *cursor) bool {
	return c.Header.ID > other.Header.ID || c.Header.ID == other.Header.ID && c.done() > other.done()
}

// position is a text that differs between any two cursors of an import.
func (c *cursor) position() string { return fmt.Sprintf("%d/%d", c.Header.ID, c.done()) }

// encode sets the totals to those before this commit plus its own entries, and returns the document.
func (c *cursor) encode(before Counts) ([]byte, error) {
	c.Totals = Counts{}
	maps.Copy(c.Totals, before)
	for _, e := range c.Entries {
		for _, o := range e.Outcomes {
			c.Totals[o]++
		}
	}
	return json.Marshal(c)
}

// decodeStored reads a document that an earlier run has stored at where.
func decodeStored(where string, text []byte, into any) error {
	var head struct{ Version int }
	err := json.Unmarshal(text, &head)
	if err == nil && head.Version > cursorVersion {
		return fmt.Errorf("%s has version %d: %w", where, head.Version, base.ErrUnsupported)
	}
	if err != nil || head.Version != cursorVersion || json.Unmarshal(text, into) != nil {
		return fmt.Errorf("%w: %s was not written by graven ingest; choose another --prefix", ErrOccupied, where)
	}
	return nil
}
