package eventfiling

import (
	"bytes"
	"slices"
	"unicode/utf8"
)

// BinarySample is how many bytes [IsBinary] examines.
const BinarySample = 4096

// IsBinary reports whether the start of an input, or a line, is binary data and not text in some encoding.
//
// A shipper drops what is refused, and real logs have stray bytes: the NULs of a crash, escapes for colours, and whatever a client
// has sent. So an input that begins with 16 bytes of clean text is always text, and a damaged start does not outweigh many good
// lines. The Python and TypeScript clients have the same rules; testdata/format/events/contents.jsonl has cases.
func IsBinary(head []byte) bool {
	head = head[:min(len(head), BinarySample)]
	if beginsWithPackedMap(head) {
		return true
	}
	head = bytes.TrimLeft(head, "\x00")
	start := head[:min(len(head), 16)]
	invalidAt := slices.Index([]rune(string(start)), utf8.RuneError)
	hasControl := slices.ContainsFunc(start, func(c byte) bool { return c == 0 || isOddControl(c) })
	if invalidAt < 0 && !hasControl {
		return false
	}
	var seen [32]bool
	controls, kinds, holes := 0, 0, 0
	for i, c := range head {
		switch {
		case isOddControl(c):
			controls, kinds, seen[c] = controls+1, kinds+one(!seen[c]), true
		case c == 0 && head[i-1] != 0 && head[i-1] != '}': // GELF ends each object with NUL
			holes++
		}
	}
	share := func(n int) int { return 100 * n / len(head) }
	return kinds >= 3 && share(controls) >= 3 || kinds == 2 && share(controls) >= 10 || holes >= 8 && share(holes) >= 15 ||
		hasControl && invalidAt >= 0 && invalidAt < 4 && share(controls+holes) >= 3
}

// isOddControl leaves out NUL, white space, the controls of terminals, and the separators of FIX, HL7 and RFC 7464.
func isOddControl(c byte) bool { return c >= 0x02 && c <= 0x06 || c >= 0x10 && c <= 0x1a }

// beginsWithPackedMap recognises MessagePack and CBOR, which may have no control at all. They begin with a map, or with an array
// in which one soon follows. Its first key is a name after its length.
func beginsWithPackedMap(head []byte) bool {
	if bytes.HasPrefix(head, []byte("\xde\x00")) || bytes.HasPrefix(head, []byte("\xdc\x00")) { // of 16 to 255 members
		return true
	}
	if len(head) == 0 || head[0] < 0x80 || head[0] > 0xbf && !bytes.HasPrefix(head, []byte(cborMark)) {
		return false
	}
	mayWrap := head[0] <= 0x9f || head[0] == cborMark[0]
	for i := range min(len(head)-1, 64) {
		size, length := head[i], int(head[i+1])
		switch {
		case i > 0 && !mayWrap:
			return false
		case size >= 0x81 && size <= 0x8f && length > 0xa0 && length <= 0xbf:
			length -= 0xa0
		case (size >= 0xa1 && size <= 0xb7 || size == 0xbf) && length > 0x61 && length <= 0x77:
			length -= 0x60
		default:
			continue
		}
		if name := head[i+2:]; len(name) > length && len(bytes.Trim(name[:length], nameBytes)) == 0 {
			return true
		}
	}
	return false
}

// cborMark may precede CBOR (RFC 8949, section 3.4.6).
const cborMark = "\xd9\xd9\xf7"

const nameBytes = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_@.-"
