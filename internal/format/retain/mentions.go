package retain

// This file indexes the metadata of a folder by the names of its files.

import (
	"bytes"
	"slices"
	"sync"
	"time"

	"graven/internal/format/record"
	"graven/internal/format/record/retention"
)

// mentions has the parts of a folder by the names of their files. Those that cannot be read are under the empty name.
type mentions map[string][]mention

// mention is a part that may describe a file, with what it says of it.
type mention struct {
	*Use
	modified   time.Time
	unreadable bool
}

// folder is the metadata of a folder, with what it was read from. It does not change.
type folder struct {
	mentions
	count  int      // of its mentions, plus one
	writes []uint64 // the records that have put a key under the folder's marker
	parts  []locatedPart
}

type locatedPart struct {
	*Use
	state retention.State
}

// folderCache has the folders that readers of one vault have read. It is safe for concurrent use.
type folderCache struct {
	mu      sync.Mutex
	folders map[string]*folder
	count   int // of all their mentions
}

func (c *folderCache) get(stem []byte) *folder {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.folders[string(stem)]
}

func (c *folderCache) put(stem []byte, d *folder) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.count > maxRemembered || c.folders == nil {
		c.folders, c.count = map[string]*folder{}, 0
	}
	c.folders[string(stem)] = d
	c.count += min(d.count, maxRemembered/4) // a huge folder must not be read again for each of its files
}

// ShareFolders lets the reader use the metadata that earlier readers have read under a hold with dates. Each question
// about a file would otherwise read that of its whole folder. The reader's log must have only committed records.
func (r *Reader) ShareFolders() {
	if r.finder != nil && r.holds.dated && r.classes.holds != nil {
		r.finder.shared = &r.classes.holds.folders
	}
}

func (f *finder) mentionsIn(stem []byte) (mentions, error) {
	d := f.folders.get(stem)
	if d != nil {
		return d.mentions, nil
	}
	writes, err := f.writesOfParts(stem)
	if err != nil {
		return nil, err
	}
	if f.shared != nil {
		d = f.shared.get(stem)
	}
	if d == nil || !slices.Equal(d.writes, writes) || !f.isAsRead(d) {
		if d, err = f.readFolder(stem, writes); err != nil {
			return nil, err
		}
		if f.shared != nil && len(d.parts) > 0 && len(d.mentions[""]) == 0 {
			f.shared.put(stem, d)
		}
	}
	f.folders.put(stem, d)
	return d.mentions, nil
}

// writesOfParts returns [folder.writes] from the index.
func (f *finder) writesOfParts(stem []byte) (writes []uint64, _ error) {
	for key, err := range f.Keys(record.SpaceUser, slices.Concat(stem, []byte(FileMetaMarker))) {
		if err != nil {
			return nil, err
		}
		for v, err := range f.Writes(record.SpaceUser, key, upcoming) {
			if err != nil {
				return nil, err
			}
			if v.Live {
				writes = append(writes, v.Seq)
			}
		}
	}
	return writes, nil
}

// isAsRead reports whether no part of a folder was erased, evicted or lost since it was read.
func (f *finder) isAsRead(d *folder) bool {
	return !slices.ContainsFunc(d.parts, func(p locatedPart) bool {
		where, err := f.Locate(*p.Use) // reading the folder again reports the error
		return err != nil || where.State != p.state
	})
}

func (f *finder) readFolder(stem []byte, writes []uint64) (*folder, error) {
	d := &folder{mentions: mentions{}, count: 1, writes: writes}
	if len(writes) == 0 {
		return d, nil
	}
	for part, err := range f.valuesUnder(record.SpaceUser, slices.Concat(stem, []byte(FileMetaMarker))) {
		if err != nil {
			return nil, err
		}
		if !IsFileMeta(part.Op) || !bytes.Equal(stemOf(part), stem) {
			continue
		}
		where, err := f.Locate(part)
		if err != nil {
			return nil, err
		}
		files, known := f.filesAt(part, where.State)
		if !known {
			files = []listedFile{{}}
		}
		part.Op = new(*part.Op) // the other ops of its record need not stay in memory
		for _, file := range files {
			d.mentions[file.name] = append(d.mentions[file.name], mention{&part, file.modified, !known})
		}
		d.count, d.parts = d.count+len(files), append(d.parts, locatedPart{&part, where.State})
	}
	return d, nil
}
