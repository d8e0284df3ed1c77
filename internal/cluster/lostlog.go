package cluster

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"

	"graven/internal/cluster/groups"
	"graven/internal/storage/wal"
)

// began.go keeps out a node whose log is gone. This file keeps out one whose log is shorter or older
// than it was. The node's own marks, stored outside the log, show that log files were lost or cut.
// The marks that peers keep show that the whole disk was put back. See marks.go in package groups.

const (
	marksFile = "marks.json" // a groups.Marks
	lostFile  = "lost"       // why this node must never start again
	maxMarks  = 1 << 20
)

// logWatch keeps a node's marks on its disk. One goroutine at a time calls save.
type logWatch struct {
	node     *Node
	saved    []byte                 // what marksFile holds
	failing  bool                   // the last save failed, and that was logged
	stranger atomic.Pointer[Member] // see checkStranger
	lost     atomic.Pointer[error]
	closing  sync.Once
	ended    chan struct{} // closed when run has returned
}

// logError explains an error of opening the log.
func logError(err error) error {
	if errors.Is(err, wal.ErrMissing) || errors.Is(err, wal.ErrLength) {
		return fmt.Errorf("the cluster log: %w; %w", err, ErrBegan)
	}
	return fmt.Errorf("the cluster log: %w", err)
}

// watchLog refuses a log that is known to have lost something. used says that the node may have run before.
func watchLog(n *Node, h *groups.Host, used bool) (*logWatch, error) {
	switch why, err := n.dir.ReadFile(lostFile, maxMarks); {
	case err == nil:
		return nil, fmt.Errorf("%s; %w", bytes.TrimSpace(why), ErrBegan)
	case !errors.Is(err, fs.ErrNotExist):
		return nil, err
	}
	var saved groups.Marks
	text, err := n.dir.ReadFile(marksFile, maxMarks)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if err == nil && json.Unmarshal(text, &saved) != nil {
		saved = groups.Marks{}
		n.opts.Logger.Warn("cluster/" + marksFile + " is damaged, so only the peers can tell whether this node's log is complete")
	}
	if err := h.ResumeMarks(saved, used); errors.Is(err, groups.ErrLostLog) {
		return nil, fmt.Errorf("%w; %w", err, ErrBegan)
	} else if err != nil {
		return nil, err
	}
	w := &logWatch{node: n, ended: make(chan struct{})}
	if w.save(h.Marks()) {
		h.AnnounceMarks()
	}
	return w, nil
}

// save writes what has changed, and reports whether all is durable. A failure does not stop the node:
// older marks are still true.
func (w *logWatch) save(marks groups.Marks, lost error) bool {
	n := w.node
	text, err := json.Marshal(marks)
	switch {
	case lost != nil:
		w.lost.Store(&lost)
		if err = n.dir.PublishBytes(lostFile, []byte(lost.Error()+"\n")); errors.Is(err, fs.ErrExist) {
			err = nil
		}
	case err == nil && !bytes.Equal(text, w.saved):
		if err = n.dir.Replace(marksFile, append(text, '\n')); err == nil {
			w.saved = text
		}
	}
	if err = errors.Join(err, n.guard.save()); err != nil && !w.failing {
		n.opts.Logger.Warn("cannot save what this node knows of its log and its peers; will retry", "err", err)
	}
	w.failing = err != nil
	return err == nil
}

// close ends the loop, and saves the marks that it ended with. The node's context has ended.
func (w *logWatch) close() {
	l, taken := w.node.loop, make(chan struct{})
	var marks groups.Marks
	var lost error
	w.closing.Do(func() {
		if l.running.Load() && l.post(func() { marks, lost = l.host.Marks(); close(taken) }) {
			l.close() // it still does what was posted
			<-taken
			<-w.ended
			w.save(marks, lost)
		}
	})
}

// run sends and saves the marks every ten ticks, until the node closes.
func (w *logWatch) run() {
	defer close(w.ended)
	n := w.node
	for dead := n.dead; ; {
		select {
		case <-n.host.After(10 * n.opts.Tick):
		case <-dead:
			dead = nil
		case <-n.ctx.Done():
			return
		}
		w.checkStranger()
		var marks groups.Marks
		var lost error
		p, _, _ := n.directory.snapshot()
		if n.loop.ask(func(h *groups.Host) error {
			h.Greet(p.members(directoryGroup), n.opts.Network.Send)
			marks, lost = h.Marks()
			return nil
		}) != nil {
			return
		}
		if w.save(marks, lost) {
			n.loop.post(n.loop.host.AnnounceMarks)
		}
	}
}

// checkStranger stops the only founder of a cluster that has grown since, after it lost its store.
// It had nobody to ask, and began again alone. But the nodes that it once added still call it, with
// certificates that are only issued for members.
func (w *logWatch) checkStranger() {
	n, who := w.node, w.stranger.Swap(nil)
	if who == nil || len(n.opts.Founders) != 1 || n.upToDate(n.ctx, directoryGroup, n.directory.await) != nil {
		return
	}
	if p, _, _ := n.directory.snapshot(); len(p.Nodes) == 1 && len(p.Gone) == 0 {
		_ = n.loop.ask(func(h *groups.Host) error { // the loop reports it
			return h.Abandon(fmt.Sprintf("node %q was added to this cluster, and the log does not know of it", who.Name))
		})
	}
}

// Lost returns an error if the node has stopped because its log is older than its peers know it to be.
// The error wraps [ErrBegan]. The node will not start again.
func (n *Node) Lost() error {
	var lost error
	if n.loop.ask(func(h *groups.Host) error { _, lost = h.Marks(); return nil }) != nil {
		if saved := n.marks.lost.Load(); saved != nil {
			lost = *saved
		}
	}
	if lost == nil {
		return nil
	}
	return fmt.Errorf("%w; %w", lost, ErrBegan)
}
