package graven

import (
	"context"
	"slices"
	"time"

	"graven/internal/copy/backup"
	"graven/internal/engine/rules"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/stampkeys"
	"graven/internal/maintenance/evict"
)

// Vault is one ledger. Any number of goroutines may commit to it and read it. [Store.Close] closes it.
type Vault vault.Vault

func (v *Vault) engine() *vault.Vault { return (*vault.Vault)(v) }

// Name returns the vault's name in its store.
func (v *Vault) Name() string { return v.engine().Name() }

// ID returns the vault's id, which is 128 random bits.
func (v *Vault) ID() record.VaultID { return v.engine().ID() }

// Origin returns the name of the vault's log in checkpoints.
func (v *Vault) Origin() string { return v.engine().Origin() }

// VKeys returns the vault's public keys: first the log's Ed25519 key, then the cosigner's ML-DSA-44 key. Give the first
// to whoever verifies proofs.
func (v *Vault) VKeys() []string { return v.engine().VKeys() }

// View returns the newest durable position.
func (v *Vault) View() *View { return (*View)(v.engine().View()) }

// Await returns the newest view as soon as the log has more than size records. A vault that was opened for reading
// does not grow.
func (v *Vault) Await(ctx context.Context, size uint64) (*View, error) {
	return viewOf(v.engine().Await(ctx, size))
}

// Publish writes the checkpoint file over all that was committed, so that other processes see it. The vault does that
// by itself within [Options.PublishEvery].
func (v *Vault) Publish() error { return v.engine().Publish() }

// OpenCheckpoint verifies a checkpoint with the log's present key or an earlier one. An earlier key may have been
// stolen, so also compare the result with [View.HeadAt].
func (v *Vault) OpenCheckpoint(note []byte) (proof.Checkpoint, error) {
	return v.engine().OpenCheckpoint(note)
}

// Status describes a vault for an operator.
type Status struct {
	Name, Vault, Origin  string
	Size                 uint64 // records
	Published            uint64 // the size in the checkpoint file
	Height, Epoch        uint64 // of the newest commit
	Root, State          merkle.Hash
	Keys, Live, Versions uint64 // keys ever written, keys that have a value, and versions
	Artifacts            uint64
	LogBytes, BlockBytes int64
	Time                 time.Time // of the newest record
	Writable             bool
	Why                  Notice   // why it is not writable
	Mirror               string   // what it is a mirror of; empty if it is none
	Recovered            []string // what was recovered or rebuilt when it was opened
	Notes                []Notice // what was noticed then, and left unchanged
	Missing              []string // folders that lack derived files, which makes opening slower
	Scrub                ScrubStatus
	Damage               []Damage // what any process has found and nobody has repaired; [Vault.Damage] adds the keys
}

// ScrubStatus is the progress of the background verification.
type ScrubStatus struct {
	Period   time.Duration // of one pass; 0 if this process does not verify
	Started  time.Time     // of the current or last pass; zero if there was none
	Finished time.Time     // of the last complete pass; zero if there was none
	Done     float64       // the share of the current pass, from 0 to 1; 1 between passes
	Findings []Finding     // those of [Status.Damage], and up to 100 others of this pass and the previous one
	More     int           // how many more findings there were
}

// Status describes the vault now.
func (v *Vault) Status() Status {
	s := v.engine().Status()
	return Status{
		Name: s.Name, Vault: s.Vault, Origin: s.Origin, Size: s.Size, Published: s.Published, Height: s.Height, Epoch: s.Epoch,
		Root: s.Root, State: s.State, Keys: s.Keys, Live: s.Live, Versions: s.Versions, Artifacts: s.Artifacts,
		LogBytes: s.LogBytes, BlockBytes: s.BlockBytes, Time: s.Time, Writable: s.Writable, Why: s.Why, Mirror: s.Mirror,
		Recovered: s.Recovered, Notes: s.Notes, Missing: s.Missing, Damage: each(s.Damage, damageOf),
		Scrub: ScrubStatus{
			Period: s.Scrub.Period, Started: s.Scrub.Started, Finished: s.Scrub.Finished, Done: s.Scrub.Done,
			Findings: findingsOf(s.Scrub.Findings), More: s.Scrub.More,
		},
	}
}

// Notice is a warning or a note. Its Text is for people, and may be reworded. Its Kind, such as "clock", is for programs.
// In JSON it is its text.
type Notice = notice.Notice

