package logsigner

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/server/signer"
	"graven/internal/storage/fsx"
)

// KeyDiskFolder is the only folder at the top of an appliance's key disk. No store has it.
const KeyDiskFolder = "signer"

// KeyDiskBytes is the size of a new key disk. It is less than that of any store's disk.
const KeyDiskBytes = 4 << 20

const (
	vaultPath     = "vaults/" + Vault
	privateKeys   = vaultPath + "/meta/keys/priv"
	maxCheckpoint = 64 << 10
)

// VKey returns the log's verifier key from a signer's folder. It takes no lock.
func VKey(folder fsx.Disk) (string, error) {
	skeys, err := new(base.Options).ReadKeys(fsx.NewDir(folder, nil))
	if err != nil {
		return "", err
	}
	for _, name := range slices.Sorted(maps.Keys(skeys)) {
		if log, err := proof.NewSigner(skeys[name]); err == nil { // it refuses the cosigner's key
			return log.VKey(), nil
		}
	}
	return "", fmt.Errorf("%w: it has no valid signing key of a log; restore it from your backup", base.ErrNotFound)
}

// CopyKeys makes an empty folder the signer's folder of a store that was just founded.
func CopyKeys(to, founded fsx.Disk) error {
	checkpoint, err := fsx.NewDir(founded, nil).ReadFile(vaultPath+"/checkpoint", maxCheckpoint)
	if err != nil {
		return err
	}
	if err := fsx.CopyTree(to, fsx.Under(founded, privateKeys), ".", ""); err != nil {
		return err
	}
	s, err := signer.Open(base.Host{Disk: to, Owner: "graven-envelope init"}, base.Options{})
	if err != nil {
		return err
	}
	_, _, err = s.Accept(checkpoint)
	return errors.Join(err, s.Close())
}

// CopyStore copies a store that was just founded, without its signing keys, to an empty folder.
func CopyStore(to, founded fsx.Disk) error { return fsx.CopyTree(to, founded, ".", privateKeys) }
