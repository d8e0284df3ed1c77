package filetree

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"

	"graven/cmd/graven/internal/files/treemeta"
	"graven/internal/engine/ledger"
)

// EmptyError is the error of an import with Delete that finds a folder without files, although the vault has keys in it. That is
// how a drive looks when it is not mounted.
type EmptyError struct{ Dir string }

func (e *EmptyError) Error() string { return e.Dir + ": the folder has no files to import" }

// errPrivateKey is why a file with one of Graven's private keys is not imported.
var errPrivateKey = errors.New("it holds a private key, which every reader of the vault could get; leave it out with --exclude")

// hasFiles reports whether there is a file or link to import below n.
func (n *node) hasFiles() bool { return n.has(treemeta.File) || n.has(treemeta.Link) }

func (n *node) has(kind treemeta.Kind) bool {
	for i := range n.children {
		if c := &n.children[i]; !c.held && (c.Kind == kind || c.has(kind)) {
			return true
		}
	}
	return false
}

// checkDelete refuses a deletion that is probably a mistake.
func (im *importer) checkDelete() error {
	if im.top.hasFiles() && im.o.Prefix == "" && im.unrelated() {
		return ErrUnrelated
	}
	for i := range im.known.versions {
		if path, ok := im.pathOf(&im.known.versions[i]); ok && !im.o.AllowEmpty && im.gone(path, treemeta.File) {
			if folder, found := im.emptyFolderOf(path); found {
				return &EmptyError{filepath.Join(im.dir, folder)}
			}
		}
	}
	return nil
}

// emptyFolderOf returns the highest folder above a path that still exists, but has no files.
func (t *Tree) emptyFolderOf(path string) (folder string, found bool) {
	for end, c := range "/" + path {
		if c != '/' {
			continue
		}
		if n := t.find(path[:end]); n != nil && n.Kind == treemeta.Dir && !n.hasFiles() {
			return path[:end], true
		}
	}
	return "", false
}

// privateKeys finds signing keys, recovery keys, master keys and data keys. Comments and a byte order mark may precede them.
var privateKeys = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`\A\x{feff}?(\s*#.*\n)*\s*(PRIVATE\+KEY\+|AGE-SECRET-KEY-|graven-master-key \d|graven-keyring \d)`)
})

// IsPrivateKey recognizes a key file by its extension, which also finds encrypted keys, or by its text.
func IsPrivateKey(in *os.File) bool {
	var start [1 << 10]byte
	n, _ := in.ReadAt(start[:], 0) // whoever reads the file next gets the error
	return strings.HasSuffix(in.Name(), ".skey") || privateKeys().Match(start[:n])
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
	var parts []ledger.Entry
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
