package main

import (
	"github.com/spf13/pflag"

	"graven/audit"
)

// checkFlags refuses flags of audit that would have no effect, alone or with the others.
func (o *auditOptions) checkFlags(f *pflag.FlagSet) error {
	sampled := f.Changed("values") && o.Values == audit.SampledValues
	switch {
	case o.Workers == 0:
		return usage("--workers 0: expected at least 1")
	case o.memory == 0:
		return usage("--state-memory 0: expected at least 1 MiB")
	case f.Changed("state-memory") && (o.Depth == audit.Probe || o.Depth == audit.Transitions):
		return usage("--state-memory requires --depth replay: with --depth %s the auditor keeps no state", o.Depth)
	case sampled && o.Samples == 0:
		return usage("--values sampled verifies no value with --samples 0; raise --samples, or use --values none")
	case f.Changed("consistency") && f.Lookup("consistency").Value.String() != "linearizable":
		return usage("--consistency: an audit always asks for linearizable answers, because an older one would look like a rollback")
	case f.Changed("server"):
		return usage("audit takes its servers as arguments, not from --server: run graven audit %s", f.Lookup("server").Value)
	case o.Tiles && f.Changed("token-file"):
		return usage("--token-file and --tiles cannot be used together: --tiles never sends a token")
	case o.Tiles && f.Changed("trust-first-key"):
		return usage("--trust-first-key and --tiles cannot be used together: a tlog-tiles log does not publish its key, so give it with --vkey or --policy")
	}
	return nil
}
