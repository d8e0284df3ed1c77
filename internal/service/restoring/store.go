package restoring

// This file restores a whole store for a Go program, which has none of the command's choices.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"graven"
	"graven/internal/service/backupset"
	"graven/internal/service/keybackup"
)

// WithOwnKeys returns the restore of a folder that has its keys. It finds a wrong recovery key before anything is written.
func WithOwnKeys(ctx context.Context, dir string, recoveryKey []byte, o graven.Options) (_ *Run, err error) {
	if dir, err = filepath.Abs(dir); err != nil {
		return nil, err
	}
	keys := &KeyBackup{Place: keybackup.InFolder(dir)}
	if keys.Identities, err = keybackup.ParseIdentities(recoveryKey); err != nil {
		return nil, fmt.Errorf("the recovery key: %w", err)
	}
	if keys.Vaults, err = keybackup.Vaults(ctx, keys.Place, keys.Identities); err != nil {
		return nil, err
	}
	return &Run{Source: dir, Keys: keys, HasKeys: true, KeyOptions: o, Passphrase: o.SealKey != nil}, nil
}

// Store restores all vaults of the folder, and then their keys. openReader opens the same store for reading.
func (r *Run) Store(ctx context.Context, s *graven.Store, openReader func() (*graven.Store, error)) (reports []*graven.RestoreReport, _ error) {
	folder, err := backupset.Open(r.Source)
	if err != nil {
		return nil, err
	}
	defer folder.Close()
	r.List = folder.List
	selected := Selection{Names: folder.List}
	if len(folder.List) == 0 {
		selected.Names = []string{""} // the name in its first record
	}
	errs, absent := []error{folder.ListErr}, []string(nil)
	for _, name := range selected.Names {
		dir, o := r.Source, selected.Options(name, "", new(graven.BackupInfo))
		if name != "" {
			dir = folder.Dir(name)
		}
		o.Update, o.Accept = true, func(info graven.BackupInfo) error { return r.Admit(ctx, cmp.Or(name, info.Vault), info, false) }
		report, err := FromFolder(ctx, s, dir, o)
		if err == nil {
			reports, err = append(reports, report), r.completeIn(ctx, openReader, report.Vault)
		} else {
			absent = append(absent, name)
		}
		if err != nil && (len(selected.Names) == 1 || !errors.Is(err, ErrRemoved)) {
			errs = append(errs, fmt.Errorf("vault %q: %w", name, err))
		}
	}
	shortfalls, _ := r.AbsentVaults(ctx, s, absent)
	if len(reports) > 0 {
		_, err = keybackup.Recall(ctx, s, r.Keys.Place, r.Keys.Identities, r.Keys.Vaults)
	}
	return reports, errors.Join(slices.Concat(errs, losses(shortfalls), []error{err})...)
}

func (r *Run) completeIn(ctx context.Context, openReader func() (*graven.Store, error), name string) (err error) {
	s, err := openReader()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.Close()) }()
	v, err := s.Vault(ctx, name)
	if err != nil {
		return err
	}
	found, err := r.Complete(ctx, v)
	return errors.Join(append(losses(found.Shortfalls), err)...)
}

func losses(shortfalls []string) (errs []error) {
	for _, text := range shortfalls {
		errs = append(errs, LossError(text))
	}
	return errs
}
