package zipped

import (
	"bufio"
	"compress/flate"
	"errors"
	"hash/crc32"
	"io"
	"io/fs"
)

// An inflater is reused, because its window is larger than most files.
type inflater struct {
	packed bufio.Reader // package flate reads no further than it must from this
	io.ReadCloser
}

// file is an open node. It withholds its last bytes unless the whole entry is intact.
type file struct {
	*node
	folder   *Folder
	content  io.Reader
	inflater *inflater // nil if the entry is stored
	left     int64
	crc      uint32
	err      error
}

func (f *Folder) open(n *node) *file {
	opened := &file{node: n, folder: f, left: n.Size()}
	if n.IsDir() {
		opened.err = &fs.PathError{Op: "read", Path: n.name, Err: fs.ErrInvalid}
		return opened
	}
	opened.content = io.NewSectionReader(f.in, n.entry.data, n.entry.packed)
	if n.entry.method == methodStore {
		return opened
	}
	z, reused := f.inflaters.Get().(*inflater)
	if !reused {
		z = &inflater{}
		z.ReadCloser = flate.NewReader(&z.packed)
	}
	z.packed.Reset(opened.content)
	opened.err = z.ReadCloser.(flate.Resetter).Reset(&z.packed, nil)
	opened.content, opened.inflater = z, z
	return opened
}

func (f *file) Stat() (fs.FileInfo, error) { return f.node, nil }

func (f *file) Close() error {
	if f.inflater != nil {
		f.folder.inflaters.Put(f.inflater)
	}
	f.inflater, f.err = nil, fs.ErrClosed
	return nil
}

func (f *file) Read(p []byte) (int, error) {
	if f.err != nil {
		return 0, f.err
	}
	n, err := io.ReadFull(f.content, p[:min(int64(len(p)), f.left)])
	f.left -= int64(n)
	f.crc = crc32.Update(f.crc, crc32.IEEETable, p[:n])
	if err == nil && f.left == 0 {
		err = f.checkEnd()
		f.err = io.EOF
	}
	if err != nil {
		f.err = f.explain(err)
		return 0, f.err
	}
	return n, nil
}

var errSurplus = errors.New("the entry is not what its header says")

// checkEnd requires that the content and its compressed form both end here.
func (f *file) checkEnd() error {
	var more [1]byte
	_, err := io.ReadFull(f.content, more[:])
	if err == io.EOF && f.inflater != nil {
		_, err = f.inflater.packed.ReadByte()
	}
	switch {
	case err != nil && err != io.EOF:
		return err
	case err == nil || int64(f.crc) != f.entry.crc:
		return errSurplus
	}
	return nil
}

// explain blames the archive for an error, unless that is about the disk or the context. It does not wrap the cause, so
// that no reader takes it for the regular end of a file.
func (f *file) explain(err error) error {
	_, corrupt := errors.AsType[flate.CorruptInputError](err)
	if corrupt || err == errSurplus || err == io.EOF || err == io.ErrUnexpectedEOF {
		return unreadable("%.200q cannot be unpacked, or does not have its checksum", f.entry.name)
	}
	return err
}
