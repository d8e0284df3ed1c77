package admin

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"graven/cmd/graven/internal/cli"
)

// parseUpTo returns the greatest size that --up-to allows for each vault that it names.
func (f *restoreFlags) parseUpTo(archived *archiveSource) (map[string]uint64, error) {
	sizes := map[string]uint64{}
	for _, text := range f.upTo {
		name, digits, _ := strings.Cut(text, "=")
		size, err := strconv.ParseUint(digits, 10, 64)
		switch {
		case err != nil || size == 0 || sizes[name] != 0:
			return nil, cli.Usage("--up-to %q: expected VAULT=SIZE, such as main=1200, once for each vault", text)
		case archived == nil:
			return nil, cli.Usage("--up-to chooses among the backups of an archive, so SOURCE must be s3://BUCKET/PREFIX")
		case f.partial.salvage:
			return nil, cli.Usage("--up-to cannot be combined with --salvage; use --uploaded-before TIME")
		}
		sizes[name] = size
	}
	return sizes, nil
}

// checkUpTo refuses a limit that would have no effect.
func (r *restoreRun) checkUpTo() error {
	for _, name := range slices.Sorted(maps.Keys(r.upTo)) {
		if !slices.Contains(r.selected.Names, name) {
			return cli.Usage("--up-to names the vault %q, but this restore has only: %s", name, strings.Join(r.selected.Names, ", "))
		}
	}
	return nil
}

// adviseUpTo says how to write again after the key backup has missed a rotation.
func (r *restoreRun) adviseUpTo() {
	if len(r.signable) == 0 {
		return
	}
	how := "restore an earlier backup into a new store, with at most these sizes: " + strings.Join(r.signable, ", ")
	if r.Archive != nil {
		how = "repeat this restore with a new --store, the --vkey from before the rotation, and: --up-to " + strings.Join(r.signable, " --up-to ")
	}
	r.a.Talk("The key backup has missed a rotation of the signing keys. To adopt this store, you need a copy of the new log key, or other authority keys.")
	r.a.Talk("Without them, %s", how)
	r.a.Talk("Keep this store too. It has the later records, whose writes, holds and shreds you must then repeat.")
}
