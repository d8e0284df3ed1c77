package main

// Each background job and each way to an outside service must name its check; see package safeguards.

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/server/safeguards"
)

// coveredAsAWhole has the folders and files whose functions need no comment of their own, in the words of such a comment.
var coveredAsAWhole = map[string]string{
	"internal/cluster/":                   "peers,writes",
	"internal/engine/":                    "writes,scrub",
	"internal/server/access_age.go":       "peers",
	"internal/server/tenants/":            "none a tenant whose worker is down has no metrics and no status, which monitors notice",
	"internal/client/":                    "none only commands use it",
	"internal/copy/transport/":            "none only commands use it",
	"cmd/graven/internal/target/":         "none only commands use it, except with the server's own dialer",
	"cmd/graven/internal/serve/serve.go":  "none a listener that fails ends the process",
	"cmd/graven/internal/serve/hangup.go": "certificates",
}

type sourceFile struct {
	name string // relative to the repository
	fset *token.FileSet
	*ast.File
}

func parseSource(name string) sourceFile {
	f := sourceFile{name: name, fset: token.NewFileSet()}
	text, err := os.ReadFile(filepath.Join("..", "..", name))
	cli.Must(err)
	f.File, err = parser.ParseFile(f.fset, name, text, parser.ParseComments|parser.SkipObjectResolution)
	cli.Must(err)
	return f
}

// coverageAt returns what follows "//safeguard:" in the comment above a line, or in that of the function around it, or "".
func (f sourceFile) coverageAt(line int) string {
	for _, group := range f.Comments {
		last := group.List[len(group.List)-1]
		if text, found := strings.CutPrefix(last.Text, "//safeguard:"); found && f.fset.Position(last.Pos()).Line == line-1 {
			return text
		}
	}
	for _, d := range f.Decls {
		fn, ok := d.(*ast.FuncDecl)
		if !ok || fn.Doc == nil || line < f.fset.Position(fn.Pos()).Line || line > f.fset.Position(fn.End()).Line {
			continue
		}
		for _, c := range fn.Doc.List {
			if text, found := strings.CutPrefix(c.Text, "//safeguard:"); found {
				return text
			}
		}
	}
	for prefix, text := range coveredAsAWhole {
		if strings.HasPrefix(f.name, prefix) {
			return text
		}
	}
	return ""
}

// requireCoverage returns the checks that the function around a line names.
func (f sourceFile) requireCoverage(t *testing.T, line int, what string) []string {
	t.Helper()
	list, reason, _ := strings.Cut(f.coverageAt(line), " ")
	if list == "none" && reason != "" {
		return nil
	}
	names := strings.Split(list, ",")
	for _, name := range names {
		if !slices.ContainsFunc(safeguards.Kinds(), func(k safeguards.Kind) bool { return k.Name == name }) {
			t.Errorf(`%s:%d %s, but names no check (%q); give the function a comment "//safeguard:KIND" or "//safeguard:none REASON"`, f.name, line, what, name)
		}
	}
	return names
}

// reachesOutside matches the names with which Go code gets a connection or runs a program.
var reachesOutside = regexp.MustCompile(`^(http\.(Default(Client|Transport)|Get|Head|Post|PostForm)|(net|tls)\.Dial\w*|exec\.Command\w*|\w*\.DialContext|new http\.(Client|Transport)|transportOf)$`)

func outsideName(n ast.Node) string {
	switch n := n.(type) {
	case *ast.SelectorExpr:
		x, _ := n.X.(*ast.Ident)
		if x == nil {
			return "." + n.Sel.Name
		}
		return x.Name + "." + n.Sel.Name
	case *ast.CompositeLit:
		return "new " + outsideName(n.Type)
	case *ast.CallExpr:
		if name, ok := n.Fun.(*ast.Ident); ok {
			return name.Name
		}
	}
	return ""
}

// TestOutsideServicesNameTheirChecks reads every package that graven serve imports.
func TestOutsideServicesNameTheirChecks(t *testing.T) {
	t.Parallel()
	folders, named := []string{"cmd/graven/internal/serve"}, map[string]bool{}
	for i := 0; i < len(folders); i++ {
		entries, err := os.ReadDir(filepath.Join("..", "..", folders[i]))
		cli.Must(err)
		for _, e := range entries {
			if !strings.HasSuffix(e.Name(), ".go") || strings.HasSuffix(e.Name(), "_test.go") {
				continue
			}
			f := parseSource(path.Join(folders[i], e.Name()))
			for _, spec := range f.Imports {
				if folder, ours := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`)+"/", "graven/"); ours && !slices.Contains(folders, folder) {
					folders = append(folders, folder)
				}
			}
			for _, d := range f.Decls {
				if general, ok := d.(*ast.GenDecl); ok && general.Tok == token.TYPE {
					continue
				}
				for n := range ast.Preorder(d) {
					if name := outsideName(n); reachesOutside.MatchString(name) {
						for _, kind := range f.requireCoverage(t, f.fset.Position(n.Pos()).Line, "reaches outside with "+name) {
							named[kind] = true
						}
					}
				}
			}
		}
	}
	if !named["witness"] || !named["sign_in"] || !named["backup"] {
		t.Errorf("the search has missed known services; it found only those of %v", named)
	}
}
