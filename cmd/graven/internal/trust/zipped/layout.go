package zipped

import (
	"cmp"
	"errors"
	"slices"
	"strings"
)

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
	return cmp.Or(firstUnreadable, checkObstacles(entries))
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
	e.obstacles = e.obstaclesWith(header.u16(6), x)
	end, err := e.skipDescriptor(in, next, header.u16(6)&flagDescriptor != 0)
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
	later := header.u16(6)&flagDescriptor != 0
	if _, ok := x.widen(&size, &packed); !ok || e.isAlteredBy(x) {
		return false
	}
	agrees := func(local, listed int64) bool { return local == listed || later && local == 0 }
	// 7-Zip leaves a file empty if other flags differ, and unzip skips it if only the header announces a descriptor.
	differing := (header.u16(6) ^ e.flags) &^ (flagUTF8 | flagReserved | e.flags&flagDescriptor)
	if e.method == methodDeflate {
		differing &^= flagsOfLevel
	}
	return differing == 0 && header.u16(8) == e.method && agrees(crc, e.crc) && agrees(packed, e.packed) && agrees(size, e.size)
}

// skipDescriptor returns where the entry ends, or -1. A descriptor may have a signature, and has sizes of 4 or 8 bytes.
// Unless the header has announced it, a program that unpacks a stream searches it for the next header.
func (e *entry) skipDescriptor(in source, next int64, announced bool) (int64, error) {
	start := e.data + e.packed
	if e.flags&flagDescriptor == 0 {
		return start, nil
	}
	found, err := in.read(start, min(next-start, 24))
	if err != nil {
		return 0, err
	}
	if !announced && found.has(localSignature) {
		return -1, nil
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
// end of the entry earlier, and take the rest for another one. That end is a descriptor in stored data, or else the end
// of the content, which [Open] finds by unpacking the entry.
func (e *entry) checkIgnorable(in source) error {
	const chunk = 1 << 20
	if !ignorable.MatchString(strings.ToLower(e.name)) {
		return nil
	}
	hasDescriptor := false
	for at := int64(0); at < e.packed; at += chunk {
		data, err := in.read(e.data+at, min(e.packed-at, chunk+int64(len(localSignature))))
		if err != nil {
			return err
		}
		e.suspect = e.suspect || data.has(localSignature)
		hasDescriptor = hasDescriptor || data.has(descriptorSignature)
	}
	if e.suspect && hasDescriptor && e.method == methodStore && e.flags&flagDescriptor != 0 {
		return unreadable("%.200q may have other entries in it", e.name)
	}
	return nil
}
