package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"graven/internal/testkit/tally"
)

// TestDocsRecipes runs each page of docs/recipes in an empty directory of its own.
func TestDocsRecipes(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	recipes := map[string]struct {
		least int // commands
		then  func(t *testing.T, s *docsSession, page string)
	}{
		"audit-log.md":      {least: 20},
		"build-evidence.md": {least: 36, then: docsRunCIJob},
		"customers.md":      {least: 25},
		"decisions.md":      {least: 25},
		"documents.md":      {least: 21},
		"orders.md":         {least: 22},
		"sensors.md":        {least: 19},
	}
	files, err := os.ReadDir(filepath.Join(docsRoot(t), "docs", "recipes"))
	if err != nil || len(files) != len(recipes)+1 { // TestMigrationRecipe runs one on a simulated clock
		t.Fatalf("docs/recipes has %d files (%v), but this test runs %d", len(files), err, len(recipes))
	}
	for name, recipe := range recipes {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			page := "docs/recipes/" + name
			s := docsPlay(t, page, recipe.least)
			if recipe.then != nil {
				recipe.then(t, s, docsPage(t, page))
			}
		})
	}
}

// docsRunCIJob runs the page's job file as a runner would: in a fresh checkout, with only the job's
// variables, against the server that the page has started. The job's artifacts must then verify.
func docsRunCIJob(t *testing.T, page *docsSession, text string) {
	block := regexp.MustCompile("(?ms)^```yaml\n(.*?)^```$").FindStringSubmatch(text)
	if block == nil {
		t.Fatal("the page has no job file")
	}
	var file struct {
		Build struct {
			Variables map[string]string
			Script    []string
			Artifacts struct{ Paths []string }
		}
	}
	if err := yaml.Unmarshal([]byte(block[1]), &file); err != nil {
		t.Fatalf("the job file: %v", err)
	}
	token, err := os.ReadFile(filepath.Join(page.dir, "ci.token"))
	if err != nil {
		t.Fatal(err)
	}
	runner := newDocsSession(t)
	runner.piped = true
	runner.env = append(runner.env, "PAGE="+page.dir, "CI_JOB_ID=8813", "CI_COMMIT_SHA=77d0e2", "GRAVEN_TOKEN="+strings.TrimSpace(string(token)))
	server := page.actuals.Replace("http://127.0.0.1:7410")
	for name, value := range file.Build.Variables {
		runner.env = append(runner.env, name+"="+strings.Replace(value, "https://graven.example.com:7410", server, 1))
	}
	for _, c := range []docsCommand{
		{text: `cp "$PAGE/log.vkey" "$PAGE/build.sh" .`},
		{text: strings.Join(file.Build.Script, "\n"), output: "all 812 tests passed\nseq=…\nseq=…\n"},
		{text: "graven get builds/8813/build/run.json", output: `{…"exit":0,…"CI_COMMIT_SHA":"77d0e2"}}` + "\n"},
		{text: "mkdir download; for path in " + strings.Join(file.Build.Artifacts.Paths, " ") + `; do mv "$path" download; done`},
		{text: "graven verify download/tool.proof --vkey @log.vkey --subject builds/8813/dist/tool --value download/dist/tool", output: "verified\n…\n"},
	} {
		if err := runner.run(t.Context(), c); err != nil {
			t.Fatalf("$ %s\n%v", c.text, err)
		}
	}
}
