package vaultdir

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/format/storepath"
	"graven/internal/storage/fsx"
)

const MaxCheckpoint = 1 << 20

// CheckpointSize is the size that the published checkpoint claims, unverified; 0 if there is none.
func CheckpointSize(dir fsx.Dir) uint64 {
	b, err := dir.ReadFile(storepath.Checkpoint, MaxSetAside)
	if err != nil {
		return 0
	}
	lines := strings.SplitN(string(b), "\n", 3)
	if len(lines) < 3 {
		return 0
	}
	size, _ := strconv.ParseUint(lines[1], 10, 64)
	return size
}

// ReadCheckpoint opens the published checkpoint with the log's public key. It is read before the
// keys: another process may change them meanwhile, and says so before it publishes with new ones.
func ReadCheckpoint(dir fsx.Dir) (proof.Checkpoint, []byte, error) {
	note, noteErr := ReadNote(dir)
	key, err := PublicKey(dir, LogPub)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return proof.Checkpoint{}, nil, fmt.Errorf("%w: %s is missing, and %s does not name the key; restore one of them from a copy", base.ErrDamaged, LogPub, AuthorityFile)
	case errors.Is(err, proof.ErrFormat), errors.Is(err, proof.ErrUnknownVersion):
		return proof.Checkpoint{}, nil, fmt.Errorf("%w: %w, and %s does not name the key; restore one of them from a copy", base.ErrDamaged, err, AuthorityFile)
	case err != nil:
		return proof.Checkpoint{}, nil, err
	}
	keys := []string{key}
	// A damaged copy of the second key keeps nobody from reading.
	if key, err = PublicKey(dir, CosignerPub); err == nil {
		keys = append(keys, key)
	}
	if noteErr != nil {
		return proof.Checkpoint{}, note, noteErr
	}
	head, err := OpenNote(note, append(keys, KeysSoFar(dir)...)...)
	return head, note, err
}

// ReadCheckpointBy opens the published checkpoint with the log's key. If the
// cosigner's is there too, its cosignature must be right or missing.
func ReadCheckpointBy(dir fsx.Dir, vkeys ...string) (proof.Checkpoint, []byte, error) {
	note, err := ReadNote(dir)
	if err != nil {
		return proof.Checkpoint{}, note, err
	}
	head, err := OpenNote(note, vkeys...)
	return head, note, err
}

// ReadNote reads the published checkpoint. With an error it may return what stands there.
func ReadNote(dir fsx.Dir) ([]byte, error) {
	note, err := dir.ReadFile(storepath.Checkpoint, MaxCheckpoint)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("the published checkpoint is missing; restore it from a copy, or run a command that writes to publish a new one: %w", err)
	}
	if errors.Is(err, fsx.ErrTooLarge) {
		if note, err = dir.ReadFile(storepath.Checkpoint, MaxSetAside); err == nil {
			err = fmt.Errorf("%w: checkpoint: the file has %d bytes, over the limit of %d", base.ErrDamaged, len(note), MaxCheckpoint)
		}
	}
	return note, err
}

// OpenNote verifies a checkpoint with the log's key and maybe the cosigner's, and maybe with
// others that the log has had.
func OpenNote(note []byte, vkeys ...string) (head proof.Checkpoint, err error) {
	keys := make([]proof.VKey, len(vkeys))
	for i := range vkeys {
		if keys[i], err = ParseVKey(vkeys[i]); err != nil {
			return proof.Checkpoint{}, fmt.Errorf("%s: %w", []string{LogPub, CosignerPub, SuccessionFile}[min(i, 2)], err)
		}
	}
	if head, err = proof.OpenCheckpoint(note, keys...); err != nil {
		return proof.Checkpoint{}, fmt.Errorf("%w: checkpoint: %w", base.ErrDamaged, err)
	}
	return head, nil
}

// NotCosigned is said of a checkpoint that the log's key alone has signed. A vault
// without the second key publishes such ones; otherwise the line has rotted, and is of a
// key that nobody knows, or is lost.
const NotCosigned = "the checkpoint had no cosignature by the vault's second key"

// SignedBy reports whether a note, which was verified, has a signature of a key.
func SignedBy(note []byte, vkey string) bool {
	key, err := ParseVKey(vkey)
	if err == nil {
		_, err = proof.SignedBy(note, key)
	}
	return err == nil
}

// Cosigned reports whether a note, which was verified, has a cosignature of one of some keys.
func Cosigned(note []byte, vkeys []string) bool {
	return slices.ContainsFunc(vkeys, func(vkey string) bool {
		key, err := ParseVKey(vkey)
		return err == nil && key.Type() == proof.TypeMLDSA44 && SignedBy(note, vkey)
	})
}

// MaxBackupFiles is how many files of a vault a backup can hold.
const MaxBackupFiles = 2 << 20
