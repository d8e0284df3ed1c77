package restoring

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"filippo.io/age"
	"filippo.io/age/armor"

	"graven/internal/engine/base"
	"graven/internal/storage/fsx/osfs"
)

// The names of a drill's folder and of its entries. The folder is hidden, because $TMPDIR may be the top of a store.
const (
	drillPrefix = ".graven-drill-"
	drillLock   = "drill.lock"
	drillStore  = "store"
)

// ErrTempDir means that [TempStore] could not create its folder.
var ErrTempDir = errors.New("creating the drill's folder")

// TempStore creates a private folder in parent, or in $TMPDIR, and returns the path for a store in it. The folder is
// locked until remove is called, so that a later drill can tell whether this one was killed.
func TempStore(parent string) (store string, remove func() error, err error) {
	parent = cmp.Or(parent, os.TempDir())
	removeKilledDrills(parent)
	dir, err := os.MkdirTemp(parent, drillPrefix)
	if err != nil {
		return "", nil, fmt.Errorf("%w: %w", ErrTempDir, err)
	}
	lock, err := lockDrill(dir)
	if err != nil {
		return "", nil, errors.Join(err, os.RemoveAll(dir))
	}
	return filepath.Join(dir, drillStore), func() error { return removeDrill(dir, lock) }, nil
}

func lockDrill(dir string) (io.Closer, error) {
	disk, err := osfs.Open(dir)
	if err != nil {
		return nil, err
	}
	defer disk.Close()
	return disk.Lock(drillLock, "")
}

// removeDrill closes the lock before it removes its file, which NFS requires.
func removeDrill(dir string, lock io.Closer) error {
	return errors.Join(os.RemoveAll(filepath.Join(dir, drillStore)), lock.Close(), os.RemoveAll(dir))
}

// removeKilledDrills ignores errors, because the folders may belong to other users. A drill takes its lock before it makes
// its store, so a store without a lock has no owner.
func removeKilledDrills(parent string) {
	entries, _ := os.ReadDir(parent)
	for _, e := range entries {
		dir := filepath.Join(parent, e.Name())
		if !e.IsDir() || !strings.HasPrefix(e.Name(), drillPrefix) || !isDirectory(filepath.Join(dir, drillStore)) {
			continue
		}
		if lock, err := lockDrill(dir); err == nil {
			_ = removeDrill(dir, lock)
		}
	}
}

// WithEphemeralSeal makes a store encrypt its keys with one that exists only in this process. So a drill that is killed
// leaves no usable key from the key backup.
func WithEphemeralSeal(o base.Options) (base.Options, error) {
	id, err := age.GenerateX25519Identity()
	o.SealKey = func(text []byte) ([]byte, error) {
		var file bytes.Buffer
		armored := armor.NewWriter(&file)
		w, err := age.Encrypt(armored, id.Recipient())
		if err != nil {
			return nil, err
		}
		_, err = w.Write(text)
		err = errors.Join(err, w.Close(), armored.Close())
		return file.Bytes(), err
	}
	withPassphrase := o.OpenKey
	o.OpenKey = func(name string, file []byte) ([]byte, error) {
		if text, err := age.Decrypt(armor.NewReader(bytes.NewReader(file)), id); err == nil {
			return io.ReadAll(text)
		}
		return withPassphrase(name, file)
	}
	return o, err
}
