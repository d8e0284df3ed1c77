// Package stamping declares the types of a vault's time stamps: its settings, its status and the [Manager] that
// administers them. Package [graven/internal/oversight/timestamps] implements it for an open vault, and package [graven/internal/client]
// for a server.
//
// Everything is stored under keys that begin with "timestamp/" in the system space (docs/format.md §29).
package stamping

import (
	"context"
	"errors"
	"fmt"
	"time"

	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

var (
	// ErrNoAuthority means that the vault has no time-stamp authority.
	ErrNoAuthority = fmt.Errorf(`the vault has no time-stamp authority; name one with "%w"`, notice.Run("graven timestamp set"))
	// ErrUnavailable means that no authority gave a valid token. Nothing was written for that stamp.
	ErrUnavailable = errors.New("no time-stamp authority gave a valid token")
	// ErrNotStamped means that no time stamp covers a record yet.
	ErrNotStamped = errors.New("no time stamp covers it yet")
)

// Manager administers the time stamps of one vault. Later releases may add methods, so implement it only by embedding
// one.
type Manager interface {
	// Status returns the settings, and says what is stamped and what is about to expire.
	Status(ctx context.Context) (*Status, error)
	// Set replaces the settings, and returns the number of the record. Settings without an authority end stamping.
	Set(ctx context.Context, s Settings, by retention.Change) (uint64, error)
	// Stamp covers all records that have no stamp. It always asks an authority, so it also advances retention's clock.
	Stamp(ctx context.Context) (*Report, error)
	// Renew stamps what is new, and then renews the evidence of all records. After an interruption, the same call
	// resumes it. progress may be nil.
	Renew(ctx context.Context, r RenewRequest, progress func(Progress)) (*Report, error)
	// Evidence returns the RFC 4998 evidence record, in DER, for a stored value that the transaction in record seq wrote.
	Evidence(ctx context.Context, seq uint64, value record.ID) ([]byte, error)
}

// The names of hashes.
const (
	SHA256 = "sha256"
	SHA512 = "sha512"
)

// RenewRequest says how evidence is renewed.
type RenewRequest struct {
	// Hash is empty to stamp the earlier tokens again. With [SHA512], all values that are still protected by SHA-256 are
	// read and hashed again too.
	Hash string `json:"hash,omitempty"`
}

// Progress says how far one step of a renewal is.
type Progress struct {
	Kind  Kind   `json:"kind"`
	Done  uint64 `json:"done"` // records, including those of an interrupted run
	Total uint64 `json:"total"`
	Bytes uint64 `json:"bytes"` // of values that this run has read
}

// Report says what a call has written.
type Report struct {
	Stamps []Stamp `json:"stamps"`
	// Failures are the authorities that were asked in vain, also if another one then answered.
	Failures []Failure `json:"failures,omitempty"`
	// Resumed counts the records that an interrupted renewal had already done.
	Resumed uint64 `json:"resumed,omitempty"`
	// Disposed counts the values that a hash renewal left out, because they were disposed of.
	Disposed uint64          `json:"disposed,omitempty"`
	Warnings []notice.Notice `json:"warnings,omitempty"`
}

// Failure is why an authority gave no valid token.
type Failure struct {
	URL   string `json:"url"`
	Error string `json:"error"`
}

// Kind says what a token covers.
type Kind string

// The kinds of stamps.
const (
	Initial      Kind = "initial"       // records and their values
	StampRenewal Kind = "stamp-renewal" // earlier tokens
	HashRenewal  Kind = "hash-renewal"  // values and their evidence, under a new hash
)

// Stamp describes one token in the ledger.
type Stamp struct {
	Kind Kind   `json:"kind"`
	Hash string `json:"hash"`
	// It covers the records from From up to, but not including, To.
	From uint64    `json:"from"`
	To   uint64    `json:"to"`
	Time time.Time `json:"time"`
	// Expires is when the first of its certificates expires.
	Expires   time.Time `json:"expires"`
	URL       string    `json:"url"`
	Authority string    `json:"authority"`     // the subject of its certificate
	Seq       uint64    `json:"seq,omitempty"` // the record that holds it
}

// ExpiryNotice is how long before a certificate expires [Status] warns of it.
const ExpiryNotice = 90 * 24 * time.Hour

// Status is the state of a vault's time stamps.
type Status struct {
	Settings Settings `json:"settings"`
	// Roots are all root certificates, in DER, that the settings have ever named. Earlier stamps need the earlier ones.
	Roots [][]byte `json:"roots,omitempty"`
	// Newest is the newest initial stamp, or nil. All records before its To are stamped.
	Newest   *Stamp  `json:"newest,omitempty"`
	Renewals []Stamp `json:"renewals,omitempty"`
	// Waiting is the time of the oldest record that needs a stamp. It is zero if there is none. The records of the stamps
	// themselves need none.
	Waiting time.Time `json:"waiting,omitzero"`
	// Expires is the time before which the evidence must be renewed. It is zero without a stamp.
	Expires time.Time `json:"expires,omitzero"`
	// Lapsed is when a certificate expired before its stamps were renewed. It is zero if that never happened.
	Lapsed   time.Time       `json:"lapsed,omitzero"`
	Warnings []notice.Notice `json:"warnings,omitempty"`
	// Authorities is what a server has seen of each authority since it started. It is empty without a server.
	Authorities []AuthorityStatus `json:"authorities,omitempty"`
}

// AuthorityStatus says how an authority has answered one process.
type AuthorityStatus struct {
	URL      string `json:"url"`
	Failures uint64 `json:"failures"`
	// Error is why it gave no valid token for the last stamp that was tried. It is empty if it did, or was not asked.
	Error string `json:"error,omitempty"`
}
