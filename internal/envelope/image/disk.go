package image

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"slices"
	"sync"

	"graven/internal/storage/fsx"
)

const (
	rootID = 1
	// maxChanges bounds the uncommitted names that a caller who never syncs can pile up.
	maxChanges = 4096
)

// Options say how an image is opened.
type Options struct {
	// ReadOnly refuses every change with fsx.ErrReadOnly, and never writes to the device.
	ReadOnly bool
}

// Disk is an open image. It is safe for concurrent use.
type Disk struct {
	dev        *device
	closer     io.Closer // the file that OpenFile opened, or nil
	readOnly   bool
	dataBlocks int64

	// mu guards the fields below, all nodes and all handles. It is held across device reads
	// and writes, so that no block changes its owner meanwhile, and across a commit. A sync
	// that needs no commit does not hold it.
	mu      sync.RWMutex
	closed  bool
	journal journal
	root    *node
	lastID  uint64
	writers int // exclusive locks that are held

	free      freeList
	freed     []run // unused, but the durable journal may still give them to a file
	treeBytes int64 // the size of a snapshot, without its extents

	// What the next commit writes.
	changedNodes map[*node]int64 // the first block whose extent may have changed
	changedNames map[entry]bool
}

var _ fsx.Disk = (*Disk)(nil)

// node is a file or a folder.
type node struct {
	id      uint64
	private bool
	links   int // names
	handles int // open files

	size    int64
	extents extents
	shrunk  bool // the durable length may be greater than size

	children map[string]*node // nil for a file
	lockers  int              // holders of the folder's shared lock, or -1 for the exclusive one
}

func newFolder(id uint64) *node { return &node{id: id, children: map[string]*node{}} }

func (n *node) isFolder() bool { return n.children != nil }

// entry is a name in a folder, which need not exist.
type entry struct {
	folder *node
	name   string
}

func (e entry) node() *node { return e.folder.children[e.name] }

// Open opens the image on a device, and recovers it after a crash. The caller must make
// sure that nothing else writes to the device; [OpenFile] does. If the device has grown
// since it was formatted, the new space is used.
func Open(raw Device, o Options) (*Disk, error) {
	dev := &device{raw: raw}
	super, slot, err := readSuperblock(dev)
	if err != nil {
		return nil, err
	}
	d := &Disk{
		dev: dev, readOnly: o.ReadOnly,
		dataBlocks:   min(raw.Size()/blockSize, maxBlocks) - super.firstDataBlock(),
		journal:      journal{dev: dev, geometry: super.geometry, slot: slot},
		changedNodes: map[*node]int64{}, changedNames: map[entry]bool{},
	}
	nodes := nodeTable{}
	if err := d.journal.replay(super.committed, nodes.apply); err != nil {
		return nil, err
	}
	if err := d.adopt(nodes[rootID]); err != nil {
		return nil, err
	}
	if o.ReadOnly {
		return d, nil
	}
	// A killed process may have left what was just read in a cache. It must be durable before
	// the other area is overwritten. The new snapshot then leaves any torn batch behind.
	if err := dev.sync(true); err != nil {
		return nil, err
	}
	if err := d.journal.compact(encodeTree(d.root)); err != nil {
		return nil, err
	}
	return d, nil
}

// adopt checks a replayed tree and derives what the journal does not store: link counts
// and free space. Nodes without a name are dropped.
func (d *Disk) adopt(root *node) error {
	if root == nil || !root.isFolder() {
		return damaged("the journal has no root folder")
	}
	d.root, d.lastID, d.treeBytes, root.links = root, rootID, nodeRecordSize, 1
	var used []run
	for nodes := []*node{root}; len(nodes) > 0; nodes = nodes[1:] {
		d.lastID = max(d.lastID, nodes[0].id)
		for _, e := range nodes[0].extents {
			used = append(used, e.run)
		}
		for name, n := range nodes[0].children {
			d.treeBytes += nameCost(name)
			if n.links++; n.links == 1 {
				d.treeBytes += nodeRecordSize
				nodes = append(nodes, n)
			} else if n.isFolder() {
				return damaged("folder %q has more than one name", name)
			}
		}
	}
	slices.SortFunc(used, func(a, b run) int { return cmp.Compare(a.start, b.start) })
	next := d.journal.firstDataBlock()
	end := next + d.dataBlocks
	for _, r := range append(used, run{start: end}) {
		if r.start+r.count > end {
			return damaged("it ends at block %d, but a file extends to block %d", end, r.start+r.count)
		}
		if r.start < next {
			return damaged("block %d is used twice", r.start)
		}
		if r.start > next {
			d.free.add(run{next, r.start - next})
		}
		next = r.start + r.count
	}
	if d.lastID >= 1<<63 || d.journal.seq >= 1<<63 || d.journalRoom() < 0 {
		return damaged("the journal exceeds the limits of the format")
	}
	return nil
}

