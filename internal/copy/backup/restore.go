package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/errreason"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/format/rescue"
	"graven/internal/maintenance/check"
	"graven/internal/storage/block"
	"graven/internal/storage/fsx"
)

// Reader gives the files of a backup, one after another, backup.txt first.
type Reader interface {
	// Next begins the next file; io.EOF behind the last. The reader is good until
	// the call after it. If it has a method Size() int64, a file whose length is not
	// the one that backup.txt says is refused before its first byte.
	Next() (name string, r io.Reader, err error)
}

// RestoreOptions say how to restore a vault.
type RestoreOptions struct {
	Vault    string                  // refuse a backup of a vault with another name; empty: any
	VKey     string                  // refuse a backup that was not signed by this log key; empty: any
	Progress func(done, total int64) // told how many bytes of the backup are copied and verified; may be nil

	// StoredAs is the name that the vault had in its store, and may be empty. Only a mirror can have another name than
	// the one in its first record, so such a vault is restored as a mirror with that name.
	StoredAs string
	// Resume accepts a vault that was restored from this same backup and has not been adopted. It is
	// verified again and reported as Existing, and no file of the backup but the manifest is read.
	Resume bool
	// Update accepts an unadopted restore of another backup of the same history. The newer of the two stays.
	Update bool
	// Accept is called with the manifest, before anything is written. Its error ends the restore. It may be nil.
	Accept func(Info) error
	// Inspect is called with the verified vault. The view is valid only during the call. It may be nil.
	Inspect func(*ledger.View)

	// Salvage restores what is intact of a damaged folder or archive: the newest signed checkpoint whose log is
	// complete, and every value that has its hash. The others read as damaged. A loss is no error: see
	// [RestoreReport.LostValues] and [RestoreReport.Newest]. The source must be [Ranges].
	Salvage bool
	// Checkpoints are signed checkpoints that a salvage may use besides those of the backup.
	Checkpoints [][]byte
	// Lost is called for each op whose value a salvage has lost, in the order of the log. It may be nil.
	Lost func(seq uint64, op *record.Op)
	// LeaveBlocks leaves sealed blocks of values in their bucket, as if they were evicted. Their values are not
	// verified. The source must be an [Archive].
	LeaveBlocks bool

	OtherOrigins bool // VKey applies only to the log whose origin it names
}

// keyFor returns the verifier key that a log with this origin must have, or "".
func (o *RestoreOptions) keyFor(origin string) string {
	return base.KeyFor(origin, o.VKey, o.OtherOrigins)
}

// RestoreReport says what was restored.
type RestoreReport struct {
	Vault  string // name
	ID     string
	Origin string
	Size   uint64 // records
	Root   merkle.Hash
	Files  int
	Bytes  int64
	VKeys  []string // of the log and its cosigner: what the restored vault is signed by
	Keys   bool     // the signing keys came with it
	Notes  []string

	Existing bool // an earlier restore had finished this vault; see RestoreOptions.Resume

	LostValues int    // ops whose values a salvage has lost
	Newest     uint64 // the size of a signed checkpoint in the backup that is beyond Size; 0 if there is none
	LeftBlocks int    // blocks that only the bucket has
	LeftBytes  int64  // bytes of those blocks that were not verified
}

