// Package record has the types that Graven's packages share: conditions, points in time, and the records of the log.
// docs/format.md specifies the records.
//
// The types are aliases. For their fields and methods, run "go doc graven/internal/format/record.Cond".
package record

import "graven/internal/format/record"

type (
	// Cond is a condition on a key: a Kind, with the Seq or the Value that it needs.
	Cond = record.Cond
	// CondKind says what a [Cond] tests.
	CondKind = record.CondKind
	// Moment is a position or a time in the log. The zero value means now.
	Moment = record.Moment
	// RangeSubject selects the keys of a list.
	RangeSubject = record.RangeSubject
	// Authorship says who wrote a transaction, when and why.
	Authorship = record.Authorship
	// ID is the SHA-256 of a value.
	ID = record.ID
	// VaultID identifies a vault.
	VaultID = record.VaultID
	// Sig is an actor's signature.
	Sig = record.Sig
	// Policy says who may write, and which keys can be written only once.
	Policy = record.Policy
	// PolicyActor is an actor of a [Policy], with its keys.
	PolicyActor = record.PolicyActor
	// Record is a line of the log, with its Seq, its Time and a Body.
	Record = record.Record
	// Body is a pointer to the type of a record's kind, such as [Tx] or [Commit].
	Body = record.Body
	// Tx is the record of a transaction.
	Tx = record.Tx
	// Op is a put, a delete, an append or a condition of a transaction.
	Op = record.Op
	// OpKind says what an [Op] does.
	OpKind = record.OpKind
	// Wide names the ops of a transaction that are stored outside its line.
	Wide = record.Wide
	// Commit ends the records that became durable together.
	Commit = record.Commit
	// Genesis is the first record.
	Genesis = record.Genesis
	// Block seals or admits a block of values.
	Block = record.Block
	// Segment is evidence about a file of the index.
	Segment = record.Segment
	// Snapshot is evidence about the state at a commit.
	Snapshot = record.Snapshot
	// Document puts a signed authority, policy or list of witnesses into force.
	Document = record.Document
	// Unknown is a record of a kind or version that this release does not know.
	Unknown = record.Unknown
)

// The conditions on a key: it has no value, it has one, its newest version is of a record, or its value has an id.
const (
	Absent   = record.Absent
	Present  = record.Present
	AtSeq    = record.AtSeq
	HasValue = record.HasValue
)

// The kinds of ops. OpIf is a condition.
const (
	OpPut    = record.OpPut
	OpDelete = record.OpDelete
	OpAppend = record.OpAppend
	OpIf     = record.OpIf
)

// The key spaces: that of users, that of SQL tables, and that of the vault itself.
const (
	SpaceUser   = record.SpaceUser
	SpaceSQL    = record.SpaceSQL
	SpaceSystem = record.SpaceSystem
)

// TypeReason is the media type of the op that holds a transaction's reason.
const TypeReason = record.TypeReason

// IDOf returns the SHA-256 of a value.
func IDOf(value []byte) ID { return record.IDOf(value) }

// ParseID reads an id as the log writes it.
func ParseID(text string) (ID, error) { return record.ParseID(text) }

// Parse reads a line of the log, without its line feed.
func Parse(line []byte) (*Record, error) { return record.Parse(line) }