// Warnings returns what needs an operator's attention: a clock that is wrong or unconfirmed, data keys without a
// backup, and half of any limit that the vault can grow into.
func (v *Vault) Warnings() []Notice {
	w := v.engine().View()
	warnings := slices.Concat(v.Retention().engine().Warnings(), backup.CapacityWarnings(v.engine().Ledger()), w.Policy().CapacityWarnings(), w.Authority().CapacityWarnings())
	if v.engine().RefusesDefaultLocks() {
		warnings = append(warnings, notice.Writes.Of(`puts are refused, because the policy refuses the unsigned locks of the default retention; run "`, notice.Run("graven policy set --others allow"), `"`))
	}
	if v.Removed() {
		warnings = append(warnings, notice.Writes.Of("this copy has the record of the vault's removal; it can be read and proven, but accepts no write, even if it is adopted"))
	}
	return warnings
}

// Policy returns a copy of the policy in force, and its number. The first has the number 0.
func (v *Vault) Policy() (doc record.Policy, number uint64) { return v.engine().Policy() }

// SetPolicy replaces the policy that has the number after. If another one is in force, the error is a
// [*ConflictError]. Features can be added, but never removed. The vault's own key signs the change; if more keys must
// sign, use [Vault.ProposePolicy]. This makes keys with a prefix write-once; the prefix "" would cover all keys:
//
//	policy, number := vault.Policy()
//	policy.Once = []string{"trades/"}
//	receipt, err := vault.SetPolicy(ctx, policy, number)
func (v *Vault) SetPolicy(ctx context.Context, doc record.Policy, after uint64) (*Receipt, error) {
	return receiptOf(v.engine().SetPolicy(ctx, doc, after))
}

// ProposePolicy prepares the change of [Vault.SetPolicy] for others to sign, and for [Vault.Enact].
func (v *Vault) ProposePolicy(doc record.Policy, after uint64) (*proof.Proposal, error) {
	return proposalOf(v.engine().ProposePolicy(doc, after))
}

func proposalOf(p *proof.Proposal, err error) (*proof.Proposal, error) { return p, public(err) }

// Enact puts a proposed document into force. The vault adds the signatures of its own keys, old and new.
//
// The error is [ErrDenied] if there are too few signatures, and a [*ConflictError] if another document came into force
// after the proposal was made. It is [ErrInvalid] if the proposal is for another vault, or if the vault could not sign
// checkpoints under it.
func (v *Vault) Enact(ctx context.Context, p *proof.Proposal) (*Receipt, error) {
	return receiptOf(v.engine().Enact(ctx, p))
}

// Reads returns how the policy in force records reads, see [record.Policy.Reads], and whether readers must state a
// purpose.
func (v *Vault) Reads() (how string, purpose bool) { return v.engine().Reads() }

// FeatureAppendOnly is the policy feature that allows append-only SQL tables. The vault then refuses every transaction
// that would change or remove their rows. Programs that do not know the feature open the vault read-only.
//
// The vault adds it with its first append-only table, if its own key is enough to sign a policy. Otherwise add it to
// [record.Policy.Features] with [Vault.ProposePolicy] first.
const FeatureAppendOnly = rules.FeatureAppendOnly

// FeatureTimestamps is the policy feature for time stamps and anchors; see package [graven/internal/oversight/timestamps]. The vault
// adds it as it does [FeatureAppendOnly].
const FeatureTimestamps = stampkeys.Feature

// AppendOnlyTables returns the names of the SQL tables that the policy protects, in byte order.
func (v *Vault) AppendOnlyTables() ([]string, error) { return v.engine().AppendOnlyTables() }

// Authority returns a copy of the document that says whose signatures count, and its number. The first has the number 0.
func (v *Vault) Authority() (doc record.Authority, number uint64) { return v.engine().Authority() }

// Rotate gives the log and its cosigner new keys, and removes the old signing keys. Reading and writing continue.
// The new key signs the checkpoint over the record of the change, and all later ones. [View.ProveHandover] leads
// from an older key to it.
//
// A crash leaves the old keys in force if that record is not durable, and the new ones if it is. If other keys must
// sign too, the error is [ErrDenied]; use [Vault.ProposeAuthority].
func (v *Vault) Rotate(ctx context.Context) (*Receipt, error) {
	return receiptOf(v.engine().Rotate(ctx))
}

