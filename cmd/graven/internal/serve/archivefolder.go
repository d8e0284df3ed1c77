package serve

import (
	"path/filepath"

	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/copy/archive"
	"graven/internal/format/notice"
)

// locate reads --archive as a bucket or a folder.
func (o *archiveOptions) locate(f *pflag.FlagSet) (err error) {
	switch {
	case !f.Changed("archive"):
	case archive.IsURL(o.url):
		o.place, err = archive.ParsePlace(o.url)
	case o.url == "", o.url == "-":
		return cli.Usage("--archive %q: expected s3://BUCKET/PREFIX or a directory", o.url)
	case f.Lookup("cluster").Value.String() != "":
		return cli.WithHint(cli.Usage("--archive with --cluster: expected s3://BUCKET/PREFIX, because the leaders of all vaults write to one archive"),
			"For a folder, run this from a timer: ", notice.Run("graven --server URL backup DIR"))
	default:
		if err := target.RefuseRemote("--archive", o.url); err != nil {
			return err
		}
		o.dir, err = filepath.Abs(o.url)
	}
	if err != nil {
		return cli.Usage("--archive: %w", err)
	}
	return nil
}

// checkFolder refuses a folder that cannot be a backup of the store, or of the tenants, in a directory. It changes nothing.
// A server also starts while the folder's disk is missing.
func (o *archiveOptions) checkFolder(source string) error {
	if o.dir == "" || o.folder != nil { // a worker's supervisor has checked it
		return nil
	}
	if err := cli.Apart("--archive", o.url, source); err != nil {
		return err
	}
	keysInFolder := o.keys.url != "" && !archive.IsURL(o.keys.url)
	switch {
	case cli.Overlap(o.dir, source), cli.Kept(o.dir) == "store":
		return cli.Usage("--archive %s holds a store; choose a new or empty directory on another disk", o.url)
	case keysInFolder && cli.Overlap(o.dir, o.keys.url):
		return cli.Usage("--key-backup %s overlaps the archive %s; use separate directories, so that copies of the archive keep no shredded keys", o.keys.url, o.url)
	}
	return nil
}
