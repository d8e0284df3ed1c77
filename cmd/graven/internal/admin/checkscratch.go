package admin

import (
	"os"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/local"
)

// lendScratch gives a check a temporary folder, until remove is called. Without one, the check still works.
func lendScratch(a *cli.App, o *graven.CheckOptions) (remove func()) {
	var host graven.Host
	dir, err := cli.MakeTempDir("graven-check-")
	if err == nil {
		host, err = local.Host(dir)
	}
	if err != nil {
		a.Talk("this check may exceed the memory budget: %v", err)
	}
	o.Scratch = host.Disk
	return func() {
		if host.Close != nil {
			_ = host.Close() // nothing in it is needed
		}
		if err := os.RemoveAll(dir); err != nil {
			a.Talk("the check has left temporary files: %v", err)
		}
	}
}
