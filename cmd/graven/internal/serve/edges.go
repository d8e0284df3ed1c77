package serve

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"

	"graven/cmd/graven/internal/cli"
	"graven/internal/server"
)

// edgeList is the file of serve --edges, which is read again when it changes.
type edgeList struct {
	name string
	talk func(format string, args ...any)
	// confined is set in a tenant's worker. It cannot read a file that has replaced the first one, so the supervisor
	// restarts it then. The old list counts until that moment.
	confined bool

	mu    sync.Mutex  // guards what follows
	seen  fs.FileInfo // when it was read; nil: it was not there
	edges []server.Edge
	err   error // of the last reading
}

// load reads the file, unless it is as it was. Of one that is gone or has a mistake no line
// counts: somebody may have wanted to take one away.
func (l *edgeList) load() error {
	was := l.seen
	now, err := os.Stat(l.name)
	if l.seen = now; was != nil && err == nil && os.SameFile(was, now) && was.Size() == now.Size() && was.ModTime().Equal(now.ModTime()) {
		return nil
	}
	text, err := cli.ReadListFile(l.name)
	if l.confined && errors.Is(err, fs.ErrPermission) && was != nil && now != nil && !os.SameFile(was, now) {
		return nil
	}
	if l.edges = nil; err == nil {
		l.edges, err = server.ParseEdges(string(text))
	}
	if l.err = nil; err != nil {
		l.err = fmt.Errorf("--edges %s: %w", l.name, err)
	}
	return l.err
}

// failure says why no edge is admitted, or returns nil. l may be nil.
func (l *edgeList) failure() error {
	if l == nil {
		return nil
	}
	l.now()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// now is for [server.Options.Edges].
func (l *edgeList) now() []server.Edge {
	l.mu.Lock()
	defer l.mu.Unlock()
	wasThere := l.seen != nil
	if err := l.load(); err != nil && (wasThere || l.seen != nil) {
		l.talk("%v; all edges are refused until the file is fixed", err)
	}
	return l.edges
}
