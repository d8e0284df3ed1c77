package store

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/datakeys"
	"graven/internal/engine/vault"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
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
		return nil, fmt.Errorf("vault %q: %w: %w", name, base.ErrReadOnly, vaultdir.NoSigner)
	}
	genesis, err := vaultdir.ReadGenesis(dir)
	if err != nil {
		return nil, err
	}
	waiting, err := s.resealWaitingKeys(genesis.Vault)
	if err != nil {
		return nil, base.OfVault(name, err)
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
	for _, file := range slices.Sorted(maps.Keys(waiting)) {
		if err := s.waitingKeys().Replace(file, waiting[file]); err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	if master {
		files = append(files, datakeys.Folder+"/master")
	}
	return files, nil
}

// waitingFolder is where a cluster node keeps the keys of a vault that is being founded, and those of a proposed rotation.
const waitingFolder = vaultdir.ClusterName + "/keys"

func (s *Store) waitingKeys() fsx.Dir {
	return fsx.NewDir(s.host.Disk, fsx.Rules{{Pattern: waitingFolder + "/*", Verbs: fsx.Replace | fsx.Private}})
}

// resealWaitingKeys returns the new contents of a vault's files in that folder, by their names in the store.
func (s *Store) resealWaitingKeys(vault record.VaultID) (map[string][]byte, error) {
	entries, err := s.waitingKeys().ReadDir(waitingFolder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	files := map[string][]byte{}
	for _, e := range entries {
		if !strings.HasPrefix(e.Name, vault.String()) {
			continue
		}
		name := waitingFolder + "/" + e.Name
		file, err := s.waitingKeys().ReadFile(name, 64<<10)
		if err != nil {
			return nil, err
		}
		text, err := s.opts.ReadKey(name, file)
		if err != nil {
			return nil, err
		}
		if files[name], err = s.opts.KeyFile(text); err != nil {
			return nil, err
		}
	}
	return files, nil
}
