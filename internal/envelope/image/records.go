package image

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"graven/internal/storage/fsx"
)

// A record states the present value of a node or a name, not the operation that led to it.
// A snapshot and a batch of changes therefore use the same two kinds.
const (
	kindNode = 1
	kindName = 2

	flagFolder  = 1
	flagPrivate = 2

	nodeRecordSize = 26 // without its extents
	extentSize     = 12
	nameRecordSize = 18 // without the name
	maxNameBytes   = 255
)

// appendNode encodes a node with its written extents from the file's block from on.
func appendNode(b []byte, n *node, from int64) []byte {
	var flags byte
	if n.isFolder() {
		flags |= flagFolder
	}
	if n.private {
		flags |= flagPrivate
	}
	b = binary.BigEndian.AppendUint64(append(b, kindNode), n.id)
	b = binary.BigEndian.AppendUint64(append(b, flags), uint64(n.size))
	b = binary.BigEndian.AppendUint32(b, uint32(from))
	b = append(b, 0, 0, 0, 0)
	start := len(b)
	for _, e := range n.extents[n.extents.search(from):] {
		if e.written {
			skip := max(0, from-e.at)
			b = binary.BigEndian.AppendUint32(b, uint32(e.at+skip))
			b = binary.BigEndian.AppendUint32(b, uint32(e.start+skip))
			b = binary.BigEndian.AppendUint32(b, uint32(e.count-skip))
		}
	}
	binary.BigEndian.PutUint32(b[start-4:], uint32((len(b)-start)/extentSize))
	return b
}

// appendName encodes what a name in a folder refers to, or that it was removed.
func appendName(b []byte, folder *node, name string) []byte {
	var id uint64
	if n := folder.children[name]; n != nil {
		id = n.id
	}
	b = binary.BigEndian.AppendUint64(append(b, kindName), folder.id)
	b = binary.BigEndian.AppendUint64(b, id)
	return append(append(b, byte(len(name))), name...)
}

// encodeTree returns the records of a snapshot.
func encodeTree(root *node) []byte {
	b := appendNode(nil, root, 0)
	seen := map[*node]bool{}
	for folders := []*node{root}; len(folders) > 0; folders = folders[1:] {
		for _, name := range slices.Sorted(maps.Keys(folders[0].children)) {
			n := folders[0].children[name]
			if !seen[n] {
				seen[n] = true
				b = appendNode(b, n, 0)
			}
			b = appendName(b, folders[0], name)
			if n.isFolder() {
				folders = append(folders, n)
			}
		}
	}
	return b
}

var errShortRecord = errors.New("a record is cut short")

// decoder reads big-endian fields. Past the end it returns zeros and sets short.
type decoder struct {
	rest  []byte
	short bool
}

func (r *decoder) bytes(n int) []byte {
	if len(r.rest) < n {
		r.rest, r.short = nil, true
		return nil
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

func (r *decoder) uint(size int) (v uint64) {
	for _, b := range r.bytes(size) {
		v = v<<8 | uint64(b)
	}
	return v
}

// nodeTable holds the nodes by id during replay, including those that have lost their names.
type nodeTable map[uint64]*node

// apply applies the records of one batch.
func (t nodeTable) apply(records []byte) error {
	for r := (&decoder{rest: records}); len(r.rest) > 0; {
		var err error
		switch kind := r.uint(1); kind {
		case kindNode:
			err = t.applyNode(r)
		case kindName:
			err = t.applyName(r)
		default:
			err = fmt.Errorf("unknown record kind %d", kind)
		}
		if r.short {
			return errShortRecord
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (t nodeTable) applyNode(r *decoder) error {
	id, flags, size, from, count := r.uint(8), r.uint(1), r.uint(8), int64(r.uint(4)), r.uint(4)
	folder := flags&flagFolder != 0
	n := t[id]
	if n == nil {
		if n = (&node{id: id}); folder {
			n = newFolder(id)
		}
		t[id] = n
	}
	if id == 0 || flags > flagFolder|flagPrivate || folder != n.isFolder() || size > maxFileSize || folder && size > 0 {
		return fmt.Errorf("node %d cannot have flags %#x and length %d", id, flags, size)
	}
	n.private, n.size = flags&flagPrivate != 0, int64(size)
	n.extents.cut(from)
	for range count {
		e := extent{at: int64(r.uint(4)), run: run{int64(r.uint(4)), int64(r.uint(4))}, written: true}
		if e.count == 0 || e.at < from {
			return fmt.Errorf("node %d has an empty or misplaced extent at its block %d", id, e.at)
		}
		n.extents.insert(e)
		from = e.end()
	}
	if last := len(n.extents) - 1; last >= 0 && n.extents[last].end() > blocksFor(n.size) {
		return fmt.Errorf("node %d has an extent beyond its length of %d bytes", id, size)
	}
	return nil
}

func (t nodeTable) applyName(r *decoder) error {
	folderID, id := r.uint(8), r.uint(8)
	name := string(r.bytes(int(r.uint(1))))
	folder := t[folderID]
	switch {
	case fsx.CheckEntry("open", name) != nil || strings.Contains(name, "/"):
		return fmt.Errorf("invalid name %q", name)
	case folder == nil || !folder.isFolder():
		return fmt.Errorf("name %q is in node %d, which is not a folder", name, folderID)
	case id == 0:
		delete(folder.children, name)
	case t[id] == nil:
		return fmt.Errorf("name %q refers to the unknown node %d", name, id)
	default:
		folder.children[name] = t[id]
	}
	return nil
}
