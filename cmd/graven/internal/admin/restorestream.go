package admin

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/klauspost/compress/zstd"

	"graven/cmd/graven/internal/cli"
	"graven/internal/copy/backup"
	"graven/internal/copy/backupset"
	"graven/internal/engine/base"
	"graven/internal/format/notice"
)

// Limits of a stream, in bytes. The manifests limit the files in it; these limit everything else.
const (
	maxWindow       = 128 << 20 // memory that the decompression may ask for
	maxFruitless    = 1 << 20   // compressed input that gives no output, such as empty frames
	maxBetweenFiles = 8 << 20   // tar headers, and a skipped file that a restore makes again
)

// fromStream restores from a file, or with "-" from standard input. It returns only errors that end the command.
func (r *restoreRun) fromStream(ctx context.Context) error {
	if r.Source == "-" && cli.IsTerminal(r.a.In) {
		return cli.Usage("standard input is a terminal; name the file: %w", notice.Run("graven restore ledger.tar.zst"))
	}
	in, err := r.a.Input(ctx, []string{r.Source}, 0)
	if err != nil {
		return restoreAdvice(err)
	}
	defer in.Close()
	compressed := &allowance{r: in, left: maxFruitless, what: "compressed data that contains nothing"}
	z, err := zstd.NewReader(compressed, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
	if err != nil {
		return err
	}
	defer z.Close()
	plain := &allowance{r: earning{z, compressed}, left: math.MaxInt64, what: "data between two files"}
	files := &archive{src: &tarSource{r: tar.NewReader(plain), raw: plain, headers: plain}}

	if files.peek() != nil || files.name != backupset.ListFile {
		return r.single(ctx, r.fromArchive(ctx, files))
	}
	_, body, _ := files.Next() // the one that peek found
	list, err := backupset.ReadList(body)
	if err != nil {
		return restoreAdvice(fmt.Errorf("%s: %w", r.Source, err))
	}
	if err := r.choose(ctx, list); err != nil {
		return err
	}
	return r.sections(ctx, files)
}

func (r *restoreRun) fromArchive(ctx context.Context, files backup.Reader) restoreFunc {
	return func(o backup.RestoreOptions) (*backup.RestoreReport, error) {
		report, err := backup.Restore(ctx, r.store, files, o)
		if err != nil && !errors.Is(err, base.ErrFull) { // that is the store's disk
			err = fmt.Errorf("%s: %w", r.Source, err)
		}
		return report, err
	}
}

// errSkipped ends the restore of a vault that was not chosen, once its manifest is read.
var errSkipped = errors.New("the vault was not chosen")

// sections restores the chosen vaults of an archive with several, and reads past the others.
func (r *restoreRun) sections(ctx context.Context, files *archive) error {
	for i, name := range r.List {
		s := &section{archive: files, folder: r.List.Path(name)}
		restore := func(o backup.RestoreOptions) (*backup.RestoreReport, error) {
			if errors.Is(s.peek(), io.EOF) {
				return r.missing(o)
			}
			accept := o.Accept
			o.Accept = func(info backup.Info) error {
				s.begin(info)
				return accept(info)
			}
			return r.fromArchive(ctx, s)(o)
		}
		if slices.Contains(r.selected.Names, name) {
			// The size of a vault is known only when its manifest arrives, so each has its own total.
			r.progress = r.a.NewVaultsProgress(fmt.Sprintf("vault %s (%d of %d): restored", name, i+1, len(r.List)), nil, nil)
			if err := r.member(ctx, name, restore); err != nil {
				return err
			}
		} else { // if this fails, skip breaks the archive for the vaults that follow
			_, _ = restore(backup.RestoreOptions{Accept: func(backup.Info) error { return errSkipped }})
		}
		s.skip()
	}
	err := files.peek()
	if err == nil {
		err = fmt.Errorf("%w: the archive holds %q, which belongs to no vault of %s", base.ErrDamaged, files.name, backupset.ListFile)
	}
	switch {
	case endsCommand(ctx, err):
		return ctx.Err()
	case errors.Is(err, io.EOF), len(r.errs) > 0:
	case r.a.Conf.VaultGiven:
		r.a.Talk("note: %s: %s; this does not affect the restored vaults", cli.OneLine(r.Source), cli.OneLine(err.Error()))
	default:
		r.failBackup(err)
	}
	return nil
}

// archive is a [backup.Reader] that can look at the next file. Its first error is final.
type archive struct {
	src  backup.Reader
	name string
	body io.Reader
	held bool // name and body are of a file that Next has not returned yet
	err  error
}

func (a *archive) peek() error {
	if !a.held && a.err == nil {
		a.name, a.body, a.err = a.src.Next()
		a.held = a.err == nil
	}
	return a.err
}

// Next implements [backup.Reader].
func (a *archive) Next() (string, io.Reader, error) {
	err := a.peek()
	a.held = false
	return a.name, a.body, err
}

// section is the part of an archive that holds one vault.
type section struct {
	archive *archive
	folder  string
	begun   bool  // the manifest was read
	files   int   // that the manifest still promises
	bytes   int64 // likewise
	body    io.Reader
}

func (s *section) begin(info backup.Info) {
	s.begun, s.files, s.bytes = true, info.Files, info.Bytes
}

// peek returns io.EOF if the next file belongs to another vault.
func (s *section) peek() error {
	if err := s.archive.peek(); err != nil {
		return err
	}
	name := s.archive.name
	if s.folder == "." && !strings.HasPrefix(name, backupset.Others+"/") || strings.HasPrefix(name, s.folder+"/") {
		return nil
	}
	return io.EOF
}

// Next implements [backup.Reader].
func (s *section) Next() (string, io.Reader, error) {
	if s.begun && s.files == 0 {
		return "", nil, io.EOF // damage after this point is not this vault's
	}
	if err := s.peek(); err != nil {
		return "", nil, err
	}
	name, body, _ := s.archive.Next()
	if sized, ok := body.(interface{ Size() int64 }); ok && s.begun {
		s.files--
		s.bytes = max(s.bytes, 0) - sized.Size()
	}
	s.body = body
	return strings.TrimPrefix(name, s.folder+"/"), body, nil
}

// skip reads what is left of the section, but no more than its manifest lists.
func (s *section) skip() {
	a := s.archive
	for s.body != nil && a.err == nil {
		if !s.begun || s.bytes < 0 {
			a.err = fmt.Errorf("%w: the archive cannot be read past %q, which does not match the format of a backup", base.ErrDamaged, a.name)
			return
		}
		if !a.held { // otherwise the file was passed already
			if _, err := io.Copy(io.Discard, s.body); err != nil {
				a.err = err
				return
			}
		}
		if _, _, err := s.Next(); err != nil {
			return
		}
	}
}

// allowance reads at most left bytes.
type allowance struct {
	r    io.Reader
	left int64
	what string // that there is too much of
}

// set replaces the allowance. It does nothing to nil.
func (a *allowance) set(bytes int64) {
	if a != nil {
		a.left = bytes
	}
}

func (a *allowance) Read(p []byte) (int, error) {
	if a.left <= 0 {
		return 0, fmt.Errorf("it has too much %s", a.what)
	}
	n, err := a.r.Read(p[:min(int64(len(p)), a.left)])
	a.left -= int64(n)
	return n, err
}

// earning is a decompressor whose output raises the allowance of its input.
type earning struct {
	r     io.Reader
	input *allowance
}

func (e earning) Read(p []byte) (int, error) {
	n, err := e.r.Read(p)
	e.input.set(min(e.input.left+2*int64(n), maxFruitless))
	return n, err
}
