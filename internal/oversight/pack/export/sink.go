package export

import (
	"archive/tar"
	"io"
	"path"
	"time"
)

// UnknownSize is the size of a file whose length is not known when it is created.
const UnknownSize = -1

// A Sink takes the files of a package. It is used by one goroutine.
type Sink interface {
	// Create begins a file, which is complete when it is closed. name is relative, with slashes. A file with a size is
	// closed before any other file is created or closed. Files of [UnknownSize] may stay open meanwhile.
	Create(name string, size int64) (io.WriteCloser, error)
}

// Archive is a [Sink] that writes a tar or zip stream. The report is its last file.
type Archive struct {
	begin   func(name string, size int64) (io.WriteCloser, error)
	end     func() error
	zip     *zipWriter // nil for a tar stream
	top     string     // the folder of all files; empty for none
	tempDir string
	spools  map[*spool]bool // the open ones
}

// NewTar returns a sink that writes a tar stream to w. An archive takes one file at a time, so the few large files that
// grow while others are written wait in tempDir, encrypted and without a name. An empty tempDir is the system's.
func NewTar(w io.Writer, tempDir string) *Archive {
	out, modTime := tar.NewWriter(w), time.Now().Truncate(time.Second)
	begin := func(name string, size int64) (io.WriteCloser, error) {
		return tarFile{out}, out.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: name, Size: size, Mode: 0o644, ModTime: modTime})
	}
	return &Archive{begin: begin, end: out.Close, tempDir: tempDir, spools: map[*spool]bool{}}
}

type tarFile struct{ *tar.Writer }

func (f tarFile) Close() error { return f.Flush() }

// Create implements [Sink].
func (t *Archive) Create(name string, size int64) (io.WriteCloser, error) {
	if size == UnknownSize {
		s := &spool{archive: t, name: name}
		t.spools[s] = true
		return s, nil
	}
	return t.begin(path.Join(t.top, name), size)
}

// SetTopFolder puts all files into one folder, so that unpacking the archive does not scatter them. By default, and for an
// empty name, there is none. Call it before [Write], with a name that has no slash.
func (t *Archive) SetTopFolder(name string) { t.top = name }

// Commit ends the stream. Call it after [Write] has succeeded.
func (t *Archive) Commit() error { return t.end() }

// Abort releases the temporary files, and writes nothing more. After [Archive.Commit] it does nothing, so defer it.
func (t *Archive) Abort() {
	for s := range t.spools {
		s.release()
	}
}
