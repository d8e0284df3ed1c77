package zipped

import (
	"bytes"
	"encoding/binary"
	"slices"
)

// The records of APPNOTE 4.3, and the sizes of their fixed parts.
const (
	localSignature      = "PK\x03\x04"
	descriptorSignature = "PK\x07\x08"
	centralSignature    = "PK\x01\x02"
	end64Signature      = "PK\x06\x06"
	locatorSignature    = "PK\x06\x07"
	endSignature        = "PK\x05\x06"

	localSize   = 30
	centralSize = 46
	end64Size   = 56
	locatorSize = 20
	endSize     = 22

	maxTail      = 65 << 10 // the last record, its comment, and padding
	maxEnd64Size = 16 << 10 // that bsdtar reads

	// These values of a field mean that ZIP64 has the number.
	in32Bits = 0xffff
	in64Bits = 0xffffffff
)

var (
	errIncomplete = unreadable("it is incomplete, or no ZIP archive")
	errDirectory  = unreadable("its directory is malformed")
	errHidden     = ambiguous("it has entries that its directory does not list")
)

// fields are little-endian numbers.
type fields []byte

func (f fields) u16(at int) int64 { return int64(binary.LittleEndian.Uint16(f[at:])) }
func (f fields) u32(at int) int64 { return int64(binary.LittleEndian.Uint32(f[at:])) }

// u64 saturates, so that sums of a few numbers do not overflow.
func (f fields) u64(at int) int64 { return int64(min(binary.LittleEndian.Uint64(f[at:]), 1<<53)) }

func (f fields) begins(signature string) bool { return bytes.HasPrefix(f, []byte(signature)) }

func (f fields) has(signature string) bool { return bytes.Contains(f, []byte(signature)) }

// An entry is a record of the directory.
type entry struct {
	extras
	raw                            string // the name as it is stored
	name                           string // in UTF-8, with slashes
	system, needs, flags, method   int64
	crc, packed, size              int64
	disk, attributes, header, data int64 // the last two are offsets

	// These are known after checkLayout.
	obstacles obstacles
	suspect   bool // it may never be read, and has the signature of a header in its data
}

// extent is where the directory is, according to the records after it.
type extent struct {
	count, length, start int64
	end                  int64 // where those records begin
	last                 int64 // where the last of them begins
}

func findDirectory(in source, size int64) (extent, error) {
	from := max(0, size-maxTail)
	tail, err := in.read(from, size-from)
	if err != nil {
		return extent{}, err
	}
	at := bytes.LastIndex(tail[:max(0, len(tail)-endSize+len(endSignature))], []byte(endSignature))
	if at < 0 || at+endSize+int(tail.u16(at+20)) > len(tail) {
		return extent{}, errIncomplete
	}
	last := tail[at:]
	d := extent{count: last.u16(10), length: last.u32(12), start: last.u32(16), end: from + int64(at), last: from + int64(at)}
	disk := last.u16(4)
	if disk != 0 && disk != in32Bits {
		return d, unreadable("it is one of several parts")
	}
	if at >= locatorSize && tail[at-locatorSize:].begins(locatorSignature) {
		return widenDirectory(in, d, tail[at-locatorSize:])
	}
	if disk != 0 {
		return d, errDirectory
	}
	return d, nil
}

func widenDirectory(in source, d extent, locator fields) (extent, error) {
	at := locator.u64(8)
	space := d.end - locatorSize - at
	if locator.u32(4) != 0 || space < end64Size {
		return d, errDirectory
	}
	large, err := in.read(at, end64Size)
	if err != nil {
		return d, err
	}
	wide := extent{count: large.u64(32), length: large.u64(40), start: large.u64(48), end: at, last: d.last}
	size := 12 + large.u64(4) // with the extensible data
	wellFormed := large.begins(end64Signature) && size >= end64Size && size <= space && large.u64(16) == 0
	// bsdtar ignores any other record. Unless the last one has no offset, it then looks for headers in the wrong places.
	usual := locator.u32(16) == 1 && large.u64(24) == wide.count && size <= maxEnd64Size
	sameCount := d.count == in32Bits || d.count == wide.count
	sameExtent := (d.length == in64Bits || d.length == wide.length) && (d.start == in64Bits || d.start == wide.start)
	if !wellFormed || !usual && d.start != in64Bits || !sameCount || !sameExtent {
		return d, errDirectory
	}
	return wide, nil
}

