package graven

import (
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"graven/internal/copy/backup"
	"graven/internal/copy/delta"
	"graven/internal/copy/repair"
	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/maintenance/check"
	"graven/internal/maintenance/scrub"
)

// Finding is one piece of damage.
type Finding struct {
	File   string // relative to the vault's folder; empty if no single file is at fault
	Offset int64  // in bytes; -1 if it concerns the whole file
	What   string
	Mended bool // the file was derived from the log, and has been rebuilt

	Kind     notice.Kind // empty for the damage of a file
	Commands string      // a line for each command that What suggests
}

// String returns the finding as one line.
func (f Finding) String() string {
	return base.Finding{File: f.File, Offset: f.Offset, What: f.What, Mended: f.Mended}.String()
}

func findingOf(f base.Finding) Finding {
	return Finding{f.File, f.Offset, f.What, f.Mended, "", f.Commands}
}

func findingsOf(list []base.Finding) []Finding { return each(list, findingOf) }

// CheckOptions say how to check a vault.
type CheckOptions struct {
	Quick    bool                    // skip the bytes of values
	Resume   bool                    // continue an interrupted check, without the sealed blocks that it verified
	Rebuild  bool                    // rebuild every derived file that differs, not only tiles and documents
	Progress func(done, total int64) // receives the bytes of log and blocks that are checked; may be nil
	// Scratch is a temporary folder that [Store.Check] uses if it cannot write to the vault. Without it, such a check
	// needs memory for all keys. Only one check may use it at a time, and the caller removes it.
	Scratch Disk
}

// Report is the result of a check.
type Report struct {
	Vault     string
	Records   uint64 // lines of the log
	Size      uint64 // records up to the last commit
	Root      merkle.Hash
	State     merkle.Hash
	Blocks    uint64
	Artifacts uint64
	Tiles     uint64
	Bytes     int64 // read and hashed
	Findings  []Finding
	Notes     []Notice // what opening the vault did first
}

// Damaged reports whether there is a finding that was not repaired.
func (r *Report) Damaged() bool {
	return slices.ContainsFunc(r.Findings, func(f Finding) bool { return !f.Mended })
}

// Check reads a whole vault and verifies it: the log against its tiles and commits, values and blocks against their
// hashes, the state against its roots, and the checkpoint against its signature. It lists all damage in the report, and
// also works on a vault that cannot be opened.
//
// If no other process owns the store, it first recovers the vault, and rebuilds damaged tiles and copies of documents.
// A file that this process may not read is not damage: the error then matches [io/fs.ErrPermission].
// Nor is data of a newer release. If there is no damage, the error then matches [ErrUnsupported] and says what was left
// out, and the report covers the rest.
func (s *Store) Check(ctx context.Context, name string, o CheckOptions) (*Report, error) {
	return reportOf(check.Run(ctx, s.engine(), name, check.Options(o)))
}

// Check is [Store.Check] for a vault that stays in use, and may be a replica. It covers everything that was committed
// before the call, and does not rebuild the index or the state. found may be nil. It is called, on the caller's goroutine,
// with the first findings of the report while the check still runs.
func (v *Vault) Check(ctx context.Context, o CheckOptions, found func(Finding)) (*Report, error) {
	return reportOf(check.Live(ctx, v.engine(), check.Options(o), func(f base.Finding) {
		if found != nil {
			found(findingOf(f))
		}
	}))
}

func reportOf(r *check.Report, err error) (*Report, error) {
	if r == nil {
		return nil, err
	}
	return &Report{
		Vault: r.Vault, Records: r.Records, Size: r.Size, Root: r.Root, State: r.State, Blocks: r.Blocks,
		Artifacts: r.Artifacts, Tiles: r.Tiles, Bytes: r.Bytes, Findings: findingsOf(r.Findings), Notes: r.Notes,
	}, err
}

// SnapshotOptions say how to verify a snapshot.
type SnapshotOptions struct {
	Replay bool // also rebuild its state from the first record on
}

// SnapshotReport is the result of verifying a snapshot.
type SnapshotReport struct {
	SnapshotInfo
	Root, State merkle.Hash // that the log has at the snapshot's position
	Blocks      int         // sealed blocks that were read and match the list
	Segments    int         // files of the index and the state that were read and match it
	Bytes       int64       // read and hashed
	Gone        int         // listed files of the index and the state that no longer exist; they can be rebuilt
	Paged       bool        // the state was read from its pages
	Replayed    bool        // the state was rebuilt from the log
	Findings    []Finding   // damage
	Notes       []Notice    // differences that are not damage
}

