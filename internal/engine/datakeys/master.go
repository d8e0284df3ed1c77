package datakeys

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/record"
	"graven/internal/format/record/retention"
	"graven/internal/storage/fsx"
)

const (
	masterFile = "master"
	// oldMasterFile is the previous master key of a backup, until all files there are under the new one.
	oldMasterFile = "master.old"
	masterHeader  = "graven-master-key 1 "
)

// readMasters returns the keys in a master file. The first wraps new keys. A second exists while it is being replaced.
func readMasters(dir fsx.Dir, name string, vault record.VaultID, o *base.Options) ([]secret, error) {
	file, err := dir.ReadFile(name, maxFile)
	if err != nil {
		return nil, err
	}
	text, err := o.ReadKey("the keyring's master key", file)
	if err != nil {
		return nil, errreason.With(err, errreason.KeyringLocked)
	}
	return parseVersioned(name, "graven-master-key", []byte(text), func(text []byte) ([]secret, error) { return parseMasters(name, text, vault, o) })
}

func parseMasters(name string, text []byte, vault record.VaultID, o *base.Options) (_ []secret, err error) {
	all := lines(text)
	if all[0] != masterHeader+vault.String() || len(all) < 2 {
		return nil, fmt.Errorf("%w: %w: the keyring's file %s is not a master key of version 1 for vault %v", base.ErrDamaged, retention.ErrNoKey, name, vault)
	}
	masters := make([]secret, len(all)-1)
	for i, line := range all[1:] {
		if masters[i], err = parseMaster(strings.Split(line, " "), vault, o); errors.Is(err, base.ErrDamaged) {
			return nil, fmt.Errorf("the keyring's file %s, line %d: %w", name, i+2, err)
		} else if err != nil {
			return nil, errreason.KeyringLocked.Errorf("opening the keyring: %w", err)
		}
	}
	return masters, nil
}

// lockedError says that an intact keyring needs a secret which it was not given.
type lockedError string

func (e lockedError) Error() string { return string(e) }

func (lockedError) Unwrap() []error {
	return []error{base.ErrReadOnly, retention.ErrNoKey, errreason.ExternalMasterKey}
}

func parseMaster(words []string, vault record.VaultID, o *base.Options) (master secret, err error) {
	if len(words) == 2 && words[0] == "key" && unhex(master[:], words[1]) {
		return master, nil
	}
	var salt [16]byte
	if len(words) != 4 || words[0] != "external" || !unhex(salt[:], words[1]) {
		return master, fmt.Errorf("%w: %w: it is not a master key", base.ErrDamaged, retention.ErrNoKey)
	}
	w, ok := parseWrapped(words[2], words[3])
	if !ok {
		return master, fmt.Errorf("%w: %w: it is not a master key", base.ErrDamaged, retention.ErrNoKey)
	}
	if o.MasterKey == nil {
		return master, lockedError("the keyring is protected by an external master key, and none was given")
	}
	outer, err := o.MasterKey(vault)
	if err != nil {
		return master, err
	}
	if master, ok = w.unwrap([]secret{outer}, salt); !ok {
		return master, lockedError("the external master key is not the one that protects this keyring")
	}
	return master, nil
}

// writeMasters replaces the master file. An external key protects it if there is one, and otherwise a passphrase.
func (r *Ring) writeMasters(masters []secret, o *base.Options) error {
	text := masterHeader + r.Vault.String()
	for _, master := range masters {
		if o.MasterKey == nil {
			text += fmt.Sprintf("\nkey %x", master)
			continue
		}
		outer, err := o.MasterKey(r.Vault)
		if err != nil {
			return err
		}
		var salt [16]byte
		if _, err := io.ReadFull(r.Rand, salt[:]); err != nil {
			return err
		}
		text += fmt.Sprintf("\nexternal %x %v", salt, wrap(outer, salt, master))
	}
	if o.MasterKey != nil {
		return r.Dir.Replace(masterFile, []byte(text+"\n"))
	}
	file, err := o.KeyFile(text)
	if err != nil {
		return err
	}
	return r.Dir.Replace(masterFile, file)
}