// Close makes all changes durable and releases the image. Open files become unusable.
// A second call does nothing.
func (d *Disk) Close() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.closed {
		return nil
	}
	d.closed = true
	var err error
	if !d.readOnly {
		if err = d.commit(); err == nil {
			err = d.dev.sync(true) // for the last superblock
		}
	}
	if d.closer != nil {
		err = errors.Join(err, d.closer.Close())
	}
	return err
}

// Space returns how many bytes of the data area are in use or reserved, and its size.
func (d *Disk) Space() (used, total int64) {
	d.mu.RLock()
	defer d.mu.RUnlock()
	blocks := d.dataBlocks - d.free.blocks
	for _, r := range d.freed {
		blocks -= r.count
	}
	return blocks * blockSize, d.dataBlocks * blockSize
}

// writable returns why the image cannot be changed, or nil.
func (d *Disk) writable() error {
	switch {
	case d.closed:
		return fs.ErrClosed
	case d.readOnly:
		return fsx.ErrReadOnly
	}
	return d.dev.failed()
}

// touch notes for the next commit that a node's length, or its extents from a block on, have changed.
func (d *Disk) touch(n *node, block int64) {
	if from, ok := d.changedNodes[n]; n.links > 0 && (!ok || block < from) {
		d.changedNodes[n] = block
	}
}

// commit makes all changes to names, lengths and extents durable at once.
func (d *Disk) commit() error {
	if records := d.encodeChanges(); len(records) > 0 {
		// Data goes first. Otherwise a crash could leave a file with blocks that still hold
		// the bytes of a removed one.
		err := d.dev.flush()
		if err != nil {
			return err
		}
		if d.journal.accepts(records) {
			err = d.journal.append(records)
		} else {
			err = d.journal.compact(encodeTree(d.root))
		}
		if err != nil {
			return err
		}
	}
	for n := range d.changedNodes {
		n.shrunk = false
	}
	clear(d.changedNodes)
	clear(d.changedNames)
	for _, r := range d.freed {
		d.free.add(r)
	}
	d.freed = nil
	return d.dev.failed()
}

// encodeChanges returns the records of the next batch, in an order that depends only on the changes.
func (d *Disk) encodeChanges() (b []byte) {
	for _, n := range slices.SortedFunc(maps.Keys(d.changedNodes), func(a, b *node) int { return cmp.Compare(a.id, b.id) }) {
		b = appendNode(b, n, d.changedNodes[n])
	}
	for _, e := range slices.SortedFunc(maps.Keys(d.changedNames), func(a, b entry) int {
		return cmp.Or(cmp.Compare(a.folder.id, b.folder.id), cmp.Compare(a.name, b.name))
	}) {
		if e.folder.links > 0 {
			b = appendName(b, e.folder, e.name)
		}
	}
	return b
}

// journalRoom returns by how many bytes a snapshot may still grow. Each block in use counts
// as an extent of its own, so no write to a reserved block needs more. An eighth of the
// area is left for batches after the snapshot.
func (d *Disk) journalRoom() int64 {
	return d.journal.areaBytes()/8*7 - d.treeBytes - (d.dataBlocks-d.free.blocks)*extentSize
}

// makeRoom makes sure that so many more data blocks and bytes of records are available.
// It may commit, so call it before the first change of an operation.
func (d *Disk) makeRoom(blocks, recordBytes int64) error {
	recordBytes += blocks * extentSize
	if blocks > d.free.blocks || recordBytes > d.journalRoom() || len(d.changedNames) >= maxChanges {
		if err := d.commit(); err != nil {
			return err
		}
	}
	if blocks > d.free.blocks {
		return fmt.Errorf("%w: the image has %d bytes free, and %d are needed", fsx.ErrNoSpace, d.free.blocks*blockSize, blocks*blockSize)
	}
	if recordBytes > d.journalRoom() {
		return fmt.Errorf("%w: the image's journal of %d bytes is full; export the image to a folder", fsx.ErrNoSpace, d.journal.areaBytes())
	}
	return nil
}
