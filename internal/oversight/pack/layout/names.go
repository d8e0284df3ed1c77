// Package layout is the format of an audit package (docs/format.md §31), as far as its writer and its verifier share
// it: the names of files, what a selection selects, the proof of a part, and the spelling of the trail.
package layout

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"
)

// The files that every package has, except Authorities, which only one with root certificates has.
const (
	Checkpoint  = "checkpoint"
	BasisFile   = "proofs/basis.txt"
	Authorities = "authorities.pem"
	TrailCSV    = "trail.csv"
	TrailJSONL  = "trail.jsonl"
	PageIndex   = "pages/index.js"
	Page        = "index.html"
	Readme      = "README.txt"
	Sums        = "SHA256SUMS"
)

// The files that version 2 adds.
const (
	NamedFile = "proofs/keys.txt"
	Omitted   = "omitted.jsonl"
)

// ListFile returns the name of a list proof. They count from 1.
func ListFile(number uint64) string { return fmt.Sprintf("proofs/lists/%06d.proof", number) }

// PartFile returns the name of the proof of a part. Parts count from 1.
func PartFile(part uint64) string { return fmt.Sprintf("proofs/records/%06d.txt", part) }

// PageFile returns the name of the script that lists a part for index.html.
func PageFile(part uint64) string { return fmt.Sprintf("pages/%06d.js", part) }

// Place is where an entry is in the trail. It names the entry's files.
type Place struct{ Part, Record, Op uint64 }

func (p Place) appendName(dst []byte, folder string) []byte {
	dst = append(append(dst, folder...), '/')
	for digit := uint64(100_000); digit > max(p.Part, 1); digit /= 10 {
		dst = append(dst, '0')
	}
	dst = append(strconv.AppendUint(dst, p.Part, 10), '/')
	dst = append(strconv.AppendUint(dst, p.Record, 10), '-')
	return strconv.AppendUint(dst, p.Op, 10)
}

func (p Place) in(folder string) string { return string(p.appendName(make([]byte, 0, 64), folder)) }

// File returns the name of a value's file. label is its key or its table, and ext an extension without its dot.
func (p Place) File(version int, label, ext string) string {
	name := p.appendName(make([]byte, 0, 128), "files")
	stem := stemOf(version, label)
	if end := path.Ext(stem); end == "."+ext || version > 3 && strings.Map(lowerASCII, end) == "."+ext {
		stem = strings.TrimSuffix(stem, end)
	}
	if stem != "" {
		name = append(append(name, '-'), stem...)
	}
	return string(append(append(name, '.'), ext...))
}

// Stored returns the name of the file with the ciphertext of a value.
func (p Place) Stored() string { return p.in("stored") + ".bin" }

// FullKey returns the name of the file with the full key of a shared batch, which can be too long for a cell.
func (p Place) FullKey() string { return p.in("stored") + ".key" }

// Evidence returns the name of a value's evidence record.
func (p Place) Evidence() string { return p.in("evidence") + ".ers" }

// maxStem is in bytes. Decomposition can triple them, and a name must still fit into 255.
const maxStem = 64

func endOf(label string) string { return label[max(0, len(label)-maxStem):] }

func isAlphanumeric(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9'
}

// stemOf returns a hint at a label that every file system accepts. The numbers before it make the name unique.
func stemOf(version int, label string) string {
	label = endOf(label)
	stem := make([]byte, 0, maxStem)
	gap := 0 // where the run of other bytes before i began
	for i, r := range label {
		if kept := isAlphanumeric(label[i]) || version > 3 && isKept(r); !kept {
			continue
		}
		if run := label[gap:i]; len(stem) > 0 && (run == "." || run == "-") {
			stem = append(stem, run...)
		} else if len(stem) > 0 && run != "" {
			stem = append(stem, '_')
		}
		stem, gap = utf8.AppendRune(stem, r), i+utf8.RuneLen(r)
	}
	return string(stem)
}

// safeExtensions are those that neither a browser nor a desktop runs as a program, a page or a sheet of formulas.
var safeExtensions = strings.Fields("bin docx gif gz jpeg jpg json mp3 mp4 odp ods odt pdf png pptx tif tiff txt wav webp xlsx zip")

// IsSafeExtension reports whether the file of a value may have an extension, which is given without its dot.
func IsSafeExtension(ext string) bool { return slices.Contains(safeExtensions, ext) }

var extensionOfType = map[string]string{
	"application/gzip": "gz", "application/json": "json", "application/pdf": "pdf", "application/zip": "zip",
	"audio/mpeg": "mp3", "audio/wav": "wav", "video/mp4": "mp4",
	"image/gif": "gif", "image/jpeg": "jpg", "image/png": "png", "image/tiff": "tif", "image/webp": "webp",

	"application/vnd.oasis.opendocument.presentation":                           "odp",
	"application/vnd.oasis.opendocument.spreadsheet":                            "ods",
	"application/vnd.oasis.opendocument.text":                                   "odt",
	"application/vnd.openxmlformats-officedocument.presentationml.presentation": "pptx",
	"application/vnd.openxmlformats-officedocument.spreadsheetml.sheet":         "xlsx",
	"application/vnd.openxmlformats-officedocument.wordprocessingml.document":   "docx",
}

func bareType(mediaType string) string {
	mediaType, _, _ = strings.Cut(strings.ToLower(mediaType), ";")
	return strings.TrimSpace(mediaType)
}

// Extension chooses a safe extension for a value by its key, its media type, and whether it begins like text.
func Extension(key, mediaType string, text bool) string {
	if ext := strings.ToLower(strings.TrimPrefix(path.Ext(key), ".")); IsSafeExtension(ext) {
		return ext
	}
	if ext, ok := extensionOfType[bareType(mediaType)]; ok {
		return ext
	}
	if text || strings.HasPrefix(strings.ToLower(mediaType), "text/") {
		return "txt"
	}
	return "bin"
}

var nameInPackage = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:checkpoint|authorities\.pem|trail\.(?:csv|jsonl)|changes\.csv|(?:omitted|matches|possible)\.jsonl|index\.html|README\.txt|SHA256SUMS|report\.txt` +
		`|proofs/(?:basis\.txt|keys\.txt|lists/\d{6,16}\.proof|records/\d{6,16}\.txt)|pages/(?:index|\d{6,16})\.js` +
		`|tables/\d[\w.-]{0,100}\.csv|stored/\d{6,16}/[\d-]{3,40}\.(?:bin|key)|evidence/\d{6,16}/[\d-]{3,40}\.ers` +
		`|files/\d{6,16}/\d[\w.-]{2,110}\.[a-z\d]{1,8})$`)
})

// IsName reports whether a package can have a file of this name. No such name leads out of the package.
func IsName(name string) bool {
	inASCII := strings.Map(func(r rune) rune {
		if isKept(r) {
			return '_' // only a stem has this
		}
		return r
	}, name)
	hasStem := strings.HasPrefix(name, "files/") || strings.HasPrefix(name, "tables/")
	if !hasStem {
		return nameInPackage().MatchString(name)
	}
	return nameInPackage().MatchString(inASCII) && ownExtension(name) != ""
}
