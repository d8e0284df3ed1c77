// Package savedrun reads and writes the file in which a clean close saves the index of the unfinished run
// (docs/format.md §12.8).
//
// The file is a short text that says which records it is about, followed by named parts and a checksum. The parts
// are opaque here: they are the tables of an index segment, and a list of block prefixes.
//
// [Parse] accepts only what [Append] writes, and verifies the checksum of the whole file first. It cannot know whether
// the file belongs to a log. The caller compares [File.Commit] with the line at [File.Line].
package savedrun

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"github.com/cespare/xxhash/v2"

	"graven/internal/format/merkle"
	"graven/internal/format/record"
)

// Errors of [Parse].
var (
	ErrVersion = errors.New("the saved run has an unknown format version")
	ErrInvalid = errors.New("the saved run is damaged")
)

// File is the content of a saved run.
type File struct {
	Vault    record.VaultID
	Number   uint64 // of the run
	From, To uint64 // the records of the run so far; the last is a commit line
	Ops      uint64 // in these records
	Bytes    uint64 // of their op lines

	Commit merkle.Hash // leaf hash of record To-1
	Line   Line        // where the log has that record

	Parts []Part
}

// Line is the place of a line in the log.
type Line struct {
	File   uint64 // the first seq of the log file
	Offset uint64 // in bytes
	Length uint16 // in bytes, without the newline
}

// Part is a named section of the file. Its name has no white space.
type Part struct {
	Name string
	Data []byte
}

// Part returns the data of a part, or nil if there is none with that name.
func (f *File) Part(name string) []byte {
	for _, p := range f.Parts {
		if p.Name == name {
			return p.Data
		}
	}
	return nil
}

const (
	magic      = "graven-run "
	firstLine  = magic + "1 "
	trailerLen = 17
)

// Append appends the bytes of the file to dst.
func Append(dst []byte, f *File) []byte {
	start := len(dst)
	dst = f.appendHeader(dst)
	for _, p := range f.Parts {
		dst = append(dst, p.Data...)
	}
	return append(dst, trailer(dst[start:])...)
}

func (f *File) appendHeader(dst []byte) []byte {
	dst = fmt.Appendf(dst, "%s%v\nrun %d %d %d %d %d\n", firstLine, f.Vault, f.Number, f.From, f.To, f.Ops, f.Bytes)
	dst = fmt.Appendf(dst, "commit %x %d %d %d\n", f.Commit[:], f.Line.File, f.Line.Offset, f.Line.Length)
	for _, p := range f.Parts {
		dst = fmt.Appendf(dst, "part %s %d\n", p.Name, len(p.Data))
	}
	return append(dst, '\n')
}

func trailer(body []byte) []byte { return fmt.Appendf(nil, "%016x\n", xxhash.Sum64(body)) }

// Parse reads a file. The parts share their memory with b. The error matches [ErrVersion] or [ErrInvalid].
func Parse(b []byte) (*File, error) {
	if bytes.HasPrefix(b, []byte(magic)) && !bytes.HasPrefix(b, []byte(firstLine)) {
		return nil, ErrVersion
	}
	body := b[:max(0, len(b)-trailerLen)]
	if want, got := trailer(body), b[len(body):]; !bytes.Equal(got, want) {
		return nil, fmt.Errorf("%w: it ends with %q, expected the checksum %q", ErrInvalid, got, want)
	}
	header, data, _ := bytes.Cut(body, []byte("\n\n"))
	f, err := parseBody(strings.Split(string(header), "\n"), data)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if !bytes.Equal(f.appendHeader(nil), body[:len(body)-len(data)]) {
		return nil, fmt.Errorf("%w: the header is not in canonical form", ErrInvalid)
	}
	return f, nil
}

// parseBody reads the lines of the header and divides data into the parts that they list.
func parseBody(lines []string, data []byte) (*File, error) {
	if len(lines) < 3 {
		return nil, fmt.Errorf("the header has %d lines, expected at least 3", len(lines))
	}
	f := new(File)
	var vault, commit []byte
	_, err := fmt.Sscanf(strings.Join(lines[:3], "\n"), firstLine+"%x\nrun %d %d %d %d %d\ncommit %x %d %d %d",
		&vault, &f.Number, &f.From, &f.To, &f.Ops, &f.Bytes, &commit, &f.Line.File, &f.Line.Offset, &f.Line.Length)
	if err != nil {
		return nil, err
	}
	copy(f.Vault[:], vault)
	copy(f.Commit[:], commit)
	if f.From >= f.To {
		return nil, fmt.Errorf("it has no records: [%d, %d)", f.From, f.To)
	}
	for _, line := range lines[3:] {
		var name string
		var length uint64
		if _, err := fmt.Sscanf(line, "part %s %d", &name, &length); err != nil {
			return nil, err
		}
		if length > uint64(len(data)) {
			return nil, fmt.Errorf("part %s has %d bytes, but only %d are left", name, length, len(data))
		}
		f.Parts, data = append(f.Parts, Part{name, data[:length:length]}), data[length:]
	}
	if len(data) > 0 {
		return nil, fmt.Errorf("%d bytes follow the last part", len(data))
	}
	return f, nil
}
