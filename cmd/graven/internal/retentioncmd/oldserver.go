package retentioncmd

// A client cannot tell the release of its server, so it names the one that a request needs.

import (
	"errors"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
)

// unlessOldServer qualifies a promise that only the program which writes the vault can keep.
func unlessOldServer(a *cli.App) string {
	if a.Conf.Server == "" {
		return ""
	}
	return " That requires a server of 0.5.0 or later."
}

// ifOldServer explains the refusal of a request that earlier releases do not understand.
func ifOldServer(a *cli.App, err error) error {
	if a.Conf.Server == "" || !errors.Is(target.Answered(err), graven.ErrInvalid) {
		return err
	}
	return cli.WithHint(err, "A server before release 0.5.0 refuses every such request. If yours is one, upgrade it.")
}
