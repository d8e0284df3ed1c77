package main

// This file has archives of an unchanged package that release 0.4.0 accepts, and that no common program writes.

import (
	"archive/zip"
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"slices"
	"strings"

	"graven/cmd/graven/internal/cli"
)

// littleEndian joins numbers of fixed sizes and slices of bytes.
func littleEndian(parts ...any) (data []byte) {
	for _, part := range parts {
		var err error
		data, err = binary.Append(data, binary.LittleEndian, part)
		cli.Must(err)
	}
	return data
}

func extraField(id uint16, body []byte) []byte { return littleEndian(id, uint16(len(body)), body) }

func asiField(mode uint16) []byte {
	body := littleEndian(mode, uint64(0))
	return extraField(0x756e, littleEndian(crc32.ChecksumIEEE(body), body))
}

func libarchiveField(attributes uint32) []byte {
	return extraField(0x6c78, littleEndian(uint8(7), uint16(zipFromUnix), uint16(0), attributes))
}

func withExtra(field []byte) func(*zipEntry) {
	return func(e *zipEntry) { e.CreatorVersion, e.Extra = zipFromUnix, field }
}

func withAttributes(system uint16, attributes uint32) func(*zipEntry) {
	return func(e *zipEntry) { e.CreatorVersion, e.ExternalAttrs = system<<8, attributes }
}

// The signatures of records, for [patched].
const (
	zipHeader     = "PK\x03\x04"
	zipListing    = "PK\x01\x02"
	zipAfterData  = "PK\x07\x08"
	zipEnd        = "PK\x05\x06"
	zipEnd64      = "PK\x06\x06"
	zipEndLocator = "PK\x06\x07"
)

// patched overwrites bytes at an offset in the last record with a signature.
func patched(archive []byte, signature string, offset int, parts ...any) []byte {
	archive = slices.Clone(archive)
	copy(archive[bytes.LastIndex(archive, []byte(signature))+offset:], littleEndian(parts...))
	return archive
}

// afterDirectory inserts bytes before the last record.
func afterDirectory(archive []byte, inserted string) []byte {
	at := len(archive) - 22
	return slices.Concat(archive[:at], []byte(inserted), archive[at:])
}

// withEnd64 adds the records of ZIP64, with extensible data. The last record keeps its numbers.
func withEnd64(archive []byte, extensible string) []byte {
	last := archive[len(archive)-22:]
	count := uint64(binary.LittleEndian.Uint16(last[10:]))
	length, start := uint64(binary.LittleEndian.Uint32(last[12:])), uint64(binary.LittleEndian.Uint32(last[16:]))
	record := littleEndian([]byte(zipEnd64), uint64(44+len(extensible)), uint16(45), uint16(45), uint64(0), count, count, length, start)
	locator := littleEndian([]byte(zipEndLocator), uint32(0), start+length, uint32(1))
	return afterDirectory(archive, string(record)+extensible+string(locator))
}

