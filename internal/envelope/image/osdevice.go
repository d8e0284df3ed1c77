//go:build linux || darwin || freebsd

package image

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"syscall"

	"graven/internal/storage/fsx"
)

// osDevice is an image file or a block device that this process has locked.
type osDevice struct {
	*os.File
	size    int64
	regular bool
}

func (o *osDevice) Size() int64 { return o.size }
func (o *osDevice) Sync() error { return syncData(o.File) }

// OpenFile opens the image in a file or on a block device. It does not wait: if another
// process has the image open, the error matches fsx.ErrLocked. Readers can share an image
// file. Closing the Disk, or the end of the process, releases the lock.
func OpenFile(path string, o Options) (*Disk, error) {
	flag := os.O_RDWR
	if o.ReadOnly {
		flag = os.O_RDONLY
	}
	dev, err := openDevice(path, flag)
	if err != nil {
		return nil, err
	}
	d, err := Open(dev, o)
	if err != nil {
		return nil, errors.Join(named("open", path, err), dev.Close())
	}
	d.closer = dev
	return d, nil
}

// FormatFile is [Format] for a file or a block device. It creates a missing file, readable
// only by its owner, and extends a file to size bytes. With size 0 it uses the present size.
// It never shortens a file.
func FormatFile(path string, size int64, force bool) error {
	if size != 0 {
		if err := checkSize(size); err != nil {
			return named("format", path, err)
		}
	}
	dev, err := openDevice(path, os.O_RDWR)
	created := errors.Is(err, fs.ErrNotExist) && size != 0
	if created {
		dev, err = openDevice(path, os.O_RDWR|os.O_CREATE|os.O_EXCL)
	}
	if err != nil {
		return err
	}
	if err = dev.format(size, force); err == nil && created {
		err = syncFolder(filepath.Dir(path))
	}
	if err != nil && created {
		err = errors.Join(err, os.Remove(path))
	}
	return named("format", path, errors.Join(err, dev.Close()))
}

func (o *osDevice) format(size int64, force bool) error {
	if !force {
		if err := checkBlank(o); err != nil {
			return err
		}
	}
	if size == 0 {
		size = o.size
	}
	if size < o.size || size > o.size && !o.regular {
		return fmt.Errorf("it has %d bytes, not %d; leave out the size to use all of it", o.size, size)
	}
	if err := checkSize(size); err != nil {
		return err
	}
	if o.regular {
		if err := allocateFile(o.File, size); err != nil {
			return errors.Join(fmt.Errorf("allocate %d bytes: %w", size, err), o.Truncate(o.size))
		}
		o.size = size
	}
	return Format(o, true)
}

func openDevice(path string, flag int) (*osDevice, error) {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		if info.Mode().Type() != fs.ModeDevice {
			return nil, named("open", path, errors.New("not an image file or a block device"))
		}
		flag |= os.O_EXCL // Linux then refuses a device that is mounted or claimed
	}
	f, err := os.OpenFile(path, flag, 0o600)
	if errors.Is(err, syscall.EBUSY) {
		return nil, &fsx.LockedError{Name: path, Owner: "the device is mounted, or another process has it open"}
	}
	if err != nil {
		return nil, err
	}
	dev := &osDevice{File: f}
	if err := dev.measureAndLock(flag&os.O_RDWR != 0); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return dev, nil
}

func (o *osDevice) measureAndLock(exclusive bool) error {
	info, err := o.Stat()
	if err != nil {
		return err
	}
	o.regular = info.Mode().IsRegular()
	if o.size, err = o.Seek(0, io.SeekEnd); err != nil { // Stat gives 0 for a block device
		return err
	}
	if !o.regular && runtime.GOOS == "linux" {
		return nil // O_EXCL is the lock; flock would collide with udev's probes
	}
	how := syscall.LOCK_SH
	if exclusive {
		how = syscall.LOCK_EX
	}
	err = syscall.Flock(int(o.Fd()), how|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return &fsx.LockedError{Name: o.Name(), Owner: "another process has the image open"}
	}
	return named("lock", o.Name(), err)
}

func syncFolder(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
