package cluster

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

func (n *Node) serveTakeKeys(_ http.ResponseWriter, r *http.Request) error {
	id, err := record.ParseVaultID(r.PathValue("vault"))
	if err != nil {
		return fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	text, err := io.ReadAll(io.LimitReader(r.Body, 64<<10))
	if err != nil {
		return err
	}
	return n.keepKeys(id, text)
}

// maxKeys is how many vaults can be founded at the same time.
const maxKeys = 1000

// keepKeys keeps the keys of a vault until it is founded here.
func (n *Node) keepKeys(id record.VaultID, text []byte) error {
	return n.keepWaitingKeys(id.String(), text)
}

// keepWaitingKeys writes a file of cluster/keys, unless it exists.
func (n *Node) keepWaitingKeys(name string, text []byte) error {
	there, err := n.dir.ReadDir("keys")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if slices.ContainsFunc(there, func(e fsx.Entry) bool { return e.Name == name }) {
		return n.dir.Sync("keys/" + name) // whoever wrote it may not have synced it yet
	}
	if len(there) >= maxKeys {
		return fmt.Errorf("%w: this node already holds keys for %d vaults that have not arrived yet", base.ErrBusy, len(there))
	}
	if n.vaults.SealKey != nil { // as in the vault's own folder
		if text, err = n.vaults.SealKey(text); err != nil {
			return err
		}
	}
	err = n.dir.PublishBytes("keys/"+name, text)
	if errors.Is(err, fs.ErrExist) {
		err = nil
	}
	return base.MarkFull(err)
}

// readWaitingKeys reads a file of cluster/keys, and decrypts it.
func (n *Node) readWaitingKeys(name string) ([]byte, error) {
	text, err := n.dir.ReadFile("keys/"+name, 64<<10)
	if err != nil {
		return nil, err
	}
	keys, err := n.vaults.ReadKey("cluster/keys/"+name, text)
	return []byte(keys), err
}

func (n *Node) serveKeys(w http.ResponseWriter, r *http.Request) error {
	id, err := record.ParseVaultID(r.PathValue("vault"))
	if err != nil {
		return fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	text, err := n.keysOf(id)
	if err != nil {
		return err
	}
	_, err = io.Copy(w, bytes.NewReader(text))
	return err
}

// keysOf finds the keys of a vault that is to be founded, or was.
func (n *Node) keysOf(id record.VaultID) ([]byte, error) {
	if text, err := n.readWaitingKeys(id.String()); !errors.Is(err, fs.ErrNotExist) {
		return text, err
	}
	_, v, err := n.replicaOf(id.String())
	if err != nil {
		return nil, err
	}
	f, err := v.Founding()
	if err != nil {
		return nil, err
	}
	return json.Marshal(f.Keys)
}
