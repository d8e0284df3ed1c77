package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"graven"
)

func (a *app) exportCommand() *cobra.Command {
	var prefix, at string
	var tlog bool
	cmd := &cobra.Command{
		Use:   "export DIR [--prefix P] [--at AT] | export DIR --tlog",
		Short: "Write values to files, or write the log for a web server to publish",
		Long: "Write the value of every key that begins with P to a file in DIR. The file's path is the key without\n" +
			"P. Each file is written completely or not at all. Existing files of the same name are replaced, and\n" +
			"other files are left alone.\n\n" +
			"A key is listed as skipped, and the exit code is 7, if it is not a valid path inside DIR, if the\n" +
			"same name would be both a file and a folder, or if its path leads through a symbolic link or into a\n" +
			"store or backup. Damaged values are listed and not written, and the exit code is 1.\n\n" +
			"With --tlog, write the log itself instead: its checkpoint, tiles and entries in the C2SP tlog-tiles\n" +
			"layout. Publish DIR with any web server, and any tlog client can read the log and verify its\n" +
			"signature. A later export resumes from the checkpoint file in DIR, or writes everything again if\n" +
			"that file is missing.",
		Example: "  graven export /tmp/then --prefix documents/ --at 2026-11-21\n  graven export /var/www/log --tlog",
		Args:    args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, argv []string) error {
			if tlog && (prefix != "" || at != "") {
				return usage("--tlog writes the entire current log and cannot be used with --prefix or --at")
			}
			if tlog && a.conf.Server != "" {
				return usage("--tlog cannot be used with --server; the server already publishes these files at %s/log/%s/", a.conf.Server, a.conf.Vault)
			}
			if tlog {
				return a.withVault(cmd.Context(), true, func(v *graven.Vault) error {
					return (&logExporter{a: a, ctx: cmd.Context(), v: v, w: v.View()}).run(argv[0])
				})
			}
			start, err := parsePrefix(prefix)
			if err != nil {
				return err
			}
			return a.withView(cmd.Context(), at, func(w view) error {
				ex := &exporter{a: a, ctx: cmd.Context(), w: w, prefix: start}
				return ex.run(argv[0])
			})
		},
	}
	atFlag(cmd, &at)
	prefixFlag(cmd, &prefix)
	cmd.Flags().BoolVar(&tlog, "tlog", false, "write the log as C2SP tlog-tiles")
	return cmd
}

// exporter is one export under way.
type exporter struct {
	a      *app
	ctx    context.Context
	w      view
	prefix []byte
	dir    string
	root   *os.Root // nothing outside the directory can be written, whatever a key says
	folder []string // the parts of the folder below dir that was entered last

	files   int
	bytes   int64
	skipped int
	damaged int
}

func (ex *exporter) run(dir string) (err error) {
	if err := outside("DIR", dir); err != nil {
		return err
	}
	ex.dir = dir
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	if ex.root, err = os.OpenRoot(dir); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, ex.root.Close()) }()
	if err := ex.all(); err != nil {
		return err
	}
	out := map[string]any{"files": ex.files, "bytes": ex.bytes, "skipped": ex.skipped, "damaged": ex.damaged, "seq": ex.w.Seq()}
	if err := ex.a.print(out, func(w io.Writer) {
		fmt.Fprintf(w, "files=%d bytes=%d skipped=%d damaged=%d seq=%d\n", ex.files, ex.bytes, ex.skipped, ex.damaged, ex.w.Seq())
	}); err != nil {
		return err
	}
	switch {
	case ex.damaged > 0:
		return fmt.Errorf("%w: %s could not be written; see above", errDamage, countOf(ex.damaged, "value"))
	case ex.skipped > 0:
		return fmt.Errorf("%s could not be exported; see above", countOf(ex.skipped, "key"))
	}
	return nil
}

