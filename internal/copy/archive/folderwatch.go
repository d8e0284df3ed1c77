package archive

import (
	"bufio"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// filesPerRound bounds the files of a vault that an idle round looks for. A round that makes a backup looks for all.
const filesPerRound = 2000

// writtenBackup is a vault's backup that this process has completed in a folder.
type writtenBackup struct {
	manifest  fs.FileInfo
	next      int64 // the offset in the manifest at which the next check begins
	lacksFile bool  // a check has found one missing or too short
}

// isIntact reports whether dir still has the manifest, and the next limit files of its list at their full length.
func (b *writtenBackup) isIntact(dir string, limit int) bool {
	manifest, err := os.Open(filepath.Join(dir, manifestName))
	if err != nil {
		return false
	}
	defer manifest.Close()
	now, err := manifest.Stat()
	same := err == nil && os.SameFile(b.manifest, now) && b.manifest.Size() == now.Size() && b.manifest.ModTime().Equal(now.ModTime())
	return same && b.hasFiles(dir, io.NewSectionReader(manifest, b.next, now.Size()-b.next), limit)
}

// hasFiles reads the rest of a manifest, in which each file has the lines "# length SIZE" and "HASH  NAME".
func (b *writtenBackup) hasFiles(dir string, rest io.Reader, limit int) bool {
	lines, length := bufio.NewScanner(rest), ""
	for offset := b.next; lines.Scan(); {
		line := lines.Text()
		offset += int64(len(line)) + 1
		if strings.HasPrefix(line, "#") {
			length = strings.TrimPrefix(line, "# length ")
			continue
		}
		_, name, _ := strings.Cut(line, "  ")
		size, invalid := strconv.ParseInt(length, 10, 64)
		info, err := os.Lstat(filepath.Join(dir, filepath.FromSlash(name)))
		if invalid != nil || err != nil || !info.Mode().IsRegular() || info.Size() < size {
			b.lacksFile = true
			return false
		}
		b.next, limit = offset, limit-1
		if limit == 0 {
			return true
		}
	}
	b.next = 0
	return lines.Err() == nil
}
