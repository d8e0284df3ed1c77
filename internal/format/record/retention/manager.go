package retention

import (
	"context"
	"time"

	"graven/internal/format/notice"
	"graven/internal/format/record"
)

// Manager administers the retention of one vault. Each change returns the number of its record. Later releases may
// add methods, so implement it only by embedding one.
//
// What a period, a hold or compliance mode forbids is a "denied" error of the implementing package. If a period or a
// hold is the cause, the error also matches [ErrRetained].
type Manager interface {
	// Overview returns the classes and the state of the clock and the keyring.
	Overview(ctx context.Context) (*Overview, error)
	// SetClass creates a class or replaces its rules. The first class switches retention on, for good.
	SetClass(ctx context.Context, c Class, by Change) (uint64, error)
	// Show explains how long the versions of a key are kept, from the newest to the oldest.
	Show(ctx context.Context, key []byte) ([]Version, error)
	// Extend keeps the values of a scope at least until a time. That time can never be moved closer.
	Extend(ctx context.Context, s Scope, until time.Time, by Change) (uint64, error)
	// Event starts the periods that wait for an event, for the values that a scope has now. Later values wait for
	// the next event. A scope takes another event only if it has such values, or was reopened; see [Administrator.Reopen].
	Event(ctx context.Context, s Scope, by Change) (uint64, error)

	// PlaceHold keeps the values of a scope until the matter is released. It requires a reason.
	PlaceHold(ctx context.Context, matter string, s Scope, by Change) (uint64, error)
	// ReleaseHold ends a matter's hold on one scope, or on all its scopes if s is nil. It requires a reason.
	ReleaseHold(ctx context.Context, matter string, s *Scope, by Change) (uint64, error)
	// Holds lists the holds that were in force after a record, or now if at is 0.
	Holds(ctx context.Context, at uint64) ([]Hold, error)

	// Shred destroys data keys. It also returns the report if retention or a hold refuses the request.
	Shred(ctx context.Context, r ShredRequest) (*Report, error)
	// ConfirmClock records that the host's clock is right, after it has jumped.
	ConfirmClock(ctx context.Context, by Change) (uint64, error)
}

// Administrator is the whole administration of one vault's retention, in a store or through a server. The public libraries
// offer only the three embedded interfaces.
type Administrator interface {
	Manager
	Binder
	Disposer

	// ShowPage is Show for the newest limit versions that were written before a record. 0 sets no bound on either.
	ShowPage(ctx context.Context, key []byte, before, limit uint64) ([]Version, error)
	// Effect counts the stored values that an override or a release would make due.
	Effect(ctx context.Context, a Action) (*Effect, error)
	// Reopen makes the values of a scope that were written since its last event, and those that follow, wait for the next
	// event. The periods of earlier values keep running.
	Reopen(ctx context.Context, s Scope, by Change) (uint64, error)
	// SetApprovers replaces the setting that [Overview] has, and cancels all approvals. While approvals are on,
	// every change except adding actions must itself be approved.
	SetApprovers(ctx context.Context, a Approvers, by Change) (uint64, error)
	// Approve lets any other actor take an action once, before a time. The zero time withdraws the approval. So does
	// revoking one of the approver's admin grants, the expiry of all of them, or removing the key that signed it.
	Approve(ctx context.Context, a Action, until time.Time, by Change) (uint64, error)
	// Coverage reports what is left unprotected, for which it reads the whole log. With a prefix it reads and counts only
	// those keys, by their next segment.
	Coverage(ctx context.Context, prefix string) (*Coverage, error)
	// Inventory compares the data keys that the ledger uses with the keyring. With values, it also reads the records
	// of all encrypted values, to count those under each.
	Inventory(ctx context.Context, values bool) (*Inventory, error)
	// ConfirmHolds records that the holds which a restore may have lost are in place again. Until then, a server does not
	// shred or dispose on a schedule. Each restore needs its own confirmation.
	ConfirmHolds(ctx context.Context, by Change) (uint64, error)
	// WriteOff records the data keys that the keyring lacks, and those that were shredded by a record which the ledger
	// lacks. Their values then match [ErrWrittenOff]. Periods and holds stay as they are, and a missing key works again if it is
	// restored. With nothing lost, it writes nothing. It refuses while a key may still be available. After any other
	// error, the same request completes the work.
	WriteOff(ctx context.Context, r WriteOffRequest) (*WriteOffReport, error)
}

