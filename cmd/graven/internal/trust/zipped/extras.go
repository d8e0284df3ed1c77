package zipped

import (
	"hash/crc32"
	"slices"
)

// The extra fields that affect what a program unpacks.
const (
	extraZip64       = 0x0001
	extraUnicodePath = 0x7075
	extraASiUnix     = 0x756e
	extraLibarchive  = 0x6c78
)

// extras is what the extra fields of a header say.
type extras struct {
	zip64     []fields
	seconds   []string // other names, in UTF-8
	stale     bool     // one of them is not for this name
	nameless  bool     // one is empty, so 7-Zip makes up a name
	otherKind bool     // a field says that the entry is no regular file
	truncated bool     // the last field is longer than the header
}

func readExtras(data fields, name string) (x extras) {
	for len(data) >= 4 {
		id, end := data.u16(0), 4+int(data.u16(2))
		x.truncated = end > len(data)
		body := data[4:min(end, len(data))]
		switch {
		case id == extraZip64 && !x.truncated:
			x.zip64 = append(x.zip64, body)
		case id == extraUnicodePath:
			x.readUnicodePath(body, name)
		case id == extraASiUnix && len(body) >= 6: // the mode follows a checksum
			x.otherKind = x.otherKind || !isRegular(body.u16(4))
		case id == extraLibarchive:
			attributes := libarchiveAttributes(body)
			x.otherKind = x.otherKind || !isRegular(attributes>>16) || attributes&dosFolder != 0
		}
		data = data[4+len(body):]
	}
	return x
}

func (x *extras) readUnicodePath(body fields, name string) {
	const nameOffset = 5 // after a version and the checksum of the first name
	if len(body) < nameOffset {
		return
	}
	applies := !x.truncated && body[0] == 1 && body.u32(1) == int64(crc32.ChecksumIEEE([]byte(name)))
	switch second := string(body[nameOffset:]); second {
	case name:
	case "":
		x.nameless = x.nameless || applies
	default:
		x.seconds = append(x.seconds, second)
		x.stale = x.stale || !applies
	}
}

// libarchiveAttributes returns the external attributes in libarchive's field, or 0. The field begins with a bitmap of
// its parts, whose last byte is below 0x80. The two parts before the attributes have two bytes each.
func libarchiveAttributes(body fields) int64 {
	const hasSystem, hasInternal, hasExternal = 1, 2, 4
	at := 1 + slices.IndexFunc(body, func(b byte) bool { return b < 0x80 })
	if at == 0 || body[0]&hasExternal == 0 {
		return 0
	}
	for _, part := range []byte{hasSystem, hasInternal} {
		if body[0]&part != 0 {
			at += 2
		}
	}
	if at+4 > len(body) {
		return 0
	}
	return body.u32(at)
}

// widen replaces the numbers that are in the first ZIP64 field, and returns the rest of that field. It fails if one is
// missing, or if programs would take it from a second field.
func (x *extras) widen(numbers ...*int64) (rest fields, ok bool) {
	if len(x.zip64) > 0 {
		rest = x.zip64[0]
	}
	for _, n := range numbers {
		if *n != in64Bits {
			continue
		}
		if len(rest) < 8 || rest.u64(0) == in64Bits && len(x.zip64) > 1 {
			return nil, false
		}
		*n, rest = rest.u64(0), rest[8:]
	}
	return rest, true
}
