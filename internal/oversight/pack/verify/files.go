package verify

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"hash"
	"io"
	"io/fs"
	"path"
	"slices"

	"graven/internal/format/record"
	"graven/internal/oversight/pack"
	"graven/internal/oversight/pack/layout"
)

// files reads the files of a package in the order of SHA256SUMS, and checks each against its line.
type files struct {
	ctx      context.Context
	dir      fs.FS
	progress func(files int, bytes int64)
	share    func(done float64)
	// work is the bytes of SHA256SUMS, and listWork more for each list. done is how much of that is verified.
	work, done float64

	sumsFile   fs.File
	sums       *bufio.Reader // without the last line
	reportLine string
	folders    map[string]int // how many files were checked in each
	count      int
	bytes      int64
	buffer     []byte
	spellings  spellings
}

// open opens a regular file. Anything else could block, or lead out of the package.
func (f *files) open(name string) (fs.File, int64, error) {
	found, info, err := f.lstat(name)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, 0, wrong(name, "the file is missing")
	case err != nil:
		return nil, 0, err
	case !info.Mode().IsRegular():
		return nil, 0, wrong(name, "it is not a regular file")
	}
	file, err := f.dir.Open(found)
	return file, info.Size(), err
}

// unlisted reads a file without a look at SHA256SUMS.
func (f *files) unlisted(name string, limit int64) ([]byte, error) {
	file, size, err := f.open(name)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	if size > limit {
		return nil, wrong(name, "it has %d bytes, expected at most %d", size, limit)
	}
	content := make([]byte, size)
	_, err = io.ReadFull(file, content)
	return content, err
}

func appendSumLine(dst []byte, name string, id record.ID) []byte {
	return append(append(append(hex.AppendEncode(dst, id[:]), "  "...), name...), '\n')
}

// start checks SHA256SUMS against the report, and opens it.
func (f *files) start(sums, report record.ID) error {
	f.reportLine, f.buffer, f.folders["."] = string(appendSumLine(nil, pack.ReportFile, report)), make([]byte, 256<<10), 2
	file, size, err := f.open(layout.Sums)
	if err != nil {
		return err
	}
	defer file.Close()
	h, size := sha256.New(), size-int64(len(f.reportLine))
	if _, err := io.Copy(h, io.LimitReader(file, size)); err != nil {
		return err
	}
	last, err := io.ReadAll(io.LimitReader(file, 1<<10))
	if err != nil {
		return err
	}
	if record.ID(h.Sum(nil)) != sums {
		return wrong(layout.Sums, "it was changed: its hash is not the one in the report")
	}
	if string(last) != f.reportLine {
		return wrong(pack.ReportFile, "it does not match the last line of %s", layout.Sums)
	}
	if f.sumsFile, _, err = f.open(layout.Sums); err != nil {
		return err
	}
	f.sums, f.work = bufio.NewReader(io.LimitReader(f.sumsFile, size)), f.work+float64(size)
	return nil
}

func (f *files) close() {
	if f.sumsFile != nil {
		_ = f.sumsFile.Close() // it was only read
	}
}

// listed takes the next line of SHA256SUMS, which must be that of a file with this hash.
func (f *files) listed(name string, id record.ID, size int64) error {
	if err := f.ctx.Err(); err != nil {
		return err
	}
	line, err := f.sums.ReadSlice('\n')
	if err != nil && err != io.EOF && err != bufio.ErrBufferFull {
		return err
	}
	switch got := line; {
	case bytes.Equal(got, appendSumLine(make([]byte, 0, 256), name, id)):
	case len(got) > 64 && string(got[64:]) == "  "+name+"\n":
		return wrong(name, "the file was changed: its SHA-256 is %s, but %s has %.64q; if a program may have saved it again or converted its line endings, unpack the original into an empty folder and verify that", id.Hex(), layout.Sums, got)
	default:
		return wrong(layout.Sums, "expected the line of %s, found %.200q", name, got)
	}
	f.folders[path.Dir(name)]++
	f.done += float64(len(line))
	if f.share != nil {
		f.share(min(1, f.done/f.work))
	}
	if f.count, f.bytes = f.count+1, f.bytes+size; f.progress != nil {
		f.progress(f.count, f.bytes)
	}
	return nil
}

