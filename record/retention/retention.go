// Package retention has the types of retention classes, legal holds and erasure. docs/prove/retention.md is the manual.
//
// Every value has a class: that of its [Binding], or else the one that its write names. A [Class] says how long its values
// are kept and whether they are encrypted. A [Hold] keeps the values of a [Scope] until it is released. Shredding destroys
// a data key, and with it every value that the key encrypts. Disposal then removes whole blocks from the disk.
//
// The types are aliases. For their fields and methods, run "go doc graven/internal/format/record/retention.Manager".
package retention

import "graven/internal/format/record/retention"

type (
	// Manager administers the retention of one vault.
	Manager = retention.Manager
	// Binder administers the bindings of one vault, which [Overview] lists.
	Binder = retention.Binder
	// Disposer frees the disk space of values that are shredded, expired or pruned.
	Disposer = retention.Disposer
	// Change says who makes a change, and why.
	Change = retention.Change
	// Class holds the rules for the values of one class.
	Class = retention.Class
	// Mode says who can shorten the period of a class.
	Mode = retention.Mode
	// Period is how long values are kept.
	Period = retention.Period
	// Binding gives a class to all values that are written under a key prefix or into a table, from its record on.
	Binding = retention.Binding
	// Scope selects present and future values.
	Scope = retention.Scope
	// ScopeKind says how a [Scope] selects values.
	ScopeKind = retention.ScopeKind
	// Dates selects the records from the time From up to, and not including, the time Before.
	Dates = retention.Dates
	// Hold is a legal hold that is in force.
	Hold = retention.Hold
	// Overview has the classes and the state of the clock and the keyring.
	Overview = retention.Overview
	// Version explains the retention of one value.
	Version = retention.Version
	// Rule is one reason to keep a value.
	Rule = retention.Rule
	// RuleKind says what a [Rule] comes from.
	RuleKind = retention.RuleKind
	// State says whether the value of a [Version] can be read.
	State = retention.State
	// ShredRequest selects the data keys to destroy.
	ShredRequest = retention.ShredRequest
	// Report says what an erasure has destroyed, and what remains.
	Report = retention.Report
	// KeyReport describes one data key and its values.
	KeyReport = retention.KeyReport
	// ErasedError is the result of reading a value that was shredded, disposed of or written off.
	ErasedError = retention.ErasedError
	// DisposeRequest selects the blocks to dispose of.
	DisposeRequest = retention.DisposeRequest
	// DisposeReport says what a disposal has freed, and what stays.
	DisposeReport = retention.DisposeReport
	// KeyVersion names version N of a user's key, counted from 1.
	KeyVersion = retention.KeyVersion
	// Keyring describes the data keys of a vault on one machine.
	Keyring = retention.Keyring
	// End says that a vault is closed, and perhaps removed.
	End = retention.End
	// RemoveRequest asks for the removal of a closed vault.
	RemoveRequest = retention.RemoveRequest
	// RemovalReport describes a removal that was made, or that a dry run has found possible.
	RemovalReport = retention.RemovalReport
)

// The modes of a class. Nobody can weaken one in compliance mode, and an override can weaken one in governance mode.
const (
	Compliance = retention.Compliance
	Governance = retention.Governance
)

// The kinds of rules.
const (
	ByPeriod    = retention.ByPeriod
	ByExtension = retention.ByExtension
	ByHold      = retention.ByHold
	ByLock      = retention.ByLock
)

// The states of a value.
const (
	Readable   = retention.Readable
	Evicted    = retention.Evicted
	Erased     = retention.Erased
	WrittenOff = retention.WrittenOff
	Missing    = retention.Missing
	Unchecked  = retention.Unchecked
)

// The kinds of scopes.
const (
	OfClass       = retention.OfClass
	OfPrefix      = retention.OfPrefix
	OfKey         = retention.OfKey
	OfVersion     = retention.OfVersion
	OfDataSubject = retention.OfDataSubject
	OfPseudonym   = retention.OfPseudonym
	OfTable       = retention.OfTable
	OfDates       = retention.OfDates
)

var (
	// ErrRetained means that a retention period or a legal hold forbids the destruction.
	ErrRetained = retention.ErrRetained
	// ErrErased means that a value was destroyed on purpose; see [ErasedError].
	ErrErased = retention.ErrErased
	// ErrWrittenOff means that a value's data key was written off.
	ErrWrittenOff = retention.ErrWrittenOff
	// ErrNoKey means that a value is encrypted, and that its data key cannot be had from the keyring.
	ErrNoKey = retention.ErrNoKey
	// ErrClock means that the host's clock has jumped so far ahead that the vault takes no writes until it is corrected or
	// confirmed.
	ErrClock = retention.ErrClock
)

// ParsePeriod reads a period that a person has typed, such as "6y", "1y6mo", "90 days" or "30s".
func ParsePeriod(text string) (Period, error) { return retention.ParsePeriod(text) }

// VersionScope returns the scope of version n of a key, counted from 1.
func VersionScope(key []byte, n uint64) Scope { return retention.VersionScope(key, n) }
