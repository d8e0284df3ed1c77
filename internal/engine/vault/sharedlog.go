package vault

import (
	"errors"
	"sync"

	"graven/internal/engine/base"
	"graven/internal/storage/fsx"
	"graven/internal/storage/wal"
)

// sharedLog is the log of a cluster, and while a replica catches up a log of its own in
// front of it: wal/, as a vault alone has it.
type sharedLog struct {
	base.Shared

	mu  sync.Mutex // guards own; its methods may be called with it held, they do not wait for others
	own *wal.WAL   // nil: the replica does not catch up
}

// open begins the replica's own log. All that it held before must be settled.
func (l *sharedLog) open(dir fsx.Dir, o wal.Options) error {
	w, err := wal.Open(dir, o)
	if err != nil {
		return err
	}
	if _, err = w.Read(nil); err == nil {
		err = w.Reset()
	}
	if err != nil {
		return errors.Join(err, w.Close())
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.own = w
	return nil
}

// end gives it up. All that it holds must be settled.
func (l *sharedLog) end() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	w := l.own
	l.own = nil
	return errors.Join(w.Shrink(), w.Close())
}

// log is where groups go now.
func (l *sharedLog) log() base.Persist {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.own != nil {
		return l.own
	}
	return l.Shared
}

func (l *sharedLog) Reserve(n int) error { return l.log().Reserve(n) }

func (l *sharedLog) Append(g *wal.Group) error { return l.log().Append(g) }

func (l *sharedLog) Sync() error { return l.log().Sync() }

func (l *sharedLog) Oldest() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.own != nil {
		return min(l.own.Oldest(), l.Shared.Oldest())
	}
	return l.Shared.Oldest()
}

func (l *sharedLog) Forget(height uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.own != nil {
		l.own.Forget(height)
	}
	l.Shared.Forget(height)
}

func (l *sharedLog) Pending() (groups int, bytes int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	groups, bytes = l.Shared.Pending()
	if l.own != nil {
		n, b := l.own.Pending()
		groups, bytes = groups+n, bytes+b
	}
	return groups, bytes
}

func (l *sharedLog) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	err := l.Shared.Close()
	if l.own != nil {
		err = errors.Join(err, l.own.Close())
	}
	return err
}
