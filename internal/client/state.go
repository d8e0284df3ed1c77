package client

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"graven/internal/client/logstate"
	"graven/internal/format/proof"
	"graven/internal/format/proof/saved"
	"graven/internal/util/oserr"
	"graven/internal/util/private"
)

// NoState as [Options.State] keeps the newest checkpoint only in memory. The next Client can then be shown an older history.
const NoState = ":memory:"

// logKey returns the key in the text of VKey.
func (o *Options) logKey() string {
	if vkey, err := saved.ReadVKey(strings.NewReader(o.VKey), proof.TypeEd25519); err == nil {
		return vkey
	}
	return o.VKey // NewVerifier says what is wrong with it
}

// stateFile returns the file with the newest checkpoint, or "" if there is none.
func (o *Options) stateFile() (string, error) {
	if o.State == NoState || o.State == "" && o.VKey == "" {
		return "", nil
	}
	if o.State != "" {
		return o.State, nil
	}
	if _, err := proof.NewVerifier(o.logKey()); err != nil {
		return "", fmt.Errorf("client: the log's verifier key: %w", err)
	}
	file, err := logstate.Home(os.Getenv)
	if err == nil {
		file, err = logstate.Prepare(file, o.logKey())
	}
	if err != nil {
		return "", fmt.Errorf("client: the default folder for the newest checkpoint: %w; or name a writable file in Options.State", err)
	}
	return file, nil
}

// replaceUnsynced is replace without waiting for the disk.
func replaceUnsynced(name string, b []byte) error {
	f, err := private.CreateTemp(filepath.Dir(name), "."+filepath.Base(name)+"-*")
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	if err = errors.Join(err, f.Close()); err == nil {
		err = oserr.RetryRename(func() error { return os.Rename(f.Name(), name) })
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	return nil
}
