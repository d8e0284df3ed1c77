package block

import (
	"bytes"
	"fmt"
	"io"
	"strings"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// A stub takes the place of a sealed block that was disposed of (docs/format.md §28). It is one line, and then the
// block without its frames:
//
//	graven-stub 1 sha256:<block> <record> sha256:<rest of this file>\n
//	graven-block 1 …\n
//	toc …
//	end …\n

const magicStub = "graven-stub"

// MaxStubLine bounds the first line of a stub, by which it can be longer than the block of a tiny value.
const MaxStubLine = 256

// MaxStub bounds a stub in bytes.
const MaxStub = 1 << 30

// Stub is what remains of a sealed block.
type Stub struct {
	Block   record.Block // as the block's own record describes it
	Seq     uint64       // the record that disposed of it
	Table   record.ID    // SHA-256 of the header, the table of contents and the trailer
	Entries []Entry

	header, tail []byte
}

// newStub returns the stub of a block whose frames end at an offset.
func newStub(h Header, rec record.Block, entries []Entry, end int64) *Stub {
	st := &Stub{Block: rec, Entries: entries, header: AppendHeader(nil, h), tail: AppendTrailer(AppendTOC(nil, entries), end, rec.Count)}
	st.Table = record.IDOf(append(bytes.Clone(st.header), st.tail...))
	return st
}

// Text returns the stub as it is stored.
func (st *Stub) Text() []byte {
	return append(append(fmt.Appendf(nil, "%s 1 %v %d %v\n", magicStub, st.Block.ID, st.Seq, st.Table), st.header...), st.tail...)
}

// ParseStub reads what [Stub.Text] writes for a block of a vault, and nothing else. file names the stub in errors, which
// are a [*Damage] or match [ErrUnknownVersion].
func ParseStub(file string, text []byte, vault record.VaultID) (*Stub, error) {
	c := cursor{what: "stub", b: text}
	c.version(magicStub)
	id := c.id()
	c.text(" ")
	seq := c.positive()
	c.text(" ")
	table := c.id()
	c.text("\n")
	if c.err != nil {
		return nil, damageOf(file, 0, "stub", c.err)
	}
	rest, at := text[c.at:], int64(c.at)
	if got := record.IDOf(rest); got != table {
		return nil, &Damage{File: file, Offset: at, What: "stub", Wanted: table.String(), Got: got.String()}
	}
	h, n, err := ParseHeader(rest)
	if err != nil {
		return nil, damageOf(file, at, "header", err)
	}
	entries, err := ParseTOC(rest[n:max(n, len(rest)-TrailerSize)], int64(n))
	if err != nil {
		return nil, damageOf(file, at+int64(n), "toc", err)
	}
	end := int64(n)
	if len(entries) > 0 {
		end = entries[len(entries)-1].end()
	}
	rec := record.Block{ID: id, Size: uint64(end) + uint64(len(rest)-n), Count: uint64(len(entries)), Class: h.Class}
	if !h.Chunks {
		rec.Number = &h.Number
	}
	h.Vault = vault
	st := newStub(h, rec, entries, end)
	if st.Seq = seq; st.Table != table || len(entries) == 0 {
		return nil, &Damage{File: file, Offset: at, What: "stub", Wanted: "the header, table and trailer of a block of vault " + vault.String(), Got: quoteLine(rest[:n])}
	}
	return st, nil
}

// Fits returns a [*Damage] unless this is a stub of the block that a record describes.
func (st *Stub) Fits(rec record.Block) error {
	describe := func(b record.Block) string {
		text := fmt.Sprintf("block %v of class %s with %d bytes and %d artifacts", b.ID, b.Class, b.Size, b.Count)
		if b.Number != nil {
			text += fmt.Sprintf(", number %d", *b.Number)
		}
		return text
	}
	if want, got := describe(rec), describe(st.Block); want != got {
		return &Damage{File: StubFile(rec.ID), What: "stub", Wanted: want, Got: got}
	}
	return nil
}

// StubFolder holds the stubs, relative to the vault's folder.
const StubFolder = "blocks/disposed"

// StubFile returns the name of a block's stub, relative to the vault's folder.
func StubFile(id record.ID) string { return "blocks/" + stubName(id) }

// SealedFile returns the name of a sealed block, relative to the vault's folder.
func SealedFile(id record.ID) string { return "blocks/" + sealedName(id) }

func stubName(id record.ID) string { return "disposed/" + id.Hex() + ".stub" }

// ParseStubFile reads what [StubFile] returns.
func ParseStubFile(name string) (id record.ID, ok bool) {
	id, err := record.ParseID("sha256:" + strings.TrimSuffix(strings.TrimPrefix(name, StubFolder+"/"), ".stub"))
	return id, err == nil && StubFile(id) == name
}

// stubFile lets a stub be read like its block, with zeros in place of the frames. So all that locates artifacts works as
// before. Whoever reads an artifact must look whether the file is one of these.
type stubFile struct {
	fsx.File
	id  record.ID
	seq uint64
}

func (st *Stub) file() *stubFile {
	size := int64(st.Block.Size)
	frames := &healed{r: zeros{}, patches: []patch{{0, st.header}, {size - int64(len(st.tail)), st.tail}}}
	return &stubFile{File: fsx.Reading(io.NewSectionReader(frames, 0, size), size), id: st.Block.ID, seq: st.Seq}
}

type zeros struct{}

func (zeros) ReadAt(p []byte, _ int64) (int, error) {
	clear(p)
	return len(p), nil
}
