package tlog

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
)

// The names and types of C2SP tlog-mirror.
const (
	AddEntriesPath = "/add-entries"
	EntriesType    = "application/octet-stream" // of the request
	InfoType       = "text/x.tlog.mirror-info"  // of the answers 202 and 409
)

// MaxBundle is the length of the longest entry bundle in bytes.
const MaxBundle = merkle.TileWidth * (2 + 1<<16 - 1)

// Upload is how the body of add-entries begins. Numbers are big-endian:
//
//	2 bytes, and so many    the log's origin
//	8 bytes                 start: the first entry that is sent
//	8 bytes                 end: the size of a checkpoint that the mirror has taken
//	2 bytes, and so many    a ticket of the mirror, or nothing
//
// Behind it come some or all of the packages from start to end, see [Upload.PackageEnd].
type Upload struct {
	Origin     string
	Start, End uint64
	Ticket     []byte
}

// Append appends the beginning of the body.
func (u Upload) Append(dst []byte) []byte {
	dst = AppendEntry(dst, []byte(u.Origin))
	dst = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, u.Start), u.End)
	return AppendEntry(dst, u.Ticket)
}

// ReadUpload reads the beginning of the body. Errors wrap ErrFormat.
func ReadUpload(r io.Reader) (Upload, error) {
	var sizes [16]byte
	var ticket []byte
	origin, err := readEntry(nil, r)
	if err == nil {
		_, err = io.ReadFull(r, sizes[:])
	}
	if err == nil {
		ticket, err = readEntry(nil, r)
	}
	if err != nil {
		return Upload{}, fmt.Errorf("%w: expected an origin, two sizes and a ticket: %w", ErrFormat, err)
	}
	u := Upload{string(origin[2:]), binary.BigEndian.Uint64(sizes[:]), binary.BigEndian.Uint64(sizes[8:]), ticket[2:]}
	if u.Start > u.End || u.End > proof.MaxSize {
		return Upload{}, fmt.Errorf("%w: an upload from %d to %d, expected start ≤ end ≤ %d", ErrFormat, u.Start, u.End, uint64(proof.MaxSize))
	}
	return u, nil
}

// PackageEnd is where the package ends that begins with an entry: with its bundle, or with the upload.
func (u Upload) PackageEnd(start uint64) uint64 {
	return min(u.End, start-start%merkle.TileWidth+merkle.TileWidth)
}

// Package is entries of one bundle with their proof:
//
//	2 bytes, and so many    each entry
//	1 byte                  how many hashes follow, at most 63
//	32 bytes                each hash
type Package struct {
	// Entries are as in a bundle.
	Entries []byte
	// Path proves the subtree from the first entry of the bundle, also if that is not sent, to the
	// last one here: see [merkle.VerifySubtree].
	Path []merkle.Hash
}

// Append appends the package.
func (p Package) Append(dst []byte) []byte {
	return append(append(append(dst, p.Entries...), byte(len(p.Path))), merkle.TileBytes(p.Path)...)
}

// ReadPackage reads a package of n entries. Errors wrap ErrFormat, and the reader's.
func ReadPackage(r io.Reader, n int) (p Package, err error) {
	for i := range n {
		if p.Entries, err = readEntry(p.Entries, r); err != nil {
			return Package{}, fmt.Errorf("%w: entry %d of %d in a package: %w", ErrFormat, i+1, n, err)
		}
	}
	var count [1]byte
	if _, err = io.ReadFull(r, count[:]); err == nil && count[0] > maxPath {
		err = fmt.Errorf("%d hashes, expected at most %d", count[0], maxPath)
	}
	p.Path = make([]merkle.Hash, count[0])
	for i := 0; i < len(p.Path) && err == nil; i++ {
		_, err = io.ReadFull(r, p.Path[i][:])
	}
	if err != nil {
		return Package{}, fmt.Errorf("%w: the proof of a package: %w", ErrFormat, err)
	}
	return p, nil
}

// AppendEntry appends at most 65,535 bytes as a bundle has them: behind their length.
func AppendEntry(dst, entry []byte) []byte {
	return append(binary.BigEndian.AppendUint16(dst, uint16(len(entry))), entry...)
}

// readEntry appends an entry with its length.
func readEntry(dst []byte, r io.Reader) ([]byte, error) {
	at := len(dst)
	dst = append(dst, 0, 0)
	if _, err := io.ReadFull(r, dst[at:]); err != nil {
		return nil, err
	}
	n := int(binary.BigEndian.Uint16(dst[at:]))
	dst = slices.Grow(dst, n)[:at+2+n]
	_, err := io.ReadFull(r, dst[at+2:])
	return dst, err
}

// Entries returns those of a bundle, which share its memory. Errors wrap ErrFormat.
func Entries(bundle []byte) (entries [][]byte, err error) {
	for len(bundle) > 0 {
		if len(entries) == merkle.TileWidth || len(bundle) < 2 || len(bundle) < 2+int(binary.BigEndian.Uint16(bundle)) {
			return nil, fmt.Errorf("%w: after %d entries, a bundle has %d bytes that are not a valid entry", ErrFormat, len(entries), len(bundle))
		}
		end := 2 + int(binary.BigEndian.Uint16(bundle))
		entries, bundle = append(entries, bundle[2:end]), bundle[end:]
	}
	return entries, nil
}

// Bundle is the opposite of [Entries].
func Bundle(entries [][]byte) (bundle []byte) {
	for _, e := range entries {
		bundle = AppendEntry(bundle, e)
	}
	return bundle
}

// Info is where a mirror wants an upload to go on, in three lines:
//
//	<size>      decimal: of a checkpoint that it has taken
//	<next>      decimal: the first entry that it lacks
//	<base64>    a ticket, by which it knows that checkpoint again
type Info struct {
	Size, Next uint64
	Ticket     []byte
}

// Encode returns the body of the answer.
func (i Info) Encode() []byte {
	return fmt.Appendf(nil, "%d\n%d\n%s\n", i.Size, i.Next, base64.StdEncoding.EncodeToString(i.Ticket))
}

// MaxTicket is the length of the longest ticket in bytes.
const MaxTicket = 1<<16 - 1

// ParseInfo parses the body of the answer. Errors wrap ErrFormat.
func ParseInfo(body []byte) (i Info, err error) {
	lines := bytes.SplitN(body, []byte{'\n'}, 4)
	if len(lines) == 4 {
		var errs [3]error
		i.Size, errs[0] = ParseSize(lines[0])
		i.Next, errs[1] = ParseSize(lines[1])
		i.Ticket, errs[2] = base64.StdEncoding.DecodeString(string(lines[2]))
		if errors.Join(errs[:]...) == nil && len(i.Ticket) <= MaxTicket && bytes.Equal(i.Encode(), body) {
			return i, nil
		}
	}
	return Info{}, fmt.Errorf("%w: a mirror answered %.80q, expected a size, an index and a ticket, each on its own line", ErrFormat, body)
}
