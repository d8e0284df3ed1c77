package backup

import (
	"bytes"
	"errors"
	"io"
	"math"

	"graven/internal/engine/base"
	"graven/internal/util/textfile"
)

// ReadSavedManifest reads the manifest of a backup folder, also if an editor has saved it again with
// other line endings, a byte order mark or trailing blank lines. That is safe, because the hash in its
// last line is checked over the text after those changes are undone.
func ReadSavedManifest(f io.ReaderAt) (*Manifest, error) {
	whole := func() io.Reader { return io.NewSectionReader(f, 0, math.MaxInt64) }
	m, exactErr := readManifest(whole())
	if exactErr == nil || errors.Is(exactErr, errBegun) || !errors.Is(exactErr, base.ErrDamaged) && !errors.Is(exactErr, base.ErrUnsupported) {
		return m, exactErr
	}
	m, err := readManifest(&plainLines{lines: textfile.NewScanner(whole(), maxManifestLine)})
	if err != nil && hasOwnEncoding(f) {
		return nil, exactErr // the more precise one
	}
	return m, err
}

// readManifestToUpdate is readSavedManifest for a folder that is about to be written. It accepts only
// another encoding or other line endings, because a byte more or less at the end may also be damage.
func readManifestToUpdate(f io.ReaderAt) (*Manifest, error) {
	if hasOwnEncoding(f) {
		return readManifest(io.NewSectionReader(f, 0, math.MaxInt64))
	}
	return ReadSavedManifest(f)
}

// hasOwnEncoding reports whether the first line of a manifest is exactly as a backup writes it.
func hasOwnEncoding(f io.ReaderAt) bool {
	head := make([]byte, len(manifestHead))
	n, _ := f.ReadAt(head, 0)
	return string(head[:n]) == manifestHead || string(head[:n]) == stubsHead || string(head[:n]) == lostHead
}

// plainLines reads text as UTF-8 lines that end with a line feed, without trailing blank lines.
type plainLines struct {
	lines   *textfile.Scanner
	pending bytes.Buffer
}

func (p *plainLines) Read(b []byte) (int, error) {
	const maxBlank = 4 << 10 // lines in a row; more are passed on, and the reader refuses them
	for blank := 0; p.pending.Len() == 0; blank++ {
		if !p.lines.Scan() {
			err := p.lines.Err()
			if long := (*textfile.LimitError)(nil); errors.As(err, &long) || errors.Is(err, textfile.ErrEncoding) {
				return 0, manifestError("%v", err)
			}
			if err == nil {
				err = io.EOF
			}
			return 0, err
		}
		if line := p.lines.Bytes(); len(bytes.Trim(line, " \t\r")) > 0 || blank == maxBlank {
			p.pending.Write(bytes.Repeat([]byte{'\n'}, blank))
			p.pending.Write(line)
			p.pending.WriteByte('\n')
		}
	}
	return p.pending.Read(b)
}
