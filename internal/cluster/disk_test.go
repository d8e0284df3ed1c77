package cluster

import (
	"bytes"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"graven/internal/storage/fsx"
)

// lifeDisk is the disk as one process has it. When the process is gone nothing that is left of it
// can change the disk any more.
type lifeDisk struct {
	fsx.Disk
	life *life
	// fuse is how many more changes it takes before the power fails; below 0: any number.
	fuse atomic.Int64
	full atomic.Bool  // there is no room for more
	fail atomic.Int64 // how many more changes of vaults work before one fails; 0: all do
	slow atomic.Int64 // how long a sync of the cluster's log takes, in nanoseconds
}

func (d *lifeDisk) begin(p *life, disk fsx.Disk) {
	d.life, d.Disk = p, fsx.Fault(disk, d.decide)
	d.fuse.Store(-1)
}

// decide says whether a call on the disk works.
func (d *lifeDisk) decide(c fsx.Call) error {
	p := d.life
	if p.ended.Load() {
		return fsx.ErrIO
	}
	if c.Mutates() && d.fuse.Load() >= 0 && d.fuse.Add(-1) < 0 {
		d.fuse.Store(0) // it stays dead until somebody notices
		p.machine.lab.work.Go(func() { p.crash(true) })
		return fsx.ErrIO
	}
	if c.Mutates() && strings.HasPrefix(c.Name, "vaults/") && d.fail.Load() > 0 && d.fail.Add(-1) == 0 {
		return fsx.ErrIO
	}
	if c.Mutates() && strings.HasPrefix(c.Name, "vaults/ledger/") && p.machine.lab.ledgerStuck.Load() {
		return fsx.ErrIO
	}
	if d.full.Load() && (c.Op == "reserve" || c.Op == "create" || c.Op == "mkdir") {
		return fsx.ErrNoSpace
	}
	return nil
}

// Open implements fsx.Disk.
func (d *lifeDisk) Open(name string, mode fsx.Mode) (fsx.File, error) {
	f, err := d.Disk.Open(name, mode)
	switch {
	case err != nil:
		return nil, err
	case strings.HasPrefix(name, "cluster/log/"):
		return logFile{f, d}, nil
	case strings.Contains(name, "/wal/"):
		return &walFile{File: f, grown: math.MaxInt64}, nil
	}
	return f, nil
}

// walFile is a file of the log that a vault has while it catches up. A new one is filled with
// megabytes of zeros, which it has already, and which only cost time here.
type walFile struct {
	fsx.File
	grown int64 // from here on it is zeros
}

func (f *walFile) Truncate(size int64) (err error) {
	if f.grown, err = f.Size(); err != nil {
		return err
	}
	return f.File.Truncate(size)
}

func (f *walFile) WriteAt(p []byte, off int64) (int, error) {
	if off >= f.grown && len(bytes.Trim(p, "\x00")) == 0 {
		return len(p), nil
	}
	f.grown = math.MaxInt64
	return f.File.WriteAt(p, off)
}

// FailSync implements fsx.SyncFailer.
func (f *walFile) FailSync(name string) { f.File.(fsx.SyncFailer).FailSync(name) }

// logFile is a file of the cluster's log, which one goroutine uses, so it may take its time.
type logFile struct {
	fsx.File
	disk *lifeDisk
}

func (f logFile) Sync() error {
	if long := f.disk.slow.Load(); long > 0 {
		select {
		case <-time.After(time.Duration(long)):
		case <-f.disk.life.over: // whoever ends it may wait for a mutex, and time would stand still
		}
	}
	f.disk.life.ice.pass(f.disk.life.over)
	return f.File.Sync()
}

// FailSync implements fsx.SyncFailer.
func (f logFile) FailSync(name string) { f.File.(fsx.SyncFailer).FailSync(name) }

// gate holds up whoever comes while it is closed. The zero gate is open.
type gate struct {
	mu     sync.Mutex
	opened chan struct{} // guarded by mu; nil: it is open
}

func (g *gate) close() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.opened == nil {
		g.opened = make(chan struct{})
	}
}

func (g *gate) open() {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.opened != nil {
		close(g.opened)
		g.opened = nil
	}
}

// pass returns when the gate is open, or with false when over is closed.
func (g *gate) pass(over <-chan struct{}) bool {
	for {
		g.mu.Lock()
		opened := g.opened
		g.mu.Unlock()
		if opened != nil {
			select {
			case <-opened:
				continue
			case <-over:
			}
		}
		select {
		case <-over:
			return false
		default:
			return true
		}
	}
}
