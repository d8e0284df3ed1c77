package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"text/template"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/vaulttest"
)

// TestDocsGoldenPerformance fails if the page of performance figures, or the README's excerpt, differs from the saved
// results, or if those are from several machines. With -update, it writes both.
func TestDocsGoldenPerformance(t *testing.T) {
	machines := map[string]bool{}
	step := func(name string) stepResults {
		text := docsPage(t, "bench/results/"+name+".txt")
		machines[regexp.MustCompile(`(?m)^cpu: .*`).FindString(text)] = true
		if strings.Contains(text, "FAIL") {
			t.Errorf("the step %s has failed", name)
		}
		return parseResults(text)
	}
	pages, err := template.New("page").Funcs(template.FuncMap{"step": step}).Parse(docsPage(t, "bench/results/performance.tmpl"))
	if err != nil {
		t.Fatal(err)
	}
	render := func(name string) string {
		var text strings.Builder
		if err := pages.ExecuteTemplate(&text, name, nil); err != nil {
			t.Fatal(err)
		}
		return text.String()
	}
	excerpt := regexp.MustCompile(`(?s)\n## Performance\n.*?\n## `)
	for path, fresh := range map[string]string{
		"docs/reference/performance.md": render("page"),
		"README.md":                     excerpt.ReplaceAllLiteralString(docsPage(t, "README.md"), "\n## Performance\n"+render("readme")+"\n## "),
	} {
		if *vaulttest.Update {
			cli.Must(os.WriteFile(filepath.Join(docsRoot(t), path), []byte(fresh), 0o644))
		} else if fresh != docsPage(t, path) {
			t.Errorf("%s is stale; edit bench/results/performance.tmpl, and run: go test ./cmd/graven -run GoldenPerformance -update", path)
		}
	}
	if len(machines) != 1 {
		t.Errorf("the results are from several processors: %v", machines)
	}
}