// loadMasters returns the ring's master keys. With create, it makes the first one of an empty keyring.
func (r *Ring) loadMasters(create bool) ([]secret, error) {
	if create && r.closed {
		return nil, errClosed
	}
	if r.masters == nil {
		masters, err := readMasters(r.Dir, masterFile, r.Vault, &r.Options)
		if errors.Is(err, fs.ErrNotExist) {
			masters, err = r.firstMaster(create)
		}
		if err != nil {
			return nil, err
		}
		r.masters = masters
	}
	if create && !r.masterSynced {
		// A process that was killed may have left the file in memory only.
		if err := r.Dir.Sync(masterFile); err != nil {
			return nil, err
		}
		r.masterSynced = true
	}
	return r.masters, nil
}

func (r *Ring) firstMaster(create bool) ([]secret, error) {
	batches, err := list(r.Dir)
	if err != nil {
		return nil, err
	}
	if len(batches) > 0 || !create {
		return nil, errreason.KeyringIncomplete.Errorf("%w: the keyring has lost its file %s; restore the keyring from its backup", retention.ErrNoKey, masterFile)
	}
	masters := make([]secret, 1)
	if _, err := io.ReadFull(r.Rand, masters[0][:]); err != nil {
		return nil, err
	}
	return masters, r.writeMasters(masters, &r.Options)
}

// protection says what protects the master key, without opening it.
func (r *Ring) protection() (string, error) {
	file, err := r.Dir.ReadFile(masterFile, maxFile)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", nil
	case base.IsSealed(file):
		return "passphrase", nil
	case strings.Contains(string(file), "\nexternal "):
		return "external", nil
	}
	return "file", err
}

// Reprotect writes the master file again, encrypted with the ring's SealKey or in clear text. It does nothing if there is
// no keyring, or if an external key protects it.
func (r *Ring) Reprotect() (rewritten bool, err error) {
	r.files.Lock()
	defer r.files.Unlock()
	if how, err := r.protection(); err != nil || how == "" || how == "external" {
		return false, err
	}
	masters, err := r.loadMasters(false)
	if err != nil {
		return false, err
	}
	if err := r.outdateCopies(); err != nil {
		return false, err
	}
	return true, r.writeMasters(masters, &base.Options{SealKey: r.Options.SealKey})
}

// Rotate wraps every key under a new master key, and destroys the old one. From then on external protects the master
// key, or the ring's passphrase if external is nil. After a crash the keyring opens with the new protection as soon as
// its master file was replaced, and Rotate can be run again.
func (r *Ring) Rotate(external func(record.VaultID) ([32]byte, error)) error {
	r.files.Lock()
	defer r.files.Unlock()
	old, err := r.loadMasters(true)
	if err != nil {
		return err
	}
	next := r.Options
	next.MasterKey = external
	masters := append([]secret{{}}, old...)
	if _, err := io.ReadFull(r.Rand, masters[0][:]); err != nil {
		return err
	}
	r.masters = nil // the file decides, also if replacing it fails halfway
	if err := r.writeMasters(masters, &next); err != nil {
		return err
	}
	r.masters, r.Options = masters, next
	batches, err := list(r.Dir)
	if err != nil {
		return err
	}
	for _, id := range batches {
		b, err := r.read(r.Dir, id)
		if err == nil {
			err = r.store(b, masters, &Source{})
		}
		if err != nil {
			return err
		}
	}
	if err := r.writeMasters(masters[:1], &next); err != nil {
		return err
	}
	r.masters = masters[:1]
	// The backups need what protected the old master key, which is about to be destroyed.
	if err := r.outdateCopies(); err != nil {
		return err
	}
	return writeJSON(r.Dir, rotatedFile, r.Progress())
}