// Damaged reports whether there is a finding.
func (r *SnapshotReport) Damaged() bool { return len(r.Findings) > 0 }

// VerifySnapshot checks a snapshot against the log: its manifest, its roots, the hash of every file that it lists, and
// its state pages. Lists and pages that were dropped or lost are not damage. An unknown number is [ErrNotFound]; damage
// is in the report, not an error.
func (v *Vault) VerifySnapshot(ctx context.Context, number uint64, o SnapshotOptions) (*SnapshotReport, error) {
	r, err := check.VerifySnapshot(ctx, v.engine(), number, check.SnapshotOptions(o))
	if r == nil {
		return nil, err
	}
	return &SnapshotReport{
		SnapshotInfo: SnapshotInfo(r.SnapshotInfo), Root: r.Root, State: r.State, Blocks: r.Blocks, Segments: r.Segments,
		Bytes: r.Bytes, Gone: r.Gone, Paged: r.Paged, Replayed: r.Replayed, Findings: findingsOf(r.Findings), Notes: r.Notes,
	}, err
}

// BackupOptions say how to back up a vault.
type BackupOptions struct {
	// LedgerOnly says that no keys are wanted. Without it, a backup ends with [ErrKeysNotSaved].
	LedgerOnly bool
	Progress   func(done, total int64) // receives the bytes that are copied or verified again; may be nil
	// Verify reads again what an earlier backup in the folder has, and replaces the files that are damaged there. It also
	// verifies the vault's whole log. Without it, a backup reads what is new and a bounded share of the rest.
	Verify bool
	// SkipSample verifies none of the earlier backup's files. It is for a backup that is updated every minute.
	SkipSample bool
}

// ErrKeysNotSaved means that a backup has the whole ledger, but not the keys that decrypt its values and let it be written
// again. The report is valid.
var ErrKeysNotSaved = errors.New("the ledger is saved, but its keys are not; back up with the graven command, or set BackupOptions.LedgerOnly")

// ErrUnrecovered means that a backup is valid, but may lack acknowledged writes; see [Store.Unrecovered].
var ErrUnrecovered = errors.New("the vault has crashed and is not recovered, so its backup may lack acknowledged writes")

// backupResult is [BackupOptions.result] for a vault of the store.
func (s *Store) backupResult(name string, o BackupOptions, r *backup.Report, err error) (*BackupReport, error) {
	if err == nil && s.Unrecovered(name) != "" {
		return (*BackupReport)(r), ErrUnrecovered
	}
	o.LedgerOnly = o.LedgerOnly || s.Identify(name).Mirror
	return o.result(r, err)
}

func (o BackupOptions) engine() backup.Options {
	return backup.Options{Progress: o.Progress, Verify: o.Verify, SkipSample: o.SkipSample}
}

func (o BackupOptions) result(r *backup.Report, err error) (*BackupReport, error) {
	if err == nil && !o.LedgerOnly {
		err = ErrKeysNotSaved
	}
	return (*BackupReport)(r), err
}

// BackupReport describes a backup that was made.
type BackupReport struct {
	Vault   string
	ID      string // of the vault
	Origin  string
	Size    uint64 // records
	Root    merkle.Hash
	Time    time.Time // of the newest record
	Before  uint64    // the size of the earlier backup that this one extends; 0 if there was none
	Files   int
	Bytes   int64    // of all files
	Written int64    // of those that had to be written
	Keys    bool     // it has the signing keys
	Notes   []Notice // what was noticed and corrected on the way

	Warnings []Notice // what [Vault.Warnings] returned for the vault
}

// Backup copies a vault into a folder, up to its published checkpoint. It publishes one first if this process may
// write. If the folder holds an earlier backup, only new data is read and written, and that backup stays valid until the new one
// is complete. Writers are not blocked: a store that was opened for reading gives up its lock.
//
// Everything is verified as it is read, so a damaged vault is [ErrDamaged], as is a damaged manifest in the folder.
// The error is [ErrConflict] if the folder holds anything but a backup of this vault at or before its position, and
// [ErrLocked] if another process is writing to it. A report that comes with an error has Before set if an earlier
// backup is still valid.
//
// It saves no keys, so it ends with [ErrKeysNotSaved] unless [BackupOptions.LedgerOnly] is set or the vault is a mirror.
// The command "graven backup" saves a store with its keys. After a crash, the error may be [ErrUnrecovered].
func (s *Store) Backup(ctx context.Context, name string, target Disk, o BackupOptions) (*BackupReport, error) {
	r, err := backup.Run(ctx, s.engine(), name, target, o.engine())
	return s.backupResult(name, o, r, err)
}

