// Package model says what a vault must keep and what it may destroy, as the manual promises it. It imports nothing of the
// product, and knows neither data keys nor blocks. Its times are true times, whatever a host's clock shows.
package model

import (
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"time"
)

// Kind is the way in which a version was written.
type Kind string

// The kinds of versions.
const (
	Key      Kind = "key"
	Object   Kind = "object"
	File     Kind = "file"
	Metadata Kind = "metadata" // the dates and modes of a folder's files
	Row      Kind = "row"
	Batch    Kind = "batch"  // of events
	Marker   Kind = "marker" // a delete, which has no value
)

// State says where a version is.
type State string

// The states, as reports spell them.
const (
	Readable   State = "readable"
	Erased     State = "erased"
	WrittenOff State = "writtenOff"
	Missing    State = "missing"
)

// Class has the rules of a retention class. A period of zero is none.
type Class struct {
	Keep, Prune     time.Duration
	Encrypt, Closed bool

	FromEvent, FromOwnDate, FreeExpired bool
}

// Scope selects versions. By is "key", "prefix", "table", "class" or "data-subject".
type Scope struct {
	By, Value string
	// Since and Before narrow a hold to the versions that were written or are dated then, unless they are zero.
	Since, Before time.Time
}

// ID is the record and the op that wrote a version.
type ID struct {
	Seq uint64
	Op  int
}

// Version is one value that was written, or a delete.
type Version struct {
	ID
	Kind    Kind
	Place   string // its prefix, table or stream
	Name    string // its key, or its table and primary key
	Text    string
	Class   string
	Person  string // whom it is about; only an encrypted version has that person as its data subject
	Written time.Time

	// Start is when its period starts, if not with its write. Waits is set while it waits for an event instead.
	Start time.Time
	Waits bool

	Compressed  bool // it is a batch whose Text is stored as gzip
	EncodedSize int  // of a row or a batch, as a reader gets it

	// The companions. Touched is when the newest was written.
	Meta     string
	Tag      string
	Mode     fs.FileMode
	Modified time.Time
	Touched  time.Time

	LockedUntil time.Time
	Hidden      time.Time // when S3 stopped listing it
	Pruned      bool      // a disposal hid it
	Repeats     ID        // the version that S3 made current again, if this one stands in for it

	State    State
	Shredded bool // its data key is destroyed, so older copies of the ledger lose it too
	Saved    bool // it is missing, but the backups have it
}

func (v *Version) String() string {
	return fmt.Sprintf("%s %q of record %d (class %s, %d bytes, %s)", v.Kind, v.Name, v.Seq, v.Class, len(v.Text), v.State)
}

// Vault is one copy of a vault.
type Vault struct {
	Classes     map[string]Class
	Holds       map[string]Scope // by matter
	Extensions  map[Scope]time.Time
	Expirations map[string]time.Duration // S3's lifecycle rules, by prefix
	Versions    []*Version               // from the oldest to the newest
	Closed      bool
}

// New returns an empty vault.
func New() *Vault {
	return &Vault{Classes: map[string]Class{}, Holds: map[string]Scope{}, Extensions: map[Scope]time.Time{}}
}

// Clone returns an independent copy, as a backup is one.
func (m *Vault) Clone() *Vault {
	c := &Vault{
		Classes: maps.Clone(m.Classes), Holds: maps.Clone(m.Holds), Extensions: maps.Clone(m.Extensions),
		Expirations: maps.Clone(m.Expirations), Closed: m.Closed,
	}
	for _, v := range m.Versions {
		c.Versions = append(c.Versions, new(*v))
	}
	return c
}

// Values returns the versions that are no deletes.
func (m *Vault) Values() []*Version { return m.Where(func(*Version) bool { return true }) }

// Where returns the values that meet a condition.
func (m *Vault) Where(meets func(*Version) bool) []*Version {
	return slices.DeleteFunc(slices.Clone(m.Versions), func(v *Version) bool { return v.Kind == Marker || !meets(v) })
}

// Any reports whether a value meets a condition.
func (m *Vault) Any(meets func(*Version) bool) bool { return len(m.Where(meets)) > 0 }

// In returns the values in a state.
func (m *Vault) In(s State) []*Version { return m.Where(func(v *Version) bool { return v.State == s }) }

// Twin returns the version that this copy shares with another, or nil.
func (m *Vault) Twin(other *Version) *Version {
	for _, v := range m.Versions {
		if v.ID == other.ID && v.Written.Equal(other.Written) {
			return v
		}
	}
	return nil
}

// Newer returns the later versions of the same key or row.
func (m *Vault) Newer(v *Version) []*Version {
	return slices.DeleteFunc(slices.Clone(m.Versions), func(o *Version) bool { return o.Name != v.Name || o.Seq <= v.Seq })
}

// Current returns the present value of a key or row, or nil.
func (m *Vault) Current(name string) *Version {
	for _, v := range slices.Backward(m.Versions) {
		if v.Name != name || !v.Hidden.IsZero() {
			continue
		}
		if v.Kind == Marker {
			return nil
		}
		return v
	}
	return nil
}

// Subject returns the data subject of a version, or "".
func (m *Vault) Subject(v *Version) string {
	if m.Classes[v.Class].Encrypt {
		return v.Person
	}
	return ""
}

// StoredBytes returns the bytes that some versions take. A class stores equal values once, unless it encrypts them.
func (m *Vault) StoredBytes(versions []*Version) (bytes int) {
	const encryptionOverhead = 72
	stored := map[[2]string]bool{}
	for _, v := range versions {
		size, value := cmp.Or(v.EncodedSize, len(v.Text)), [2]string{v.Class, v.Text}
		if m.Classes[v.Class].Encrypt {
			bytes += size + encryptionOverhead
		} else if !stored[value] {
			bytes += size
		}
		stored[value] = true
	}
	return bytes
}

// Count is what a preview says of one place. Uncounted are the batches whose events nobody can read.
type Count struct{ Values, Current, Events, Uncounted int }

// Count counts versions by their places.
func (m *Vault) Count(versions []*Version) map[string]Count {
	counts := map[string]Count{}
	for _, v := range versions {
		c := counts[v.Place]
		c.Values++
		shown := m.Current(v.Name)
		standsIn := shown == nil && len(m.Newer(v)) == 0 // "graven get" then gives a version that S3 has deleted
		if shown == v || standsIn {
			c.Current++
		}
		if v.Kind == Batch && v.State == Readable {
			c.Events += strings.Count(v.Text, "\n")
		} else if v.Kind == Batch {
			c.Uncounted++
		}
		counts[v.Place] = c
	}
	return counts
}
