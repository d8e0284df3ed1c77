package faults

import (
	"os"
	"strings"
	"syscall"
	"testing"

	"graven/internal/testkit/proctest"
	"graven/internal/testkit/tally"
)

// TestClusterUpgrade gives the nodes of a cluster another release, one after the other, while
// clients read and write. The new one speaks one protocol more. One node goes back, and forth
// again. No client may notice more than that it has to ask again.
func TestClusterUpgrade(t *testing.T) {
	tally.FromRelease(t)
	newWires(t, 1, tally.Histories, 1)
	tells := proctest.Edit{File: "cmd/graven/internal/serve/node.go", Old: "Level: slog.LevelWarn", New: "Level: slog.LevelInfo"} // which protocol it speaks
	older := proctest.Variant(t, tells)
	newer := proctest.Variant(t, tells, proctest.Edit{File: "internal/cluster/mesh/frame.go", Old: "lowestProtocol, highestProtocol = 1, 1", New: "lowestProtocol, highestProtocol = 1, 2"})

	c := newNodes(t, older, 3, tally.Histories, 1)
	crowd := newCrowd(c, 4, 0)
	replace := func(m *node, program string) {
		crowd.wait(50)
		c.stop(m, syscall.SIGTERM)
		crowd.wait(50)
		m.program = program
		c.start(m)
		c.ready(m)
	}
	a, b, d := c.all[0], c.all[1], c.all[2]
	replace(a, newer)
	replace(a, older)
	for _, m := range []*node{a, b, d} {
		replace(m, newer)
	}
	crowd.wait(50)
	seen, err := crowd.end()
	if err != nil {
		t.Fatal(err)
	}
	c.alike()
	if err := judge(seen, c.lines(a)); err != nil {
		t.Fatal(err)
	}
	said, err := os.ReadFile(c.path(b.name + ".said"))
	if err != nil {
		t.Fatal(err)
	}
	one, two := strings.Count(string(said), "protocol=1"), strings.Count(string(said), "protocol=2")
	if one == 0 || two == 0 {
		t.Errorf("node %s made %d connections of the old protocol and %d of the new one, wanted both:\n%s", b.name, one, two, said)
	}
	tally.Add(t, tally.Histories, 1)
}
