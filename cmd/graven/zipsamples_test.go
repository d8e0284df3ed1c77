package main

import (
	"archive/zip"
	"bytes"
	"compress/flate"
	"encoding/binary"
	"hash/crc32"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/unicode/norm"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/tally"
)

// A zipSample is an archive, and the verdict on it as an exit code.
type zipSample struct {
	name    string
	archive []byte
	code    int
	says    string
	harm    string // why it is refused, although release 0.4.0 accepts it
}

// anyVerdict is the code of a sample on which the verifiers need only agree.
const anyVerdict = -1

// A zipEntry is written as it is. Its checksum and sizes are filled in.
type zipEntry struct {
	zip.FileHeader
	content []byte
	surplus string // after the compressed content
}

type zipEntries []zipEntry

const (
	zipDescriptor = 1 << 3
	zipUTF8       = 1 << 11
	zipFromUnix   = 3 << 8
)

func filesIn(dir string) map[string][]byte {
	files := map[string][]byte{}
	cli.Must(filepath.Walk(dir, func(name string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		if info.Mode()&fs.ModeSymlink != 0 {
			return nil
		}
		cli.Must(os.Chmod(name, 0o700)) // an archive may have given it any mode
		if !info.IsDir() {
			files[filepath.ToSlash(name[len(dir)+1:])], err = os.ReadFile(name)
		}
		return err
	}))
	return files
}

func entriesOf(files map[string][]byte) (entries zipEntries) {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		entries = append(entries, zipEntry{FileHeader: zip.FileHeader{Name: name, Flags: zipUTF8}, content: files[name]})
	}
	return entries
}

// each returns a copy in which the entries whose names contain a text are edited.
func (entries zipEntries) each(containing string, edit func(*zipEntry)) zipEntries {
	entries = slices.Clone(entries)
	for i := range entries {
		if strings.Contains(entries[i].Name, containing) {
			edit(&entries[i])
		}
	}
	return entries
}

func (entries zipEntries) in(folder string) zipEntries {
	return entries.each("", func(e *zipEntry) { e.Name = folder + e.Name })
}

func (entries zipEntries) renaming(from, to string) zipEntries {
	return entries.each("", func(e *zipEntry) { e.Name = strings.ReplaceAll(e.Name, from, to) })
}

func (entries zipEntries) and(more ...zipEntry) zipEntries { return slices.Concat(entries, more) }

// with adds empty entries.
func (entries zipEntries) with(names ...string) zipEntries {
	for _, name := range names {
		entries = entries.and(zipEntry{FileHeader: zip.FileHeader{Name: name, Flags: zipUTF8}})
	}
	return entries
}

func (entries zipEntries) deflated(flags uint16) zipEntries {
	return entries.each("", func(e *zipEntry) {
		if !strings.HasSuffix(e.Name, "/") {
			e.Method, e.Flags = zip.Deflate, e.Flags|flags
		}
	})
}

// inCodePage spells the names as Windows does. The others stay in UTF-8, as with 7-Zip.
func (entries zipEntries) inCodePage(page encoding.Encoding) zipEntries {
	return entries.each("", func(e *zipEntry) {
		if name, err := page.NewEncoder().String(e.Name); err == nil {
			e.Name, e.Flags = name, e.Flags&^zipUTF8
		}
	})
}

// alias gives an entry a name, and a second one in the Unicode path field.
func (e *zipEntry) alias(first, second string) {
	field := binary.LittleEndian.AppendUint16([]byte("up"), uint16(5+len(second)))
	field = binary.LittleEndian.AppendUint32(append(field, 1), crc32.ChecksumIEEE([]byte(first)))
	e.Name, e.Flags, e.Extra = first, e.Flags&^zipUTF8, append(field, second...)
}

func (entries zipEntries) bytes() []byte {
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	deflater, err := flate.NewWriter(nil, flate.BestSpeed)
	cli.Must(err)
	for _, e := range entries {
		packed := bytes.NewBuffer(e.content)
		if e.Method == zip.Deflate {
			packed = &bytes.Buffer{}
			deflater.Reset(packed)
			_, err := deflater.Write(e.content)
			cli.Must(err)
			cli.Must(deflater.Close())
			packed.WriteString(e.surplus)
		}
		e.CRC32 ^= crc32.ChecksumIEEE(e.content)
		e.ReaderVersion, e.CreatorVersion = e.ReaderVersion|20, e.CreatorVersion|20
		e.CompressedSize64, e.UncompressedSize64 = uint64(packed.Len()), uint64(len(e.content))
		raw, err := w.CreateRaw(&e.FileHeader)
		cli.Must(err)
		_, err = packed.WriteTo(raw)
		cli.Must(err)
	}
	cli.Must(w.Close())
	return out.Bytes()
}

