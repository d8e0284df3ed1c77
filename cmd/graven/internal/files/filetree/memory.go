package filetree

// The ledger has only the id of an encrypted value, and metadata is in values too. To compare them, an import would have to
// download them every night, perhaps from an archive. So it remembers what it has found equal. A digest is tied to the stored
// bytes that it is about, so one that is outdated or from another vault matches nothing, and a lost one costs only a download.

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/util/replace"
)

const memoryHeader = "graven-import-memory 1\n"

// equality is the digest of a statement that something in the vault equals something on disk.
type equality [16]byte

func valueEquality(stored, plain record.ID) equality {
	sum := sha256.Sum256(slices.Concat(stored[:], plain[:]))
	return equality(sum[:])
}

// doubtEquality returns the statement that an erased value may have had some contents. Without it, the next import would
// take the digests of other files for a sign that this one has changed.
func doubtEquality(erased, plain record.ID) equality {
	sum := sha256.Sum256(slices.Concat([]byte("doubt "), erased[:], plain[:]))
	return equality(sum[:])
}

// sentEquality returns the statement that an import has stored some contents under a key. It is for a caller that may not read.
func (im *importer) sentEquality(key string, plain record.ID) equality {
	sum := sha256.Sum256(fmt.Appendf(nil, "sent %q %q %q %v", im.o.Destination, im.o.Type, key, plain))
	return equality(sum[:])
}

// noteSent keeps a later import from storing these contents again if its grant may not read, and cannot see an erasure.
func (im *importer) noteSent(key string, plain record.ID) {
	if im.o.Destination != "" {
		im.memory.kept[im.sentEquality(key, plain)] = true
		im.sent++
	}
}

// memory has the equalities of the last import of a folder. It saves only those that this one has used or found.
type memory struct {
	file          string // empty if nothing is saved
	earlier, kept map[equality]bool
}

func loadMemory(file string) *memory {
	m := &memory{file: file, earlier: map[equality]bool{}, kept: map[equality]bool{}}
	text, _ := os.ReadFile(file) // without it, values are compared by their bytes
	if digests, known := bytes.CutPrefix(text, []byte(memoryHeader)); known && len(digests)%len(equality{}) == 0 {
		for digest := range slices.Chunk(digests, len(equality{})) {
			m.earlier[equality(digest)] = true
		}
	}
	return m
}

// save replaces the file. After an import that did not reach every file, it keeps the earlier equalities too.
func (m *memory) save(complete bool) error {
	if !complete {
		maps.Copy(m.kept, m.earlier)
	}
	if m.file == "" || maps.Equal(m.kept, m.earlier) {
		return nil
	}
	return m.write()
}

func (m *memory) write() error {
	if err := os.MkdirAll(filepath.Dir(m.file), 0o700); err != nil {
		return err
	}
	text := []byte(memoryHeader)
	for e := range m.kept {
		text = append(text, e[:]...)
	}
	_, err := replace.File(replace.Path(filepath.Dir(m.file)), filepath.Base(m.file), replace.Options{Mode: new(os.FileMode(0o600))}, func(w io.Writer) error {
		_, err := w.Write(text)
		return err
	})
	return err
}

// metadataEquality returns the statement that the metadata in a listing is up to date with the tree. It covers all that
// [importer.recordMetadata] decides by.
func (im *importer) metadataEquality(l *listing) equality {
	h := sha256.New()
	fmt.Fprintf(h, "%q %t %t %d\n", im.o.Prefix, im.o.Metadata, im.o.Delete, len(im.o.Exclude))
	for _, p := range im.o.Exclude {
		fmt.Fprintf(h, "%q\n", p.text)
	}
	for v := range l.under("") {
		fmt.Fprintf(h, "%q %d %v\n", v.key, v.seq, v.value)
	}
	var describe func(n *node)
	describe = func(n *node) {
		fmt.Fprintf(h, "%q %d %d %d %d %q %t %d\n", n.Name, n.Kind, n.Mode, n.Time.Unix(), n.Time.Nanosecond(), n.Target, n.held, len(n.children))
		for i := range n.children {
			describe(&n.children[i])
		}
	}
	describe(&im.top)
	return equality(h.Sum(nil))
}

// isPresent reports whether a version can be read, from the vault's disk or from its archive.
func (im *importer) isPresent(e ledger.Entry) bool {
	state := im.vault.StateOf(e)
	return state == retention.Readable || state == retention.Evicted
}

// knowsMetadata reports whether the last import has left the metadata as this one would.
func (im *importer) knowsMetadata() bool {
	e := im.metadataEquality(im.known)
	if im.result.Stored+im.result.Deleted > 0 || !im.memory.earlier[e] {
		return false
	}
	for _, parts := range im.known.parts {
		for _, part := range parts {
			if !im.isPresent(part) {
				return false
			}
		}
	}
	im.memory.kept[e] = true
	return true
}

// rememberWrites looks up what the import has stored, because the vault encrypts a value when it commits it.
func (im *importer) rememberWrites() {
	after := im.known
	if changed := im.result.Stored+im.result.Deleted+im.result.Recorded > 0; after != nil && changed {
		var err error
		if after, err = list(im.ctx, im.vault, im.o.Prefix); err != nil {
			return
		}
	}
	var listed map[string]*version
	if after == nil && len(im.encrypted) > singleLookups {
		listed = im.listPrefix()
	}
	for key, plain := range im.encrypted {
		v := listed[key]
		if after != nil {
			v = after.get(key)
		} else if listed == nil {
			if e, err := im.vault.Get([]byte(key)); err == nil {
				v = new(versionOf(e))
			}
		}
		if v != nil && im.vault.Committed(v.seq) && v.size >= encryption.Overhead {
			im.memory.kept[valueEquality(v.value, plain)] = true
		}
	}
	if after != nil && im.result.Failed == 0 && !im.lacksMetadata && !im.othersWrote(after) {
		im.memory.kept[im.metadataEquality(after)] = true
	}
}

// othersWrote reports whether a later listing differs from the first by more than this import's commits.
func (im *importer) othersWrote(after *listing) bool {
	for v := range after.under("") {
		if old := im.known.get(v.key); !im.vault.Committed(v.seq) && (old == nil || old.seq != v.seq) {
			return true
		}
	}
	for v := range im.known.under("") {
		if after.get(v.key) == nil && !v.isPart() { // a merge deletes parts
			return true
		}
	}
	return false
}