// Change says who makes a change, and why. Both are stored in clear text, for good.
type Change struct {
	Actor  string `json:"-"` // a server uses the caller's name instead
	Reason string `json:"reason,omitempty"`
	// Override lets [Manager.SetClass] weaken a class in governance mode or make stored values due at once, a [Binder]
	// weaken a binding, and a [Disposer] destroy a version within a period in governance mode. It requires a reason.
	Override bool `json:"override,omitempty"`
	// Future lets [Manager.PlaceHold] and [Manager.Extend] take a scope that selects nothing yet. In an embedded vault it
	// does the same for [Manager.Event].
	Future bool `json:"-"`
	// OneVault keeps a server from repeating a hold or an extension on a data subject in its other vaults that have the
	// subject. An embedded vault never does that.
	OneVault bool `json:"-"`
	// Sign signs the change for Actor in an embedded vault, as [vault.Tx.Sign] does. It may be nil.
	Sign func(vault record.VaultID, req record.ID) (record.Sig, error) `json:"-"`
	// ID is an idempotency id, and may be empty. A signed change without one gets a random id. Shreds and disposals
	// ignore it, because they can take several transactions and are safe to repeat.
	ID string `json:"-"`
}

// HoldPrefix begins the keys of all holds in the system space. A proof of that list shows which holds existed at a time.
const HoldPrefix = "retention/hold/"

// Hold is a legal hold that is in force.
type Hold struct {
	Matter string    `json:"matter"`
	Scope  Scope     `json:"scope"`
	Reason string    `json:"reason"`
	Actor  string    `json:"actor"`
	Seq    uint64    `json:"seq"` // the record that placed it
	Time   time.Time `json:"time"`
}

// The sources of time.
const (
	// HostClock is the clock of the machine that writes the vault.
	HostClock = "host"
	// StampClock is the newest time stamp, or the host's clock if that is earlier.
	StampClock = "time stamps"
)

// Overview is the state of retention in a vault.
type Overview struct {
	Classes []Class `json:"classes"`
	Holds   int     `json:"holds"`
	// Clock names the source of time: [HostClock] or [StampClock].
	Clock string `json:"clock"`
	// Now is the time against which periods are compared. After an unconfirmed jump it stands still.
	Now       time.Time       `json:"now"`
	Keyring   Keyring         `json:"keyring"`
	Warnings  []notice.Notice `json:"warnings,omitempty"`
	Bindings  []Binding       `json:"bindings,omitempty"`
	Approvers Approvers       `json:"approvers,omitzero"`
	// PruneRules are those for prefixes, which S3 clients set as lifecycle rules.
	PruneRules []PruneRule `json:"pruneRules,omitempty"`
	// EndedApprovals are the records of unexpired approvals that no longer count, such as those of a revoked approver.
	EndedApprovals []uint64 `json:"endedApprovals,omitempty"`
}

// Keyring describes the data keys of a vault on one machine.
type Keyring struct {
	Files    int `json:"files"`    // each holds up to 256 data keys
	Unbacked int `json:"unbacked"` // of those, how many are in no backup
	// Master says what protects the master key: "file", "passphrase" or "external". It is empty if there is no keyring.
	Master  string          `json:"master,omitempty"`
	Backups []KeyringBackup `json:"backups,omitempty"`
	// Shredded is the newest shred record that the keyring has carried out.
	Shredded uint64 `json:"shredded,omitempty"`
	// Rotated is what Shredded was when the master key was last replaced.
	Rotated uint64 `json:"rotated,omitempty"`
}

// KeyringBackup is a place to which the keyring was copied.
type KeyringBackup struct {
	Name     string    `json:"name"`
	Time     time.Time `json:"time"`
	Files    int       `json:"files"`    // 0 once the master key has been rotated
	Shredded uint64    `json:"shredded"` // it still has the keys that later records shredded
}

