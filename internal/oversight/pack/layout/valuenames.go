package layout

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// keptRanges are the characters beyond ASCII that a stem keeps from version 4 on (docs/format.md §31.11). They are the
// blocks of the scripts, without controls, blanks, invisible characters, and those that a system turns into ASCII
// punctuation. The list is part of the format, so no new version of Unicode changes a name.
var keptRanges = [][2]rune{
	{0xaa, 0xaa},
	{0xb5, 0xb5},
	{0xba, 0xba},
	{0xc0, 0xd6},
	{0xd8, 0xf6},
	{0xf8, 0x1bf},
	{0x1c4, 0x2af},
	{0x300, 0x34e},
	{0x386, 0x386},
	{0x388, 0x587},
	{0x5d0, 0x5f2},
	{0x620, 0x669},
	{0x66e, 0x6d3},
	{0x6d5, 0x6d5},
	{0x6ee, 0x6ff},
	{0x710, 0x7f5},
	{0x900, 0x115e},
	{0x1161, 0x167f},
	{0x1780, 0x17b3},
	{0x17b6, 0x17e9},
	{0x1820, 0x18aa},
	{0x1c90, 0x1cbf},
	{0x1e00, 0x1fbc},
	{0x1fc2, 0x1fec},
	{0x1ff2, 0x1ffc},
	{0x2d00, 0x2dde},
	{0x3005, 0x3007},
	{0x3041, 0x3163},
	{0x3400, 0x9fff},
	{0xa000, 0xa48c},
	{0xac00, 0xd7a3},
	{0xfa0e, 0xfa2d},
	{0xff10, 0xff19},
	{0xff21, 0xff3a},
	{0xff41, 0xff5a},
	{0xff66, 0xff9f},
	{0x20000, 0x323af},
}

func isKept(r rune) bool {
	return r >= utf8.RuneSelf && slices.ContainsFunc(keptRanges, func(kept [2]rune) bool { return kept[0] <= r && r <= kept[1] })
}

// isUnassigned reports whether a kept range has a gap here. APFS refuses such a character in a name.
func isUnassigned(r rune) bool {
	return isKept(r) && !unicode.In(r, unicode.L, unicode.M, unicode.N, unicode.P, unicode.S)
}

// activeExtensions are those of files that a desktop or a browser runs, installs, mounts or follows when they are opened.
var activeExtensions = strings.Fields(`
	accda accdb accde accdr action ade adp ahk apk app appimage appx asp aspx au3 bas bash bat chm cjs cmd com command cpl
	crx csh deb desktop diagcab dll dmg drv exe fileloc flatpak fxp gadget grp hlp hta htc htm html img inetloc inf ins iqy
	iso isp its jar jnlp js jse ksh lnk lua mad maf mag mam maq mar mas mat mau mav maw mda mdb mde mdt mdw mdz mht mhtml
	mjs mpkg msc msh msh1 msh1xml msh2 msh2xml mshxml msi msix msp mst msu ocx ops pcd php pif pkg pl plg ppa ppam prf prg
	ps1 ps1xml ps2 ps2xml psc1 psc2 psd1 psm1 py pyc pyo pyw pyz pyzw rb rdp reg rpm run scf scpt scr sct sh shb shs shtm
	shtml slk snap svg svgz swf sys tcl tcsh terminal theme tool url vb vbe vbp vbs vhd vhdx vsmacros vsto vsw webloc
	website wll workflow ws wsb wsc wsf wsh xbap xht xhtm xhtml xla xlam xll xnk xpi xsl xslt zsh`)

var plainExtension = regexp.MustCompile(`^\.[A-Za-z0-9]{1,8}$`)

// ownExtension returns the extension of a label in lower case, if version 4 lets the file keep it. Otherwise it is empty.
func ownExtension(label string) string {
	ext := path.Ext(label)
	if !plainExtension.MatchString(ext) || strings.Trim(ext, ".0123456789") == "" {
		return ""
	}
	if ext = strings.ToLower(ext[1:]); slices.Contains(activeExtensions, ext) {
		return ""
	}
	return ext
}

// KeptExtension returns the extension of a key that only version 4 gives its file, or "". The media type of a document, a
// picture or a recording takes precedence, as for "scan.final". Many formats are JSON or archives, so those types do not.
func KeptExtension(key, mediaType string) string {
	ext := ownExtension(key)
	if ext == "" || IsSafeExtension(ext) || !slices.Contains([]string{"", "gz", "json", "zip"}, extensionOfType[bareType(mediaType)]) {
		return ""
	}
	return ext
}

// ChooseFile returns the name that the writer gives the entry's file.
func (e *Entry) ChooseFile(ext string) string {
	label, version := e.Label(), e.Version
	if version > 3 && strings.ContainsFunc(endOf(label), isUnassigned) {
		version = 3
	}
	return e.Place.File(version, label, ext)
}

// MayHaveFile reports whether the format allows a name for the entry's file.
func (e *Entry) MayHaveFile(name string) bool {
	label, ext := e.Label(), strings.TrimPrefix(path.Ext(name), ".")
	isOwn := e.Version > 3 && ext != "" && ext == ownExtension(label)
	if !isOwn && !IsSafeExtension(ext) {
		return false
	}
	return name == e.Place.File(e.Version, label, ext) || name == e.Place.File(min(e.Version, 3), label, ext)
}
