package layout

import (
	"flag"
	"fmt"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"graven/internal/testkit/inputs"
)

var update = flag.Bool("update", false, "write the golden list of the public API")

// publicPackages are all that other modules can import, besides the manual in package docs.
var publicPackages = []string{
	"graven", "graven/client", "graven/client/sqldriver", "graven/eventlog", "graven/local", "graven/proof", "graven/proof/saved",
	"graven/record", "graven/record/encryption", "graven/record/events", "graven/record/retention", "graven/sql",
}

func TestNothingElseIsPublic(t *testing.T) {
	out, err := exec.Command("go", "list", "-f", `{{if and .GoFiles (ne .Name "main")}}{{.ImportPath}}{{end}}`, "./...").Output()
	if err != nil {
		t.Fatal(err)
	}
	inputs.Tree(t, ".")
	for path := range strings.FieldsSeq(string(out)) {
		if !strings.Contains(path+"/", "/internal/") && path != "graven/docs" && !slices.Contains(publicPackages, path) {
			t.Errorf("other modules can import %s; move it under internal", path)
		}
	}
}

// TestGoldenAPI pins every exported name with its type. That includes the members of a type which is an alias, because a
// change to an internal package can change those. They are listed once, under the type's first name.
func TestGoldenAPI(t *testing.T) {
	const golden = "testdata/api.txt"
	inputs.Tree(t, ".")
	out, err := exec.Command("go", append([]string{"list", "-export", "-f", "{{.Export}}"}, publicPackages...)...).Output()
	if err != nil {
		t.Fatal(err)
	}
	files := strings.Split(string(out), "\n")
	packages := importer.ForCompiler(token.NewFileSet(), "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(files[slices.Index(publicPackages, path)])
	})
	api := apiList{firstNames: map[types.Type]string{}}
	for _, path := range publicPackages {
		p, err := packages.Import(path)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range p.Scope().Names() {
			api.add(path+"."+name, p.Scope().Lookup(name))
		}
	}
	if *update {
		if err := os.WriteFile(golden, []byte(strings.Join(api.lines, "")), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	text, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	pinned := slices.Collect(strings.Lines(string(text)))
	for _, line := range api.lines {
		if !slices.Contains(pinned, line) {
			t.Errorf("new, and not in %s: %s", golden, line)
		}
	}
	for _, line := range pinned {
		if !slices.Contains(api.lines, line) {
			t.Errorf("gone or changed, which can break programs: %s", line)
		}
	}
	if t.Failed() {
		t.Log("if that is intended, run: go test ./internal/tests/layout -run GoldenAPI -update")
	}
}

type apiList struct {
	lines      []string
	firstNames map[types.Type]string
}

func (a *apiList) print(kind, name string, t types.Type) {
	text := types.TypeString(t, (*types.Package).Name)
	a.lines = append(a.lines, fmt.Sprintf("%s %s %s\n", kind, name, strings.TrimPrefix(text, "func")))
}

func (a *apiList) add(name string, object types.Object) {
	if !object.Exported() {
		return
	}
	switch object.(type) {
	case *types.Const:
		a.print("const", name, object.Type())
	case *types.Var:
		a.print("var", name, object.Type())
	case *types.Func:
		a.print("func", name, object.Type())
	default:
		a.addType(name, types.Unalias(object.Type()))
	}
}

func (a *apiList) addType(name string, t types.Type) {
	if first := a.firstNames[t]; first != "" {
		a.lines = append(a.lines, fmt.Sprintf("type %s = %s\n", name, first))
		return
	}
	a.firstNames[t] = name
	a.lines = append(a.lines, "type "+name+"\n")
	if fields, is := t.Underlying().(*types.Struct); is {
		for f := range fields.Fields() {
			if f.Exported() {
				a.print("field", name+"."+f.Name(), f.Type())
			}
		}
	}
	if !types.IsInterface(t) {
		t = types.NewPointer(t)
	}
	for m := range types.NewMethodSet(t).Methods() {
		if m.Obj().Exported() {
			a.print("method", name+"."+m.Obj().Name(), m.Type())
		}
	}
}