// BeginBackup marks an empty folder as an unfinished backup, so that other files can be put there before [Store.Backup]
// runs. It leaves an existing backup unchanged, and refuses every folder that Backup would refuse for any vault.
func (s *Store) BeginBackup(target Disk) error { return backup.Begin(s.engine(), target) }

// BackupStream receives a backup file by file, the manifest first.
type BackupStream interface {
	// File begins the next file. Exactly size bytes are written to it before the next call. Only its owner may read a
	// private file.
	File(name string, size int64, private bool) (io.Writer, error)
}

// BackupStream is [Store.Backup] of everything to a stream. After an error, the stream lacks files and cannot be restored.
func (s *Store) BackupStream(ctx context.Context, name string, to BackupStream, o BackupOptions) (*BackupReport, error) {
	r, err := backup.ToStream(ctx, s.engine(), name, to, o.engine())
	return s.backupResult(name, o, r, err)
}

// BackupRequest says which bytes the target of a backup on another machine already has. docs/format.md specifies its text.
type BackupRequest backup.Held

// MaxBackupRequest is the length in bytes of the longest text of a request.
const MaxBackupRequest = backup.MaxManifest

// ParseBackupRequest reads the request that [BackupSource.Ask] was given. An empty text asks for a full backup. The error
// is [ErrInvalid].
func ParseBackupRequest(text []byte) (*BackupRequest, error) {
	held, err := backup.ParseHeld(text)
	return (*BackupRequest)(held), err
}

// String describes the backup that is asked for.
func (r *BackupRequest) String() string { return (*backup.Held)(r).String() }

// ReadsAll reports whether the backup is a first one, or verifies the whole vault again.
func (r *BackupRequest) ReadsAll() bool { return (*backup.Held)(r).ReadsAll() }

// SendBackup answers a request with everything that was committed before the call, except signing keys and the keyring.
// It verifies what it reads and fails as [Store.Backup] does. After an error, the output is incomplete.
func (v *Vault) SendBackup(ctx context.Context, w io.Writer, r *BackupRequest) error {
	return backup.Send(ctx, v.engine(), (*backup.Held)(r), w)
}

// BackupSource is a vault on another machine, from which a backup is fetched.
type BackupSource struct {
	Name string
	// Ask gives the request to [ParseBackupRequest] there, and returns the output of [Vault.SendBackup]. A failure there
	// must be an error of Read.
	Ask func(ctx context.Context, request []byte) (io.ReadCloser, error)
	// Accept is called with the signed checkpoint before anything is written. Its error ends the backup. It may be nil.
	Accept func(note []byte) error
}

// fetchOwner names a process without a store in the lock of a backup.
const fetchOwner = "a backup from another machine"

// Backup is [Store.Backup] from the source. Only the bytes that the folder lacks are transferred. Every file is compared
// with the manifest, and the log must extend that of the earlier backup.
func (s BackupSource) Backup(ctx context.Context, target Disk, o BackupOptions) (*BackupReport, error) {
	return o.result(backup.Receive(ctx, backup.Source(s), target, fetchOwner, o.engine()))
}

// BackupStream is [Store.BackupStream] from the source.
func (s BackupSource) BackupStream(ctx context.Context, to BackupStream, o BackupOptions) (*BackupReport, error) {
	return o.result(backup.ReceiveStream(ctx, backup.Source(s), to, o.engine()))
}

// BeginBackup is [Store.BeginBackup] for a program that has no store.
func BeginBackup(target Disk) error { return backup.BeginReceiving(target, fetchOwner) }

// BackupInfo is what the manifest of a backup says. Only a restore verifies it.
type BackupInfo struct {
	Vault       string // the name
	ID          string
	Files       int    // without the manifest
	Bytes       int64  // of these files
	SealedBytes int64  // of the sealed blocks among them, which a later backup does not copy again
	Size        uint64 // records
	Keys        bool   // the log's signing key is among the files
}