// end requires that SHA256SUMS lists nothing more.
func (f *files) end() error {
	line, err := f.sums.ReadSlice('\n')
	if len(line) > 0 {
		return wrong(layout.Sums, "it has the surplus line %.200q", line)
	}
	if err == io.EOF {
		return nil
	}
	return err
}

// read returns the next file, which may have up to limit bytes.
func (f *files) read(name string, limit int64) ([]byte, error) {
	content, err := f.unlisted(name, limit)
	if err != nil {
		return nil, err
	}
	return content, f.listed(name, record.IDOf(content), int64(len(content)))
}

// expect requires that the next file has exactly this content.
func (f *files) expect(name string, content []byte) error {
	c := &comparison{rest: content}
	_, _, err := f.copy(name, c)
	return cmp.Or(err, c.result(name))
}

// copy writes the next file to w, and returns its hash and size.
func (f *files) copy(name string, w io.Writer) (record.ID, uint64, error) {
	id, size, err := f.digest(f.ctx, name, w, f.buffer)
	if err != nil {
		return record.ID{}, 0, err
	}
	return id, uint64(size), f.listed(name, id, size)
}

// digest writes a file to w, without a look at SHA256SUMS.
func (f *files) digest(ctx context.Context, name string, w io.Writer, buffer []byte) (record.ID, int64, error) {
	s, err := f.stream(ctx, name)
	if err != nil {
		return record.ID{}, 0, err
	}
	defer s.file.Close()
	_, err = io.CopyBuffer(struct{ io.Writer }{w}, s, buffer)
	return s.id(), s.size, err
}

// A stream is a file that is hashed while it is read.
type stream struct {
	ctx  context.Context
	name string
	file fs.File
	hash hash.Hash
	size int64
}

func (f *files) stream(ctx context.Context, name string) (*stream, error) {
	file, _, err := f.open(name)
	return &stream{ctx: ctx, name: name, file: file, hash: sha256.New()}, err
}

func (s *stream) Read(p []byte) (int, error) {
	if err := s.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := s.file.Read(p)
	s.hash.Write(p[:n])
	s.size += int64(n)
	return n, err
}

func (s *stream) id() record.ID { return record.ID(s.hash.Sum(nil)) }

// lineFile is a text file that is read line by line, alongside other files.
type lineFile struct {
	*stream
	lines  *bufio.Reader
	number int // of the line that was read last
}

// maxTrailLine is far above any line of the trail, whose cells are limited by the log.
const maxTrailLine = 256 << 10

func (f *files) lineFile(name string) (*lineFile, error) {
	s, err := f.stream(f.ctx, name)
	return &lineFile{stream: s, lines: bufio.NewReaderSize(s, maxTrailLine)}, err
}

// textLine is a line of a file, with its line feed.
type textLine struct {
	file   string
	number int
	text   []byte
}

// expect returns an error unless the line is what the proofs give.
func (l textLine) expect(expected []byte) error {
	switch {
	case bytes.Equal(l.text, expected):
		return nil
	case len(l.text) == 0:
		return wrong(l.file, "it ends before line %d, for which the proofs give %.400q", l.number, expected)
	}
	return wrong(l.file, "line %d is %.400q, but the proofs give %.400q", l.number, l.text, expected)
}

// next returns the next line with its line feed, or what is left of the file. It is valid until the next call.
func (l *lineFile) next() ([]byte, error) {
	l.number++
	line, err := l.lines.ReadSlice('\n')
	if err == io.EOF || err == bufio.ErrBufferFull {
		err = nil
	}
	return line, err
}

// expect requires that the file goes on with these bytes, which are one line of it.
func (l *lineFile) expect(line []byte) error {
	l.number++
	for piece := range slices.Chunk(line, l.lines.Size()) {
		got, err := l.lines.Peek(len(piece))
		if err != nil && err != io.EOF {
			return err
		}
		if err := (textLine{l.name, l.number, got}).expect(piece); err != nil {
			return err
		}
		_, _ = l.lines.Discard(len(piece)) // they are in the buffer
	}
	return nil
}

// finish requires that a file is read to its end, and is the next one in SHA256SUMS.
func (f *files) finish(l *lineFile) error {
	line, err := l.next()
	if err != nil {
		return err
	}
	if len(line) > 0 {
		return wrong(l.name, "no proof gives line %d, %.400q", l.number, line)
	}
	return f.listed(l.name, l.id(), l.size)
}
