package filetree

// An import writes only what has changed. Where it cannot tell, it stores the file and says so, because a retention period
// keeps every copy.

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"

	"graven/cmd/graven/internal/files/steady"
	"graven/cmd/graven/internal/files/treemeta"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
	"graven/internal/format/retain"
	"graven/internal/util/iox"
)

const (
	// singleLookups are made before the prefix is listed, which would not pay for fewer files.
	singleLookups = 32
	// keysPerFile keys are listed in less time than a server takes for one lookup.
	keysPerFile = 8
)

// listPrefix returns the newest version of each key under the prefix, and nil for a deleted one. It returns no map if the
// keys cannot be listed, or if there are so many that lookups are faster.
func (im *importer) listPrefix() map[string]*version {
	files := 0
	_ = im.top.walk("", func(n *node, _ string) error {
		if n.Kind == treemeta.File {
			files++
		}
		return nil
	})
	versions := map[string]*version{}
	for e, err := range im.vault.List(ledger.Query{Prefix: []byte(im.o.Prefix), Deleted: true}) {
		if err != nil || im.ctx.Err() != nil || len(versions) == keysPerFile*files {
			return nil
		}
		if versions[string(e.Key)] = nil; e.Live {
			versions[string(e.Key)] = new(versionOf(e))
		}
	}
	return versions
}

// lookup returns the newest version of a key, or nil. Without a listing, any error counts as an absent
// key. denied is set for a caller that has the right to write but not to read.
func (im *importer) lookup(key string) (_ *version, denied bool) {
	if im.known != nil {
		return im.known.get(key), false
	}
	if im.lookups++; im.lookups == singleLookups+1 && !im.blind {
		im.listedAhead = im.listPrefix()
	}
	if im.listedAhead != nil {
		return im.listedAhead[key], false
	}
	e, err := im.vault.Get([]byte(key))
	switch {
	case errors.Is(err, base.ErrNotFound), errors.Is(err, base.ErrDenied):
		return nil, errors.Is(err, base.ErrDenied)
	case err != nil:
		im.warnOfRepeat("their keys cannot be looked up", key, err)
		return nil, false
	}
	return new(versionOf(e)), false
}

var errBlind = errors.New("without the role read, and with a prefix also prove, every import would store all files again, because it cannot save their digests; " +
	"set XDG_STATE_HOME to a folder that it can write")

// beginBlind prepares for comparing files with the memory alone. key is the first that cannot be looked up.
func (im *importer) beginBlind(key string) error {
	if im.blind = true; im.o.Memory == "" {
		return errBlind
	}
	if len(im.memory.earlier) > 0 {
		return nil
	}
	im.warnOfRepeat("no earlier import has saved their digests here, and comparing them with the vault requires the role read, and with a prefix also prove", key, nil)
	if im.o.DryRun {
		return nil
	}
	if err := im.memory.write(); err != nil { // before anything is stored
		return fmt.Errorf("%w: %w", errBlind, err)
	}
	return nil
}

// wasSent reports whether an earlier import has stored the file's contents under its key.
func (im *importer) wasSent(key string, in *os.File, size int64) (bool, error) {
	if len(im.memory.earlier) == 0 {
		return false, nil
	}
	id, err := im.hash(in, size)
	if err != nil || !im.memory.earlier[im.sentEquality(key, id)] {
		return false, err
	}
	im.noteSent(key, id)
	return true, nil
}

// hash returns the id of a file's contents, and leaves the file at its start.
func (im *importer) hash(in *os.File, size int64) (record.ID, error) {
	h := sha256.New()
	buffer := make([]byte, min(size+1, 256<<10))
	if _, err := io.CopyBuffer(iox.ContextWriter(im.ctx, io.MultiWriter(h, iox.Count(im.meter.add))), steady.NewReader(in), buffer); err != nil {
		return record.ID{}, err
	}
	_, err := in.Seek(0, io.SeekStart)
	return record.ID(h.Sum(nil)), err
}

// unchanged reports whether old still has the file's contents. A media type counts only if it was asked for,
// so that values stored without one are not written again. The file is left at its start.
func (im *importer) unchanged(old *version, in *os.File, size int64) (bool, error) {
	if old == nil || im.o.Type != "" && im.o.Type != old.mediaType && im.o.Type != retain.WithoutDate(old.mediaType) {
		return false, nil
	}
	mayBeEncrypted := old.size == uint64(size)+encryption.Overhead
	if old.size != uint64(size) && !mayBeEncrypted {
		return false, nil
	}
	id, err := im.hash(in, size)
	if err != nil {
		return false, err
	}
	if mayBeEncrypted && !im.decryptsTo(old, id) || !mayBeEncrypted && id != old.value {
		return false, nil
	}
	if im.o.Filed != nil && !im.o.Filed(old.key, old.seq) {
		if im.vault.StateOf(old.entry()) == retention.Erased {
			return false, nil
		}
		im.warnOfRepeat("their stored versions have another class or data subject", old.key, nil)
		return false, nil
	}
	kept, err := im.vault.Keeps(old.entry())
	if errors.Is(err, base.ErrDamaged) {
		im.result.Damaged++
	}
	if kept {
		im.noteSent(old.key, id)
	}
	return kept, err
}

// decryptsTo reports whether a value that may be encrypted has a plaintext. It downloads the value unless an earlier
// import has found that.
func (im *importer) decryptsTo(old *version, plain record.ID) bool {
	e := valueEquality(old.value, plain)
	if !im.memory.earlier[e] || !im.isPresent(old.entry()) {
		if id, ok := im.plainID(old); !ok || id != plain {
			return false
		}
	}
	im.memory.kept[e] = true
	return true
}

// plainID hashes a value that may be encrypted, since the ledger has only the id of its ciphertext. ok is false if the
// value cannot be read.
func (im *importer) plainID(old *version) (id record.ID, ok bool) {
	h := sha256.New()
	e, err := im.vault.Get([]byte(old.key))
	if err == nil && e.Seq != old.seq { // it was written since the listing
		return id, false
	}
	if err == nil {
		err = im.vault.WriteValue(iox.ContextWriter(im.ctx, h), e)
	}
	if err != nil && !errors.Is(err, retention.ErrErased) { // the vault reports an erasure
		im.warnOfRepeat("their encrypted values cannot be read for a comparison", old.key, err)
	}
	return record.ID(h.Sum(nil)), err == nil
}

// warnOfRepeat says once for each reason that files are stored again. example is the first such key, and cause may be nil.
func (im *importer) warnOfRepeat(reason, example string, cause error) {
	if im.repeats[reason] || im.ctx.Err() != nil {
		return
	}
	im.repeats[reason] = true
	text := fmt.Sprintf("files are stored again even if they are unchanged, because %s; the first is %q", reason, example)
	if cause != nil {
		text += ": " + cause.Error()
	}
	im.warn(text)
}
