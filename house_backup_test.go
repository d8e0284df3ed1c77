package graven_test

import (
	"slices"
	"strings"
	"testing"
)

// TestDiskIsPlain: only what travels is compressed, the archives of the command and what nodes
// of a cluster read from each other. So nothing else needs a library for that.
func TestDiskIsPlain(t *testing.T) {
	travels := []string{"graven/cluster", "graven/cmd/graven/internal/admin"}
	for _, r := range rooms(t) {
		for _, i := range r.Imports {
			if strings.HasPrefix(i, "github.com/klauspost/") && !slices.Contains(travels, r.ImportPath) {
				t.Errorf("%s imports %s", r.ImportPath, i)
			}
		}
	}
}
