package admin

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"graven"
	"graven/cmd/graven/internal/cli"
	"graven/internal/service/keybackup"
	"graven/local"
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
		if !slices.Contains(r.names, name) {
			return cli.Usage("--up-to names the vault %q, but this restore has only: %s", name, strings.Join(r.names, ", "))
		}
	}
	return nil
}

// takeSkippedShreds applies the shreds in the records that --up-to has skipped, which the key backup may have missed. It
// verifies the newest backup in a temporary store, which gets no keys.
func (r *restoreRun) takeSkippedShreds(ctx context.Context, v *graven.Vault) (err error) {
	if !slices.Contains(r.rewound, v.Name()) {
		return nil
	}
	if ring, err := v.Keyring().Describe(); err != nil || ring.Files == 0 {
		return err
	}
	files, err := r.saved.Reader(ctx, v.Name())
	if err != nil {
		return err
	}
	defer files.Close()
	if files.Bucket = r.bucket; len(files.Notes) > 0 {
		r.shortfall("vault %s: the newest shreds may be unknown: %s", v.Name(), strings.Join(files.Notes, "; "))
	}
	dir, remove, err := makeDrillStore(r.tempDir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	store, err := local.OpenForRestore(ctx, dir, graven.Options{})
	if err != nil {
		return err
	}
	var failed error
	_, err = store.Restore(ctx, files, graven.RestoreOptions{
		LeaveBlocks: r.bucket != "", Inspect: func(later *graven.View) { failed = keybackup.TakeShreds(v, later) },
	})
	return errors.Join(err, failed, store.Close())
}

// adviseUpTo says how to write again after the key backup has missed a rotation.
func (r *restoreRun) adviseUpTo() {
	if len(r.signable) == 0 {
		return
	}
	how := "restore an earlier backup into a new store, with at most these sizes: " + strings.Join(r.signable, ", ")
	if r.saved != nil {
		how = "repeat this restore with a new --store, the --vkey from before the rotation, and: --up-to " + strings.Join(r.signable, " --up-to ")
	}
	r.a.Talk("The key backup has missed a rotation of the signing keys. To adopt this store, you need a copy of the new log key, or other authority keys.")
	r.a.Talk("Without them, %s", how)
	r.a.Talk("Keep this store too. It has the later records, whose writes, holds and shreds you must then repeat.")
}