// DescribeBackup reads the manifest of a backup in a folder. The error is [ErrNotFound] if there is none, and
// [ErrDamaged] if it is damaged or the first backup did not finish.
func DescribeBackup(disk Disk) (BackupInfo, error) {
	info, err := backup.Describe(disk)
	return BackupInfo(info), err
}

// BackupReader supplies the files of a backup in turn, backup.txt first.
type BackupReader interface {
	// Next begins the next file, or returns [io.EOF] after the last. r is valid until the next call. If r has a method
	// Size() int64, a file whose length differs from the manifest is refused before it is read.
	Next() (name string, r io.Reader, err error)
}

// BackupIn reads a backup in a folder. It ignores files and bytes that the manifest does not list.
func BackupIn(disk Disk) BackupReader { return backup.In(disk) }

// AdoptOptions give the grounds for making a vault writable.
type AdoptOptions struct {
	// Newest is the newest checkpoint of this log that anyone has.
	Newest []byte
	// NothingNewer asserts instead that no checkpoint, receipt or proof beyond the vault's size was ever given out.
	NothingNewer bool
	// Keys are signing keys to install: the log's, and optionally the cosigner's.
	Keys []string
	// Successor puts a new authority into force, for a log whose signing key is lost. Keys then has the new key.
	// Everyone who knows only the old key must be told.
	Successor *proof.Proposal
	// NewestFrom and KeysFrom name the sources of Newest and Keys in errors. They may be empty.
	NewestFrom string
	KeysFrom   []string
}

// AdoptReport describes a vault that was adopted.
type AdoptReport struct {
	Vault string
	From  uint64 // the size at which it was restored
	Size  uint64 // with the commit that begins the new epoch
	Epoch uint64
	Root  merkle.Hash
	Keys  []string // the files of the signing keys that were installed
	Notes []Notice
}

// Adopt makes a vault writable that was restored from a backup, or that lost its write-ahead log in a crash. It commits
// a record with the next epoch, which shows everyone where the ledger was resumed.
//
// The log may have published larger sizes before it lost them, and signing other records for those would fork it. So
// the caller passes the newest checkpoint that anyone has, or asserts that there is none beyond the vault's size.
// A checkpoint beyond that size is [ErrLost], one of another history [ErrDamaged], and one of another log
// [proof.ErrOrigin]. A mirror is [ErrReadOnly].
//
// A vault that needs no adoption is [ErrInvalid], unless it lacks keys that are given. Then those are installed, and the
// epoch stays. After a crash, call Adopt again.
//
// Adopt closes the vault if it is open, so call [Store.Vault] again afterwards.
func (s *Store) Adopt(ctx context.Context, name string, o AdoptOptions) (*AdoptReport, error) {
	r, err := s.engine().Adopt(ctx, name, vault.AdoptOptions(o))
	return (*AdoptReport)(r), public(err)
}

// A ProgressReporter is told how many bytes of a total are finished. Progress must return quickly.
type ProgressReporter interface {
	Progress(done, total int64)
}

// RepairOptions say how to repair a vault.
type RepairOptions struct {
	// VKey is the log's public key. It is required if the vault has lost its checkpoint and all that names its key.
	VKey string
	// Progress is told how many bytes of log and blocks are verified. It may be nil.
	Progress ProgressReporter
}

// Repaired is a file that a repair has replaced, or could not replace. A file that was only partly repaired may be
// listed twice.
type Repaired struct {
	File string // relative to the vault's folder; "log" or "blocks" if the file is not known
	What string // what was wrong with it
	Kept string // where the damaged file is now; empty if it was missing
	Err  error  // why it was not replaced; nil if it was
}

// RepairReport is the result of a repair.
type RepairReport struct {
	Vault   string
	Size    uint64 // up to which the log was verified
	Files   []Repaired
	Checked int // files of log and blocks that were examined
}

func (r *RepairReport) engine() *repair.Report {
	return &repair.Report{Files: each(r.Files, func(f Repaired) repair.Repaired { return repair.Repaired(f) })}
}

// Damaged returns how many files were damaged.
func (r *RepairReport) Damaged() int { return r.engine().Damaged() }

// Failed reports whether damage remains.
func (r *RepairReport) Failed() bool { return r.engine().Failed() }

