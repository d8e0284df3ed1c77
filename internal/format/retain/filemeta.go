package retain

// An import stores the dates and modes of a folder's files in numbered keys, called parts. A part describes the version
// that each of its files has when it is written. While it exists, it also describes later versions that no later part does.

import (
	"bytes"
	"cmp"
	"encoding/json"
	"iter"
	"slices"
	"time"

	"graven/internal/format/record"
	"graven/internal/format/record/encryption"
	"graven/internal/format/record/retention"
)

// The form of a part.
const (
	// FileMetaType is its media type.
	FileMetaType = "application/vnd.graven.tree+jsonl"
	// FileMetaMarker is in its key, between the prefix of the files and eight digits.
	FileMetaMarker = ".graven-meta."
	// MaxFileMeta is its greatest size in bytes.
	MaxFileMeta = 4 << 20
)

// IsFileMeta reports whether an op puts a part.
func IsFileMeta(op *record.Op) bool {
	if op.Type != FileMetaType || op.Kind != record.OpPut || op.Space != record.SpaceUser {
		return false
	}
	head := bytes.TrimRight(op.Key, "0123456789")
	return len(op.Key)-len(head) == 8 && bytes.HasSuffix(head, []byte(FileMetaMarker))
}

// stemOf returns what the keys of a part's files begin with.
func stemOf(part Use) []byte {
	return part.Op.Key[:bytes.LastIndex(part.Op.Key, []byte(FileMetaMarker))]
}

// listedFile is an entry of a part.
type listedFile struct {
	name     string
	modified time.Time // zero if the entry has none
}

// filesIn returns the files in a part. known is false if the part exists, but cannot be read from this disk.
func (f *finder) filesIn(part Use) (files []listedFile, known bool, err error) {
	where, err := f.Locate(part)
	if err != nil {
		return nil, true, err
	}
	files, known = f.filesAt(part, where.State)
	return files, known, nil
}

// filesAt is filesIn for a part that has been located.
func (f *finder) filesAt(part Use, state retention.State) (files []listedFile, known bool) {
	switch {
	case state == retention.Erased, part.Op.Size > MaxFileMeta+encryption.Overhead:
		return nil, true
	case state != retention.Readable:
		return nil, false
	}
	text, unreadable := f.Plaintext(part)
	for line := range bytes.Lines(text) {
		var entry struct {
			Name, Type string
			Name64     []byte
			V          int
			Mtime      any
		}
		if json.Unmarshal(line, &entry) != nil {
			continue
		}
		if entry.V > 1 {
			return nil, false
		}
		if entry.Type == "file" {
			text, _ := entry.Mtime.(string)
			modified, _ := time.Parse(time.RFC3339Nano, text) // the entry describes its file also without a time
			files = append(files, listedFile{cmp.Or(entry.Name, string(entry.Name64)), modified})
		}
	}
	return files, unreadable == nil
}

// namesUnder returns the names of all files that a folder has had.
func (f *finder) namesUnder(stem []byte) (names []string, err error) {
	f.dependOnAll(record.SpaceUser, stem)
	for key, err := range f.Keys(record.SpaceUser, stem) {
		if err != nil {
			return nil, err
		}
		if name := key[len(stem):]; !bytes.Contains(name, []byte("/")) {
			names = append(names, string(name))
		}
	}
	return names, nil
}

// DescribedFiles returns the versions that a part describes. One that cannot be read may describe any file of its folder,
// except those of another data subject than its own.
func (r *Reader) DescribedFiles(part Use) ([]Use, error) {
	listed, known, err := r.finder.filesIn(part)
	var names []string
	for _, file := range listed {
		names = append(names, file.name)
	}
	if err == nil && !known {
		names, err = r.finder.namesUnder(stemOf(part))
	}
	if err != nil {
		return nil, err
	}
	files, err := r.finder.filesNamed(part, names)
	if err != nil || known {
		return files, err
	}
	own, err := r.dataKey(part.Op.Enc)
	return slices.DeleteFunc(files, func(file Use) bool {
		other, _ := r.dataKey(file.Op.Enc) // after an error the file stays
		return own.hasSubject() && other.hasSubject() && own.Pseudonym != other.Pseudonym
	}), err
}

func (f *finder) filesNamed(part Use, names []string) (files []Use, err error) {
	for _, name := range names {
		key := slices.Concat(stemOf(part), []byte(name))
		records, err := f.describedVersions(part, key)
		if err != nil {
			return nil, err
		}
		for _, seq := range records {
			file, err := f.put(record.SpaceUser, key, seq)
			if err != nil {
				return nil, err
			}
			if !IsFileMeta(file.Op) && KindOf(file.Op) == KeyVersion {
				files = append(files, file)
			}
		}
	}
	return files, nil
}

// describedVersions returns the records of the versions that a part describes, of a file that it names.
func (f *finder) describedVersions(part Use, key []byte) (records []uint64, err error) {
	replaced, err := f.Write(record.SpaceUser, part.Op.Key, part.Op.N+1)
	if err != nil {
		return nil, err
	}
	if replaced.Seq == 0 {
		f.dependOn(record.SpaceUser, key)
	}
	last := cmp.Or(replaced.Seq, upcoming) // the last record at which both the part and the version exist
	for v, err := range f.Writes(record.SpaceUser, key, last) {
		superseded := false
		if err == nil && v.Live && v.Seq > part.Seq {
			superseded, err = f.mentionedAgain(part, key, last)
		}
		if err != nil {
			return nil, err
		}
		if v.Live && !superseded {
			records = append(records, v.Seq)
		}
		if v.Seq <= part.Seq {
			break
		}
		last = v.Seq - 1
	}
	return records, nil
}

// mentionedAgain reports whether a later part, up to a record, names a file.
func (f *finder) mentionedAgain(part Use, key []byte, upTo uint64) (bool, error) {
	stem := stemOf(part)
	m, err := f.mentionsIn(stem)
	return slices.ContainsFunc(m[string(key[len(stem):])], func(later mention) bool { return part.Seq < later.Seq && later.Seq <= upTo }), err
}

// mentionsOf yields the parts that describe a version. The prefix of an import need not end with a slash.
func (f *finder) mentionsOf(file Use) iter.Seq2[mention, error] {
	return func(yield func(mention, error) bool) {
		key := file.Op.Key
		for cut := bytes.LastIndexByte(key, '/') + 1; cut < len(key); cut++ {
			m, err := f.mentionsIn(key[:cut])
			if err != nil {
				yield(mention{}, err)
				return
			}
			for _, part := range slices.Concat(m[string(key[cut:])], m[""]) {
				records, err := f.describedVersions(*part.Use, key)
				if err == nil && !slices.Contains(records, file.Seq) {
					continue
				}
				if !yield(part, err) || err != nil {
					return
				}
			}
		}
	}
}
