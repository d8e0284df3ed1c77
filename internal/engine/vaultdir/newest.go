package vaultdir

import (
	"errors"
	"fmt"
	"io/fs"

	"graven/internal/engine/base"
	"graven/internal/format/notice"
	"graven/internal/format/proof"
	"graven/internal/storage/fsx"
)

// NewestFile holds a signed checkpoint that a restore found beyond the restored log. It is evidence of lost records,
// which an adoption must not ignore.
const NewestFile = "meta/host/newest"

// NoteNewest stores a signed checkpoint in [NewestFile], unless the file holds one that is at least as large.
// The signature is not verified, because the key may come from a rotation that was lost.
func NoteNewest(dir fsx.Dir, note []byte) error {
	head, err := ClaimedHead(note)
	if err != nil {
		return err
	}
	if old, err := ReadNewest(dir); err != nil && !errors.Is(err, base.ErrDamaged) {
		return err
	} else if had, err := ClaimedHead(old); err == nil && had.Size >= head.Size {
		return nil
	}
	return dir.Replace(NewestFile, note)
}

// ReadNewest returns the checkpoint that [NoteNewest] stored, or nil.
func ReadNewest(dir fsx.Dir) ([]byte, error) {
	note, err := dir.ReadFile(NewestFile, MaxCheckpoint)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if _, err := ClaimedHead(note); err != nil {
		return nil, fmt.Errorf("%w: %s: %v; the file recorded that newer records exist; remove it, and use %w", base.ErrDamaged, NewestFile, err, notice.Run("graven adopt --new-origin"))
	}
	return note, nil
}

// ClaimedHead parses a signed checkpoint without verifying it.
func ClaimedHead(note []byte) (proof.Checkpoint, error) {
	n, err := proof.ParseNote(note)
	if err != nil {
		return proof.Checkpoint{}, err
	}
	return proof.ParseCheckpointText(n.Text)
}

// Origins returns every origin that a vault's files name, the first one first.
func Origins(dir fsx.Dir) (origins []string) {
	g, err := ReadGenesis(dir)
	if err != nil {
		return nil
	}
	s := Succeeded(dir, g)
	if s == nil {
		return []string{g.Origin}
	}
	for _, p := range s.Predecessors {
		origins = append(origins, p.Origin)
	}
	return append(origins, s.Origin)
}
