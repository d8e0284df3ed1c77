package upgrade_test

import (
	"os"
	"path/filepath"
	"slices"

	"graven/internal/format/formatgate"
)

// withUpgradeSteps rewrites a backup or a restore of the scripts, which all releases run, as the changelog asks.
func (s shell) withUpgradeSteps(args []string) []string {
	at := 0
	for at+2 < len(args) && (args[at] == "--store" || args[at] == "--vault") {
		at += 2
	}
	if s.release != formatgate.Current || args[at] != "backup" && args[at] != "restore" {
		return args
	}
	args = slices.Clone(args)
	if s.vault != "main" && !slices.Contains(args, "--vault") {
		args = append(args, "--vault", s.vault)
	}
	key, err := filepath.Abs("../../../cmd/graven/testdata/recovery/test")
	must(s.t, err)
	_, noKeys := os.Stat(s.path(args[at+1] + "/keys"))
	switch i := slices.Index(args, "--with-keys"); {
	case slices.Contains(args, "--recovery-key"):
		return args
	case i >= 0:
		return slices.Replace(args, i, i+1, "--recovery-key", key+".pub")
	case args[at] == "restore" && noKeys == nil:
		return append(args, "--recovery-key", key+".key")
	}
	return append(args, "--ledger-only")
}
