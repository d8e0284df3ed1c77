package keybackup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/wire/accesskey"
)

// The secrets of a vault's S3 access keys are derived from a file at the top of its store. Each vault's backup has a
// copy of that file, because vaults can be restored one by one.

func (s *saver) storeTop() fsx.Dir {
	return fsx.NewDir(s.v.Ledger().Host.Disk, fsx.Rules{{Pattern: accesskey.FileName, Verbs: fsx.Publish | fsx.Private}})
}

func (s *saver) saveStoreKey(ctx context.Context) error {
	key, err := s.storeTop().ReadFile(accesskey.FileName, MaxKeyFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return fmt.Errorf("the store's file %s: %w", accesskey.FileName, err)
	}
	return s.update(ctx, accesskey.FileName, func(f *file) (err error) {
		sum := record.IDOf(key).Hex() + "\n"
		if f.intact && f.rest != sum && !s.rights.Sole { // the owner's access keys depend on it
			return nil
		}
		if !f.intact || !s.to.sealed(f.line) && s.unreadable == nil || f.rest != sum {
			f.line, err = s.to.seal(key)
			f.rest, f.intact = sum, true
		}
		return err
	})
}

// takeStoreKey never replaces the file of a store, on which the access keys of other vaults may depend.
func (r *restorer) takeStoreKey(ctx context.Context) error {
	f, err := r.read(ctx, accesskey.FileName)
	if err != nil || f.tag == "" {
		return err
	}
	key, err := r.ids.open(f.line)
	if err != nil {
		r.problem(f.name, err)
		return nil
	}
	own, err := r.storeTop().ReadFile(accesskey.FileName, MaxKeyFile)
	if !errors.Is(err, fs.ErrNotExist) {
		r.report.OtherS3Key = record.IDOf(own) != record.IDOf(key)
		return err
	}
	if r.drill {
		return nil
	}
	return r.storeTop().PublishBytes(accesskey.FileName, key)
}
