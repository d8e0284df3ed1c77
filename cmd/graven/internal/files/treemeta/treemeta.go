// Package treemeta is the stored format of file metadata: modes, modification times, symbolic links
// and folders. docs/format.md has the field table.
//
// The metadata of a folder is a sequence of parts. A part is an ordinary value with the media type
// [MediaType], stored under a [Key] next to the folder's files. It holds JSON Lines: a header, then
// one entry for each name that changed. A reader applies the parts in the order of their numbers, and
// a later entry replaces an earlier one of the same name. Changes only ever need a new key, so they
// can be recorded under a write-once policy.
//
//	{"format":"graven/tree","v":1}
//	{"name":".","type":"dir","mode":"0755","mtime":"2026-01-02T03:04:05Z"}
//	{"name":"latest","type":"link","mtime":"2026-01-02T03:04:05Z","target":"run.sh"}
//	{"name":"run.sh","type":"file","mode":"0755","mtime":"2026-01-02T03:04:05.5Z"}
//
// Anyone who may write to the vault can write a part, so [Parse] validates every field.
package treemeta

import (
	"fmt"
	"io/fs"
	"strconv"
	"strings"
	"time"

	"graven/internal/format/retain"
)

const (
	// MediaType marks a value as a part. A key of the right form with another type is an ordinary file.
	MediaType = retain.FileMetaType
	// Marker separates the key prefix that a part describes from the part's number.
	Marker = retain.FileMetaMarker
	// MaxNumber is the highest number of a part.
	MaxNumber = 99_999_999
	// MaxSize is the size limit of a part in bytes.
	MaxSize = retain.MaxFileMeta
	// Self is the name of the entry that describes the folder itself.
	Self = "."
)

// Kind is the type of an entry.
type Kind uint8

// The kinds of entries.
const (
	Gone Kind = iota // cancels the earlier entries of the name
	File
	Dir
	Link
)

// String returns the kind as it is stored.
func (k Kind) String() string { return [...]string{"gone", "file", "dir", "link"}[k] }

// Entry describes one name in a folder.
type Entry struct {
	Name   string
	Kind   Kind
	Mode   fs.FileMode // of a file or of Self: permission, setuid, setgid and sticky bits
	Time   time.Time   // of the last modification; zero if unknown
	Target string      // of a link
}

// ModeBits are the bits of a mode that an entry records.
const ModeBits = fs.ModePerm | fs.ModeSetuid | fs.ModeSetgid | fs.ModeSticky

// Equal reports whether two entries say the same.
func (e Entry) Equal(o Entry) bool {
	return e.Name == o.Name && e.Kind == o.Kind && e.Mode == o.Mode && e.Time.Equal(o.Time) && e.Target == o.Target
}

// Storable returns t, or the zero time if RFC 3339 cannot express t.
func Storable(t time.Time) time.Time {
	if year := t.UTC().Year(); year < 1 || year > 9999 {
		return time.Time{}
	}
	return t
}

// Key returns the key of a part. The part's entries describe the keys stem + name.
func Key(stem string, number int) string { return fmt.Sprintf("%s%s%08d", stem, Marker, number) }

// SplitKey is the inverse of [Key].
func SplitKey(key string) (stem string, number int, ok bool) {
	const digits = 8
	if len(key) < digits {
		return "", 0, false
	}
	stem, ok = strings.CutSuffix(key[:len(key)-digits], Marker)
	if !ok {
		return "", 0, false
	}
	n, err := strconv.ParseUint(key[len(key)-digits:], 10, 31)
	return stem, int(n), err == nil
}

// IsPart reports whether a key with a value of this media type is a part.
func IsPart(key, mediaType string) bool {
	_, _, ok := SplitKey(key)
	return ok && mediaType == MediaType
}