// Repair replaces damaged log files and blocks of a vault from a backup, or from any other copy of its folder. The vault
// must not be open in this process, and need not be able to open.
//
// The copy is not trusted. Log files must continue the chain of commits up to the vault's own signed checkpoint, and
// blocks must have the hashes that the log states. If the vault has lost its checkpoint and its log is damaged, the
// copy's is used, provided that the log's key has signed it. Without a known key the error is [ErrDamaged].
//
// Intact files are not touched. Damaged ones are kept in meta/host/cut. After a crash, call Repair again. What could not
// be replaced is in the report. The error is [ErrConflict] if the copy is of another vault or contradicts this one.
func (s *Store) Repair(ctx context.Context, name string, from Disk, o RepairOptions) (*RepairReport, error) {
	r, err := repair.Run(ctx, s.engine(), name, from, repair.Options{VKey: o.VKey, Progress: o.Progress})
	if r == nil {
		return nil, err
	}
	files := each(r.Files, func(f repair.Repaired) Repaired { return Repaired(f) })
	return &RepairReport{Vault: r.Vault, Size: r.Size, Files: files, Checked: r.Checked}, err
}

// LedgerFile opens a log file, a block, the checkpoint or the authority by its name in the vault's folder, for a
// [Store.Repair] on another machine. Nothing is verified. Any other name is [ErrNotFound]. The caller closes the file.
func (v *Vault) LedgerFile(name string) (f File, size int64, err error) {
	return vaultdir.LedgerFile(v.engine().Ledger().Dir, name)
}

// LedgerFolder lists the files of [Vault.LedgerFile] in a folder. The names of folders end in a slash.
func (v *Vault) LedgerFolder(name string) (names []string, err error) {
	return vaultdir.LedgerFolder(v.engine().Ledger().Dir, name)
}

// Source is where a mirror's data comes from: a [*Vault], or a stand-in for one on another machine. Package
// [graven/internal/copy/transport] has stand-ins for HTTP and for files that are carried.
type Source interface {
	// WriteDelta writes what a mirror at a position lacks. It ends when w fails or ctx ends.
	WriteDelta(ctx context.Context, w io.Writer, at Position) error
}

// Target is where the data goes: a [*Mirror], or a stand-in for one on another machine.
type Target interface {
	// Position returns what the mirror has.
	Position(ctx context.Context) (Position, error)
	// ReadDelta applies a delta. It ends when r fails, or after a read once ctx has ended. It returns a report also
	// with an error.
	ReadDelta(ctx context.Context, r io.Reader) (SyncReport, error)
}

// SyncReport says what a sync has copied.
type SyncReport struct {
	Vault     string `json:"vault"`     // the mirror's name
	Created   bool   `json:"created"`   // the mirror is new
	From      uint64 `json:"from"`      // the records that it had; 0 for a new one
	Size      uint64 `json:"size"`      // the records that it has now
	Records   uint64 `json:"records"`   // copied
	Artifacts uint64 `json:"artifacts"` // copied
	Bytes     int64  `json:"bytes"`     // of both
	VKey      string `json:"vkey"`      // the log's present public key
}

// Sync brings a mirror up to the published checkpoint of its source. The source may be in use, and may itself be a
// mirror. Sync tries once; after any error, the next call resumes at the byte where this one ended.
//
// Its errors are those of [Mirror.ReadDelta] and [Vault.WriteDelta]. The report says what was copied before them.
func Sync(ctx context.Context, from Source, to Target) (SyncReport, error) {
	r, err := delta.Sync(ctx, source{from}, target{to})
	return SyncReport(r), public(err)
}

type source struct{ Source }

func (s source) WriteDelta(ctx context.Context, w io.Writer, at delta.Position) error {
	return s.Source.WriteDelta(ctx, w, positionOf(at))
}

type target struct{ Target }

func (t target) Position(ctx context.Context) (delta.Position, error) {
	p, err := t.Target.Position(ctx)
	return p.engine(), err
}

func (t target) ReadDelta(ctx context.Context, r io.Reader) (delta.Report, error) {
	report, err := t.Target.ReadDelta(ctx, r)
	return delta.Report(report), err
}

