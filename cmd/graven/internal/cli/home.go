package cli

import (
	"os"
	"path/filepath"
	"strings"
)

// ExpandHome replaces a leading ~/ with the user's home directory. A shell does not do that after = or @. The path stays
// as it is if the working directory really has an entry named ~, or if there is no home.
func (e Env) ExpandHome(path string) string {
	if !strings.HasPrefix(filepath.ToSlash(path), "~/") {
		return path
	}
	if _, err := os.Lstat("~"); err == nil {
		return path
	}
	home, replaced := e["HOME"]
	if !replaced {
		home, _ = os.UserHomeDir()
	}
	if home == "" {
		return path
	}
	return home + path[1:]
}