// AuthorityChange says how the authority is to change. The zero value changes nothing.
type AuthorityChange struct {
	// NewKeys gives the log and its cosigner new keys, in all their roles.
	NewKeys bool
	// LogKey and CosignerKey are public keys that take those roles instead, if they are not empty. They are for a vault
	// that has lost its own keys; see [AdoptOptions.Successor].
	LogKey, CosignerKey string
	// Add are public keys that may sign documents from now on.
	Add []string
	// Remove are keys that no longer may, in full or as NAME+HHHHHHHH. The log's key still signs checkpoints.
	Remove []string
	// Threshold is how many keys must sign a document. 0 leaves it unchanged.
	Threshold uint64
}

// ProposeAuthority prepares a change of the authority for others to sign, and for [Vault.Enact]. New keys are durable
// when it returns. They replace those of an earlier proposal, which can then no longer be enacted.
func (v *Vault) ProposeAuthority(c AuthorityChange) (*proof.Proposal, error) {
	return proposalOf(v.engine().ProposeAuthority(rules.AuthorityChange(c)))
}

// Witnesses says who is asked to cosign checkpoints, and how many are enough. The vault does not ask them itself;
// package [graven/internal/oversight/cosign] does. Views with the same witnesses share one value, so do not change it. Its fields are:
//
//	Document record.Witnesses
//	Quorum   *proof.Policy // the meaning of the document; nil if its version is unknown
//	Number   uint64        // from 1
//	Seq      uint64        // its record; it applies to the checkpoints over that record
type Witnesses rules.Witnesses

// Any reports whether there is at least one witness. s may be nil.
func (s *Witnesses) Any() bool { return (*rules.Witnesses)(s).Any() }

// Wait returns how long a server's receipts wait for the quorum, or 0 if they do not. s may be nil.
func (s *Witnesses) Wait() time.Duration { return (*rules.Witnesses)(s).Wait() }

// Witnesses returns the witnesses of the view's checkpoint, or nil if the vault never had any.
func (w *View) Witnesses() *Witnesses { return (*Witnesses)(w.engine().Witnesses()) }

// SetWitnesses replaces the list of witnesses that has the number after, or sets the first one if after is 0. It signs
// and fails as [Vault.SetPolicy] does. In a cluster, a list that names a witness is [ErrInvalid].
func (v *Vault) SetWitnesses(ctx context.Context, doc record.Witnesses, after uint64) (*Receipt, error) {
	return receiptOf(v.engine().SetWitnesses(ctx, doc, after))
}

// ProposeWitnesses prepares the change of [Vault.SetWitnesses] for others to sign, and for [Vault.Enact].
func (v *Vault) ProposeWitnesses(doc record.Witnesses, after uint64) (*proof.Proposal, error) {
	return proposalOf(v.engine().ProposeWitnesses(doc, after))
}

// Endorse attaches the signatures of others to one of the vault's checkpoints, until a newer one has some. The caller
// must have verified them.
//
// It does not wait. [ErrBusy] means that the checkpoint file does not have them yet, so call it again. [ErrDiverged]
// means that the vault never had that checkpoint.
func (v *Vault) Endorse(head proof.Checkpoint, sigs []proof.NoteSignature) error {
	return v.engine().Endorse(head, sigs)
}

// SnapshotInfo describes a snapshot.
type SnapshotInfo struct {
	Number   uint64    // from 1
	Position uint64    // the commit record whose state it has
	Size     uint64    // of the tree there, which is Position+1
	Seq      uint64    // the snapshot's own record
	Time     time.Time // of that record
	Manifest record.ID // the SHA-256 of its manifest
	Pages    bool      // its state pages are kept; otherwise its state is rebuilt from the log when it is needed
}

// Snapshot makes a snapshot of the newest durable position, without blocking readers or writers. Its state pages and
// lists of files are kept until [Vault.DropSnapshot]. After an error there is no snapshot, and nothing to clean up.
func (v *Vault) Snapshot(ctx context.Context) (SnapshotInfo, error) {
	s, err := v.engine().Snapshot(ctx)
	return SnapshotInfo(s), err
}

// Snapshots lists the snapshots that the log records, by number.
func (v *Vault) Snapshots() ([]SnapshotInfo, error) {
	list, err := v.engine().Snapshots()
	return each(list, func(s vault.SnapshotInfo) SnapshotInfo { return SnapshotInfo(s) }), err
}

// DropSnapshot releases the state pages and the lists of files of a snapshot. Its record and manifest stay, so it can
// still be verified from the log. An unknown number is [ErrNotFound]. Dropping it again is no error.
func (v *Vault) DropSnapshot(ctx context.Context, number uint64) error {
	return v.engine().DropSnapshot(ctx, number)
}

