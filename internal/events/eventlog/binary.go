package eventlog

import (
	"bytes"
	"encoding/binary"

	"graven/internal/format/notice"
)

const packetCapture = "a packet capture (pcap); add the output of tcpdump -n -tttt -r FILE"

// binaryFormats are inputs that would become lines of garbage, by their first bytes. No line of a log begins like them.
var binaryFormats = []struct {
	magic string
	what  any // a string, or a notice
}{
	{"PK\x03\x04", "a zip archive; unpack it"},
	{"PK\x05\x06", "an empty zip archive"},
	{"7z\xbc\xaf\x27\x1c", "a 7z archive; unpack it"},
	{"Rar!\x1a\x07", "a RAR archive; unpack it"},
	{"\xfd7zXZ\x00", "compressed with xz; pipe it through xz -dc"},
	{"\x5d\x00\x00\x80\x00", "compressed with lzma; pipe it through xz -dc"},
	{"\x04\x22\x4d\x18", "compressed with lz4; pipe it through lz4 -dc"},
	{"LZIP\x01", "compressed with lzip; pipe it through lzip -dc"},
	{"\x89LZO\x00", "compressed with lzop; pipe it through lzop -dc"},
	{"\xff\x06\x00\x00sNaPpY", "compressed with Snappy; decompress it"},
	{"\x1f\x9d", "compressed with compress; pipe it through gzip -dc"},
	{"\x1f\x8b\x08", "compressed twice, first with gzip; decompress it once"},
	{zstdMagic, "compressed twice, first with zstd; decompress it once"},
	{"LPKSHHRH", "a binary journal; add the output of journalctl --file FILE --all -o json"},
	{"ElfFile\x00", "a binary Windows event log (evtx); export it as JSON, for example with evtx_dump -o jsonl FILE"},
	{"\x30\x00\x00\x00LfLe", "a binary Windows event log (evt); export it as JSON"},
	{"\xd4\xc3\xb2\xa1", packetCapture},
	{"\xa1\xb2\xc3\xd4", packetCapture},
	{"\x4d\x3c\xb2\xa1", packetCapture},
	{"\xa1\xb2\x3c\x4d", packetCapture},
	{"PAR1\x15", `a Parquet file; add the output of duckdb -json -c "FROM read_parquet('FILE')"`},
	{"Obj\x01", "an Avro file; export its records as JSON"},
	{"ARROW1\x00\x00", "an Arrow file; export its rows as JSON"},
	{"SQLite format 3\x00", `an SQLite database; add the output of sqlite3 -json FILE "SELECT * FROM TABLE"`},
	{"PGDMP\x01", "a PostgreSQL dump; restore it, and export the rows as JSON"},
	{"\xfebin", "a MySQL binary log; add the output of mysqlbinlog FILE"},
	{"\xd0\xcf\x11\xe0\xa1\xb1", "a Microsoft Office document; export it as JSON or text"},
	{"%PDF-", document("a PDF document")},
	{"\x89PNG", document("a PNG image")},
	{"\xff\xd8\xff", document("a JPEG image")},
	{"\x7fELF", document("a program or a core dump (ELF)")},
}

func document(what string) notice.Notice {
	return notice.Of(what, "; store it with ", notice.Run("graven put KEY FILE"))
}

// binaryFormat names the format of an input and what to do with it, or has no text if the input may be text.
func binaryFormat(head []byte) notice.Notice {
	has := func(at int, magic string) bool { return bytes.HasPrefix(head[min(at, len(head)):], []byte(magic)) }
	for _, format := range binaryFormats {
		if has(0, format.magic) {
			return notice.Of(format.what)
		}
	}
	switch {
	case has(257, "ustar") && has(99, "\x00"), has(257, "ustar\x00"), has(257, "ustar  \x00"):
		return notice.Of("a tar archive; unpack it")
	case has(0, "\n\r\r\n") && has(8, "\x4d\x3c\x2b\x1a"), has(0, "\n\r\r\n") && has(8, "\x1a\x2b\x3c\x4d"):
		return notice.Of("a packet capture (pcapng); add the output of tcpdump -n -tttt -r FILE")
	case has(0, "ORC") && bytes.IndexByte(head[:min(len(head), 16)], 0) >= 0:
		return notice.Of("an ORC file; export its rows as JSON")
	case isLoginRecord(head):
		return notice.Of("a binary list of logins (wtmp, btmp or utmp); add the output of utmpdump FILE")
	}
	return notice.Notice{}
}

// isLoginRecord recognises Linux's struct utmp, which has no magic number: a type, a process id, and a padded terminal name.
func isLoginRecord(head []byte) bool {
	const size, lastType, maxPID, endOfTerminal = 384, 9, 1 << 22, 39
	if len(head) < size {
		return false
	}
	kind, pid := binary.LittleEndian.Uint32(head), binary.LittleEndian.Uint32(head[4:])
	return kind >= 1 && kind <= lastType && pid <= maxPID && head[endOfTerminal] == 0
}
