// Package logstate says where clients save the newest checkpoint of a log by default. The command and the clients in Go,
// Python and TypeScript share these files:
//
//	HOME/logs/ORIGIN-HASH/checkpoint           whatever address the log is reached at
//	HOME/logs/ORIGIN-HASH/checkpoint.vaults    the vaults that have served the log, one in a line; only in Go
//	HOME/URL/VAULT/checkpoint                  written by clients up to 0.5.0, and only read
//
// HASH is that of the configured key, so two logs that were given one origin do not share a file.
package logstate

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
)

// Home returns the folder in which clients keep what they must remember. getenv is like [os.Getenv].
func Home(getenv func(string) string) (string, error) {
	base := getenv("XDG_STATE_HOME")
	if !filepath.IsAbs(base) && runtime.GOOS == "windows" {
		base = getenv("LOCALAPPDATA")
	}
	if !filepath.IsAbs(base) { // the specification wants others ignored
		home, err := os.UserHomeDir()
		if err != nil {
			return "", fmt.Errorf("%w; set XDG_STATE_HOME to a directory in which to save the log's verifier key and newest checkpoint", err)
		}
		base = filepath.Join(home, ".local", "state")
	}
	return filepath.Join(base, "graven"), nil
}

var unportable = regexp.MustCompile(`[^A-Za-z0-9-]+`)

// File returns the checkpoint file of the log that has a verifier key.
func File(home, vkey string) string {
	origin, _, _ := strings.Cut(vkey, "+")
	hash := sha256.Sum256([]byte(vkey))
	return filepath.Join(home, "logs", fmt.Sprintf("%.100s-%x", unportable.ReplaceAllString(origin, "_"), hash[:8]), "checkpoint")
}
