package layout

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestMain runs the tests in the top folder of the repository.
func TestMain(m *testing.M) {
	if err := os.Chdir("../../.."); err != nil {
		panic(err)
	}
	m.Run()
}

// mapped returns the folders in the first column of each row of the map in ARCHITECTURE.md, from the top down.
func mapped(t *testing.T) (rows [][]string) {
	t.Helper()
	page, err := os.ReadFile("ARCHITECTURE.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "\n## The map\n")
	section, _, _ = strings.Cut(section, "\n## ")
	for _, cell := range regexp.MustCompile("(?m)^\\|[^|]*\\| (`[^|]+)\\|").FindAllStringSubmatch(section, -1) {
		rows = append(rows, strings.Fields(strings.NewReplacer("`", "", ",", "").Replace(cell[1])))
	}
	return rows
}

func isTestSupport(path string) bool {
	return under(path, "internal/testkit", "internal/tests", "deploy/sel4/tests") || strings.HasSuffix(path, "test")
}

// TestImportsFollowTheMap lets a package import from its own row of the map, and from the rows below it.
func TestImportsFollowTheMap(t *testing.T) {
	rows := mapped(t)
	rowOf := func(path string) int {
		if isTestSupport(path) {
			return 0
		}
		return slices.IndexFunc(rows, func(folders []string) bool { return under(path, folders...) })
	}
	for _, r := range rooms(t) {
		own := rowOf(r.ImportPath)
		if own < 0 {
			t.Errorf("%s is in no row of the map", r.ImportPath)
		}
		if r.Doc == "" {
			t.Errorf("%s has no package documentation", r.ImportPath)
		}
		for _, i := range r.Imports {
			switch other := rowOf(i); {
			case other < 0 || own == 0:
			case other < own:
				t.Errorf("%s imports %s, which is above it in the map", r.ImportPath, i)
			case slices.Contains(publicPackages, i) && !slices.Contains(publicPackages, r.ImportPath):
				t.Errorf("%s imports the public package %s; use the internal one", r.ImportPath, i)
			}
		}
	}
}

// TestEveryFolderIsMapped also keeps two folders of the product's internal code out of one row, where they could import
// each other.
func TestEveryFolderIsMapped(t *testing.T) {
	rows := mapped(t)
	for _, row := range rows[1:] {
		if len(row) > 1 && slices.ContainsFunc(row, func(folder string) bool { return strings.HasPrefix(folder, "internal/") }) {
			t.Errorf("%v share a row", row)
		}
	}
	present := []string{"graven"}
	for _, pattern := range []string{"*", "internal/*"} {
		names, _ := filepath.Glob(pattern) // the patterns are valid
		for _, name := range names {
			isOutput := slices.Contains([]string{"bin", "dist", "graven-data"}, name)
			if info, err := os.Stat(name); err == nil && info.IsDir() && name != "internal" && name[0] != '.' && !isOutput {
				present = append(present, filepath.ToSlash(name))
			}
		}
	}
	listed := slices.Concat(rows...)
	slices.Sort(listed)
	if slices.Sort(present); !slices.Equal(listed, present) {
		t.Errorf("the repository has\n%v\nand ARCHITECTURE.md maps\n%v", present, listed)
	}
}
