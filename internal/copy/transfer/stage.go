package transfer

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"
	"sync"
	"sync/atomic"

	"graven/internal/engine/base"
	"graven/internal/format/record"
	"graven/internal/storage/fsx"
)

// stage is the folder that a copy fills. It is no vault yet, so any file in it may grow or go.
type stage struct {
	disk     fsx.Disk
	dir      fsx.Dir
	peer     Peer
	received *atomic.Int64

	mu    sync.Mutex
	old   map[string]bool      // guarded by mu: files that an earlier call left
	whole map[string]wholeFile // guarded by mu: files that this call has completed and synced
}

type wholeFile struct {
	size int64
	sum  record.ID
}

// openStage keeps those files of an earlier call that are the same on every replica.
func openStage(disk fsx.Disk, from Peer, received *atomic.Int64) (*stage, error) {
	s := &stage{
		disk: disk, dir: fsx.NewDir(disk, fsx.Rules{{Pattern: "**", Verbs: fsx.Append | fsx.Publish | fsx.Discard}}),
		peer: from, received: received, old: map[string]bool{}, whole: map[string]wholeFile{},
	}
	return s, s.prune(func(name string) bool {
		top, _, _ := strings.Cut(name, "/")
		s.old[name] = top == "log" || top == "blocks" || top == "index"
		return s.old[name]
	})
}

// prune removes the files that keep rejects. Folders stay.
func (s *stage) prune(keep func(name string) bool) error { return s.pruneBelow(".", keep) }

func (s *stage) pruneBelow(folder string, keep func(name string) bool) error {
	entries, err := s.disk.ReadDir(folder)
	if err != nil {
		return err
	}
	removed := false
	for _, e := range entries {
		name := path.Join(folder, e.Name)
		if e.Dir {
			err = s.pruneBelow(name, keep)
		} else if !keep(name) {
			removed, err = true, s.remove(name)
		}
		if err != nil {
			return err
		}
	}
	if removed { // or a power cut could bring it back into the finished vault
		return s.disk.SyncDir(folder)
	}
	return nil
}

func (s *stage) remove(name string) error {
	s.mu.Lock()
	delete(s.old, name)
	delete(s.whole, name)
	s.mu.Unlock()
	if err := s.disk.Remove(name); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// reject removes files that have failed verification, and returns the error that says whose fault that is.
func (s *stage) reject(why error, files ...File) error {
	kind := base.ErrDamaged
	for _, f := range files {
		s.mu.Lock()
		if s.old[f.Name] {
			kind = errStale
		}
		s.mu.Unlock()
		if err := errors.Join(s.remove(f.Name), s.disk.SyncDir(path.Dir(f.Name))); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return fmt.Errorf("%w: %s", kind, strings.TrimPrefix(why.Error(), base.ErrDamaged.Error()+": "))
}

// fetch completes a file and syncs it. With hashed it returns the file's SHA-256.
func (s *stage) fetch(ctx context.Context, p Part, hashed bool) (id record.ID, err error) {
	s.mu.Lock()
	done, ok := s.whole[p.Name]
	delete(s.whole, p.Name)
	s.mu.Unlock()
	if !ok || done.size != p.Size {
		done.size = p.Size
		if done.sum, err = s.complete(ctx, p, hashed); err != nil {
			return id, fmt.Errorf("%s: %w", p.Name, err)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.whole[p.Name] = done
	return done.sum, nil
}

func (s *stage) complete(ctx context.Context, p Part, hashed bool) (id record.ID, err error) {
	f, err := s.dir.Append(p.Name, true)
	if err != nil {
		return id, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if p.From, err = f.Size(); err == nil && p.From > p.Size {
		p.From, err = p.Size, f.Truncate(p.Size)
	}
	if err != nil {
		return id, err
	}
	sum, buf := sha256.New(), make([]byte, bufferFor(p.Size))
	to := io.Writer(io.NewOffsetWriter(f, p.From))
	if hashed {
		if _, err := io.CopyBuffer(sum, io.NewSectionReader(f, 0, p.From), buf); err != nil {
			return id, err
		}
		to = io.MultiWriter(to, sum)
	}
	if p.From < p.Size {
		if err := s.receive(ctx, p, to, buf); err != nil {
			return id, err
		}
	}
	if err := f.Sync(); err != nil { // what was written may be lost, whatever a later sync says
		return id, errors.Join(err, s.remove(p.Name))
	}
	return record.ID(sum.Sum(nil)), nil
}

// receive takes exactly the bytes of a part from the peer.
func (s *stage) receive(ctx context.Context, p Part, to io.Writer, buf []byte) error {
	body, err := s.peer.Open(ctx, p)
	if err != nil {
		return err
	}
	defer body.Close()
	for left := p.Size - p.From; left > 0; {
		n, readErr := 0, error(nil)
		for part := buf[:min(left, int64(len(buf)))]; n < len(part) && readErr == nil; {
			var more int
			more, readErr = body.Read(part[n:])
			n += more
		}
		if _, err := to.Write(buf[:n]); err != nil {
			return err
		}
		s.received.Add(int64(n))
		if left -= int64(n); left > 0 && readErr == io.EOF {
			return fmt.Errorf("%w: the peer's file lacks %d of its %d bytes", base.ErrDamaged, left, p.Size)
		} else if left > 0 && readErr != nil {
			return readErr
		}
	}
	return nil
}
