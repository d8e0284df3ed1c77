package zipped

import (
	"archive/zip"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
)

// The format is that of PKWARE's APPNOTE 6.3, sections 4.3 and 4.6.9.
const (
	localSignature     = "PK\x03\x04"
	directorySignature = "PK\x01\x02"
	localHeaderSize    = 30
	flagEncrypted      = 1 << 0
	flagDescriptor     = 1 << 3
	extraUnicodePath   = 0x7075
)

// A placed entry has the offset of its data.
type placed struct {
	*zip.File
	data int64
}

// checkLayout requires that the entries of the directory fill the archive, each under a header that agrees with it.
// Some programs unpack by these headers and never read the directory.
func checkLayout(in io.ReaderAt, entries []*zip.File) error {
	list := make([]placed, len(entries))
	for i, entry := range entries {
		if entry.Flags&flagEncrypted != 0 || !slices.Contains([]uint16{zip.Store, zip.Deflate}, entry.Method) {
			return ErrUnreadable
		}
		data, err := entry.DataOffset()
		if err != nil {
			return err
		}
		list[i] = placed{entry, data}
	}
	slices.SortFunc(list, func(a, b placed) int { return cmp.Compare(a.data, b.data) })
	starts := []int64{0}
	for _, entry := range list {
		if err := entry.checkHeader(in, starts); err != nil {
			return err
		}
		starts = entry.ends()
	}
	signature := make([]byte, len(directorySignature))
	for _, at := range starts {
		if _, err := in.ReadAt(signature, at); err != nil || string(signature) == directorySignature {
			return err
		}
	}
	return errors.New("it is empty, or has data that its directory does not list")
}

// ends returns where the next header may begin. A descriptor after the data has one of four lengths.
func (p placed) ends() []int64 {
	end := p.data + int64(p.CompressedSize64)
	if p.Flags&flagDescriptor == 0 {
		return []int64{end}
	}
	return []int64{end + 16, end + 24, end + 12, end + 20}
}

// checkHeader requires the entry's header at one of the offsets.
func (p placed) checkHeader(in io.ReaderAt, starts []int64) error {
	for _, at := range starts {
		size := p.data - at
		extra := size - localHeaderSize - int64(len(p.Name))
		if extra < 0 || extra > 0xffff {
			continue
		}
		header := make([]byte, size)
		if _, err := in.ReadAt(header, at); err != nil || p.matches(header) {
			return err
		}
	}
	return fmt.Errorf("its directory does not match its content at %.200q", p.Name)
}

func (p placed) matches(header []byte) bool {
	number := func(at int) int { return int(binary.LittleEndian.Uint16(header[at:])) }
	name, extra := header[localHeaderSize:][:len(p.Name)], header[localHeaderSize+len(p.Name):]
	wellFormed := string(header[:4]) == localSignature && number(26) == len(name) && number(28) == len(extra)
	sameName := string(name) == p.Name && !p.renamedBy(extra) && !p.renamedBy(p.Extra)
	return wellFormed && sameName && number(8) == int(p.Method)
}

// renamedBy reports whether extra fields give the entry a second name, which unzip would prefer.
func (p placed) renamedBy(extra []byte) bool {
	const nameOffset = 9 // after the field's id, size, version and checksum
	for len(extra) >= 4 {
		end := min(4+int(binary.LittleEndian.Uint16(extra[2:])), len(extra))
		if binary.LittleEndian.Uint16(extra) == extraUnicodePath && end > nameOffset && string(extra[nameOffset:end]) != p.Name {
			return true
		}
		extra = extra[end:]
	}
	return false
}
