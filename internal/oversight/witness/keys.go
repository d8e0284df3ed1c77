package witness

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/storage/fsx"
)

// KeysFolder has the signing keys of a cosigner, in files that end with .skey.
const KeysFolder = "keys"

// newKeys are the files and types of the keys that a cosigner makes for itself. Everybody verifies
// the first; the second holds also when there are quantum computers.
var newKeys = []struct {
	file string
	typ  byte
}{{"ed25519.skey", proof.TypeCosignEd25519}, {"ml-dsa-44.skey", proof.TypeMLDSA44}}

// OpenKeys opens the keys in a cosigner's folder, each of which signs: type 4 and type 6. If there is
// no folder of keys, both are made under this name, or after a crash none. Keys that are there must
// have the name, unless it is empty. Of the options OpenKey and SealKey count. Errors wrap
// [base.ErrNotFound], [base.ErrInvalid], [base.ErrPassphrase] or those of [proof.NewCosigner].
func OpenKeys(disk fsx.Disk, rand io.Reader, name string, o base.Options) ([]*proof.Cosigner, error) {
	dir := fsx.NewDir(disk, fsx.Rules{{Pattern: KeysFolder, Verbs: fsx.Publish | fsx.Private}})
	skeys, err := o.ReadKeys(dir.Sub(KeysFolder))
	if errors.Is(err, fs.ErrNotExist) && name != "" {
		if err := makeKeys(dir, rand, name, o); err != nil {
			return nil, err
		}
		skeys, err = o.ReadKeys(dir.Sub(KeysFolder))
	}
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(skeys) == 0 {
		return nil, fmt.Errorf("%w: there are no signing keys in %s; new keys are created only if a name is given and that folder does not exist", base.ErrNotFound, KeysFolder)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", KeysFolder, err)
	}
	var cosigners []*proof.Cosigner
	for _, file := range slices.Sorted(maps.Keys(skeys)) {
		c, err := proof.NewCosigner(skeys[file])
		if err != nil {
			return nil, fmt.Errorf("%s/%s: %w", KeysFolder, file, err)
		}
		if has := c.Key().Name(); name != "" && has != name {
			return nil, fmt.Errorf("%w: the key %s/%s has the name %q, expected %q; use a separate folder for each name", base.ErrInvalid, KeysFolder, file, has, name)
		}
		cosigners = append(cosigners, c)
	}
	return cosigners, nil
}

func makeKeys(dir fsx.Dir, rand io.Reader, name string, o base.Options) error {
	return dir.PublishFolder(KeysFolder, func(d fsx.Disk) error {
		dir := fsx.NewDir(d, fsx.Rules{{Pattern: "*", Verbs: fsx.Publish | fsx.Private}})
		for _, k := range newKeys {
			pair, err := proof.GenerateKey(name, k.typ, rand)
			if err != nil {
				return err
			}
			file, err := o.KeyFile(pair.SKey)
			if err != nil {
				return err
			}
			if err := dir.PublishBytes(k.file, file); err != nil {
				return err
			}
		}
		return nil
	})
}
