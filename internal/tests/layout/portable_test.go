package layout

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/testkit/tally"
)

// TestTypeChecksElsewhere checks the command for other systems in seconds, where a build takes minutes. It
// generates no code, and skips the function bodies of dependencies. TestBuildsElsewhere has the real builds.
func TestTypeChecksElsewhere(t *testing.T) {
	tally.FromCI(t)
	for _, goos := range []string{"windows", "darwin", "freebsd"} {
		t.Run(goos, func(t *testing.T) {
			if goos != "windows" {
				tally.FromRelease(t)
			}
			typeCheck(t, goos, "graven/cmd/graven")
		})
	}
}

func typeCheck(t *testing.T, goos, target string) {
	list := exec.Command("go", "list", "-deps", "-json=ImportPath,Dir,GoFiles,ImportMap", target)
	list.Env = append(os.Environ(), "GOOS="+goos, "GOARCH=amd64", "CGO_ENABLED=0")
	var stderr strings.Builder
	list.Stderr = &stderr
	out, err := list.Output()
	if err != nil {
		t.Fatalf("go list: %v\n%s", err, &stderr)
	}
	positions := token.NewFileSet()
	checked := map[string]*types.Package{"unsafe": types.Unsafe}
	for packages := json.NewDecoder(bytes.NewReader(out)); packages.More() && !t.Failed(); { // dependencies come first
		var p struct {
			ImportPath, Dir string
			GoFiles         []string
			ImportMap       map[string]string
		}
		if err := packages.Decode(&p); err != nil {
			t.Fatal(err)
		}
		if p.ImportPath == "unsafe" {
			continue
		}
		files := make([]*ast.File, len(p.GoFiles))
		for i, name := range p.GoFiles {
			if files[i], err = parser.ParseFile(positions, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution); err != nil {
				t.Fatal(err)
			}
		}
		config := types.Config{
			Importer:         checkedPackages{checked, p.ImportMap},
			IgnoreFuncBodies: !strings.HasPrefix(p.ImportPath+"/", "graven/"),
			Sizes:            types.SizesFor("gc", "amd64"),
			Error:            func(err error) { t.Error(err) },
		}
		checked[p.ImportPath], _ = config.Check(p.ImportPath, positions, files, nil) // Error has reported them all
	}
	if checked[target] == nil {
		t.Errorf("%s was not checked", target)
	}
}

// checkedPackages is a [types.Importer].
type checkedPackages struct {
	byPath   map[string]*types.Package
	vendored map[string]string
}

func (c checkedPackages) Import(path string) (*types.Package, error) {
	if real, ok := c.vendored[path]; ok {
		path = real
	}
	if p := c.byPath[path]; p != nil {
		return p, nil
	}
	return nil, fmt.Errorf("package %s was not checked", path)
}
