package filetree

import (
	"bytes"
	"errors"
	"os"
	"strings"

	"graven"
	"graven/cmd/graven/internal/files/treemeta"
)

// ErrEmpty is the error of an import with Delete from a tree without files, which is how a drive
// looks when it is not mounted.
var ErrEmpty = errors.New("the folder has no files to import")

// hasFiles reports whether there is a file or link to import below n.
func (n *node) hasFiles() bool {
	for i := range n.children {
		if c := &n.children[i]; !c.held && (c.Kind != treemeta.Dir || c.hasFiles()) {
			return true
		}
	}
	return false
}

// checkDelete refuses a deletion that is probably a mistake.
func (im *importer) checkDelete() error {
	if im.top.hasFiles() {
		if im.o.Prefix == "" && im.unrelated() {
			return ErrUnrelated
		}
		return nil
	}
	for i := range im.known.versions {
		if path, ok := im.pathOf(&im.known.versions[i]); ok && !im.o.AllowEmpty && im.gone(path, treemeta.File) {
			return ErrEmpty
		}
	}
	return nil
}

// isSigningKey recognizes a key file by its extension, which also finds encrypted keys, or by its text.
func isSigningKey(in *os.File, n *node) bool {
	const mark, maxKeyFile = "PRIVATE+KEY+", 8 << 10
	if strings.HasSuffix(n.Name, ".skey") {
		return true
	}
	if n.size > maxKeyFile {
		return false
	}
	var start [len(mark)]byte
	_, err := in.ReadAt(start[:], 0)
	return err == nil && bytes.Equal(start[:], []byte(mark))
}

// metadataIsStale reports whether an earlier import recorded metadata that no longer describes the
// files. Metadata that cannot be read counts as absent, since a caller may lack the right to read.
func (im *importer) metadataIsStale() bool {
	entries, tracked := im.recordedIn("")
	stale := tracked && im.top.differsFrom(entries)
	_ = im.top.walk("", func(n *node, path string) error {
		// If the top has no metadata, a subfolder may have its own. Look only where a file was replaced.
		if !stale && n.Kind == treemeta.Dir && (tracked || im.replacedIn[path+"/"]) && im.ctx.Err() == nil {
			entries, has := im.recordedIn(path + "/")
			stale = (tracked || has) && n.differsFrom(entries)
		}
		return nil
	})
	return stale
}

// recordedIn returns the metadata of a folder, and whether it has any.
func (im *importer) recordedIn(base string) (entries map[string]recorded, has bool) {
	entries = map[string]recorded{}
	stem := im.o.Prefix + base
	var parts []graven.Entry
	if im.known != nil {
		parts = im.known.parts[stem]
	} else if l, err := list(im.ctx, im.vault, stem+treemeta.Marker); err == nil {
		parts = l.parts[stem]
	}
	for _, part := range parts {
		changes, err := readPart(im.vault, part)
		if err != nil {
			return nil, false
		}
		for _, e := range changes {
			apply(entries, e, part.Seq)
		}
	}
	return entries, len(parts) > 0
}

// differsFrom reports whether a file directly in the folder n was stored or is not as recorded.
func (n *node) differsFrom(entries map[string]recorded) bool {
	for i := range n.children {
		if c := &n.children[i]; !c.held && c.Kind == treemeta.File && (c.stored || !entries[c.Name].Equal(c.Entry)) {
			return true
		}
	}
	return false
}
