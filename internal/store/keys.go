package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"graven/internal/base"
	"graven/internal/datakeys"
	"graven/internal/vault"
	"graven/internal/vaultdir"
)

// RewriteKeys writes the files of a vault's signing keys again: encrypted by Options.SealKey, or
// plain if that is nil. It returns their names. A crash leaves each as it was or as it is to be.
// What a disk keeps of a file that was replaced, nobody knows: a key that was ever plain there may
// still be found.
func (s *Store) RewriteKeys(ctx context.Context, name string) (files []string, err error) {
	if s.opts.ReadOnly {
		return nil, fmt.Errorf("store: %w", base.ErrReadOnly)
	}
	end, err := s.Claim(name)
	if err != nil {
		return nil, err
	}
	defer end()
	if err := s.CheckVault(ctx, name); err != nil {
		return nil, err
	}
	dir := s.VaultDir(name)
	sealed := map[string][]byte{}
	for _, file := range []string{vaultdir.LogKey, vaultdir.CosignerKey, vaultdir.NextLogKey, vaultdir.NextCosignerKey} { // all are read before one is written
		b, err := dir.ReadFile(file, 8192)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, err
		}
		text, err := s.opts.ReadKey(file, b)
		if err != nil {
			return nil, base.OfVault(name, err)
		}
		if file == vaultdir.LogKey || file == vaultdir.CosignerKey { // the others are nobody's yet; a crash may have left some that are, and are not announced
			if _, err := vault.OwnSigningKeys(dir, vault.AdoptOptions{Keys: []string{text}, KeysFrom: []string{file}}, vaultdir.KeysSoFar(dir)...); err != nil {
				return nil, base.OfVault(name, err)
			}
		}
		if sealed[file], err = s.opts.KeyFile(text); err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("vault %q: %w: %s", name, base.ErrReadOnly, vaultdir.NoSigner)
	}
	genesis, err := vaultdir.ReadGenesis(dir)
	if err != nil {
		return nil, err
	}
	ring := datakeys.New(datakeys.Config{Dir: dir.Sub(datakeys.Folder), Vault: genesis.Vault, Rand: s.host.Rand, Options: s.opts})
	master, err := ring.Reprotect() // first, since it can still fail for want of a passphrase
	if err != nil {
		return nil, base.OfVault(name, err)
	}
	for _, file := range files {
		if err := dir.Replace(file, sealed[file]); err != nil {
			return nil, err
		}
	}
	if master {
		files = append(files, datakeys.Folder+"/master")
	}
	return files, nil
}
