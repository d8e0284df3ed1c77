package signer

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"graven/internal/engine/base"
	"graven/internal/format/proof"
	"graven/internal/storage/fsx"
)

// The file of a signer's memory is text, and only grows until it is full:
//
//	graven heads 1
//	example.com/log                                   checkpoints that were to be signed, as C2SP has
//	1234                                              them: three lines; the last of a log counts
//	CsUYapGGPo4dkMgIAUqom/Xajj7h2fB2MPA3j2jxq2I=
//	sum 0123456789abcdef                              behind each write: first 8 bytes of the SHA-256 of its lines
//	                                                  zeros: room for what comes
//
// Writing into room that is there already makes a sync as cheap as that of a write-ahead log. A
// power cut leaves of the newest write any part, and nothing was signed for it yet. A full file is
// replaced by one with the newest checkpoints alone, and so is every file that is opened.
const (
	headsFile  = "heads"
	headsTitle = "graven heads 1\n"
	sumPrefix  = "sum "
	headsRoom  = 256 << 10
	maxHeads   = 64 << 20
)

// memory is what a signer must not forget. It is safe for concurrent use.
type memory struct {
	dir  fsx.Dir
	room int // bytes behind what a new file has

	mu   sync.Mutex
	last map[string]proof.Checkpoint // guarded by mu: by origin; all of it is durable
	next *batch                      // guarded by mu: who comes while another write is under way

	writing sync.Mutex // held while the file is written; what follows is guarded by it
	file    fsx.File
	end     int64 // of the newest write
	size    int64 // of the file, with the room behind it
	failed  error // a write or sync: nobody knows what the disk holds

	broken atomic.Pointer[error] // failed, for readers that must not wait for a write
}

// batch are checkpoints that become durable with one sync.
type batch struct {
	heads []proof.Checkpoint
	done  chan struct{} // closed when err is set
	err   error
}

// openMemory reads what was signed, or begins with nothing.
func openMemory(dir fsx.Dir, room int) (*memory, error) {
	m := &memory{dir: dir, room: room, last: map[string]proof.Checkpoint{}, next: &batch{done: make(chan struct{})}}
	text, err := dir.ReadFile(headsFile, maxHeads)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if err == nil {
		if m.last, err = parseHeads(text); err != nil {
			return nil, fmt.Errorf("%s: %w: %w; this file records what was signed, and without it every log must be accepted again", headsFile, base.ErrDamaged, err)
		}
	}
	return m, m.renew(m.last)
}

// parseHeads returns the newest checkpoint of each log.
func parseHeads(text []byte) (map[string]proof.Checkpoint, error) {
	last := map[string]proof.Checkpoint{}
	rest, ok := bytes.CutPrefix(text, []byte(headsTitle))
	if !ok {
		return nil, fmt.Errorf("the file begins with %.40q, expected %q", text, headsTitle)
	}
	for {
		heads, behind, ok := cutBatch(rest)
		if !ok {
			break
		}
		for _, c := range heads {
			last[c.Origin] = c
		}
		rest = behind
	}
	// What is left may be the newest write, cut off by a crash. Then no whole one follows.
	for left := bytes.TrimRight(rest, "\x00"); len(left) > 0; left = left[1:] {
		if _, _, ok := cutBatch(left); ok {
			return nil, fmt.Errorf("the write at byte %d is damaged or incomplete, and later writes follow it", len(text)-len(rest))
		}
	}
	return last, nil
}

// cutBatch takes the next write off a file.
func cutBatch(text []byte) (heads []proof.Checkpoint, rest []byte, ok bool) {
	rest = text
	for !bytes.HasPrefix(rest, []byte(sumPrefix)) {
		end := 0
		for range 3 {
			n := bytes.IndexByte(rest[end:], '\n') + 1
			if n == 0 {
				return nil, nil, false
			}
			end += n
		}
		c, err := proof.ParseCheckpointText(rest[:end])
		if err != nil {
			return nil, nil, false
		}
		heads, rest = append(heads, c), rest[end:]
	}
	rest, ok = bytes.CutPrefix(rest, sumOf(text[:len(text)-len(rest)]))
	return heads, rest, ok && len(heads) > 0
}

// appendBatch appends a write: the checkpoints, if there are any, and their sum.
func appendBatch(dst []byte, heads []proof.Checkpoint) []byte {
	begin := len(dst)
	for _, c := range heads {
		dst = append(dst, c.Text()...)
	}
	if len(heads) > 0 {
		dst = append(dst, sumOf(dst[begin:])...)
	}
	return dst
}

func sumOf(text []byte) []byte {
	sum := sha256.Sum256(text)
	return []byte(sumPrefix + hex.EncodeToString(sum[:8]) + "\n")
}

// of returns the checkpoint of a log that was signed last.
func (m *memory) of(origin string) (proof.Checkpoint, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	c, ok := m.last[origin]
	return c, ok
}

// remember returns when a checkpoint is durable. Of one log nobody may call it twice at a time.
func (m *memory) remember(c proof.Checkpoint) error { return m.rememberDuring(c, func() {}) }

// rememberDuring is remember for a caller that has work to do while the disk writes. After an error
// the work may not have been done.
func (m *memory) rememberDuring(c proof.Checkpoint, work func()) error {
	m.mu.Lock()
	b := m.next
	b.heads = append(b.heads, c)
	first := len(b.heads) == 1
	m.mu.Unlock()
	if first { // it writes for all who come until it can
		m.writing.Lock()
		m.mu.Lock()
		m.next = &batch{done: make(chan struct{})}
		m.mu.Unlock()
		b.err = m.write(b.heads, work)
		m.writing.Unlock()
		close(b.done)
	} else {
		work()
	}
	<-b.done
	return b.err
}

// write makes checkpoints durable. The caller holds writing.
func (m *memory) write(heads []proof.Checkpoint, work func()) error {
	if m.failed != nil {
		return m.failed
	}
	m.mu.Lock()
	all := maps.Clone(m.last)
	m.mu.Unlock()
	for _, c := range heads {
		all[c.Origin] = c
	}
	text := appendBatch(nil, heads)
	var err error
	if m.end+int64(len(text)) > m.size {
		work()
		err = m.renew(all)
	} else if _, err = m.file.WriteAt(text, m.end); err == nil {
		if early, ok := m.file.(fsx.WritebackStarter); ok {
			err = early.StartWriteback()
		}
		if work(); err == nil {
			err = m.file.Sync()
		}
		m.end += int64(len(text))
	}
	if err != nil {
		m.failed = fmt.Errorf("%s: %w; nothing will be signed until the signer is restarted", headsFile, err)
		m.broken.Store(&m.failed)
		return m.failed
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.last = all
	return nil
}

// renew replaces the file by one that has the given checkpoints, and room. The caller holds writing,
// or nobody else knows of m yet.
func (m *memory) renew(all map[string]proof.Checkpoint) error {
	var heads []proof.Checkpoint
	for _, origin := range slices.Sorted(maps.Keys(all)) {
		heads = append(heads, all[origin])
	}
	text := appendBatch([]byte(headsTitle), heads)
	m.end, m.size = int64(len(text)), int64(len(text)+m.room)
	if err := m.dir.Replace(headsFile, append(text, make([]byte, m.room)...)); err != nil {
		return err
	}
	if err := m.close(); err != nil {
		return err
	}
	var err error
	m.file, err = m.dir.Append(headsFile, false)
	return err
}

func (m *memory) close() error {
	if m.file == nil {
		return nil
	}
	return m.file.Close()
}
