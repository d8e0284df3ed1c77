package zipped

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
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

	maxTail  = 66_000 // the last record, its comment, and padding
	in64Bits = 0xffffffff
)

// The extra fields that affect what a program unpacks.
const (
	extraZip64       = 0x0001
	extraUnicodePath = 0x7075
	extraASiUnix     = 0x756e // this and the next can make a file a link
	extraLibarchive  = 0x6c78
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

// An entry is a record of the directory.
type entry struct {
	extras
	raw                            string // the name as it is stored
	name                           string // in UTF-8, with slashes
	needs, flags, method           int64
	crc, packed, size              int64
	disk, attributes, header, data int64 // the last two are offsets
}

// extras is what the extra fields of a header say.
type extras struct {
	zip64   fields
	seconds []string // other names, in UTF-8
	stale   bool     // one of them is not for this name
	unusual bool
}

func readExtras(data fields, name string) (x extras) {
	for len(data) >= 4 {
		id, end := data.u16(0), 4+int(data.u16(2))
		x.unusual = x.unusual || end > len(data) || id == extraASiUnix || id == extraLibarchive || id == extraZip64 && x.zip64 != nil
		body := data[4:min(end, len(data))]
		const nameOffset = 5 // after a version and the checksum of the first name
		switch {
		case id == extraZip64:
			x.zip64 = body
		case id == extraUnicodePath && len(body) > nameOffset && string(body[nameOffset:]) != name:
			x.seconds = append(x.seconds, string(body[nameOffset:]))
			x.stale = x.stale || body[0] != 1 || body.u32(1) != int64(crc32.ChecksumIEEE([]byte(name)))
		}
		data = data[4+len(body):]
	}
	return x
}

// widen replaces the numbers that are in the ZIP64 field, and reports whether that has them.
func (x *extras) widen(numbers ...*int64) bool {
	rest := x.zip64
	for _, n := range numbers {
		if *n != in64Bits {
			continue
		}
		if len(rest) < 8 {
			return false
		}
		*n, rest = rest.u64(0), rest[8:]
	}
	return true
}

// extent is where the directory is, according to the records after it.
type extent struct {
	count, length, start int64
	end                  int64 // where those records begin
}

func findDirectory(in source, size int64) (extent, error) {
	from := max(0, size-maxTail)
	tail, err := in.read(from, size-from)
	if err != nil {
		return extent{}, err
	}
	at := bytes.LastIndex(tail, []byte(endSignature))
	if at < 0 || at+endSize > len(tail) || at+endSize+int(tail.u16(at+20)) > len(tail) {
		return extent{}, errIncomplete
	}
	last := tail[at:]
	d := extent{count: last.u16(10), length: last.u32(12), start: last.u32(16), end: from + int64(at)}
	if last.u32(4) != 0 && last.u32(4) != in64Bits || last.u16(8) != d.count {
		return d, unreadable("it is one of several parts")
	}
	if at >= locatorSize && tail[at-locatorSize:].begins(locatorSignature) {
		return widenDirectory(in, d, tail[at-locatorSize:])
	}
	if last.u32(4) != 0 {
		return d, errDirectory
	}
	return d, nil
}

func widenDirectory(in source, d extent, locator fields) (extent, error) {
	at := d.end - locatorSize - end64Size
	if locator.u32(4) != 0 || locator.u64(8) != at || locator.u32(16) != 1 {
		return d, errDirectory
	}
	large, err := in.read(at, end64Size)
	if err != nil {
		return d, err
	}
	wide := extent{count: large.u64(32), length: large.u64(40), start: large.u64(48), end: at}
	wellFormed := large.begins(end64Signature) && large.u64(4) == end64Size-12 && large.u64(16) == 0 && large.u64(24) == wide.count
	sameCount := d.count == 0xffff || d.count == wide.count
	sameExtent := (d.length == in64Bits || d.length == wide.length) && (d.start == in64Bits || d.start == wide.start)
	if !wellFormed || !sameCount || !sameExtent {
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
	if before := d.end - d.length - d.start; before > 0 { // as when two archives are joined
		return nil, 0, unlisted(in, before, errDirectory)
	} else if before < 0 {
		return nil, 0, errDirectory
	}
	if err := budget.take(d.length * memoryPerByte); err != nil {
		return nil, 0, err
	}
	rest, err := in.read(d.start, d.length)
	for err == nil && len(rest) > 0 {
		var e *entry
		e, rest, err = readEntry(rest)
		entries = append(entries, e)
	}
	// The Finder lets the count overflow instead of using ZIP64.
	if count := int64(len(entries)); err == nil && count != d.count && count%0x10000 != d.count {
		err = errDirectory
	}
	return entries, d.start, err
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
	if len(f) < centralSize || !f.begins(centralSignature) {
		return nil, nil, errDirectory
	}
	extra := centralSize + f.u16(28)
	comment := extra + f.u16(30)
	end := comment + f.u16(32)
	if end > int64(len(f)) {
		return nil, nil, errDirectory
	}
	e = &entry{
		raw: string(f[centralSize:extra]), needs: f.u16(6), flags: f.u16(8), method: f.u16(10),
		crc: f.u32(16), packed: f.u32(20), size: f.u32(24), disk: f.u16(34), attributes: f.u32(38), header: f.u32(42),
	}
	if e.extras = readExtras(f[extra:comment], e.raw); !e.widen(&e.size, &e.packed, &e.header) {
		return nil, nil, errDirectory
	}
	return e, f[end:], nil
}
