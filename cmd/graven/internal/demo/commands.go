// Package demo implements graven demo, a guided tour on a temporary copy of the user's files.
//
// The tour runs real command lines in this process, through a [RunFunc]. It changes the working
// directory and the environment, so nothing else may run in the process at the same time.
package demo

import (
	"context"
	"io"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
)

// A RunFunc executes one graven command line and returns its exit code.
type RunFunc func(ctx context.Context, args []string, in io.Reader, out, errOut io.Writer) int

// Commands returns the demo command, which executes the steps of the tour with run.
func Commands(a *cli.App, run RunFunc) []*cobra.Command {
	return []*cobra.Command{demoCommand(a, run)}
}
