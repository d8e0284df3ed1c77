package filetree

// The folder of a nightly import often still has a file whose value was shredded or destroyed. Storing it again would undo
// the erasure, so it is left out until it changes.

import (
	"fmt"
	"os"

	"graven/cmd/graven/internal/files/steady"
	"graven/cmd/graven/internal/files/treemeta"
	"graven/internal/engine/ledger"
	"graven/internal/format/notice"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
)

var (
	errErased      = fmt.Errorf("its value was erased, and the file has not changed; delete the file, or store it again with %w", notice.Run("graven put KEY FILE"))
	errMayBeErased = fmt.Errorf("its value was erased, and nothing shows whether the file has changed; delete the file, or store it again with %w", notice.Run("graven put KEY FILE"))
)

// checkNotErased returns errErased if a file has the contents of an erased version of its key. old is the newest version, or nil.
// An earlier version counts only if the file was not touched after it, because a file can return to contents that were pruned.
// The last value of a deleted key counts as the newest if it was shredded.
func (im *importer) checkNotErased(key string, old *version, in *os.File, size int64) error {
	if old == nil && im.wasNeverWritten(key) {
		return nil
	}
	fits := func(stored uint64) bool { return stored == uint64(size) || stored == uint64(size)+encryption.Overhead }
	var erased []version
	recent, last := im.vault.ErasedSince([]byte(key), steady.ChangeTime(in))
	for _, e := range recent {
		if fits(e.Size) {
			erased = append(erased, versionOf(e))
		}
	}
	newestErased := old != nil && fits(old.size) && im.vault.StateOf(old.entry()) == retention.Erased
	if old == nil && last != nil && fits(last.Size) {
		old, newestErased = new(versionOf(*last)), true
	}
	if len(erased) == 0 && !newestErased {
		return nil
	}
	id, err := im.hash(in, size)
	if err != nil {
		return err
	}
	for _, v := range erased {
		if encrypted := v.size != uint64(size); encrypted || v.value == id { // ciphertext cannot be compared without its key
			return im.keepErased(key, v.value, id)
		}
	}
	switch {
	case !newestErased:
	case old.value == id, im.memory.earlier[valueEquality(old.value, id)], im.memory.earlier[im.sentEquality(key, id)] && old.size != uint64(size):
		return im.keepErased(key, old.value, id)
	case old.size != uint64(size) && (len(im.memory.earlier) == 0 || im.memory.earlier[doubtEquality(old.value, id)]):
		im.memory.kept[doubtEquality(old.value, id)] = true
		return errMayBeErased
	}
	return nil
}

// keepErased returns errErased, and lets the next import recognize the file even if it is touched.
func (im *importer) keepErased(key string, stored, plain record.ID) error {
	im.noteSent(key, plain)
	if stored != plain {
		im.memory.kept[valueEquality(stored, plain)] = true
	}
	return errErased
}

// holdErasedFolders leaves out the folders whose files were all erased, because their metadata and links would be new data of the erased
// person. It reports whether n is or has an erased file.
func (n *node) holdErasedFolders() (erased bool) {
	for i := range n.children {
		erased = n.children[i].holdErasedFolders() || erased
	}
	n.held = n.held || erased && !n.has(treemeta.File)
	return erased || n.erased
}

// wasNeverWritten is false if it is not known.
func (im *importer) wasNeverWritten(key string) bool {
	if im.listedAhead == nil {
		return !im.wasUsed()
	}
	_, listed := im.listedAhead[key]
	return !listed
}

func (im *importer) prefixIsUsed() bool {
	for range im.vault.List(ledger.Query{Prefix: []byte(im.o.Prefix), Deleted: true, Limit: 1}) {
		return true // after an error too
	}
	return false
}
