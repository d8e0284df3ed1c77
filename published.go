package graven

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"graven/internal/fsx"
	"graven/merkle"
	"graven/proof"
)

// checkpointSize is the size that the published checkpoint claims, unverified; 0 if there is none.
func checkpointSize(dir fsx.Dir) uint64 {
	b, err := dir.ReadFile("checkpoint", maxSetAside)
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

// readCheckpoint opens the published checkpoint with the log's public key. It is read before the
// keys: another process may change them meanwhile, and says so before it publishes with new ones.
func readCheckpoint(dir fsx.Dir) (proof.Checkpoint, []byte, error) {
	note, noteErr := readNote(dir)
	key, err := publicKey(dir, logPub)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return proof.Checkpoint{}, nil, fmt.Errorf("%w: %s is missing, and %s does not name the key; restore one of them from a copy", ErrDamaged, logPub, authorityFile)
	case errors.Is(err, proof.ErrFormat), errors.Is(err, proof.ErrUnknownVersion):
		return proof.Checkpoint{}, nil, fmt.Errorf("%w: %w, and %s does not name the key; restore one of them from a copy", ErrDamaged, err, authorityFile)
	case err != nil:
		return proof.Checkpoint{}, nil, err
	}
	keys := []string{key}
	// A damaged copy of the second key keeps nobody from reading.
	if key, err = publicKey(dir, cosignerPub); err == nil {
		keys = append(keys, key)
	}
	if noteErr != nil {
		return proof.Checkpoint{}, note, noteErr
	}
	head, err := openNote(note, append(keys, keysSoFar(dir)...)...)
	return head, note, err
}

// readCheckpointBy opens the published checkpoint with the log's key. If the
// cosigner's is there too, its cosignature must be right or missing.
func readCheckpointBy(dir fsx.Dir, vkeys ...string) (proof.Checkpoint, []byte, error) {
	note, err := readNote(dir)
	if err != nil {
		return proof.Checkpoint{}, note, err
	}
	head, err := openNote(note, vkeys...)
	return head, note, err
}

// readNote reads the published checkpoint. With an error it may return what stands there.
func readNote(dir fsx.Dir) ([]byte, error) {
	note, err := dir.ReadFile("checkpoint", maxCheckpoint)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("the published checkpoint is missing; restore it from a copy, or run a command that writes to publish a new one: %w", err)
	}
	if errors.Is(err, fsx.ErrTooLarge) {
		if note, err = dir.ReadFile("checkpoint", maxSetAside); err == nil {
			err = fmt.Errorf("%w: checkpoint: the file has %d bytes, over the limit of %d", ErrDamaged, len(note), maxCheckpoint)
		}
	}
	return note, err
}

// openNote verifies a checkpoint with the log's key and maybe the cosigner's, and maybe with
// others that the log has had.
func openNote(note []byte, vkeys ...string) (head proof.Checkpoint, err error) {
	keys := make([]proof.VKey, len(vkeys))
	for i := range vkeys {
		if keys[i], err = parseVKey(vkeys[i]); err != nil {
			return proof.Checkpoint{}, fmt.Errorf("%s: %w", []string{logPub, cosignerPub, successionFile}[min(i, 2)], err)
		}
	}
	if head, err = proof.OpenCheckpoint(note, keys...); err != nil {
		return proof.Checkpoint{}, fmt.Errorf("%w: checkpoint: %w", ErrDamaged, err)
	}
	return head, nil
}

// ownKeys are the verifier keys of the signing keys that were here when the vault was
// opened, and those that the log has had.
func (k *keyring) ownKeys() []string {
	if k.vault.following {
		return append(publicKeys(k.ledger.dir), keysSoFar(k.ledger.dir)...)
	}
	keys := []string{k.signer.VKey()}
	if k.cosigner != nil {
		keys = append(keys, k.cosigner.VKey())
	}
	if k.vault.recovery.adopting != nil && k.vault.recovery.adopting.next != nil {
		keys = append(keys, publicKeys(k.ledger.dir)...)
	}
	return append(keys, keysSoFar(k.ledger.dir)...)
}

// coverPublished refuses a vault that lost what it once published: going on
// would sign a second history. A checkpoint that is missing is only a slow
// start; it is published again.
func (p *publisher) coverPublished(s *scanner) error {
	head, note, err := readCheckpointBy(p.ledger.dir, p.vault.keyring.ownKeys()...)
	if errors.Is(err, fs.ErrNotExist) {
		if p.ledger.readOnly == "" && !p.vault.following {
			p.ledger.made("checkpoint", "the file was missing")
		}
		return nil
	}
	if errors.Is(err, ErrDamaged) {
		if claimed := checkpointSize(p.ledger.dir); claimed > s.size {
			return fmt.Errorf("%w; the checkpoint claims size %d, but the log and blocks hold %d records; restore the lost records from a copy, or remove the checkpoint if no records were lost", err, claimed, s.size)
		}
		// It is a copy of what was signed; log and blocks are the truth. Those
		// who hold the true one will notice if it does not extend.
		p.ledger.made("checkpoint", err.Error()+"; the damaged file was saved in meta/host/cut")
		return setAside(p.ledger.dir, "checkpoint", note)
	}
	if err != nil {
		return err
	}
	if n, clean := readClean(p.ledger.dir); clean && !p.vault.recovery.restoring {
		if err := agree(n, head); err != nil {
			return err
		}
	}
	if head.Size > s.size {
		return fmt.Errorf("%w: the published checkpoint has size %d, but the log and blocks hold %d records; restore the lost records from a copy", ErrDamaged, head.Size, s.size)
	}
	root, err := merkle.RootFrom(head.Size, p.ledger.newestHashes())
	if err != nil {
		return p.ledger.damaged(err)
	}
	if root != head.Root {
		return fmt.Errorf("%w: at size %d the log has root %v, the published checkpoint says %v", ErrDamaged, head.Size, root, head.Root)
	}
	p.shown = head.Size
	if p.vault.keyring.cosigner != nil && p.ledger.readOnly == "" && !cosigned(note, p.vault.keyring.ownKeys()) {
		p.ledger.made("checkpoint", notCosigned)
		return nil // it is published again
	}
	p.published.Store(head.Size)
	return nil
}

// notCosigned is said of a checkpoint that the log's key alone has signed. A vault
// without the second key publishes such ones; otherwise the line has rotted, and is of a
// key that nobody knows, or is lost.
const notCosigned = "the checkpoint had no cosignature by the vault's second key"

// signedBy reports whether a note, which was verified, has a signature of a key.
func signedBy(note []byte, vkey string) bool {
	key, err := parseVKey(vkey)
	if err == nil {
		_, err = proof.SignedBy(note, key)
	}
	return err == nil
}

// cosigned reports whether a note, which was verified, has a cosignature of one of some keys.
func cosigned(note []byte, vkeys []string) bool {
	return slices.ContainsFunc(vkeys, func(vkey string) bool {
		key, err := parseVKey(vkey)
		return err == nil && key.Type() == proof.TypeMLDSA44 && signedBy(note, vkey)
	})
}
