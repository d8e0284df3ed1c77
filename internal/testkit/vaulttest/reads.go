package vaulttest

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"graven/internal/storage/fsx"
)

// maxPasses is how often a recovery may read a file. The longest way is that of a full block whose seal was cut off:
// it is loaded, hashed, compared with the WAL, read for its op lines, cut, sealed and read back.
// The WAL is read three times, and the first frame of each of its files four more times.
const maxPasses = 10

// ReadMeter counts the bytes that are read from each file of a disk. Recovery hashes blocks as it reads them and keeps
// none in memory, so these counts bound the bytes that it hashes, whichever code does it.
type ReadMeter struct {
	fsx.Disk

	mu    sync.Mutex
	files map[string]fileReads
}

type fileReads struct{ read, size int64 }

// NewReadMeter wraps a disk.
func NewReadMeter(d fsx.Disk) *ReadMeter { return &ReadMeter{Disk: d, files: map[string]fileReads{}} }

// Open implements [fsx.Disk].
func (m *ReadMeter) Open(name string, mode fsx.Mode) (fsx.File, error) {
	f, err := m.Disk.Open(name, mode)
	if err != nil {
		return nil, err
	}
	return meteredFile{f, m, name}, nil
}

type meteredFile struct {
	fsx.File
	meter *ReadMeter
	name  string
}

func (f meteredFile) ReadAt(p []byte, off int64) (int, error) {
	size, err := f.Size()
	if err != nil {
		return 0, err
	}
	n, err := f.File.ReadAt(p, off)
	f.meter.mu.Lock()
	defer f.meter.mu.Unlock()
	before := f.meter.files[f.name]
	f.meter.files[f.name] = fileReads{before.read + int64(n), max(before.size, size)}
	return n, err
}

// Excess names a file in some folders of a vault that was read more than maxPasses times.
func (m *ReadMeter) Excess(folders ...string) error {
	const headers = 2 << 10 // bytes: first lines are read ahead, which outweighs a tiny file
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, f := range m.files {
		counts := slices.ContainsFunc(folders, func(folder string) bool { return strings.Contains(name, "/"+folder+"/") })
		if counts && f.read > maxPasses*f.size+headers {
			return fmt.Errorf("recovery read %d bytes of %s, which has %d; expected at most %d times its size", f.read, name, f.size, maxPasses)
		}
	}
	return nil
}
