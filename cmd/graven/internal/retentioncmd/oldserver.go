package retentioncmd

// A client cannot tell the release of its server, so it names the one that a request needs.

import (
	"graven/cmd/graven/internal/cli"
)

// unlessOldServer qualifies a promise that only the program which writes the vault can keep.
func unlessOldServer(a *cli.App) string {
	if a.Conf.Server == "" {
		return ""
	}
	return " That requires a server of 0.5.0 or later."
}
