package groups

import (
	"errors"
	"slices"

	"graven/internal/storage/fsx"
	"graven/internal/storage/wal"
)

// journal writes items into the write-ahead log.
type journal struct {
	wal    *wal.WAL
	height uint64 // of the next frame
	line   uint64 // number of the next line; the log calls it a seq
	split  int    // a frame ends when its payload reaches so many bytes

	full func() bool // see Options.Full

	// loose are the commits in a frame that was written and not synced. Nobody waits for it; the
	// next frame says them again and takes its place, for the log has one unsynced frame at most.
	loose []*item
}

const (
	// class is that of the sections.
	class = "raft"
	// splitBytes bounds a frame's payload, but for its last item.
	splitBytes = 64 << 20
	// maxLoose bounds what is said again and again.
	maxLoose = 1024
)

// write writes items as one frame, or as several if they are great. When it returns nil they are
// durable, or if they need not be, all are commits, and safe from a killed process.
//
// What a crash leaves of several frames is the first of them. Every prefix of the items must be
// a state in which the node may be; and nothing was sent or handed out that rests on them.
func (j *journal) write(items []*item, durable bool) error {
	if len(j.loose) > 0 {
		if err := j.wal.TakeBack(); err != nil {
			return err
		}
		j.height--
		j.line -= uint64(len(j.loose))
		items = append(j.said(items, durable), items...)
		j.loose = nil
	}
	for len(items) > 0 {
		n, size := 0, 0
		for n < len(items) && (n == 0 || size+len(items[n].data) <= j.split) {
			size += len(items[n].data)
			n++
		}
		if err := j.frame(items[:n], size); err != nil {
			return err
		}
		if !durable && n == len(items) && n <= maxLoose {
			j.loose = items
			return nil
		}
		// Before this sync a power cut may take the frame back, and nobody was told of it. After
		// it, what the items say is so for good.
		if err := j.wal.Sync(); err != nil {
			return err
		}
		items = items[n:]
	}
	return nil
}

// said returns the loose commits that must be said again before the items. If those are commits
// too, in one frame, the newer ones are enough.
func (j *journal) said(items []*item, durable bool) []*item {
	if durable {
		return j.loose
	}
	newer := map[GroupID]bool{}
	for _, it := range items {
		newer[it.group] = true
	}
	return slices.DeleteFunc(j.loose, func(it *item) bool { return newer[it.group] })
}

// frame appends one frame, and notes its height in the items.
func (j *journal) frame(items []*item, size int) error {
	g := &wal.Group{Height: j.height, First: j.line, Records: len(items)}
	payload, count := make([]byte, 0, size), 0
	for _, it := range items {
		g.Lines = it.append(g.Lines)
		if len(it.data) > 0 {
			payload = append(payload, it.data...)
			count++
		}
		it.height = j.height
	}
	if count > 0 {
		g.Sections = []wal.Section{{Class: class, Count: count, Bytes: payload}}
	}
	// An append that finds no space has changed nothing, unless it has poisoned the log.
	for err := j.wal.Append(g); err != nil; err = j.wal.Append(g) {
		if !errors.Is(err, fsx.ErrNoSpace) || errors.Is(err, wal.ErrPoisoned) || j.full == nil || !j.full() {
			return err
		}
	}
	j.height++
	j.line += uint64(len(items))
	return nil
}

// close makes the loose frame durable: after a clean end all commits are known.
func (j *journal) close() error {
	if len(j.loose) == 0 {
		return nil
	}
	j.loose = nil
	return j.wal.Sync()
}