// Restore makes a vault from a backup. Everything is verified before the vault
// has its name, as a check does: hashes, lines, roots, blocks, artifacts, state
// and the checkpoint's signature. A backup that is incomplete, damaged or not of one
// piece is [base.ErrDamaged], and leaves nothing. One of another log than VKey's is
// [base.ErrOtherKey]. A name that is taken is [base.ErrVaultExists].
//
// A restore from an [Archive] that fails keeps its downloads in the store's stage, and the next one uses them.
//
// The vault cannot be written until it is adopted: records that it lost may
// be known to others (rule 9). See [store.Store.Adopt].
func Restore(ctx context.Context, s Store, src Reader, o RestoreOptions) (*RestoreReport, error) {
	if folder, ok := src.(*backupFolder); ok {
		defer folder.release()
	}
	if s.Options().ReadOnly {
		return nil, fmt.Errorf("store: %w", base.ErrReadOnly)
	}
	ranges, hasRanges := src.(Ranges)
	if _, isArchive := src.(Archive); o.Salvage && !hasRanges || o.LeaveBlocks && !isArchive {
		return nil, fmt.Errorf("%w: only a folder or a bucket can be salvaged, and blocks can be left only in a bucket", base.ErrInvalid)
	}
	var notes []string
	m, err := firstManifest(src)
	if folder, is := src.(*backupFolder); is && o.Salvage && folder.f != nil {
		defer folder.f.Close() // no further call of Next does that
	}
	if o.Salvage && isGone(err) {
		notes = []string{fmt.Sprintf("the backup was searched without its list of files (%v)", err)}
		m, err = identify(ctx, ranges, err)
	}
	if err != nil {
		return nil, err
	}
	if o.Accept != nil {
		if err := o.Accept(m.info()); err != nil {
			return nil, err
		}
	}
	if o.Vault != "" && o.Vault != m.name {
		return nil, fmt.Errorf("%w: this is a backup of vault %q, not of %q; a vault cannot be renamed, because its name is in its first record", base.ErrInvalid, m.name, o.Vault)
	}
	if _, changed := m.File(vaultdir.SuccessionFile); o.keyFor(m.head.Origin) != "" && !changed && m.Note != nil { // else it may be known by an older key: see isWhat
		if _, err := vaultdir.OpenNote(m.Note, o.keyFor(m.head.Origin)); err != nil {
			return nil, fmt.Errorf("%w: this is a backup of vault %q of log %s, whose checkpoint is not signed by the key %s", base.ErrOtherKey, m.name, m.head.Origin, o.keyFor(m.head.Origin))
		}
	}
	name := cmp.Or(o.StoredAs, m.name)
	if err := base.CheckName(name); err != nil {
		return nil, err
	}
	if err := s.CheckFree(name); err != nil {
		return nil, err
	}
	if _, keys := m.File(vaultdir.LogKey); keys && name != m.name {
		return nil, fmt.Errorf("%w: the backup of vault %q has a signing key, so it cannot become the mirror %q", base.ErrInvalid, m.name, name)
	}
	r := &restorer{s: s, ctx: ctx, src: src, m: m, o: o, name: name, report: &RestoreReport{
		Vault: name, ID: m.vault.String(), Origin: m.head.Origin, Size: m.head.Size, Root: m.head.Root, Notes: notes,
	}}
	r.meter = base.Meter{Tell: o.Progress, Total: m.info().Bytes}
	err = r.run()
	if errors.Is(err, fs.ErrExist) {
		err = base.ErrVaultExists
	}
	if err != nil {
		return nil, base.MarkFull(base.OfVault(name, err))
	}
	r.meter.Finish()
	return r.report, nil
}

// byRanges reports whether the restore fills a [stage], and does not take the files one after another.
func (r *restorer) byRanges() bool {
	_, isArchive := r.src.(Archive)
	return isArchive || r.o.Salvage && r.src != nil
}

func (r *restorer) run() (err error) {
	end, err := r.s.Claim(r.name + "/restore") // the name has one stage
	if err != nil {
		return err
	}
	defer end()
	defer func() { err = errors.Join(err, r.closeStage(err)) }()
	copyShare := r.meter.Total / 4 // the rest is for verifying
	if r.byRanges() {
		copyShare *= 2 // downloads are slower
	}
	r.copied = r.meter.Pass(copyShare, r.meter.Total)
	if r.o.LeaveBlocks && r.asMirror() {
		r.o.LeaveBlocks, r.report.Notes = false, append(r.report.Notes, "a mirror cannot have evicted blocks, so its blocks are downloaded")
	}
	if r.o.Salvage {
		if err := r.planSalvage(); err != nil {
			return err
		}
	}
	folder := vaultdir.VaultsName + "/" + r.name
	switch {
	case r.o.Update && r.canUpdate():
		return r.update()
	case r.o.Resume && r.isDone():
		return r.verifyExisting()
	case !r.byRanges():
		return r.s.Dir().PublishFolder(folder, r.build)
	}
	if taken, err := r.s.Dir().Exists(folder); taken || err != nil {
		return cmp.Or(err, base.ErrVaultExists)
	}
	if err := r.openStage(); err != nil {
		return err
	}
	if err := r.build(r.stage.disk); err != nil {
		return err
	}
	return r.s.InstallStage(r.name)
}

