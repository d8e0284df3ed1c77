package zipped

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strings"
	"unicode/utf8"
)

// The values of APPNOTE 4.4.
const (
	methodStore   = 0
	methodDeflate = 8

	flagDescriptor = 1 << 3
	flagUTF8       = 1 << 11
	flagsOfLevel   = 3 << 1
	knownFlags     = flagDescriptor | flagUTF8 | flagsOfLevel

	// unzip skips an entry that needs a later version, or this system.
	maxNeeds  = 46
	systemVMS = 2

	dosLabel  = 0x08
	dosFolder = 0x10

	typeFile = 0o10
	typeLink = 0o12
)

// fileType returns the type in the entry's Unix mode, which is 0 if it has none.
func (e *entry) fileType() int64 { return e.attributes >> 28 }

// checkFeatures refuses what programs would not all unpack as a plain file or folder of this name.
func (e *entry) checkFeatures() error {
	needsMore := e.needs&0xff > maxNeeds || e.needs>>8 == systemVMS
	if e.flags&^knownFlags != 0 || e.method != methodStore && e.method != methodDeflate || needsMore {
		return unreadable("it has a password or an unusual compression")
	}
	plain := e.attributes&(dosLabel|dosFolder) == 0 && (e.fileType() == 0 || e.fileType() == typeFile)
	if e.isFolder() {
		plain = e.size == 0
	}
	oneName := e.flags&flagUTF8 == 0 && !e.stale || len(e.seconds) == 0 && utf8.ValidString(e.raw)
	if !plain || !oneName || e.unusual || e.disk != 0 || e.method == methodStore && e.packed != e.size {
		return unreadable("the entry %.200q is malformed or of an unusual kind", e.name)
	}
	return nil
}

// checkLayout requires that the entries fill the archive up to end, each under a header that agrees with the directory.
// Some programs unpack by these headers and never read the directory. What shows a change precedes what cannot be read.
func checkLayout(in source, entries []*entry, end int64) error {
	slices.SortStableFunc(entries, func(a, b *entry) int { return cmp.Compare(a.header, b.header) })
	startOf := func(i int) int64 {
		if i < len(entries) {
			return entries[i].header
		}
		return end
	}
	var firstUnreadable error
	if startOf(0) > 0 {
		if firstUnreadable = unlisted(in, 0, unreadable("it begins with other data")); !errors.Is(firstUnreadable, ErrUnreadable) {
			return firstUnreadable
		}
	}
	for i, e := range entries {
		err := e.checkFeatures()
		if err == nil {
			err = e.checkExtent(in, min(startOf(i+1), end))
		}
		if err != nil && !errors.Is(err, ErrUnreadable) {
			return err
		}
		firstUnreadable = cmp.Or(firstUnreadable, err)
	}
	return firstUnreadable
}

// checkExtent requires that the entry's header, data and descriptor end at next.
func (e *entry) checkExtent(in source, next int64) error {
	errHeader := func() error { return unreadable("the header of %.200q is malformed", e.name) }
	if e.header+localSize > next {
		return errHeader()
	}
	header, err := in.read(e.header, localSize)
	if err != nil {
		return err
	}
	e.data = e.header + localSize + header.u16(26) + header.u16(28)
	if !header.begins(localSignature) || e.data+e.packed > next {
		return errHeader()
	}
	rest, err := in.read(e.header+localSize, e.data-e.header-localSize)
	if err != nil {
		return err
	}
	name := string(rest[:header.u16(26)])
	x := readExtras(rest[len(name):], name)
	if !e.agreesWith(header, x) {
		return errHeader()
	}
	end, err := e.skipDescriptor(in, next)
	switch {
	case err != nil:
		return err
	case end < 0:
		return errHeader()
	case end < next:
		return unlisted(in, end, errHeader())
	case name != e.raw:
		return ambiguous("its directory does not match its content at %.200q", e.raw)
	}
	if err := e.checkSeconds(x); err != nil {
		return err
	}
	if len(x.seconds) > 0 && (x.stale || !slices.Contains(e.seconds, x.seconds[0])) {
		return errHeader()
	}
	return e.checkIgnorable(in)
}

// agreesWith compares the entry with its header. That may leave to a descriptor what was not known when it was written.
func (e *entry) agreesWith(header fields, x extras) bool {
	crc, packed, size := header.u32(14), header.u32(18), header.u32(22)
	later := e.flags&flagDescriptor != 0
	if !x.widen(&size, &packed) || x.unusual {
		return false
	}
	agrees := func(local, listed int64) bool { return local == listed || later && local == 0 }
	differing := header.u16(6) ^ e.flags
	if e.method == methodDeflate { // 7-Zip overlooks these only here
		differing &^= flagsOfLevel
	}
	if !strings.ContainsFunc(e.raw, isBeyondASCII) {
		differing &^= flagUTF8
	}
	return differing == 0 && header.u16(8) == e.method && agrees(crc, e.crc) && agrees(packed, e.packed) && agrees(size, e.size)
}

// skipDescriptor returns where the entry ends, or -1. A descriptor may have a signature, and has sizes of 4 or 8 bytes.
func (e *entry) skipDescriptor(in source, next int64) (int64, error) {
	start := e.data + e.packed
	if e.flags&flagDescriptor == 0 {
		return start, nil
	}
	found, err := in.read(start, min(next-start, 24))
	if err != nil {
		return 0, err
	}
	for _, length := range []int{24, 20, 16, 12} {
		if length > len(found) {
			continue
		}
		d := found[:length]
		if length%8 == 0 {
			if !d.begins(descriptorSignature) {
				continue
			}
			d = d[len(descriptorSignature):]
		}
		narrow := len(d) == 12 && d.u32(4) == e.packed && d.u32(8) == e.size
		wide := len(d) == 20 && d.u64(4) == e.packed && d.u64(12) == e.size
		if d.u32(0) == e.crc && (narrow || wide) {
			return start + int64(length), nil
		}
	}
	return -1, nil
}

// checkIgnorable searches an entry that may never be read for a header. A program that unpacks a stream could find the
// end of the entry earlier, and take the rest for another one.
func (e *entry) checkIgnorable(in source) error {
	const chunk = 1 << 20
	if !ignorable.MatchString(strings.ToLower(e.name)) {
		return nil
	}
	for at := int64(0); at < e.packed; at += chunk {
		data, err := in.read(e.data+at, min(e.packed-at, chunk+int64(len(localSignature))))
		if err != nil {
			return err
		}
		if bytes.Contains(data, []byte(localSignature)) {
			return unreadable("%.200q may have other entries in it", e.name)
		}
	}
	return nil
}
