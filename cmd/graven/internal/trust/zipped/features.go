package zipped

// This file judges the attributes, flags and versions of entries by what unzip, 7-Zip, bsdtar and Python do with them.

import (
	"slices"
	"strings"
	"unicode/utf8"
)

// The values of APPNOTE 4.4.
const (
	methodStore   = 0
	methodDeflate = 8

	flagEncrypted  = 1 << 0
	flagsOfLevel   = 3 << 1
	flagDescriptor = 1 << 3
	flagsOfPKWARE  = 3 << 5 // patched data and strong encryption
	flagUTF8       = 1 << 11
	flagReserved   = 1 << 15

	systemVMS = 2

	dosLabel  = 0x08
	dosFolder = 0x10

	typeFile = 0o10
	typeLink = 0o12
)

// Programs read a part of the attributes only if the entry comes from one of these systems.
var (
	systemsWithModes   = []int64{3, 19}        // Unix and macOS
	systemsWithFolders = []int64{0, 6, 11, 14} // FAT, HPFS, NTFS and VFAT, in Info-ZIP's numbers
	systemsWithLabels  = []int64{0, 5, 6, 11}  // FAT, Atari, HPFS and NTFS
)

// isRegular reports whether a Unix mode has the type of a regular file, or none.
func isRegular(mode int64) bool { return mode>>12 == 0 || mode>>12 == typeFile }

// isAlwaysFolder reports whether the name ends with a slash. Programs then ignore the attributes and the content.
func (e *entry) isAlwaysFolder() bool { return strings.HasSuffix(e.raw, "/") }

// isLink does not ask for the system, because unzip and 7-Zip make links for most of them.
func (e *entry) isLink() bool { return e.attributes>>28 == typeLink && !e.isAlwaysFolder() }

// isPlain reports whether programs make a regular file or a folder of the entry, as its name says.
func (e *entry) isPlain() bool {
	if e.isFolder() {
		return e.isAlwaysFolder() || e.size == 0
	}
	special := !isRegular(e.attributes>>16) && slices.Contains(systemsWithModes, e.system)
	folder := e.attributes&dosFolder != 0 && slices.Contains(systemsWithFolders, e.system)
	label := e.attributes&dosLabel != 0 && slices.Contains(systemsWithLabels, e.system)
	return !special && !folder && !label
}

// isAlteredBy reports whether extra fields give the entry another kind or no name.
func (e *entry) isAlteredBy(x extras) bool { return x.nameless || x.otherKind && !e.isAlwaysFolder() }

// checkFeatures refuses what programs would not all unpack as a plain file or folder of this name.
func (e *entry) checkFeatures() error {
	if e.flags&flagEncrypted != 0 || e.method != methodStore && e.method != methodDeflate {
		return unreadable("it has a password or an unusual compression")
	}
	oneName := e.flags&flagUTF8 == 0 && !e.stale || len(e.seconds) == 0 && utf8.ValidString(e.raw)
	oneSize := e.method != methodStore || e.packed == e.size || e.isAlwaysFolder()
	if !e.isPlain() || e.isAlteredBy(e.extras) || !oneName || !oneSize || e.disk != 0 {
		return unreadable("the entry %.200q is malformed or of an unusual kind", e.name)
	}
	return nil
}

// obstacles says which programs do not unpack an entry, although the others do.
type obstacles struct {
	unzip  bool // it needs a later version
	python bool // it has a flag that Python refuses, or its two headers encode its name differently
	bsdtar bool // its header has a truncated extra field
}

func (e *entry) obstaclesWith(localFlags int64, local extras) obstacles {
	latest := int64(46)
	if e.needs>>8 == systemVMS {
		latest = 42
	}
	twoEncodings := (localFlags^e.flags)&flagUTF8 != 0 && strings.ContainsFunc(e.raw, isBeyondASCII)
	return obstacles{
		unzip:  e.needs&0xff > latest,
		python: e.flags&flagsOfPKWARE != 0 || twoEncodings,
		bsdtar: local.truncated,
	}
}

// checkObstacles requires that each program unpacks all files or none. A part could pass for the whole package.
func checkObstacles(entries []*entry) error {
	var first *entry
	for _, e := range entries {
		switch {
		case e.isFolder():
		case first == nil:
			first = e
		case e.obstacles != first.obstacles:
			return unreadable("some programs would unpack only one of %.200q and %.200q", first.name, e.name)
		}
	}
	return nil
}
