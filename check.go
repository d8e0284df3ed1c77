package graven

import (
	"context"
	"slices"

	"graven/internal/copy/repair"
	"graven/internal/engine/base"
	"graven/internal/format/merkle"
	"graven/internal/maintenance/check"
	"graven/internal/util/slicex"
)

// Finding is one piece of damage.
type Finding struct {
	File   string // relative to the vault's folder; empty if no single file is at fault
	Offset int64  // in bytes; -1 if it concerns the whole file
	What   string
	Mended bool // the file was derived from the log, and has been rebuilt
}

// String returns the finding as one line.
func (f Finding) String() string {
	return base.Finding{File: f.File, Offset: f.Offset, What: f.What, Mended: f.Mended}.String()
}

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
	r, err := check.Run(ctx, s.engine(), name, check.Options(o))
	if r == nil {
		return nil, err
	}
	findings := slicex.Map(r.Findings, func(f base.Finding) Finding { return Finding{f.File, f.Offset, f.What, f.Mended} })
	return &Report{
		Vault: r.Vault, Records: r.Records, Size: r.Size, Root: r.Root, State: r.State, Blocks: r.Blocks,
		Artifacts: r.Artifacts, Tiles: r.Tiles, Bytes: r.Bytes, Findings: findings, Notes: r.Notes,
	}, err
}

// RepairOptions say how to repair a vault.
type RepairOptions struct {
	// VKey is the log's public key. It is required if the vault has lost its checkpoint and all that names its key.
	VKey string
}

// RepairReport is the result of a repair. It lists the Files that were damaged. Its method Failed reports whether
// damage remains.
type RepairReport = repair.Report

// Repaired is a File that a repair has replaced, or could not replace because of Err. What says what was wrong with it.
type Repaired = repair.Repaired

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
	return repair.Run(ctx, s.engine(), name, from, repair.Options{VKey: o.VKey})
}