// isDone reports whether the store has the vault as a restore of this backup leaves it.
func (r *restorer) isDone() bool {
	dir := r.s.VaultDir(r.name)
	if r.asMirror() {
		if mirror, err := vaultdir.ReadMirror(dir); err != nil || mirror == "" {
			return false
		}
	} else if size, marked, err := vaultdir.ReadRestored(dir); err != nil || !marked || size != r.m.head.Size {
		return false
	}
	head, _, err := vaultdir.ReadCheckpoint(dir)
	return err == nil && head == r.m.head
}

// verifyExisting verifies the vault that an earlier restore left.
func (r *restorer) verifyExisting() error {
	r.report.Existing, r.report.Keys = true, r.s.Identify(r.name).Keys
	r.report.Files, r.report.Bytes = len(r.m.Files), r.meter.Total
	d := fsx.Under(r.s.Host().Disk, vaultdir.VaultsName+"/"+r.name)
	if err := r.check(r.ctx, d); err != nil {
		return err
	}
	return r.finish(d)
}

// firstManifest reads the manifest, with which every backup begins.
func firstManifest(src Reader) (*Manifest, error) {
	name, r, err := src.Next()
	if errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%w: the backup is empty", base.ErrDamaged)
	}
	if err != nil {
		return nil, err
	}
	if name != ManifestFile {
		return nil, fmt.Errorf("%w: the backup begins with %q, expected %s", base.ErrDamaged, name, ManifestFile)
	}
	if folder, ok := src.(*backupFolder); ok {
		return folder.m, nil
	}
	return readManifest(r)
}

// restorer fills the folder of a vault that has no name yet.
type restorer struct {
	s      Store
	ctx    context.Context
	src    Reader
	m      *Manifest
	o      RestoreOptions
	name   string // in the store
	report *RestoreReport
	meter  base.Meter
	copied *base.MeterPass

	stage    *stage    // nil unless it was opened
	salvager *salvager // nil unless this is a salvage
	claimed  []byte    // the checkpoint of the manifest, which a salvage may not reach
}

// build copies what is truth, makes the rest, and verifies the whole.
func (r *restorer) build(d fsx.Disk) error {
	if err := r.fillAndCheck(d); err != nil {
		return err
	}
	if err := r.finish(d); err != nil || !r.asMirror() {
		return err
	}
	// A mirror is never adopted, and a sync could not extend it while it has the mark of a restore.
	dir := fsx.NewDir(d, fsx.VaultRules())
	if err := dir.PublishBytes(vaultdir.MirrorFile, []byte(r.m.head.Origin+"\n")); err != nil {
		return err
	}
	return dir.Discard(vaultdir.RestoredFile)
}

// fillAndCheck writes the files of a vault to an empty folder, and verifies them.
func (r *restorer) fillAndCheck(d fsx.Disk) (err error) {
	dir := fsx.NewDir(d, fsx.RestoreRules())
	complete := func(ctx context.Context) error {
		if err := r.around(dir); err != nil {
			return err
		}
		return r.check(ctx, d)
	}
	switch {
	case r.salvager != nil:
		err = r.salvager.fill()
	case r.stage != nil:
		err = r.stage.fill()
	default:
		return r.copyThen(dir, complete)
	}
	if err != nil {
		return err
	}
	return complete(r.ctx)
}

func (r *restorer) asMirror() bool { return r.name != r.m.name }

// around makes what stands around log and blocks.
func (r *restorer) around(dir fsx.Dir) error {
	readme, script := rescue.Files()
	for _, f := range []struct {
		name string
		data []byte
	}{
		{"README.txt", readme},
		{"rescue.sh", script},
		{"checkpoint", r.m.Note},
		{vaultdir.CleanFile, vaultdir.CleanMark(r.m.head.Size)},
		{vaultdir.RestoredFile, vaultdir.RestoredMark(r.m.head.Size)},
	} {
		if err := dir.PublishBytes(f.name, f.data); err != nil {
			return err
		}
	}
	if stubs, err := dir.Exists(block.EvictedFolder); err != nil || !stubs {
		return err
	}
	return dir.PublishBytes(block.MarkFile, nil)
}

