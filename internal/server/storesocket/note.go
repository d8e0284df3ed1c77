package storesocket

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
)

// NoteFile is the name of the note in the store's folder. Only the store's owner can read it.
const NoteFile = "server.json"

// maxNote bounds a note, in bytes.
const maxNote = 4096

// note says how to reach the server of a store.
type note struct {
	V       int    `json:"v"`
	Address string `json:"address"`
	Token   string `json:"token"`
	Folder  string `json:"folder"` // see folder.id
	// Protections name what the server protects new keys with.
	Protections []string `json:"protections,omitempty"`
}

// folder is a store's folder, as the kernel knows it.
type folder struct {
	id    string // device and inode
	owner int
}

// checkPeer refuses a connection with a user who could not write to the store.
func (f folder) checkPeer(c net.Conn) error {
	uid, err := peerOf(c.(*net.UnixConn))
	if err == nil && uid != 0 && uid != f.owner && uid != os.Geteuid() {
		return fmt.Errorf("user %d does not own the store: %w", uid, fs.ErrPermission)
	}
	return err
}

// HasNote reports whether a server has begun to serve this folder, and has not stopped in order. It has crashed unless it
// still has the store's lock.
func HasNote(store string) bool {
	_, _, err := readNote(store)
	return err == nil
}

var errForeignNote = errors.New("the note is not that of a server of this folder")

// readNote returns the note that a server has written for this very folder.
func readNote(store string) (n note, f folder, err error) {
	file, err := openNote(store)
	if err != nil {
		return n, f, err
	}
	defer file.Close()
	if f, err = folderAt(store); err != nil {
		return n, f, err
	}
	if err := json.NewDecoder(io.LimitReader(file, maxNote)).Decode(&n); err != nil {
		return n, f, fmt.Errorf("%s: %w", file.Name(), err)
	}
	if n.V != 1 || n.Folder != f.id || !isAddress(n.Address) { // root must not be led to another program's socket
		return n, f, fmt.Errorf("%s: %w", file.Name(), errForeignNote)
	}
	return n, f, nil
}
