package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/internal/server/safeguards"
)

// TestSafeguardsAreDescribed compares the table of checks with the console, which cannot import it.
// TestEverySafeguardBreaks covers the metrics and the alerts, and TestDocsGoldenTables the manual.
func TestSafeguardsAreDescribed(t *testing.T) {
	t.Parallel()
	var want, got []string
	for _, k := range safeguards.Kinds() {
		want = append(want, k.Name+" "+strings.ToUpper(k.Title[:1])+k.Title[1:])
	}
	const file = "internal/console/assets/lib/answers.js"
	text, err := os.ReadFile(filepath.Join("..", "..", file))
	cli.Must(err)
	list := regexp.MustCompile(`(?s)const safeguardNames = (.*?);`).FindString(string(text))
	for _, found := range regexp.MustCompile(`\['(\w+)', '(.*?)'\]`).FindAllStringSubmatch(list, -1) {
		got = append(got, strings.Join(found[1:], " "))
	}
	if !slices.Equal(got, want) {
		t.Errorf("%s has the safeguards\n%q, expected\n%q", file, got, want)
	}
}
