package server_test

import (
	"context"
	"net/http"
	"strings"
	"testing"

	"graven/internal/copy/delta"
	"graven/internal/server"
)

// pushNode is a regionNode in whose region node b takes all pushes.
type pushNode struct {
	*regionNode
	asked int // for a mirror
}

func (*pushNode) MirrorNode(context.Context, string) (string, context.Context, error) {
	return "b", context.Background(), nil
}

func (n *pushNode) Mirror(name string, o delta.Options) delta.Target {
	n.asked++
	return delta.NewMirror(n.store, name, o)
}

func TestBothNodesCheckAnEdge(t *testing.T) {
	t.Parallel()
	first, second := twoNodes(t)
	a, b := &pushNode{regionNode: first}, &pushNode{regionNode: second}
	for n, mirrors := range map[*pushNode][]string{a: {"both", "at-a"}, b: {"both", "at-b"}} {
		var edges []server.Edge
		for _, name := range mirrors {
			edges = append(edges, server.Edge{Mirror: name, Credential: "cert:dns:edge.example"})
		}
		s, err := server.New(n.store, server.Options{Token: server.NewToken(), Cluster: n, MaxGrantAge: server.NoGrantAge, Edges: func() []server.Edge { return edges }})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(s.Close)
		n.Server = s
	}
	if text := a.expect(t, http.StatusOK, "edge.example", "GET /sync/both/position").Body.String(); !strings.HasPrefix(text, "graven-position ") {
		t.Errorf("the position is %q", text)
	}
	a.expect(t, http.StatusForbidden, "edge.example", "GET /sync/at-a/position")
	a.expect(t, http.StatusForbidden, "edge.example", "POST /sync/at-b/delta graven-delta")
	a.expect(t, http.StatusForbidden, "app.example", "GET /sync/both/position")
	a.expect(t, http.StatusUnauthorized, "", "GET /sync/both/position", "Graven-Connection", "identity=cert:dns:edge.example")
	if a.asked != 0 || b.asked != 1 {
		t.Errorf("the nodes have used %d and %d mirrors, expected 0 and 1", a.asked, b.asked)
	}
}
