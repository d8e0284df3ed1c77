package serve

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
)

// execute runs one of the commands with fixed settings, and returns its standard output.
func execute(t *testing.T, commands func(*cli.App) []*cobra.Command, conf cli.Config, args ...string) string {
	t.Helper()
	var out strings.Builder
	root := &cobra.Command{Use: "graven", SilenceUsage: true, SilenceErrors: true}
	root.AddCommand(commands(&cli.App{Out: &out, Err: io.Discard, Conf: conf, Now: time.Now()})...)
	root.SetArgs(args)
	if err := root.ExecuteContext(t.Context()); err != nil {
		t.Fatalf("graven %q: %v", args, err)
	}
	return out.String()
}
