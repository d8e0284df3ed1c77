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

// TestSafeguardsAreDescribed compares the table of checks with the places that cannot import it.
// TestEverySafeguardBreaks covers the metrics and the alerts.
func TestSafeguardsAreDescribed(t *testing.T) {
	t.Parallel()
	var names, titled []string
	for _, k := range safeguards.Kinds() {
		names = append(names, k.Name)
		titled = append(titled, k.Name+" "+strings.ToUpper(k.Title[:1])+k.Title[1:])
	}
	for _, c := range []struct {
		file, list, item string
		want             []string
	}{
		{"internal/console/assets/lib/answers.js", `(?s)const safeguardNames = (.*?);`, `\['(\w+)', '(.*?)'\]`, titled},
		{"docs/operate/monitoring.md", "(?s)\\| `kind` \\| failing \\| stale \\|(.*?)\n\n", "\n\\| `(\\w+)` \\|", names},
	} {
		text, err := os.ReadFile(filepath.Join("..", "..", c.file))
		cli.Must(err)
		var got []string
		for _, found := range regexp.MustCompile(c.item).FindAllStringSubmatch(regexp.MustCompile(c.list).FindString(string(text)), -1) {
			got = append(got, strings.Join(found[1:], " "))
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s has the safeguards\n%q, expected\n%q", c.file, got, c.want)
		}
	}
}