// readDirectory returns the entries, and the offset at which their data must end.
func readDirectory(in source, size int64, budget *allowance) (entries []*entry, end int64, err error) {
	d, err := findDirectory(in, size)
	if err != nil {
		return nil, 0, err
	}
	before := d.end - d.length - d.start
	if before < 0 {
		return nil, 0, errDirectory
	}
	if before > 0 { // as when two archives are joined
		if err := unlisted(in, before, nil); err != nil {
			return nil, 0, err
		}
	}
	if err := budget.take((d.last - d.start) * memoryPerByte); err != nil {
		return nil, 0, err
	}
	all, err := in.read(d.start, d.last-d.start)
	if err != nil {
		return nil, 0, err
	}
	rest := all[:d.length]
	for rest.begins(centralSignature) {
		var e *entry
		if e, rest, err = readEntry(rest); err != nil {
			return nil, 0, err
		}
		entries = append(entries, e)
	}
	// The Finder lets the count overflow instead of using ZIP64.
	count := int64(len(entries))
	if count != d.count && count%0x10000 != d.count || d.hidesRecords(all, d.length-int64(len(rest)), len(entries)) {
		return nil, 0, errDirectory
	}
	return entries, d.start, nil
}

// hidesRecords reports whether programs could find another directory in all, whose first bytes are the entries. Some
// compute its start from its end. If other bytes follow the entries, such as a digital signature or the extensible data of
// ZIP64, they begin in the wrong place, and must find nothing that they can use.
func (d extent) hidesRecords(all fields, used int64, entries int) bool {
	padding, records := all[used:d.end-d.start], all[d.end-d.start:]
	if len(padding) == 0 && len(records) <= end64Size+locatorSize {
		return false
	}
	records = records[min(len(records), len(end64Signature)):]
	isHidden := func(signature string) bool { return padding.has(signature) || records.has(signature) }
	return bytes.Count(all, []byte(centralSignature)) != entries || slices.ContainsFunc([]string{localSignature, end64Signature, endSignature}, isHidden)
}

// unlisted returns the error for bytes that belong to no entry. Only a header there shows more than damage.
func unlisted(in source, offset int64, otherwise error) error {
	start, err := in.read(offset, int64(len(localSignature)))
	if err != nil {
		return err
	}
	if start.begins(localSignature) {
		return errHidden
	}
	return otherwise
}

func readEntry(f fields) (e *entry, rest fields, err error) {
	if len(f) < centralSize {
		return nil, nil, errDirectory
	}
	extra := centralSize + f.u16(28)
	comment := extra + f.u16(30)
	end := comment + f.u16(32)
	if end > int64(len(f)) {
		return nil, nil, errDirectory
	}
	e = &entry{
		raw: string(f[centralSize:extra]), system: int64(f[5]), needs: f.u16(6), flags: f.u16(8), method: f.u16(10),
		crc: f.u32(16), packed: f.u32(20), size: f.u32(24), disk: f.u16(34), attributes: f.u32(38), header: f.u32(42),
	}
	e.extras = readExtras(f[extra:comment], e.raw)
	disk, ok := e.widen(&e.size, &e.packed, &e.header)
	if !ok {
		return nil, nil, errDirectory
	}
	if e.disk == in32Bits && len(disk) >= 4 {
		e.disk = disk.u32(0)
	}
	return e, f[end:], nil
}
