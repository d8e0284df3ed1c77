package ledger

// The nodes of a cluster are one copy of a vault, so a backup cannot tell them from a copied cluster. Each node notes its
// own folder instead, and destroys nothing in a backup while it is in another.

import (
	"encoding/json"
	"errors"
	"io/fs"

	"graven/internal/engine/datakeys"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/backupwire"
	"graven/internal/storage/fsx"
)

// nodeFolders returns the vault's present folder and the noted one. Each is zero if it is unknown. The error
// is that of a note which may exist, but cannot be read.
func (l *Ledger) nodeFolders() (present, noted datakeys.Writer, err error) {
	disk, can := fsx.As[fsx.Identifier](l.Host.Disk)
	if !can {
		return present, noted, nil
	}
	var h datakeys.History
	h.Identify(disk, vaultdir.VaultsName+"/"+l.Name)
	text, err := l.Dir.ReadFile(backupwire.NodeFolderFile, 4<<10)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fsx.ErrTooLarge) {
		return h.Writer, noted, err
	}
	_ = json.Unmarshal(text, &noted) // a garbled note is written again
	return h.Writer, noted, nil
}

// NoteNodeFolder notes the folder of a node's vault, unless one is noted.
func (l *Ledger) NoteNodeFolder() {
	present, noted, err := l.nodeFolders()
	if err != nil {
		l.Options.Logger.Warn("the note of the node's folder cannot be read, so this node counts as a copy; make the file readable", "vault", l.Name, "err", err)
		return
	}
	if noted.Path != "" || present.Path == "" {
		return
	}
	text, _ := json.Marshal(present) // it cannot fail
	if err := l.Dir.Replace(backupwire.NodeFolderFile, text); err != nil {
		l.Options.Logger.Warn("the node's folder was not noted, so a copy of it would pass for this node", "vault", l.Name, "err", err)
	}
}

func (l *Ledger) isCopiedNode() bool {
	present, noted, err := l.nodeFolders()
	return err != nil || !present.IsAt(noted) // a snapshot keeps the inode
}