func (ex *exporter) all() error {
	query := graven.Query{Prefix: ex.prefix}
	total, done := int64(0), int64(0)
	for e := range ex.w.List(query) {
		total += int64(e.Size)
	}
	p := ex.a.newProgress("exported")
	defer p.end()
	for e, err := range ex.w.List(query) {
		if err == nil {
			err = ex.ctx.Err()
		}
		if err == nil {
			err = ex.file(e)
		}
		if err != nil {
			return err
		}
		done += int64(e.Size)
		p.show(ex.files, done, total)
	}
	return nil
}

// file writes one value. A key that cannot be a file is listed and left out,
// and so is a damaged value.
func (ex *exporter) file(e graven.Entry) error {
	name := string(bytes.TrimPrefix(e.Key, ex.prefix))
	if why := badName(name); why != "" {
		ex.skip(e, why)
		return nil
	}
	if why := ex.enter(name); why != "" {
		ex.skip(e, why)
		return nil
	}
	if err := ex.root.MkdirAll(filepath.Dir(name), 0o777); errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EROFS) {
		return err
	} else if err != nil {
		ex.skip(e, fmt.Sprintf("its folder cannot be created: %v", err))
		return nil
	}
	if info, err := ex.root.Lstat(name); err == nil && !info.Mode().IsRegular() {
		ex.skip(e, "its name is taken by something that is not a regular file")
		return nil
	}
	val, err := ex.w.Value(e)
	if err == nil {
		err = ex.write(name, val)
	}
	if errors.Is(err, graven.ErrDamaged) {
		ex.damaged++
		ex.a.talk("damaged %s: %s", formatKey(e.Key), oneLine(err.Error()))
		return nil
	}
	if err != nil {
		return fmt.Errorf("key %s: %w", formatKey(e.Key), err)
	}
	ex.files++
	ex.bytes += int64(e.Size)
	return nil
}

// enter says why a file must not be written into its folder, "" if it may: a key could
// otherwise name a file of a store or a backup below the directory. The keys of a folder
// come one after another, so that each folder is looked at before the first file is
// written into it, and files of a store that were kept as values can be exported.
func (ex *exporter) enter(name string) string {
	parts := strings.Split(name, "/")
	parts = parts[:len(parts)-1]
	known := 0
	for known < min(len(parts), len(ex.folder)) && parts[known] == ex.folder[known] {
		known++
	}
	for ; known < len(parts); known++ {
		at := filepath.Join(parts[:known+1]...)
		if info, err := ex.root.Lstat(at); err == nil && info.Mode()&os.ModeSymlink != 0 {
			return at + " is a symbolic link"
		}
		if kind := kept(filepath.Join(ex.dir, at)); kind != "" {
			return at + " is a " + kind
		}
		ex.folder = append(ex.folder[:known], parts[known])
	}
	ex.folder = ex.folder[:known]
	return ""
}

// write writes a file beside its name and renames it.
func (ex *exporter) write(name string, val value) error {
	f, temp, err := createBeside(name, func(temp string) (*os.File, error) {
		return ex.root.OpenFile(temp, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o666)
	})
	if err != nil {
		return err
	}
	_, err = val.WriteTo(&ctxWriter{ex.ctx, f})
	if err = errors.Join(err, f.Close()); err == nil {
		err = ex.root.Rename(temp, name)
	}
	if err != nil {
		return errors.Join(err, ex.root.Remove(temp))
	}
	return nil
}

func (ex *exporter) skip(e graven.Entry, why string) {
	ex.skipped++
	ex.a.talk("skipped %s: %s", formatKey(e.Key), oneLine(why))
}

// badName says why a key cannot be a path below a directory; "" if it can.
func badName(name string) string {
	switch {
	case name == "":
		return "the key equals the prefix, which leaves no file name"
	case strings.ContainsRune(name, 0):
		return "a file name cannot contain a NUL byte"
	case strings.HasPrefix(name, "/"):
		return "the path begins with /"
	}
	for _, part := range strings.Split(name, "/") {
		switch {
		case part == "":
			return "the path has an empty component"
		case part == ".", part == "..":
			return "the path has the component " + part
		case len(part) > 255:
			return "a path component is longer than 255 bytes"
		}
	}
	return ""
}
