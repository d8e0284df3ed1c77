package keybackup

import (
	"context"
	"os"
	"path"
	"strings"

	"graven/internal/copy/archive"
	"graven/internal/engine/datakeys"
)

// finder lets a write-off search the vault's folder.
func (d vaultFiles) finder() *datakeys.Finder {
	return &datakeys.Finder{Name: d.place.String(), Batches: func(ctx context.Context) (map[datakeys.BatchID]bool, error) {
		batches, _, err := d.list(ctx)
		return batches, err
	}}
}

// Exists returns the function with which one write-off searches folders and buckets. It lists a vault's keys in a bucket
// once. Such a backup exists only if it was listed, so the report names one that could not be searched.
func Exists(ctx context.Context, getenv func(string) string) func(name string) bool {
	tried, found := map[string]bool{}, map[string]bool{}
	return func(name string) bool {
		if !archive.IsURL(name) {
			_, err := os.Stat(name)
			return err == nil
		}
		folder, file := path.Split(name)
		above, isData := strings.CutSuffix(folder, "/data/")
		if !isData || path.Ext(file) != ".keys" || tried[folder] {
			return found[name]
		}
		tried[folder] = true
		backup, vault := path.Split(above)
		place, err := Open(backup, getenv)
		if err != nil {
			return false
		}
		files, err := place.List(ctx, vault)
		found[place.String()] = err == nil
		for _, f := range files {
			found[backup+f] = true
		}
		return found[name]
	}
}