// harmlessZips are those that each program unpacks to the verified files, or not at all.
func harmlessZips(plain zipEntries) []zipSample {
	ok := func(name string, archive []byte) zipSample { return zipSample{name: name, archive: archive} }
	one := func(edit func(*zipEntry)) []byte { return plain.each("contract", edit).bytes() }
	all := func(edit func(*zipEntry)) []byte { return plain.each("", edit).bytes() }
	folder := func(edit func(*zipEntry)) []byte {
		return plain.with("files/").each("files/", onlyFolders(edit)).bytes()
	}
	stored, described := plain.bytes(), plain.deflated(zipDescriptor).bytes()
	nested := plain.with(".DS_Store").each(".DS_Store", func(e *zipEntry) { e.content = plain[:1].bytes() })
	last := plain[len(plain)-1]
	sized := patched(plain.each(last.Name, func(e *zipEntry) { e.Flags |= zipDescriptor }).bytes(),
		zipHeader, 14, crc32.ChecksumIEEE(last.content), uint32(len(last.content)), uint32(len(last.content)))
	noOffset := patched(withEnd64(described, ""), zipEnd, 16, uint32(0xffffffff))
	return []zipSample{
		ok("regular files in the field of ASi", all(withExtra(asiField(0o100644)))),
		ok("a folder in the field of ASi", folder(withExtra(asiField(0o40755)))),
		ok("regular files in the field of libarchive", all(withExtra(libarchiveField(0o100644<<16)))),
		ok("a folder in the field of libarchive", folder(withExtra(libarchiveField(0o40755<<16)))),
		ok("a folder with the mode of a link", folder(withAttributes(3, 0o120755<<16))),
		ok("a Unix mode from Windows", one(withAttributes(0, 0o20644<<16))),
		ok("attributes of DOS from Unix", one(withAttributes(3, 0o100644<<16|0x18))),
		ok("unused flags", one(func(e *zipEntry) { e.Flags |= 0xf790 })),
		ok("the last flag in one header", patched(stored, zipHeader, 6, uint16(zipUTF8|1<<15))),
		ok("a descriptor that only the directory announces", patched(sized, zipHeader, 6, uint16(zipUTF8))),
		ok("a flag that Python refuses, on all files", all(func(e *zipEntry) { e.Flags |= 1 << 5 })),
		ok("a version that unzip refuses, on all files", all(func(e *zipEntry) { e.ReaderVersion = 63 })),
		ok("a file for VMS", one(func(e *zipEntry) { e.ReaderVersion = 2 << 8 })),
		ok("extra fields padded with zeros", one(withExtra(make([]byte, 7)))),
		ok("truncated extra fields on all files", all(withExtra([]byte("\xfe\xca\x09\x00x")))),
		ok("two fields for ZIP64", one(withExtra(slices.Concat(extraField(1, nil), extraField(1, nil))))),
		ok("the disk in the field for ZIP64", patched(all(withExtra(extraField(1, make([]byte, 4)))), zipListing, 34, uint16(0xffff))),
		ok("a stale Unicode path that equals the name", one(func(e *zipEntry) { e.alias(e.Name, e.Name); e.Extra[5]++ })),
		ok("an archive in an ignored file", nested.bytes()),
		ok("an archive in an ignored file with a descriptor", nested.each("", func(e *zipEntry) { e.Flags |= zipDescriptor }).bytes()),
		ok("extensible data of ZIP64", withEnd64(stored, "\x99\x00\x04\x00\x00\x00data")),
		ok("no count for this disk", patched(stored, zipEnd, 8, uint16(0))),
		ok("no count for this disk in ZIP64", patched(noOffset, zipEnd64, 24, uint64(0))),
		ok("a directory on another disk", patched(stored, zipEnd, 6, uint16(1))),
		ok("a digital signature", afterDirectory(stored, "PK\x05\x05\x04\x00sign")),
		ok("a signature in the comment", append(patched(stored, zipEnd, 20, uint16(4)), zipEnd...)),
		ok("the longest padding", slices.Concat(stored, make([]byte, 65<<10-22))),
	}
}

func onlyFolders(edit func(*zipEntry)) func(*zipEntry) {
	return func(e *zipEntry) {
		if strings.HasSuffix(e.Name, "/") {
			edit(e)
		}
	}
}

