package trust

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/trust/zipped"
	"graven/internal/oversight/pack"
)

// isZip also knows an archive by its first bytes, because downloads get names such as package.zip.1. A Word document is a
// ZIP archive too, and gets the advice for a proof that was pasted into it.
func isZip(name string) bool {
	if strings.EqualFold(filepath.Ext(name), ".zip") {
		return !isFolder(name)
	}
	isDocument := slices.Contains([]string{".docx", ".odt"}, strings.ToLower(filepath.Ext(name)))
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() || name == "-" || isDocument {
		return false
	}
	file, err := os.Open(name)
	if err != nil {
		return false // reading it as a proof reports that
	}
	defer file.Close()
	const signature = "PK\x03\x04"
	start := make([]byte, len(signature))
	_, err = file.ReadAt(start, 0)
	return err == nil && string(start) == signature
}

// verifyZip verifies the audit package in a ZIP archive.
func verifyZip(ctx context.Context, a *cli.App, name string, o verifyOptions) error {
	err := verifyInZip(ctx, a, name, o)
	if errors.Is(err, zipped.ErrUnreadable) {
		return cli.Usage("%w; the package was not verified; get the archive again, or unpack it and verify the folder", err)
	}
	return err
}

func verifyInZip(ctx context.Context, a *cli.App, name string, o verifyOptions) error {
	info, err := os.Stat(name)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return cli.Usage("%s: a ZIP archive must be a regular file", name)
	}
	file, err := os.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	folder, err := zipped.Open(ctx, file, info.Size(), a.Conf.MemoryBudget())
	if errors.Is(err, zipped.ErrTooManyEntries) {
		return cli.Usage("%s: %w; raise --memory, or unpack it and verify the folder", name, err)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if !looksLikePackage(folder) {
		return cli.Usage("%s has no %s, neither at its top nor in a folder that holds everything; unpack it, and give the proof or the folder of the audit package", name, pack.ReportFile)
	}
	if folder.Attributes > 0 {
		a.Talk("note: ignored %s under __MACOSX, which macOS added", cli.CountOf(folder.Attributes, "file"))
	}
	return verifyPackage(ctx, a, name, folder, o)
}

// looksLikePackage reports whether a folder was meant to be a package, even if its report is gone.
func looksLikePackage(dir fs.FS) bool {
	return slices.ContainsFunc([]string{pack.ReportFile, "trail.jsonl", "proofs/basis.txt"}, func(name string) bool {
		_, err := fs.Lstat(dir, name)
		return !errors.Is(err, fs.ErrNotExist)
	})
}
