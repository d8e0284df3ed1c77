package serve

import (
	"encoding/csv"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/cluster"
	"graven/internal/cluster/groups"
)

func TestClusterStatusAsCSV(t *testing.T) {
	nodes := []cluster.Member{{ID: 1, Name: "a"}, {ID: 2, Name: "b"}, {ID: 3, Name: "c"}}
	group := cluster.GroupStatus{Leader: 1, Applied: 4, Commit: 5, Behind: map[groups.NodeID]int64{2: 3, 3: -1}}
	st := clusterHealth{Status: cluster.Status{Self: nodes[0], Nodes: nodes, Groups: []cluster.GroupStatus{group}, Ready: true}, Silent: nodes[2:]}
	var out strings.Builder
	if err := clusterStatusCSV(&cli.App{Out: &out, Conf: cli.Config{Output: "csv"}}, st); err != nil {
		t.Fatal(err)
	}
	if _, err := csv.NewReader(strings.NewReader(out.String())).ReadAll(); err != nil {
		t.Fatal(err)
	}
	for _, part := range []string{"node,a,,,ready,", "node,c,,,does not answer,", "group,directory,,0,running,a,4,5,\r\n", "replica,b,,0,lags,,,,3\r\n", "replica,c,,0,no contact,"} {
		if !strings.Contains(out.String(), part) {
			t.Errorf("expected %q in\n%s", part, &out)
		}
	}
}
