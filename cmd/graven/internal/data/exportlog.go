package data

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"graven/cmd/graven/internal/cli"
	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/prove"
	"graven/internal/engine/vault"
	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/util/replace"
)

// logExporter writes a log as the files that a C2SP tlog-tiles server has, so that any web
// server is one.
//
// Invariant: what the directory's checkpoint covers is there and durable. So another export
// writes what is behind it, and the checkpoint last.
type logExporter struct {
	a     *cli.App
	ctx   context.Context
	v     *vault.Vault
	w     *ledger.View
	root  *os.Root
	files int
	bytes int64
}

const checkpointFile = "checkpoint"

func (ex *logExporter) run(dir string) (err error) {
	if err := cli.Outside("DIR", dir); err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	if ex.root, err = os.OpenRoot(dir); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, ex.root.Close()) }()
	before, err := ex.before()
	if err != nil {
		return fmt.Errorf("%s: %w", filepath.Join(dir, checkpointFile), err)
	}
	if err := ex.tiles(before); err != nil {
		return err
	}
	if _, changed := ex.v.Authority(); changed > 0 { // who knows an older key needs it for the checkpoint
		if err := ex.file("handover"); err != nil {
			return err
		}
	}
	if err := ex.file(checkpointFile); err != nil {
		return err
	}
	head := ex.w.Head()
	out := map[string]any{"size": head.Size, "root": head.Root.String(), "files": ex.files, "bytes": ex.bytes}
	return ex.a.Print(out, func(w io.Writer) {
		fmt.Fprintf(w, "size=%d root=%v files=%d bytes=%d\n", head.Size, head.Root, ex.files, ex.bytes)
	})
}

// before is how many records the directory has from an earlier export, which must be of
// this log and this history.
func (ex *logExporter) before() (uint64, error) {
	note, err := ex.root.ReadFile(checkpointFile)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	old, err := ex.v.OpenCheckpoint(note)
	if err != nil {
		return 0, fmt.Errorf("%w: the checkpoint does not belong to this log: %v", base.ErrConflict, err)
	}
	if origin := ex.w.Head().Origin; old.Origin != origin {
		return 0, fmt.Errorf("%w: the checkpoint is of the earlier origin %q; keep this folder, and export %q into a new one", base.ErrConflict, old.Origin, origin)
	}
	if head := ex.w.Head(); old.Size > head.Size {
		return 0, fmt.Errorf("%w: the checkpoint covers %d records, but the vault has only %d", base.ErrConflict, old.Size, head.Size)
	}
	file, err := prove.Consistency(ex.w, old.Size)
	if err != nil {
		return 0, err
	}
	verifier, err := proof.NewVerifier(ex.v.VKeys()[0])
	if err != nil {
		return 0, err
	}
	result, err := verifier.Verify(file)
	if err == nil {
		err = result.CheckOld(old)
	}
	if err != nil {
		return 0, fmt.Errorf("%w: the checkpoint belongs to a different history: %v", base.ErrConflict, err)
	}
	return old.Size, nil
}

// tiles writes the tiles and entry bundles that a tree of so many records does not have.
func (ex *logExporter) tiles(before uint64) error {
	size := ex.w.Size()
	p := ex.a.NewProgress("written")
	defer p.End()
	total := int64(merkle.FullTiles(0, size)-merkle.FullTiles(0, before)) + 1
	for level := uint8(0); size>>(merkle.TileHeight*uint(level)) > 0; level++ {
		full := merkle.FullTiles(level, size)
		for n := merkle.FullTiles(level, before); n <= full; n++ {
			t := merkle.TileID{Level: level, Index: n}
			width := t.Width(size)
			if width == 0 {
				break
			}
			names := []string{t.PartialPath(width)}
			if level == 0 {
				names = append(names, merkle.EntriesPath(n, width))
			}
			for _, name := range names {
				if err := ex.file(name); err != nil {
					return err
				}
			}
			if level == 0 {
				p.Show(ex.files, int64(n-merkle.FullTiles(0, before)), total)
			}
		}
	}
	return nil
}

// file writes a resource beside its name, syncs it, and renames it.
func (ex *logExporter) file(name string) error {
	if err := ex.ctx.Err(); err != nil {
		return err
	}
	body, _, err := prove.Resource(ex.w, name)
	if err != nil {
		return err
	}
	if err := ex.root.MkdirAll(filepath.Dir(name), 0o777); err != nil {
		return err
	}
	_, err = replace.File(ex.root, name, replace.Options{Sync: true}, func(w io.Writer) error {
		_, err := w.Write(body)
		return err
	})
	if err != nil {
		return err
	}
	ex.files++
	ex.bytes += int64(len(body))
	return nil
}