// Evictor frees a vault's disk of sealed blocks that an archive has. Their values are then read through [Host.Archive].
// Only users' values leave the disk, so startup, writes and proofs never need the archive. It is not safe for concurrent
// use, and a vault must have only one at a time. After [Vault.Recall] or [Store.Release], make a new one.
type Evictor evict.Evictor

// ArchivedBlock is a copy of a sealed block in an archive.
type ArchivedBlock struct {
	Location    string    // for [Host.Archive]: at most 4,096 printable ASCII characters, without spaces
	LockedUntil time.Time // the archive refuses to delete it before then
	Held        bool      // the archive refuses to delete it while a legal hold lasts
}

// EvictOptions say what [Evictor.Run] evicts.
type EvictOptions struct {
	// Above is how many bytes of sealed blocks of values may stay on the disk.
	Above int64
	// Locate returns the archive's copy of a block, or an error that matches [io/fs.ErrNotExist] if there is none yet.
	Locate func(ctx context.Context, block record.ID) (ArchivedBlock, error)
	// AllowUnlocked also evicts blocks whose copies are neither locked nor held.
	AllowUnlocked bool
}

// EvictReport says what [Evictor.Run] did.
type EvictReport struct {
	Evicted    int   // blocks
	Freed      int64 // bytes
	Local      int64 // bytes of the sealed blocks of values that are still on the disk
	Unarchived int   // blocks that would have gone if the archive had them
	Unlocked   int   // blocks that would have gone if their copies were locked or held; each is asked for once a minute
	Staying    int   // blocks that stay because their stubs would take more than half of their space
}

// Evictor returns an evictor for the vault. A mirror is [ErrUnsupported]. In a cluster, each replica evicts by itself.
func (v *Vault) Evictor() (*Evictor, error) {
	e, err := evict.New(v.engine())
	return (*Evictor)(e), err
}

// Run publishes the vault, and evicts its oldest blocks until the others fit the limit. It reads each one back from the
// archive and compares its hash first. The first run that evicts reads the whole log. The report is valid also with an
// error, and no error poisons the vault.
func (e *Evictor) Run(ctx context.Context, o EvictOptions) (EvictReport, error) {
	options := evict.Options{Above: o.Above, AllowUnlocked: o.AllowUnlocked}
	if o.Locate != nil {
		options.Locate = func(ctx context.Context, block record.ID) (evict.Copy, error) {
			b, err := o.Locate(ctx, block)
			return evict.Copy(b), err
		}
	}
	r, err := (*evict.Evictor)(e).Run(ctx, options)
	return EvictReport(r), err
}

// Recall brings all evicted blocks back to the disk, and returns how many blocks and bytes it has downloaded. After an
// error or a crash, call it again for the rest.
func (v *Vault) Recall(ctx context.Context) (blocks int, bytes int64, err error) {
	return evict.Recall(ctx, v.engine())
}

// NeedsArchive reports whether the vault has evicted blocks, which only the archive can supply.
func (v *Vault) NeedsArchive() bool { return v.engine().Ledger().Blocks.NeedsArchive() }

// Eviction describes the blocks that this copy of a vault has evicted.
type Eviction struct {
	Blocks     int
	Bytes      int64    // of those blocks
	LocalBytes int64    // of the other blocks, and of the stubs of the evicted ones
	Archives   []string // the locations of the evicted blocks, each up to "/blocks/sealed/", in order and without repeats
}

// Eviction describes the evicted blocks, without using the archive.
func (v *Vault) Eviction() (Eviction, error) {
	blocks := v.engine().Ledger().Blocks
	e, err := blocks.Eviction()
	_, all := blocks.Stats()
	return Eviction{Blocks: e.Blocks, Bytes: e.Bytes, LocalBytes: max(0, all-e.Bytes) + e.StubBytes, Archives: e.Archives}, err
}

// each converts the elements of a list. nil stays nil, and an empty list stays empty.
func each[From, To any](list []From, convert func(From) To) []To {
	if list == nil {
		return nil
	}
	out := make([]To, len(list))
	for i := range list {
		out[i] = convert(list[i])
	}
	return out
}

// Memory returns the budget of the vault's store in bytes, or 0 if it has none. See [Options.Memory].
func (v *Vault) Memory() int64 {
	if b := v.View().engine().Ledger().Options.Budget; b != nil {
		return b.Bytes()
	}
	return 0
}