// Version explains the retention of one value.
type Version struct {
	Seq     uint64    `json:"seq"`
	N       uint64    `json:"n"`
	Written time.Time `json:"written"`
	Class   string    `json:"class"`
	// DataKey is the id of the key that encrypts the value. It is empty for a value in clear text.
	DataKey   string `json:"dataKey,omitempty"`
	Pseudonym string `json:"pseudonym,omitempty"`
	// Kept says whether a rule forbids destroying the value now.
	Kept bool `json:"kept"`
	// Until is when the last period ends. It is zero if there is none, or if one has no end yet.
	Until time.Time `json:"until,omitzero"`
	// Expires is when the value reaches the DeleteAfter of its class. It is zero if there is none, or that has not started.
	Expires time.Time    `json:"expires,omitzero"`
	Rules   []Rule       `json:"rules"`
	Erased  *ErasedError `json:"erased,omitempty"`
	// Lost is set while the data key is written off and missing. The rules still apply.
	Lost *ErasedError `json:"lost,omitempty"`
	// State and Cause are as in [Whereabouts].
	State State  `json:"state,omitempty"`
	Cause string `json:"cause,omitempty"`
}

// RuleKind says where a [Rule] comes from.
type RuleKind string

// The kinds of rules.
const (
	ByPeriod    RuleKind = "period"
	ByExtension RuleKind = "extension"
	ByHold      RuleKind = "hold"
	ByLock      RuleKind = "lock"
)

// Rule is one reason to keep a value.
type Rule struct {
	Kind   RuleKind  `json:"kind"`
	Scope  Scope     `json:"scope"`
	Matter string    `json:"matter,omitempty"`
	Mode   Mode      `json:"mode,omitempty"`
	Until  time.Time `json:"until,omitzero"` // zero if the rule has no end, or none yet
	Seq    uint64    `json:"seq"`            // the record that made the rule
	Text   string    `json:"text"`           // the same in a sentence
}

// Binds reports whether the rule still forbids destruction at a time.
func (r *Rule) Binds(now time.Time) bool { return r.Until.IsZero() || now.Before(r.Until) }

// ShredRequest selects the data keys to destroy. Set either DataSubject or Expired.
type ShredRequest struct {
	// DataSubject selects all keys of one subject. If one of them must be kept, or other data of the subject would stay
	// readable, none is destroyed, unless Partial is set.
	DataSubject string `json:"dataSubject,omitempty"`
	// Expired selects the keys whose values have all outlived the period of their class. Held keys are only reported.
	Expired bool   `json:"expired,omitempty"`
	Class   string `json:"class,omitempty"` // if set, only keys of this class
	Partial bool   `json:"partial,omitempty"`
	DryRun  bool   `json:"dryRun,omitempty"` // write nothing, and report what would happen
	Change
}

// Report says what an erasure has destroyed, and what remains.
type Report struct {
	DryRun    bool      `json:"dryRun"`
	Pseudonym string    `json:"pseudonym,omitempty"`
	Clock     string    `json:"clock"` // as in [Overview]
	Now       time.Time `json:"now"`
	// Shredded are the keys that this request destroyed, or would destroy.
	Shredded []KeyReport `json:"shredded"`
	// Blocked are the keys that must be kept. Waiting are those that were free, but stay because others are blocked.
	Blocked []KeyReport `json:"blocked"`
	Waiting []KeyReport `json:"waiting,omitempty"`
	// Earlier are the subject's keys that an earlier request destroyed.
	Earlier []KeyReport `json:"earlier,omitempty"`
	// Pending names the places where a destroyed key may still exist, each with what to do.
	Pending  []notice.Notice `json:"pending"`
	Warnings []notice.Notice `json:"warnings,omitempty"`
	// Readable counts the findings among Warnings that are data of the subject which no shred reaches.
	Readable int `json:"readable,omitempty"`
	// Elsewhere says that another vault has the subject, or could not be searched. Only a server and the command set it.
	Elsewhere bool `json:"elsewhere,omitempty"`
	// Places counts the values under Shredded, sorted by kind and name. It leaves out those that were disposed of before.
	Places []PlaceCount `json:"places,omitempty"`
}

// MaxListed is how many keys a [KeyReport] names.
const MaxListed = 100

// KeyReport describes one data key and its values.
type KeyReport struct {
	DataKey string   `json:"dataKey"`
	Class   string   `json:"class"`
	Values  uint64   `json:"values"`
	Bytes   uint64   `json:"bytes"`           // as stored
	Keys    []string `json:"keys"`            // of the newest values, at most [MaxListed]; rows of tables are not named
	Rules   []Rule   `json:"rules,omitempty"` // what blocks it
	Seq     uint64   `json:"seq,omitempty"`   // the record that shredded it
	// Current is how many of the values are current rows, or the present values of their keys.
	Current uint64 `json:"current"`
}
