package admin

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"graven/cmd/graven/internal/cli"
)

// noteRescued names the output of rescue.sh at the top of the store. Other files there may be the operator's own, and
// the check of each vault names those in its folder.
func noteRescued(a *cli.App) {
	lists, _ := fs.Glob(os.DirFS(a.Conf.Store), "*/keys.txt") // the pattern is valid
	for _, list := range lists {
		a.Talk("note: %s looks like the output of rescue.sh, which no erasure reaches; move it out of the store, or delete it",
			cli.OneLine(filepath.Join(a.Conf.Store, path.Dir(list))))
	}
}