// harmfulZips are those of which some program makes other files than were verified.
func harmfulZips(plain zipEntries) []zipSample {
	refused := func(name string, archive []byte, says, harm string) zipSample {
		return zipSample{name, archive, cli.ExitUsage, says, harm}
	}
	one := func(edit func(*zipEntry)) []byte { return plain.each("contract", edit).bytes() }
	ignored := func(edit func(*zipEntry)) []byte { return plain.with(".DS_Store").each(".DS_Store", edit).bytes() }
	stored, described := plain.bytes(), plain.deflated(zipDescriptor).bytes()
	forged := zipEntries{}.with("index.html").bytes()
	afterEmptyFile := slices.Concat([]byte(zipAfterData), make([]byte, 12), forged)
	link := libarchiveField(0o120777 << 16)
	linkInHeader := bytes.Replace(one(withExtra(libarchiveField(0o100644<<16))), libarchiveField(0o100644<<16), link, 1)
	const (
		empty     = "7-Zip leaves the file empty"
		replaced  = "bsdtar, reading from a pipe, replaces index.html"
		misplaced = "programs that compute the start of the directory from its end can be led to another one"
	)
	return []zipSample{
		{"a link from Windows", one(withAttributes(0, 0o120777<<16)), cli.ExitDamage, "is a link", "7-Zip makes a link"},
		refused("a link in the field of ASi", one(withExtra(asiField(0o120777))), "unusual kind", "unzip makes a link"),
		refused("a link in the field of libarchive", one(withExtra(link)), "unusual kind", "bsdtar makes a link"),
		refused("a link in the field of a header", linkInHeader, "header", "bsdtar makes a link"),
		refused("a folder in the field of libarchive of a file", one(withExtra(libarchiveField(0o40755<<16))), "unusual kind", "bsdtar makes a folder"),
		refused("a folder from OS/2 with content", one(withAttributes(6, 0x10)), "unusual kind", "7-Zip makes a folder"),
		refused("a volume label", one(withAttributes(0, 0x08)), "unusual kind", "unzip leaves the file out"),
		refused("an unknown type of file", one(withAttributes(3, 0o170644<<16)), "unusual kind", "bsdtar leaves the file empty"),
		refused("an empty Unicode path", one(func(e *zipEntry) { e.alias(e.Name, "") }), "unusual kind", "7-Zip gives the file another name"),
		refused("a version that unzip refuses", one(func(e *zipEntry) { e.ReaderVersion = 63 }), "only one of", "unzip leaves the file out"),
		refused("a flag that Python refuses", one(func(e *zipEntry) { e.Flags |= 1 << 5 }), "only one of", "Python stops at the file"),
		refused("a truncated extra field", one(withExtra([]byte("\xfe\xca\x09\x00x"))), "only one of", "bsdtar, reading from a pipe, leaves the file out"),
		refused("other flags in a header", patched(stored, zipHeader, 6, uint16(zipUTF8|4)), "header", empty),
		refused("a descriptor that only a header announces", patched(stored, zipHeader, 6, uint16(zipUTF8|zipDescriptor)), "header", "unzip leaves the file out"),
		refused("another checksum in a header", patched(stored, zipHeader, 14, uint32(1)), "header", empty),
		refused("another size in a header", patched(stored, zipHeader, 18, uint32(5), uint32(5)), "header", "unzip cuts the file"),
		refused("no sizes in a descriptor", patched(described, zipAfterData, 8, uint64(0)), "header", "bsdtar, reading from a pipe, loses the content"),
		refused("no checksum", one(func(e *zipEntry) { e.CRC32 = crc32.ChecksumIEEE(e.content) }), "checksum", "Python leaves the file empty, and stops"),
		refused("a file on another disk", patched(stored, zipListing, 34, uint16(1)), "unusual kind", empty),
		refused("the last of several parts", patched(stored, zipEnd, 4, uint16(1)), "several parts", "7-Zip leaves the files empty"),
		refused("data after the compressed content", plain.deflated(0).each("contract", func(e *zipEntry) { e.surplus = zipHeader + " and more" }).bytes(),
			"cannot be unpacked", "bsdtar loses the content"),
		refused("an entry after the content of an ignored file", ignored(func(e *zipEntry) {
			e.Method, e.Flags, e.surplus = zip.Deflate, zipDescriptor, string(afterEmptyFile)
		}), "cannot be unpacked", replaced),
		refused("an entry after a descriptor in an ignored file", ignored(func(e *zipEntry) {
			e.Flags, e.content = zipDescriptor, afterEmptyFile
		}), "other entries", replaced),
		refused("a directory without a length", patched(stored, zipEnd, 12, uint32(0)), "malformed", "Python and bsdtar unpack nothing, and report success"),
		refused("records after the directory", afterDirectory(stored, "more"+string(forged)), "malformed", misplaced),
		refused("records in the extensible data of ZIP64", withEnd64(stored, string(forged)), "malformed", misplaced),
		refused("records of ZIP64 that bsdtar ignores", patched(withEnd64(stored, ""), zipEndLocator, 16, uint32(0)), "malformed", misplaced),
	}
}
