package cli

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"graven/internal/engine/base"
	"graven/internal/util/filelock"
)

// maxPosition is more than the position of any watch has.
const maxPosition = 4096

// PositionFile keeps the position of a watch in its first line, for one command at a time. A nil one keeps nothing.
type PositionFile struct{ file *os.File }

// OpenPosition opens or creates the file of --cursor, and returns its position. Without a name, both are zero.
func OpenPosition(name string) (_ *PositionFile, position string, err error) {
	if name == "" {
		return nil, "", nil
	}
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
		return nil, "", Usage("--cursor %s: expected a regular file", name)
	}
	if err := Outside("--cursor", filepath.Dir(name)); err != nil {
		return nil, "", err
	}
	f, err := os.OpenFile(name, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, "", err
	}
	if err := filelock.Try(f, filelock.Exclusive); err != nil {
		return nil, "", errors.Join(fmt.Errorf("%w: another command uses the cursor %s: %v", base.ErrBusy, name, err), f.Close())
	}
	text, err := io.ReadAll(io.LimitReader(f, maxPosition))
	line, _, _ := bytes.Cut(text, []byte("\n"))
	if line = bytes.TrimSpace(line); err == nil && len(line) == 0 && len(bytes.TrimSpace(text)) > 0 {
		err = Usage("--cursor %s: the first line is not a position", name)
	}
	if err != nil {
		return nil, "", errors.Join(err, f.Close())
	}
	return &PositionFile{f}, string(line), nil
}

// Save replaces the position with one write, so a kill leaves the old one or the new one. It does not wait for the disk,
// because an older position only repeats output.
func (p *PositionFile) Save(position string) error {
	if p == nil {
		return nil
	}
	n, err := p.file.WriteAt([]byte(position+"\n"), 0)
	if err != nil {
		return err
	}
	return p.file.Truncate(int64(n))
}

// Close releases the file.
func (p *PositionFile) Close() {
	if p != nil {
		_ = p.file.Close() // each write has reported its own error
	}
}
