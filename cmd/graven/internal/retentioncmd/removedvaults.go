package retentioncmd

import (
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
)

// noteRemovedVaults says that the erasure of a data subject does not reach the backups of a local store's removed vaults.
func noteRemovedVaults(a *cli.App, subject string) {
	if subject == "" {
		return
	}
	switch names, err := target.RemovedVaults(a.Conf.Store); {
	case err != nil:
		a.Talk("warning: the store's removed vaults, whose backups no shred reaches, cannot be listed: %s", cli.OneLine(err.Error()))
	case len(names) > 0:
		a.Talk("note: no shred reaches the backups of removed vaults: %s. "+
			`Each backup destroys their keys, but keeps their clear text; see "graven manual disposal".`, strings.Join(names, ", "))
	}
}
