//go:build linux || darwin || freebsd

package envelope

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"graven/internal/engine/base"
	"graven/internal/envelope/guest"
	"graven/internal/envelope/host"
	"graven/internal/envelope/image"
	"graven/internal/envelope/logsigner"
	"graven/internal/envelope/port"
	"graven/internal/envelope/wire"
	"graven/internal/local"
	"graven/internal/maintenance/check"
	"graven/internal/storage/fsx"
)

// Export copies an image to an ordinary store folder, which must be missing or empty. source is the
// folder of an envelope or an appliance, an image file or a device.
//
// A store without its keys shows only what its published checkpoint covers. So after a crash, Export
// first recovers an envelope's vault. If it cannot, it calls warn and copies the files as they are.
func Export(source, target string, warn func(error)) error {
	folder := Folder(source)
	if info, err := os.Stat(source); err != nil {
		return err
	} else if !info.IsDir() {
		return exportImage(source, target, warn)
	}
	if folder.IsAppliance() {
		return exportImage(folder.path(imageName), target, warn)
	}
	if folder.Exists() && !folder.hasImage() {
		return fmt.Errorf("%w: %s has no image; %s is already an ordinary store", base.ErrInvalid, source, folder.path(storeName))
	}
	t, err := folder.Open()
	if err != nil {
		return err
	}
	if crashed(t.Disk) {
		if err := t.recover(); err != nil {
			warn(fmt.Errorf("the vault could not be recovered, so its last commits may be only in the write-ahead log: %w", err))
		}
	}
	return errors.Join(image.Export(t.Disk.(*image.Disk), target), t.Close())
}

// exportImage copies an image without its signer, and so without recovering it.
func exportImage(name, target string, warn func(error)) error {
	disk, err := image.OpenFile(name, image.Options{ReadOnly: true})
	if err != nil {
		return err
	}
	if _, err := disk.Stat(logsigner.KeyDiskFolder); err == nil {
		return errors.Join(fmt.Errorf("%w: %s is the key disk of an appliance; export its %s", base.ErrInvalid, name, imageName), disk.Close())
	}
	appliance := Folder(filepath.Dir(name)).IsAppliance()
	if _, err := disk.Stat(vaultPath); appliance && errors.Is(err, os.ErrNotExist) {
		return errors.Join(fmt.Errorf("%w: %s has no vault; an appliance creates it at its first boot", base.ErrNotFound, name), disk.Close())
	}
	if crashed(disk) {
		advice := "export the envelope's folder to recover them"
		if appliance {
			advice = "to recover them, boot the appliance, start and stop its server, and export it again"
		}
		warn(fmt.Errorf("the vault was not closed, so its last commits may be only in the write-ahead log; %s", advice))
	}
	return errors.Join(image.Export(disk, target), disk.Close())
}

// CheckExport verifies an exported store as graven check does, and changes nothing in it.
func CheckExport(ctx context.Context, folder string) (*check.Report, error) {
	store, err := local.Open(ctx, folder, base.Options{ReadOnly: true})
	if err != nil {
		return nil, err
	}
	report, err := check.Run(ctx, store, Vault, check.Options{})
	return report, errors.Join(err, store.Close())
}

// crashed reports whether the vault is marked as open.
func crashed(store fsx.Disk) bool {
	mark, _ := fsx.NewDir(store, nil).ReadFile(vaultPath+"/meta/host/clean", 64) // check reports a missing mark
	return string(mark) == "open\n"
}

// recover opens and closes the vault. It runs the guest's code natively, behind the same port and signer.
func (t *Tenant) recover() (err error) {
	storage := host.New(t.Disk, host.Options{})
	defer storage.Close()
	disk, err := port.NewDisk(storage.Call)
	if err != nil {
		return err
	}
	var failures error
	err = guest.Serve(guest.Host{
		Disk: disk, Now: time.Now, Rand: rand.Reader, Busy: func() bool { return false }, Limit: func(int64) {},
		Sign: func(request []byte) []byte { return t.Sign(request, func(error) {}) },
		Receive: func(time.Duration) []byte {
			return wire.Append(wire.Append(nil, 1, t.Start(DefaultMemory)), 2, &wire.Stop{})
		},
		Send: func(replies []byte) {
			for len(replies) > 0 {
				var m wire.Message
				_, m, replies, _ = wire.Cut(replies) // they were encoded in this process
				if failure, ok := m.(*wire.Failure); ok {
					failures = errors.Join(failures, failure)
				}
			}
		},
	})
	return errors.Join(err, failures)
}
