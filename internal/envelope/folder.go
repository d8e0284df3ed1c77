//go:build linux || darwin || freebsd

package envelope

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/store"
	"graven/internal/envelope/image"
	"graven/internal/envelope/logsigner"
	"graven/internal/maintenance/scrub"
	"graven/internal/storage/fsx"
	"graven/internal/storage/fsx/osfs"
	"graven/internal/util/durable"
)

// Folder is the path of one tenant's folder:
//
//	keys/      the folder of a signer: the keys, and the last checkpoint that they signed
//	store/     an ordinary store without its keys, or
//	store.img  an image of one, or a symbolic link to a device
type Folder string

// Vault is the name of the one vault in an envelope's store.
const Vault = logsigner.Vault

// MinImage is the smallest useful image, in bytes. The write-ahead log alone reserves several MiB.
const MinImage = 64 << 20

const (
	keysName  = "keys"
	storeName = "store"
	imageName = "store.img"
	// newKeysName is the signer's folder until all else is durable, so an interrupted Init leaves no envelope.
	newKeysName = "keys.new"

	vaultPath = "vaults/" + Vault
)

func (f Folder) path(name string) string { return filepath.Join(string(f), name) }

// Exists reports whether the folder holds an envelope.
func (f Folder) Exists() bool {
	info, err := os.Stat(f.path(keysName))
	return err == nil && info.IsDir()
}

// Missing returns the error for a folder that holds no envelope.
func (f Folder) Missing() error {
	if f.IsAppliance() {
		return fmt.Errorf("%w: %s has the disks of a seL4 appliance; boot it, read the verifier key from its console, "+
			"and give its socket to graven-envelope serve --appliance", base.ErrInvalid, f)
	}
	_, unfinished := os.Stat(f.path(newKeysName))
	if _, err := os.Stat(f.path(storeName)); unfinished != nil && (err == nil || f.hasImage()) {
		return fmt.Errorf("%w: %s has a store, but %s is missing; restore it from your backup", base.ErrNotFound, f, f.path(keysName))
	}
	return fmt.Errorf("%w: there is no envelope in %s; create one with graven-envelope init", base.ErrNotFound, f)
}

// VKey returns the log's verifier key, as [Folder.Init] did. It takes no lock, so the folder may be served meanwhile.
func (f Folder) VKey() (string, error) {
	if !f.Exists() {
		return "", f.Missing()
	}
	keys, err := osfs.Open(f.path(keysName))
	if err != nil {
		return "", err
	}
	defer keys.Close()
	vkey, err := logsigner.VKey(keys)
	if err != nil {
		return "", fmt.Errorf("%s: %w", f.path(keysName), err)
	}
	return vkey, nil
}

func (f Folder) hasImage() bool {
	_, err := os.Lstat(f.path(imageName))
	return err == nil
}

type closingDisk interface {
	fsx.Disk
	io.Closer
}

func (f Folder) openStore() (closingDisk, error) {
	if f.hasImage() {
		return image.OpenFile(f.path(imageName), image.Options{})
	}
	if _, err := os.Stat(f.path(storeName)); errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: it has neither %s nor %s; see \"Restoring a store\" in \"graven manual envelope\"", base.ErrNotFound, storeName, imageName)
	}
	return osfs.Open(f.path(storeName))
}

// InitOptions describe a new envelope. The zero value keeps its store in a folder.
type InitOptions struct {
	Origin    string // the log's name in checkpoints
	ImageSize int64  // creates an image file of so many bytes
	Device    string // formats an existing device or file, which must be blank
	Force     bool   // formats Device even if it holds data

	Now  func() time.Time // the default is the system's clock
	Rand io.Reader        // the default is the system's source
}

// Init creates an envelope in a folder that is missing or empty, and returns the log's verifier key.
// The vault is founded in memory, so its signing keys never touch the store's disk.
func (f Folder) Init(ctx context.Context, o InitOptions) (vkey string, err error) {
	founded := base.Host{Disk: fsx.NewMem(), Now: o.Now, Rand: o.Rand}
	if o.Now == nil {
		founded.Now = time.Now
	}
	if o.Rand == nil {
		founded.Rand = rand.Reader
	}
	vkey, err = found(ctx, founded, o.Origin)
	if err != nil {
		return "", err
	}
	if err := f.makeEmpty(); err != nil {
		return "", err
	}
	if err := os.Mkdir(f.path(newKeysName), 0o700); err != nil { // of two at once, only one gets further
		return "", err
	}
	if err = f.makeStore(founded.Disk, o); err == nil {
		err = f.makeSigner(founded.Disk)
	}
	if err != nil {
		for _, name := range []string{storeName, imageName, newKeysName} {
			err = errors.Join(err, os.RemoveAll(f.path(name)))
		}
		return "", err
	}
	return vkey, nil
}

// makeEmpty creates the folder if it is missing, and refuses it if it holds anything.
func (f Folder) makeEmpty() error {
	if entries, err := os.ReadDir(string(f)); len(entries) > 0 {
		return fmt.Errorf("%s: %w: it holds %q", f, base.ErrNotEmpty, entries[0].Name())
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return os.MkdirAll(string(f), 0o755)
}

// found creates a store, and returns its log's key.
func found(ctx context.Context, h base.Host, origin string) (vkey string, err error) {
	store, err := store.Create(ctx, h, base.CreateOptions{Vault: Vault, Origin: origin}, base.Options{}, scrub.New)
	if err != nil {
		return "", err
	}
	vault, err := store.Vault(ctx, Vault)
	if err == nil {
		vkey = vault.VKeys()[0]
	}
	return vkey, errors.Join(err, store.Close())
}

func (f Folder) makeStore(founded fsx.Disk, o InitOptions) (err error) {
	switch {
	case o.Device != "":
		var device string
		if device, err = filepath.Abs(o.Device); err == nil {
			err = image.FormatFile(device, 0, o.Force)
		}
		if err == nil {
			err = os.Symlink(device, f.path(imageName))
		}
	case o.ImageSize != 0:
		err = image.FormatFile(f.path(imageName), o.ImageSize, false)
	default:
		err = os.Mkdir(f.path(storeName), 0o755)
	}
	if err != nil {
		return err
	}
	store, err := f.openStore()
	if err != nil {
		return err
	}
	return errors.Join(logsigner.CopyStore(store, founded), store.Close())
}

func (f Folder) makeSigner(founded fsx.Disk) error {
	top, err := osfs.Open(string(f))
	if err != nil {
		return err
	}
	defer top.Close()
	if err := errors.Join(logsigner.CopyKeys(fsx.Under(top, newKeysName), founded), top.SyncDir(".")); err != nil {
		return err
	}
	if err := top.Rename(newKeysName, keysName); err != nil {
		return err
	}
	return errors.Join(top.SyncDir("."), durable.SyncPath(f.path("..")))
}