// WriteDelta writes what a mirror at a position lacks of the vault's published checkpoint: log lines, values and proofs.
// A vault that is being written publishes first. Everything is hashed again before it is sent. It needs a few times the
// memory of a megabyte or of the largest commit, and does not block other work.
//
// If the mirror is not a prefix of this log, it gets only the checkpoint, as evidence. The error is then [ErrFork],
// [ErrLost] if the mirror has more records, or [ErrConflict] if it is of another vault.
func (v *Vault) WriteDelta(ctx context.Context, w io.Writer, at Position) error {
	return public(delta.Write(ctx, v.engine(), w, at.engine()))
}

// Position tells a source what a mirror has. The zero value is that of a mirror that does not exist yet. It is not
// signed: a false position gets a delta that the mirror refuses. docs/format.md §22 specifies its text.
type Position struct {
	Size uint64      // records that are durable in the mirror
	Root merkle.Hash // of their tree
	Kept uint64      // bytes of the next delta that have already arrived

	rest delta.Position
}

// MaxPosition is the longest text of a position: 256 KiB.
const MaxPosition = delta.MaxPosition

func positionOf(p delta.Position) Position {
	rest := p
	rest.Size, rest.Root, rest.Kept = 0, merkle.Hash{}, 0
	return Position{p.Size, p.Root, p.Kept, rest}
}

func (p Position) engine() delta.Position {
	p.rest.Size, p.rest.Root, p.rest.Kept = p.Size, p.Root, p.Kept
	return p.rest
}

// String returns the position as one line, without a line feed.
func (p Position) String() string { return p.engine().String() }

// ParsePosition reads what [Position.String] writes. Anything else is [ErrInvalid], or [ErrUnsupported] if it has
// another version.
func ParsePosition(text string) (p Position, err error) {
	parsed, err := delta.ParsePosition(text)
	return positionOf(parsed), public(err)
}

// OpenForSync opens a store to keep mirrors in. An empty directory becomes a store without vaults.
func OpenForSync(ctx context.Context, host Host, o Options) (*Store, error) {
	return storeOf(store.OpenForSync(ctx, host.engine(), *o.engine(), scrub.New))
}

// SyncOptions say what a [Mirror] accepts. The zero value is useful.
type SyncOptions struct {
	// VKey is the public key that the log must have. Without it, a new mirror trusts the key in the source's first
	// record, and an existing one keeps its own.
	VKey string
	// Where describes the source for people. It is stored in the mirror.
	Where string
	// Progress receives the bytes that a delta has copied, and an estimate of the total. It must return quickly.
	Progress func(done, total int64)
	// OtherOrigins limits VKey to the log whose origin it names. Another log is mirrored as if there were no VKey.
	OtherOrigins bool
}

// Mirror is a name in a store under which a read-only copy of another vault is kept. It is a [Target], and safe for
// concurrent use; calls for one name take turns.
//
// Read it through [Store.Vault], also during a sync. It stays open for the next delta until [Store.Release].
type Mirror delta.Mirror

// Mirror returns the mirror of a name, which need not exist yet. The name may differ from that of the source.
func (s *Store) Mirror(name string, o SyncOptions) *Mirror {
	return (*Mirror)(delta.NewMirror(s.engine(), name, delta.Options(o)))
}

// Position returns what the mirror has. The error is [ErrVaultExists] if the vault of that name is not a mirror.
func (m *Mirror) Position(ctx context.Context) (p Position, err error) {
	at, err := (*delta.Mirror)(m).Position(ctx)
	return positionOf(at), err
}

// ReadDelta applies a delta that was made for the mirror's position or an earlier one, and creates the mirror if
// necessary. It accepts only what a checkpoint signed by the log's key covers. Readers see the old checkpoint until the
// new one is complete. ctx does not interrupt a read of r that blocks, and [Store.Close] waits for that read.
//
// The errors are:
//
//   - [ErrInterrupted]: the delta broke off, or the mirror has moved.
//   - [*ForkError]: neither history extends the other.
//   - [ErrLost]: the source has fewer records than the mirror.
//   - [ErrConflict]: the delta is of another vault.
//   - [ErrOtherKey]: the log does not have the expected key.
//   - [ErrInvalid]: the input is not a delta.
//   - [ErrDamaged]: the delta or the mirror is damaged.
func (m *Mirror) ReadDelta(ctx context.Context, r io.Reader) (SyncReport, error) {
	report, err := (*delta.Mirror)(m).ReadDelta(ctx, r)
	return SyncReport(report), public(err)
}
