package store

import (
	"errors"
	"io/fs"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/storage/fsx"
)

// stagePrefix begins the folder in which a vault is copied from another replica. A tenant's keeper takes it for a name
// in the making. [fsx.Dir.Sweep] does not, so a copy resumes after a restart.
const stagePrefix = ".new-copy-"

func stageOf(name string) string { return vaultdir.VaultsName + "/" + stagePrefix + name }

// Stage returns the folder in which a vault is put together, with whatever an earlier attempt left there.
func (s *Store) Stage(name string) (fsx.Disk, error) {
	if err := s.CheckFree(name); err != nil {
		return nil, err
	}
	if err := s.dir.MakeFolder(vaultdir.VaultsName); err != nil {
		return nil, err
	}
	if err := s.host.Disk.Mkdir(stageOf(name), false); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	return fsx.Under(s.host.Disk, stageOf(name)), s.host.Disk.SyncDir(vaultdir.VaultsName)
}

// ResumableStage is [Store.Stage] for a restore whose folder outlives the process.
func (s *Store) ResumableStage(name string) (fsx.Disk, error) {
	disk, err := s.Stage(name)
	if err != nil || s.isRestoring(name) {
		return disk, err
	}
	return disk, fsx.NewDir(disk, fsx.RestoreRules()).PublishBytes(vaultdir.RestoringFile, nil)
}

func (s *Store) isRestoring(name string) bool {
	_, err := s.host.Disk.Stat(stageOf(name) + "/" + vaultdir.RestoringFile)
	return err == nil
}

// InstallStage makes that folder the vault. All in it must be durable. A crash leaves either the folder or the vault.
func (s *Store) InstallStage(name string) error {
	end, err := s.Claim(name)
	if err != nil {
		return err
	}
	defer end()
	return s.installStage(name)
}

func (s *Store) installStage(name string) error {
	if err := s.CheckFree(name); err != nil {
		return err
	}
	if s.isRestoring(name) {
		if err := errors.Join(s.host.Disk.Remove(stageOf(name)+"/"+vaultdir.RestoringFile), s.host.Disk.SyncDir(stageOf(name))); err != nil {
			return err
		}
	}
	err := s.host.Disk.Rename(stageOf(name), vaultdir.VaultsName+"/"+name)
	if errors.Is(err, fs.ErrExist) {
		return base.OfVault(name, base.ErrVaultExists)
	}
	if err != nil {
		return err
	}
	return s.host.Disk.SyncDir(vaultdir.VaultsName)
}

// ReplaceByStage makes that folder the vault, and removes the vault that had the name. The caller has its claim. A
// crash may leave the old vault under aside/, and then the name may be free.
func (s *Store) ReplaceByStage(name string) error {
	s.LetGo(name)
	folder := vaultdir.VaultsName + "/" + name
	aside, err := s.moveAside(folder)
	if err != nil {
		return err
	}
	if err := s.installStage(name); err != nil {
		return errors.Join(err, s.dir.MoveFolder(aside, folder))
	}
	return s.discardFolder(aside)
}

// DiscardStage removes that folder, if there is one.
func (s *Store) DiscardStage(name string) error {
	if _, err := s.host.Disk.Stat(stageOf(name)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return s.discardFolder(stageOf(name))
}

func (s *Store) discardFolder(folder string) error {
	dir := fsx.NewDir(fsx.Under(s.host.Disk, folder), fsx.Rules{{Pattern: "**", Verbs: fsx.Publish | fsx.Discard}})
	if err := dir.DiscardAll("."); err != nil {
		return err
	}
	return s.host.Disk.Remove(folder)
}

// sweepStages removes the copies that will not be resumed: all of them outside a cluster, and those of vaults that exist.
// The folder of a restore stays until the store has a vault of that name in use.
func (s *Store) sweepStages() error {
	entries, err := s.host.Disk.ReadDir(vaultdir.VaultsName)
	for _, e := range entries {
		if name, ok := strings.CutPrefix(e.Name, stagePrefix); ok && e.Dir {
			there, _ := s.dir.Exists(vaultdir.VaultsName + "/" + name)
			resumable := !there && s.InCluster()
			if s.isRestoring(name) {
				resumable = !s.InCluster() && (!there || s.Identify(name).Restored)
			}
			if !resumable {
				err = errors.Join(err, s.DiscardStage(name))
			}
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
