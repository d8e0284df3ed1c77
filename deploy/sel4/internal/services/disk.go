package services

import (
	"errors"
	"fmt"

	"graven/internal/engine/base"
	"graven/internal/envelope/image"
	"graven/internal/envelope/port"
	"graven/internal/storage/fsx"
)

const sector = 512

// device is an [image.Device] behind a driver that moves only whole sectors.
type device struct {
	call   func(Message) int64
	size   int64
	failed bool // a request has failed, so the image must be opened again
	buffer [Window]byte
}

func (d *device) do(m Message) error {
	result := d.call(m)
	if result == int64(len(m.Out)) {
		return nil
	}
	d.failed = true
	return port.Errno(min(result, int64(port.ErrIO)))
}

func (d *device) read(sectors []byte, off int64) error {
	return d.do(Message{Label: LabelDiskRead, A: off, Out: sectors})
}

// span returns the sectors around as much of a range as one call can move: their offset, a buffer for them, and the
// range's part of that buffer.
func (d *device) span(off int64, length int) (start int64, sectors, part []byte) {
	skip := int(off % sector)
	end := min(skip+length, Window)
	return off - int64(skip), d.buffer[:(end+sector-1)/sector*sector], d.buffer[skip:end]
}

func (d *device) ReadAt(p []byte, off int64) (done int, err error) {
	for done < len(p) {
		start, sectors, part := d.span(off+int64(done), len(p)-done)
		if err := d.read(sectors, start); err != nil {
			return done, err
		}
		done += copy(p[done:], part)
	}
	return done, nil
}

// WriteAt writes the other bytes of a partial sector back as they are, so a torn write cannot change them.
func (d *device) WriteAt(p []byte, off int64) (done int, err error) {
	for done < len(p) {
		start, sectors, part := d.span(off+int64(done), len(p)-done)
		if len(part) < len(sectors) {
			if err := d.read(sectors, start); err != nil {
				return done, err
			}
		}
		copy(part, p[done:])
		if err := d.do(Message{Label: LabelDiskWrite, A: start, In: sectors}); err != nil {
			return done, err
		}
		done += len(part)
	}
	return done, nil
}

func (d *device) Sync() error { return d.do(Message{Label: LabelDiskFlush}) }
func (d *device) Size() int64 { return d.size }

// disk is the open image of one driver. The zero value is not open.
type disk struct {
	*image.Disk
	device *device
}

func (d disk) usable() bool { return d.Disk != nil && !d.device.failed }

func (d Domain) openDisk(driver Peer) (disk, error) {
	dev := &device{call: func(m Message) int64 { return d.Call(driver, m) }}
	dev.size = dev.call(Message{Label: LabelDiskSize})
	if dev.size < 0 {
		return disk{}, errors.New("its driver has halted; see the appliance's console")
	}
	opened, err := image.Open(dev, image.Options{})
	switch {
	case errors.Is(err, image.ErrNotImage):
		err = fmt.Errorf("%w: %w; graven-envelope init --appliance creates the disks of a new appliance", base.ErrInvalid, err)
	case errors.Is(err, image.ErrDamaged):
		err = fmt.Errorf("%w: %w", base.ErrDamaged, err)
	}
	return disk{opened, dev}, err
}

// has reports whether the image has a top folder. If not, the image must be empty, except for an interrupted publish.
func (d disk) has(folder string) (bool, error) {
	top := fsx.NewDir(d.Disk, nil)
	if found, err := top.Exists(folder); found || err != nil {
		return found, err
	}
	entries, err := top.ReadDir(".") // it leaves out temporary names
	if len(entries) > 0 {
		return false, fmt.Errorf("%w: it holds %q but no %q; the disks may be swapped", base.ErrInvalid, entries[0].Name, folder)
	}
	return false, err
}

// publish makes a top folder appear completely or not at all.
func (d disk) publish(folder string, fill func(fsx.Disk) error) error {
	return fsx.NewDir(d.Disk, fsx.Rules{{Pattern: folder, Verbs: fsx.Publish}}).PublishFolder(folder, fill)
}
