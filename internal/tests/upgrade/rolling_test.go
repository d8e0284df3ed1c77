package upgrade_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"graven/internal/format/formatgate"
	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// TestUpgradeAndRollBack replaces the nodes of the floor one at a time, and then goes back in the same way.
// Clients write keys and rows through all nodes meanwhile.
func TestUpgradeAndRollBack(t *testing.T) {
	tally.FromRelease(t)
	program(t, floor)
	program(t, current) // not while the load runs
	c := newCluster(t, floor)
	_, err := c.nodes[0].sql("main", createNotes)
	must(t, err)
	load := startLoad(t, c)
	c.makeLeader(t, c.nodes[0])
	load.awaitProgress(t)

	for _, release := range []formatgate.Release{current, floor} {
		// The first and the last node are replaced while they lead, and the second while it follows.
		for i, n := range c.nodes {
			must(t, n.process.Stop())
			load.awaitProgress(t, n)
			awaitReleases(t, c)
			c.start(t, release, n)
			awaitReleases(t, c)
			next := c.nodes[2] // it still has the other release
			if i == 2 {
				next = c.nodes[0]
			}
			for _, leader := range []*node{n, next} {
				c.makeLeader(t, leader)
				load.awaitProgress(t)
			}
		}
	}

	load.stop()
	for _, w := range load.writers {
		t.Logf("%s: %d of %d writes were acknowledged", w.name, len(w.acknowledged), w.tried)
		for _, n := range c.nodes {
			must(t, w.readBack(n))
		}
	}
	c.stopAndCheck(t, floor)
}

// awaitReleases waits until every running node shows the release of each member.
func awaitReleases(t *testing.T, c *cluster) {
	t.Helper()
	var expected []string
	for _, n := range c.nodes {
		line := fmt.Sprintf("release %s, %s", n.name, n.release)
		if !n.up() {
			line += " when it last answered"
		}
		expected = append(expected, line)
	}
	for _, n := range c.nodes {
		if !n.up() {
			continue
		}
		n.process.Await(t, func() error {
			status := c.at(t, n).graven("cluster", "status").output()
			for _, line := range expected {
				if !slices.Contains(lines(status), line) {
					return fmt.Errorf("%s does not show %q:\n%s", n.name, line, status)
				}
			}
			return nil
		})
	}
}

// load is a writer of keys and a writer of rows for each node.
type load struct {
	writers []*writer
	stop    func()
}

func startLoad(t *testing.T, c *cluster) *load {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	l := &load{stop: func() { cancel(); running.Wait() }}
	t.Cleanup(l.stop)
	for _, n := range c.nodes {
		l.writers = append(l.writers, &writer{name: "keys-" + n.name, node: n}, &writer{name: "rows-" + n.name, node: n, rows: true})
	}
	for _, w := range l.writers {
		running.Go(func() { w.run(ctx) })
	}
	return l
}

// awaitProgress waits until every writer has more acknowledgements, except for those of stopped nodes.
func (l *load) awaitProgress(t *testing.T, stopped ...*node) {
	t.Helper()
	targets := map[*writer]int{}
	for _, w := range l.writers {
		if !slices.Contains(stopped, w.node) {
			count, _ := w.progress()
			targets[w] = count + 5
		}
	}
	proctest.Eventually(t, func() error {
		for w, target := range targets {
			if count, err := w.progress(); count < target {
				return fmt.Errorf("%s makes no progress: %v", w.name, err)
			}
		}
		return nil
	})
}

// writer makes numbered writes through one node. It repeats none, so a later write cannot hide a loss.
type writer struct {
	name string
	node *node
	rows bool

	mu           sync.Mutex // guards what follows, until run has returned
	tried        int
	acknowledged []int
	lastErr      error
}

func (w *writer) key(i int) string { return fmt.Sprint(w.name, "-", i) }

func (w *writer) value(i int) string {
	if i%32 == 0 {
		return w.name + largeValue(i)
	}
	return w.key(i)
}

func (w *writer) run(ctx context.Context) {
	for i := 0; ctx.Err() == nil; i++ {
		var err error
		if w.rows {
			_, err = w.node.sql("main", "INSERT INTO notes VALUES ('"+w.key(i)+"')")
		} else {
			err = w.node.put("main", w.key(i), w.value(i))
		}
		w.mu.Lock()
		w.tried, w.lastErr = i+1, err
		if err == nil {
			w.acknowledged = append(w.acknowledged, i)
		}
		w.mu.Unlock()
		time.Sleep(100 * time.Millisecond) // bounds the amount of data
	}
}

func (w *writer) progress() (acknowledged int, lastErr error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.acknowledged), w.lastErr
}

func (w *writer) readBack(from *node) error {
	var rows []string
	for _, i := range w.acknowledged {
		if w.rows {
			rows = append(rows, w.key(i))
		} else if err := from.hasValue("main", w.key(i), w.value(i)); err != nil {
			return err
		}
	}
	return from.hasRows("main", rows...)
}

// A cluster of a release before the floor cannot be upgraded node by node, but it can while it is stopped.
func TestClusterBeforeTheFloor(t *testing.T) {
	tally.FromRelease(t)
	c := newCluster(t, belowFloor)
	first, second := c.nodes[0], c.nodes[1]
	must(t, first.put("main", "before", "a value"))
	awaitReleases(t, c)

	must(t, first.process.Stop())
	c.launch(current, first)
	first.process.Await(t, func() error {
		_, err := c.at(t, first).try(`cluster status prints='node "node-b" runs 0.4.0, which cannot be in a cluster with ` + string(current) + `; upgrade it to 0.5.0 first'`)
		return err
	})
	second.process.Await(t, func() error { return second.put("main", "meanwhile", "a value") })
	if first.hasValue("main", "meanwhile", "a value") == nil {
		t.Errorf("%s follows a leader of %s", first.name, belowFloor)
	}

	for _, n := range c.nodes {
		must(t, n.process.Stop())
	}
	c.start(t, current, c.nodes...)
	awaitReleases(t, c)
	for _, n := range c.nodes {
		must(t, n.hasValue("main", "before", "a value"))
		must(t, n.hasValue("main", "meanwhile", "a value"))
	}
	c.at(t, first).run("policy set --records --vkey @vkey")
	c.stopAndCheck(t, current)
}
