package engine

import (
	"errors"
	"fmt"
	"sync"
	"unsafe"

	"modernc.org/libc"
	sqlite3 "modernc.org/sqlite/lib"
)

// ErrDisk is in errors about rows that need more room on disk than there is.
var ErrDisk = errors.New("disk full: not enough temporary disk space for the rows that the statement sorts, groups or compares")

// maxDisk bounds the temporary files of all statements.
const maxDisk = 8 << 30

// disk bounds the temporary files of SQLite, which itself has a bound for none that it makes for a query. It stands
// between SQLite and its files as a VFS (https://www.sqlite.org/vfs.html). Behind each file's own bytes in memory it
// keeps how long the file is. It also encrypts each file: see cipherFile.
type disk struct {
	Room
	name string // of the VFS
	end  uintptr

	once    sync.Once
	methods uintptr // what files have, with shut and write of ours
	before  struct {
		open  opener
		read  writer
		write writer
		shut  closer
	}
	keys  fileKeys
	files sync.Map // by the address of an open file: its *cipherFile
	read  writer
	open  opener // these four are here so that they live as long as SQLite calls them
	write writer
	shut  closer
}

type (
	opener = func(tls *libc.TLS, vfs, name, file uintptr, flags int32, out uintptr) int32
	writer = func(tls *libc.TLS, file, from uintptr, n int32, at int64) int32
	closer = func(tls *libc.TLS, file uintptr) int32
)

// inC is what lies at an address in memory of SQLite.
func inC[T any](address uintptr) *T { return *(**T)(unsafe.Pointer(&address)) }

// forC is a function as SQLite calls it, and fromC the way back.
func forC[F any](f F) uintptr       { return *(*uintptr)(unsafe.Pointer(&f)) }
func fromC[F any](f uintptr) (do F) { return *(*F)(unsafe.Pointer(&f)) }

// newDisk lets SQLite know of it. It stays known for the life of the process.
func newDisk() (*disk, error) {
	tls := libc.NewTLS()
	defer tls.Close()
	d := &disk{Room: Room{most: maxDisk}}
	d.name = fmt.Sprintf("graven%p", d)
	d.open, d.read, d.write, d.shut = d.opens, d.reads, d.writes, d.shuts
	name, err := libc.CString(d.name)
	own := libc.Xmalloc(tls, libc.Tsize_t(unsafe.Sizeof(sqlite3.Tsqlite3_vfs{})))
	d.methods = libc.Xmalloc(tls, libc.Tsize_t(unsafe.Sizeof(sqlite3.Tsqlite3_io_methods{})))
	if err != nil || own == 0 || d.methods == 0 {
		return nil, ErrMemory
	}
	vfs := inC[sqlite3.Tsqlite3_vfs](own)
	*vfs = *inC[sqlite3.Tsqlite3_vfs](sqlite3.Xsqlite3_vfs_find(tls, 0))
	d.before.open, d.end = fromC[opener](vfs.FxOpen), uintptr(vfs.FszOsFile)
	vfs.FzName, vfs.FxOpen = name, forC(d.open)
	vfs.FszOsFile += 8
	if code := sqlite3.Xsqlite3_vfs_register(tls, own, 0); code != sqlite3.SQLITE_OK {
		return nil, fmt.Errorf("cannot register the SQLite VFS: code %d", code)
	}
	return d, nil
}

func (d *disk) opens(tls *libc.TLS, vfs, name, file uintptr, flags int32, out uintptr) int32 {
	*inC[int64](file + d.end) = 0
	code := d.before.open(tls, vfs, name, file, flags, out)
	if f := inC[sqlite3.Tsqlite3_file](file); code == sqlite3.SQLITE_OK {
		d.once.Do(func() { // all are temporary, and so of one kind
			m := inC[sqlite3.Tsqlite3_io_methods](d.methods)
			*m = *inC[sqlite3.Tsqlite3_io_methods](f.FpMethods)
			d.before.write, d.before.shut = fromC[writer](m.FxWrite), fromC[closer](m.FxClose)
			m.FxWrite, m.FxClose = forC(d.write), forC(d.shut)
			d.before.read, m.FxRead = fromC[writer](m.FxRead), forC(d.read)
			m.FiVersion = 1 // later versions map files into memory
		})
		d.files.Store(file, d.keys.newFile())
		f.FpMethods = d.methods
	}
	return code
}

func (d *disk) writes(tls *libc.TLS, file, from uintptr, n int32, at int64) int32 {
	size, now := inC[int64](file+d.end), at+int64(n)
	if now > *size {
		if !d.Change(*size, now) {
			return sqlite3.SQLITE_FULL
		}
		*size = now
	}
	return d.cipherOf(file).write(osFile{d, tls, file}, unsafe.Slice(inC[byte](from), n), at)
}

func (d *disk) reads(tls *libc.TLS, file, to uintptr, n int32, at int64) int32 {
	return d.cipherOf(file).read(osFile{d, tls, file}, unsafe.Slice(inC[byte](to), n), at)
}

func (d *disk) cipherOf(file uintptr) *cipherFile {
	f, _ := d.files.Load(file)
	return f.(*cipherFile)
}

// osFile is a file of SQLite's own VFS as a rawFile. The bytes pass through SQLite's memory, which does not move.
type osFile struct {
	disk *disk
	tls  *libc.TLS
	file uintptr
}

func (f osFile) read(p []byte, at int64) int32 {
	to := f.tls.Alloc(len(p))
	defer f.tls.Free(len(p))
	code := f.disk.before.read(f.tls, f.file, to, int32(len(p)), at)
	copy(p, unsafe.Slice(inC[byte](to), len(p)))
	return code
}

func (f osFile) write(p []byte, at int64) int32 {
	from := f.tls.Alloc(len(p))
	defer f.tls.Free(len(p))
	copy(unsafe.Slice(inC[byte](from), len(p)), p)
	return f.disk.before.write(f.tls, f.file, from, int32(len(p)), at)
}

func (d *disk) shuts(tls *libc.TLS, file uintptr) int32 {
	d.Change(*inC[int64](file + d.end), 0)
	d.files.Delete(file)
	return d.before.shut(tls, file)
}
