package admin

import (
	"errors"
	"os"

	"graven/cmd/graven/internal/cli"
	"graven/internal/copy/restoring"
	"graven/internal/engine/base"
	"graven/internal/local"
	"graven/internal/maintenance/check"
)

// lendScratch gives a check a temporary folder, until remove is called. Without one, the check still works.
// The folder is of a drill's kind, so the next check or drill removes it if this process is killed.
func lendScratch(a *cli.App, o *check.Options) (remove func()) {
	var host base.Host
	dir, removeDir, err := restoring.TempStore("")
	if err == nil {
		if host, err = local.Host(dir); err != nil {
			_ = removeDir() // it is empty
		}
	}
	if err != nil {
		a.Talk("this check may exceed the memory budget, because it cannot create temporary files in %s", os.TempDir())
		return func() {}
	}
	o.Scratch = host.Disk
	return func() {
		if err := errors.Join(host.Close(), removeDir()); err != nil {
			a.Talk("the check has left temporary files: %v", err)
		}
	}
}