func fromFinder(plain zipEntries) zipEntries {
	all := plain.in("Prüfung/").with("Prüfung/", "Prüfung/files/", "Prüfung/.DS_Store", "__MACOSX/", "__MACOSX/Prüfung/._index.html")
	return all.deflated(zipDescriptor).each("", func(e *zipEntry) {
		e.Name, e.Flags, e.CreatorVersion = norm.NFD.String(e.Name), e.Flags&^zipUTF8, zipFromUnix
	})
}

func fromInfoZipOnWindows(plain zipEntries) zipEntries {
	return plain.in("Prüfung/").deflated(0).each("", func(e *zipEntry) {
		e.alias(strings.NewReplacer("ü", "\x81", "ä", "\x84", "合", "_", "同", "_", "表", "_").Replace(e.Name), e.Name)
	})
}

// honestZips imitates the programs that cannot run here.
func honestZips(plain zipEntries) []zipSample {
	ok := func(name string, entries zipEntries) zipSample {
		return zipSample{name: name, archive: entries.bytes()}
	}
	return []zipSample{
		ok("as downloaded", plain.deflated(zipDescriptor)),
		ok("stored", plain),
		{name: "from the Finder", archive: fromFinder(plain).bytes(), says: "ignored 1 file"},
		ok("from PowerShell", plain.in("Prüfung/").with("Prüfung/files/").renaming("/", `\`).deflated(0)),
		ok("from Windows in America", plain.in("Prüfung/").deflated(0).inCodePage(charmap.CodePage437)),
		ok("from Windows in Europe", plain.in("Révision Ø/").with("Révision Ø/").inCodePage(charmap.CodePage850)),
		ok("from Windows in Russia", plain.in("Проверка/").inCodePage(charmap.CodePage866)),
		ok("from Windows in China", plain.in("审计/").inCodePage(simplifiedchinese.GBK)),
		ok("from Windows in Japan", plain.in("監査表/").inCodePage(japanese.ShiftJIS)), // 表 ends with the byte of a backslash
		ok("from Info-ZIP on Windows", fromInfoZipOnWindows(plain)),
		ok("from bsdtar, inside the folder", plain.in("./").with("./", "./files/")),
		ok("from bsdtar", plain.in("./case/").with("./case/")),
		ok("a colon in the top folder", plain.in("case 12:30/")),
		{name: "padded to a block", archive: append(plain.bytes(), make([]byte, 5000)...)},
	}
}

func changedZips(plain zipEntries) []zipSample {
	changed := func(name string, entries zipEntries, says string) zipSample {
		return zipSample{name: name, archive: entries.bytes(), code: cli.ExitDamage, says: says}
	}
	var link, impostor zipEntry
	link.Name = ".DS_Store"
	link.SetMode(fs.ModeSymlink)
	impostor.alias(".DS_Store", "index.html")
	forged := plain.each("contract", func(e *zipEntry) { e.content = []byte("signed by none") })
	windows := plain.in("Prüfung/").inCodePage(charmap.CodePage437)
	withPassword := zipEntry{FileHeader: zip.FileHeader{Name: "index.html", Flags: 1}}
	return []zipSample{
		changed("a changed value", forged, "contract"),
		changed("a changed value under a name in a code page", windows.each("ller", func(e *zipEntry) { e.content = nil }), "Müller.eml"),
		changed("another name in a code page", windows.renaming("ller", "ller-void"), "missing"),
		changed("a file twice, once in a code page", windows.and(plain.in("Prüfung/")[indexOfMail(plain)]), "not part of the package"),
		changed("a file twice, once decomposed", plain.with(norm.NFD.String(plain[indexOfMail(plain)].Name)), "not part of the package"),
		changed("an extra file among decomposed names", fromFinder(plain).with(norm.NFD.String("Prüfung/files/000001/more.txt")), "more.txt"),
		changed("a missing file", slices.Delete(slices.Clone(plain), indexOfMail(plain), indexOfMail(plain)+1), "missing"),
		changed("an extra file", plain.with("files/more.txt"), "not part of the package"),
		changed("an extra folder", plain.with("more/"), "not part of the package"),
		changed("a document under __MACOSX", plain.with("__MACOSX/more.txt"), "not part of the package"),
		changed("a link", plain.and(link), "not part of the package"),
		changed("a duplicate", plain.with("index.html"), "twice"),
		changed("a duplicate with a dot", plain.in("./").with("index.html"), "twice"),
		changed("a duplicate with a password", plain.and(withPassword), "twice"),
		changed("a file as a folder", plain.with("index.html/.DS_Store"), "both a file and a folder"),
		changed("a parent folder", plain.with(`..\.DS_Store`), "lead out"),
		changed("a parent folder after a second byte", plain.in("\x95\\../").each("", func(e *zipEntry) { e.Flags = 0 }), "lead out"),
		changed("an absolute path", plain.in("/"), "lead out"),
		changed("a drive", plain.in("C:/"), "lead out"),
		changed("a drive after a dot", plain.in("./C:/"), "lead out"),
		changed("a colon below the top folder", plain.in("case/").with("case/._index.html:stream"), "lead out"),
		changed("a second name", plain.and(impostor), "does not match"),
		changed("exchanged second names", plain.each("index.html", func(e *zipEntry) { e.alias(e.Name, ".DS_Store") }).and(impostor), "does not match"),
		changed("a first name of another type", plain.each("ller", func(e *zipEntry) { e.alias(e.Name+".exe", e.Name) }), "does not match"),
		changed("a first name that leads out", plain.each("", func(e *zipEntry) { e.alias("../"+e.Name, "ü/"+e.Name) }), ""),
		{name: "another name in the header", archive: bytes.Replace(plain.with("Thumbs.db").bytes(), []byte("Thumbs.db"), []byte("other.txt"), 1), code: cli.ExitDamage, says: "does not match"},
		{name: "two archives in one file", archive: append(forged.bytes(), plain.bytes()...), code: cli.ExitDamage, says: "does not list"},
		{name: "an unlisted first entry", archive: withoutListing(zipEntries{}.with("index.html").and(plain...), 0), code: cli.ExitDamage, says: "does not list"},
		{name: "an unlisted last entry", archive: withoutListing(plain.with("index.html").deflated(zipDescriptor), len(plain)), code: cli.ExitDamage, says: "does not list"},
	}
}

func indexOfMail(entries zipEntries) int {
	return slices.IndexFunc(entries, func(e zipEntry) bool { return strings.Contains(e.Name, "ller") })
}

// withoutListing removes an entry from the directory, but not from the data.
func withoutListing(entries zipEntries, index int) []byte {
	archive := entries.bytes()
	end := archive[len(archive)-22:]
	at := int(binary.LittleEndian.Uint32(end[16:]))
	for _, e := range entries[:index] {
		at += 46 + len(e.Name)
	}
	length := 46 + len(entries[index].Name)
	binary.LittleEndian.PutUint16(end[8:], uint16(len(entries)-1))
	binary.LittleEndian.PutUint16(end[10:], uint16(len(entries)-1))
	binary.LittleEndian.PutUint32(end[12:], binary.LittleEndian.Uint32(end[12:])-uint32(length))
	return slices.Delete(archive, at, at+length)
}

func unreadableZips(plain zipEntries) []zipSample {
	unreadable := func(name string, archive []byte, says string) zipSample {
		return zipSample{name: name, archive: archive, code: cli.ExitUsage, says: says}
	}
	edited := func(entries zipEntries, edit func(*zipEntry)) []byte { return entries.each("contract", edit).bytes() }
	stored, deep := plain.bytes(), strings.Repeat("/a", 30_000)
	return []zipSample{
		unreadable("empty", nil, "incomplete"),
		unreadable("cut in the middle", stored[:len(stored)/2], "incomplete"),
		unreadable("cut at the end", stored[:len(stored)-1], "incomplete"),
		unreadable("a password", edited(plain, func(e *zipEntry) { e.Flags |= 1 }), "password"),
		unreadable("an unknown method", edited(plain, func(e *zipEntry) { e.Method = 14 }), "unusual compression"),
		unreadable("a damaged value", bytes.ReplaceAll(stored, []byte("signed by both"), []byte("signed by none")), "checksum"),
		unreadable("a damaged trail", bytes.ReplaceAll(stored, []byte(",put,key,"), []byte(",pot,key,")), "checksum"),
		unreadable("a wrong checksum", edited(plain.deflated(0), func(e *zipEntry) { e.CRC32 = 1 }), "checksum"),
		unreadable("a file that is marked as a folder", edited(plain, func(e *zipEntry) { e.ExternalAttrs = 0x10 }), "unusual kind"),
		unreadable("letters from the wrong code page", plain.renaming("ü", "Ã¼").bytes(), "converted"),
		unreadable("a file next to the top folder", plain.in("case/").with("more.txt").bytes(), "a folder that holds everything"),
		unreadable("too many folders", plain.with(strings.Fields(strings.ReplaceAll("0* 1* 2* 3* 4* 5* 6* 7* 8*", "*", deep))...).bytes(), "raise --memory"),
	}
}

// realZips has the installed programs archive a folder.
func realZips(t *testing.T, dir string) (samples []zipSample) {
	for _, c := range []struct {
		command string
		code    int
	}{
		{"zip -qr OUT DIR", cli.ExitOK},
		{"zip -qr -0 -fz OUT DIR", cli.ExitOK},
		{"zip -qr -fd -D OUT DIR", cli.ExitOK},
		{"zip -qr - DIR", cli.ExitOK},
		{"zip -qr -P secret OUT DIR", cli.ExitUsage},
		{"7z a -tzip OUT DIR", cli.ExitOK},
		{"7z a -tzip -mx=9 -mcu=on OUT DIR", cli.ExitOK},
		{"7z a -tzip -mm=BZip2 OUT DIR", cli.ExitUsage},
		{"7z a -tzip -mem=AES256 -psecret OUT DIR", cli.ExitUsage},
		{"bsdtar -a -cf OUT DIR", cli.ExitOK},
		{"bsdtar --format zip --options zip:zip64 -cf - -C DIR .", cli.ExitOK},
		{"bsdtar --format zip --options zip:compression=store -cf OUT DIR", cli.ExitOK},
		{"python3 -m zipfile -c OUT DIR", cli.ExitOK},
	} {
		out := filepath.Join(t.TempDir(), "real.zip")
		words := strings.Fields(c.command)
		if _, err := exec.LookPath(words[0]); err != nil {
			tally.SkipCheck(t, "no archive of "+words[0]+" was tried, because it is not installed")
			continue
		}
		for i := range words {
			words[i] = strings.NewReplacer("OUT", out, "DIR", filepath.Base(dir)).Replace(words[i])
		}
		cmd := exec.Command(words[0], words[1:]...)
		cmd.Dir, cmd.Env = filepath.Dir(dir), append(os.Environ(), "LC_ALL=C.UTF-8")
		archive, err := cmd.Output()
		if err == nil && strings.Contains(c.command, "OUT") {
			archive, err = os.ReadFile(out)
		}
		if err != nil {
			t.Fatalf("%s: %v", c.command, err)
		}
		samples = append(samples, zipSample{name: c.command, archive: archive, code: c.code})
	}
	return samples
}

// editedZip changes an archive in or near one of its records.
func editedZip(r *rand.Rand, archive []byte) []byte {
	records := map[string][]int{}
	for at := range len(archive) - 4 {
		if signature := string(archive[at : at+4]); signature[:2] == "PK" && signature[2] < 8 && signature[3] <= 8 {
			records[signature] = append(records[signature], at)
		}
	}
	signatures := slices.Sorted(maps.Keys(records))
	signatures = append(signatures, "PK\x01\x02", "PK\x01\x02", "PK\x03\x04") // they have the most fields
	places := records[signatures[r.IntN(len(signatures))]]
	start := places[r.IntN(len(places))]
	at := start + r.IntN(min([]int{46, 140}[r.IntN(2)], len(archive)-start))
	archive = slices.Clone(archive)
	switch r.IntN(10) {
	case 0:
		return slices.Delete(archive, at, at+1)
	case 1:
		return slices.Insert(archive, at, byte(r.Uint32()))
	case 2, 3:
		archive[at] = []byte{0, 0xff, '/', '\\', '.', byte(r.Uint32())}[r.IntN(6)]
	case 4, 5: // the same edit of a name or a field in both headers
		old := slices.Clone(archive[at:min(at+12, len(archive))])
		archive[at] ^= 1 << r.IntN(8)
		return bytes.ReplaceAll(archive, old, archive[at:at+len(old)])
	default:
		archive[at] ^= 1 << r.IntN(8)
	}
	return archive
}
