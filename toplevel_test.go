package graven_test

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestTopLevelIsAsMapped(t *testing.T) {
	page, err := os.ReadFile("ARCHITECTURE.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## The top level\n")
	section, _, _ = strings.Cut(section, "\n## ")
	_, table, _ := strings.Cut(section, "\n|")
	var mapped, present []string
	for _, name := range regexp.MustCompile("`(.+?)`").FindAllStringSubmatch(table, -1) {
		mapped = append(mapped, name[1])
	}
	entries, err := os.ReadDir(".")
	if err != nil {
		t.Fatal(err)
	}
	ignored, err := os.ReadFile(".gitignore")
	if err != nil {
		t.Fatal(err)
	}
	for _, entry := range entries {
		name := entry.Name()
		isOutput := regexp.MustCompile(`(?m)^/?` + regexp.QuoteMeta(name) + `/?$`).Match(ignored)
		if entry.IsDir() && !strings.HasPrefix(name, ".") && !isOutput {
			present = append(present, name)
		}
	}
	if slices.Sort(mapped); !slices.Equal(mapped, present) {
		t.Errorf("the top level has\n%v\nand ARCHITECTURE.md maps\n%v", present, mapped)
	}
}