// check verifies the folder as a check verifies a vault. It leaves the tiles, index and state pages of its replay in
// a new folder. That has no name yet, so a crash leaves none of them in a vault.
func (r *restorer) check(ctx context.Context, d fsx.Disk) error {
	dir := fsx.NewDir(d, fsx.VaultRules())
	from, left := r.meter.Done, r.meter.Total-r.meter.Done
	if !r.report.Existing {
		left -= left / 30 // for the rest of the value index
	}
	checked := func(done, total int64) {
		r.meter.Reach(from + int64(float64(left)*float64(done)/float64(max(total, 1))))
	}
	var report *check.Report
	var err error
	if r.report.Existing {
		report, err = check.Copy(ctx, dir, r.m.name, check.Options{Progress: checked})
	} else {
		report, err = check.CopyAndIndex(ctx, dir, r.m.name, check.Options{Progress: checked}, *r.s.Options())
	}
	if err != nil {
		return err
	}
	for _, f := range report.Findings {
		if f.File == vaultdir.PolicyFile {
			continue // made below
		}
		if r.report.Existing && strings.HasPrefix(f.File, datakeys.Folder+"/") {
			continue // the keyring is no part of this backup, and its own restore may be unfinished
		}
		if r.o.Salvage && f.Facts.Salvaged {
			continue // account reports it
		}
		err := fmt.Errorf("%w: the backup failed its check (findings: %d); the first: %v", base.ErrDamaged, len(report.Findings), f)
		if f.Facts.Salvaged {
			return errreason.With(err, errreason.LostInSalvage)
		}
		return err
	}
	return nil
}

// finish opens a folder that has passed its check, compares it with the manifest, and writes what is still missing.
func (r *restorer) finish(d fsx.Disk) error {
	dir := fsx.NewDir(d, fsx.VaultRules())
	o := *r.s.Options()
	o.ReadOnly, o.Scripted = true, true
	config := vault.Config{Name: r.m.name, Dir: dir, Host: r.s.Host(), Options: o, Alone: true}
	v, err := vault.Open(config)
	if err != nil {
		return err
	}
	w := v.View()
	err = errors.Join(v.Ledger().Newer(), r.isWhat(v, w), r.nothingElse(v))
	if err == nil {
		err = dir.Replace(vaultdir.PolicyFile, append(bytes.Clone(w.Policy().Text), '\n'))
	}
	if err == nil && !r.report.Existing {
		indexed := r.meter.Pass(r.meter.Total-r.meter.Done, int64(v.Ledger().Startup.Runs))
		err = errors.Join(v.Ledger().SaveForStartup(), v.Ledger().BuildValueIndex(r.ctx, indexed.Add))
	}
	if err == nil {
		err = r.account(dir, w)
	}
	if err == nil && r.o.Inspect != nil {
		r.o.Inspect(w)
	}
	r.report.VKeys = v.VKeys()
	return errors.Join(err, v.Close())
}

// isWhat holds the opened vault against what the manifest and the caller say.
func (r *restorer) isWhat(v Vault, w *ledger.View) error {
	switch {
	case v.Ledger().Genesis.Vault != r.m.vault:
		return manifestError("the file names vault %v, but the log belongs to vault %v", r.m.vault, v.Ledger().Genesis.Vault)
	case w.Head() != r.m.head:
		return manifestError("the checkpoint has size %d and root %v, but the log has size %d and root %v", r.m.head.Size, r.m.head.Root, w.Head().Size, w.Head().Root)
	}
	return w.Authority().IsKnownBy(r.o.keyFor(w.Head().Origin))
}

// nothingElse demands that every sealed block is one that a record names, that every
// open one is mentioned, and that nothing stands behind what is mentioned of it. Of
// the other files the names are fixed, and the check has read the log's.
func (r *restorer) nothingElse(v Vault) (err error) {
	more := func(name, what string) {
		if err == nil {
			err = fmt.Errorf("%w: the backup holds %s, %s", base.ErrDamaged, name, what)
		}
	}
	v.Ledger().Blocks.CheckNames(func(d *block.Damage) { more(d.File, d.Error()) }, func(id record.ID) { more(SealedBlock(id), "which no record refers to") })
	for _, f := range r.m.Files {
		if id, is := block.ParseEvictedFile(f.Name); is && !r.report.Existing && !v.Ledger().Blocks.IsLost(id) {
			more(f.Name, "which is not the stub of a lost block")
		}
		base, open := strings.CutPrefix(f.Name, "blocks/open/")
		if !open {
			continue
		}
		switch size := v.Ledger().Blocks.OpenSize(base); size {
		case f.Size:
		case 0:
			more(f.Name, "which the log does not refer to")
		default:
			more(f.Name, fmt.Sprintf("but the log accounts for only %d of its %d bytes", size, f.Size))
		}
	}
	return err
}
