// Package errreason says why something was refused, where the kind of the error is too coarse.
//
// The kind, such as "denied", decides the exit code and the HTTP status. A reason decides what a caller does next, and
// which advice it prints. An error can have several reasons, and they never change its message or its kind.
//
//	return errreason.WriteOnce.Errorf("%w: key %q is written once", ErrDenied, key)
//
//	if errors.Is(err, errreason.WriteOnce) { … }
//
// Package errkind carries reasons across the network.
package errreason

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Reason is a target for [errors.Is]. Its value is its name on the network, and never changes.
type Reason string

// Reasons that a server sends.
const (
	AfterCommit       Reason = "after-commit" // an SQL request has statements after its COMMIT
	AlreadyHeld       Reason = "already-held" // the matter has a hold on exactly this selection
	AppendOnly        Reason = "append-only"
	ApprovalsOn       Reason = "approvals-on"   // the change would get around the approvals
	Binding           Reason = "binding"        // the write does not fit the binding of its key
	BlockDisposed     Reason = "block-disposed" // while a backup was copying; a repetition continues it
	ClassRule         Reason = "class-rule"     // the rules of a retention class forbid it
	EmptyDates        Reason = "empty-dates"    // the selection of a hold has values, but none within its dates
	ExternalMasterKey Reason = "external-master-key"
	FilesProtected    Reason = "files-protected"   // the vault's files may not be deleted
	HoldsUnconfirmed  Reason = "holds-unconfirmed" // a restore may have lost legal holds
	KeyNotLost        Reason = "key-not-lost"      // a data key that still exists cannot be written off
	KeyTooLong        Reason = "key-too-long"      // of one SQL row
	KeyringIncomplete Reason = "keyring-incomplete"
	LeftOut           Reason = "left-out" // an export would lack data of its subject
	Mirror            Reason = "mirror"   // the change must be made at the mirror's source
	NameRetired       Reason = "name-retired"
	NeedsApproval     Reason = "needs-approval"
	NeedsClass        Reason = "needs-class"   // without a named class, the value would be less protected than was meant
	NeedsFeature      Reason = "needs-feature" // the authority must add a feature to the policy
	NeedsGrant        Reason = "needs-grant"
	NeedsOverride     Reason = "needs-override"
	NeedsReason       Reason = "needs-reason"     // a table requires one for each change
	NeedsSignatures   Reason = "needs-signatures" // of authority keys
	NeedsSubject      Reason = "needs-subject"
	NoSigningKey      Reason = "no-signing-key"   // the report of a package cannot be signed
	OperatorRemoves   Reason = "operator-removes" // only the server's own token can remove a vault
	OtherVaults       Reason = "other-vaults"     // the request cannot cover all vaults that may have its data subject
	PeriodFixed       Reason = "period-fixed"     // a date or an event cannot be taken back
	Repeated          Reason = "repeated"         // a request with this idempotency id has already been committed
	RequestOp         Reason = "request-op"       // the server refused one op before the vault saw it
	ResultTooLarge    Reason = "result-too-large"
	StaysReadable     Reason = "stays-readable" // the data subject has data that no data key leads to
	UnknownClass      Reason = "unknown-class"
	UnrecordedShred   Reason = "unrecorded-shred" // only the keyring knows of the erasure
	VaultClosed       Reason = "vault-closed"
	VaultOp           Reason = "vault-op"   // the vault refused one op
	VaultOpen         Reason = "vault-open" // only a closed vault can be removed
	WriteOnce         Reason = "write-once"
)

// Reasons that usually arise in the caller's own process.
const (
	AwaitsWriteOff Reason = "awaits-write-off" // an erasure cannot be verified until its key is written off
	DeltaMismatch  Reason = "delta-mismatch"   // the delta was made for a mirror of another size
	ExposedFile    Reason = "exposed-file"     // other users have access to a file with a secret
	HomeOnly       Reason = "home-only"        // a lane lacks the data keys for this write
	KeyringLocked  Reason = "keyring-locked"   // the keyring's master key could not be opened
	LostInSalvage  Reason = "lost-in-salvage"
	NotAProof      Reason = "not-a-proof"
	UnknownLogKey  Reason = "unknown-log-key" // the client has no verifier key for the server's log
	WrongMethod    Reason = "wrong-method"    // the URL answered with status 405
)

var all = []Reason{
	AfterCommit, AppendOnly, ApprovalsOn, Binding, ClassRule, ExternalMasterKey, FilesProtected, HoldsUnconfirmed, KeyNotLost, KeyTooLong, KeyringIncomplete,
	LeftOut, Mirror, NameRetired, NeedsApproval, NeedsClass, NeedsFeature, NeedsGrant, NeedsOverride, NeedsSignatures, NeedsSubject, NoSigningKey,
	OperatorRemoves, PeriodFixed, RequestOp, ResultTooLarge, StaysReadable, UnknownClass, UnrecordedShred, VaultClosed, VaultOp, VaultOpen, WriteOnce,
	AlreadyHeld, BlockDisposed, EmptyDates, OtherVaults, NeedsReason, Repeated,
	AwaitsWriteOff, DeltaMismatch, ExposedFile, HomeOnly, KeyringLocked, LostInSalvage, NotAProof, UnknownLogKey, WrongMethod,
}

func (r Reason) Error() string { return string(r) }

// Errorf is [fmt.Errorf] for an error with this reason.
func (r Reason) Errorf(format string, args ...any) error {
	return With(fmt.Errorf(format, args...), r)
}

// With adds reasons to an error. It returns nil for nil.
func With(err error, reasons ...Reason) error {
	if err == nil || len(reasons) == 0 {
		return err
	}
	return &reasonedError{err, reasons}
}

type reasonedError struct {
	error
	reasons []Reason
}

func (e *reasonedError) Unwrap() error { return e.error }

func (e *reasonedError) Is(target error) bool {
	r, ok := target.(Reason)
	return ok && slices.Contains(e.reasons, r)
}

// Of returns the reasons of an error.
func Of(err error) (reasons []Reason) {
	for _, r := range all {
		if errors.Is(err, r) {
			reasons = append(reasons, r)
		}
	}
	return reasons
}

// Header has the result of [Format] in a refusal. In a stream it is a trailer.
const Header = "Graven-Refusal"

// Format lists reasons for the network. The result is never empty.
func Format(reasons []Reason) string {
	names := make([]string, len(reasons))
	for i, r := range reasons {
		names[i] = string(r)
	}
	return cmp.Or(strings.Join(names, ", "), "none")
}

// Parse returns the known reasons in a result of [Format].
func Parse(list string) (reasons []Reason) {
	for name := range strings.SplitSeq(list, ",") {
		if r := Reason(strings.TrimSpace(name)); slices.Contains(all, r) {
			reasons = append(reasons, r)
		}
	}
	return reasons
}
