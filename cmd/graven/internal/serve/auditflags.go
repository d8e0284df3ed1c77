package serve

import (
	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
	"graven/internal/client/audit"
)

// checkFlags refuses values of audit's flags that make no sense, and flags that promise a check that
// would not be made.
func (o *auditOptions) checkFlags(f *pflag.FlagSet) error {
	switch {
	case o.Workers == 0:
		return cli.Usage("--workers 0: expected at least 1")
	case o.memory == 0:
		return cli.Usage("--state-memory 0: expected at least 1 MiB")
	case f.Changed("values") && o.Values == audit.SampledValues && o.Samples == 0:
		return cli.Usage("--values sampled verifies no value with --samples 0; raise --samples, or use --values none")
	case f.Changed("server"):
		return cli.Usage("audit takes its servers as arguments, not from --server: run graven audit %s", cli.Quote(f.Lookup("server").Value.String()))
	}
	return nil
}

// idleFlags returns a note for each harmless flag of audit that has no effect with the others.
func (o *auditOptions) idleFlags(f *pflag.FlagSet) []string {
	return notesWhere(map[string]bool{
		"--state-memory has no effect without --depth replay":                                     f.Changed("state-memory") && o.Depth != audit.Replay,
		"--consistency has no effect: an audit always asks for linearizable answers":              f.Changed("consistency"),
		"--token-file has no effect with --tiles, which never sends a token":                      o.Tiles && f.Changed("token-file"),
		"--trust-first-key has no effect with --tiles: a tlog-tiles log does not publish its key": o.Tiles && f.Changed("trust-first-key"),
	})
}
