package matrix

import (
	"go/ast"
	"go/parser"
	gotoken "go/token"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"graven/internal/testkit/tally"
)

// notWaysIn are the listeners and the writers that take no data from a server's clients, with the reason.
var notWaysIn = map[string]string{
	"--debug-listen": "metrics and profiles", "--cluster-listen": "replication of what a node has admitted",
	".": "the API", "internal/engine/vault": "the engine", "internal/server/write.go": "the common path",
	"eventlog": "the API for events in an embedded vault", "internal/events/eventcalls": "commits only through eventlog or client",
	"internal/format/proof": "verifies commit lines", "internal/engine/logscan": "verifies commit lines",
	"internal/envelope/guest":   "graven-envelope is another program",
	"internal/server/grants.go": "grants", "internal/server/reads": "the read ledger", "internal/server/tenants": "the isolation level",
	"internal/oversight/anchors": "anchors", "internal/oversight/timestamps": "time stamps",
	"internal/maintenance/disposal": "disposals", "internal/maintenance/retentionadmin": "classes, holds and shreds",
	"internal/maintenance/removal": "the removal of a vault",
}

// TestEveryWayInHasARow finds in the source each listener flag, and each package that commits a transaction. In the
// server, it finds each such file. All of them must be covered by a row of ways, or be listed in notWaysIn.
// Each row of ways in turn needs one in boundWays.
func TestEveryWayInHasARow(t *testing.T) {
	tally.FromCI(t)
	found, source := map[string]bool{}, os.DirFS("../../../..")
	must(t, fs.WalkDir(source, ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case e.IsDir() && name != "." && (e.Name()[0] == '.' || slices.Contains([]string{"bench", "interop", "node_modules", "testdata", "testkit"}, e.Name())):
			return fs.SkipDir
		case !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		file, err := parser.ParseFile(gotoken.NewFileSet(), path.Join("../../../..", name), nil, parser.SkipObjectResolution)
		if err == nil {
			findEntrances(name, file, found)
		}
		return err
	}))
	var listed []string
	for name := range notWaysIn {
		listed = append(listed, name)
	}
	for _, w := range ways {
		listed = append(listed, w.covers...)
		if !slices.ContainsFunc(boundWays, func(b boundWay) bool { return b.of == w.name }) {
			t.Errorf("%s is a way in without a row in boundWays", w.name)
		}
	}
	for name := range found {
		if !slices.Contains(listed, name) {
			t.Errorf("%s is a way in without a row in ways", name)
		}
	}
	for _, name := range listed {
		if !found[name] {
			t.Errorf("%s is listed, but neither listens nor commits", name)
		}
	}
}

func findEntrances(name string, file *ast.File, found map[string]bool) {
	place, commits := path.Dir(name), []string{"Commit", "CommitAsync", "CommitTables"}
	if place == "internal/server" || place == "cmd/graven/internal/serve" {
		place, commits = name, append(commits, "commit", "transact")
	}
	for n := range ast.Preorder(file) {
		call, ok := n.(*ast.CallExpr)
		if !ok || len(call.Args) < 2 {
			continue
		}
		method, ok := call.Fun.(*ast.SelectorExpr)
		if ok && slices.Contains(commits, method.Sel.Name) {
			found[place] = true
		}
		if flag, literal := call.Args[1].(*ast.BasicLit); ok && literal && strings.Contains(method.Sel.Name, "Var") && strings.HasSuffix(flag.Value, `listen"`) {
			found["--"+strings.Trim(flag.Value, `"`)] = true
		}
	}
}
