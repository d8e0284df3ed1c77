package cli

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/util/durable"
	"graven/internal/util/filelock"
	"graven/internal/util/textfile"
)

// maxPosition is more than the position of any watch has.
const maxPosition = 4096

// atStart is in the file until the first position. An empty file has lost its position, and must not repeat everything.
const atStart = "start"

// PositionFile keeps the position of a watch in its first line, for one command at a time. A nil one keeps nothing.
type PositionFile struct{ file *os.File }

// OpenPosition opens or creates the file of --cursor, and returns its position, if it has one yet. Without a name, both are nil.
func OpenPosition(name string) (_ *PositionFile, position *string, err error) {
	if name == "" {
		return nil, nil, nil
	}
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
		return nil, nil, Usage("--cursor %s: expected a regular file", name)
	}
	if err := Outside("--cursor", filepath.Dir(name)); err != nil {
		return nil, nil, err
	}
	f, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err == nil {
		if err = errors.Join((&PositionFile{f}).Save(atStart), durable.Sync(f), f.Close()); err != nil {
			return nil, nil, errors.Join(err, os.Remove(name))
		}
	}
	if err == nil || errors.Is(err, os.ErrExist) {
		f, err = os.OpenFile(name, os.O_RDWR, 0)
	}
	if err != nil {
		return nil, nil, err
	}
	if err := filelock.Try(f, filelock.Exclusive); err != nil {
		return nil, nil, errors.Join(fmt.Errorf("%w: another command uses the cursor %s: %v", base.ErrBusy, name, err), f.Close())
	}
	text, err := textfile.Decode(f, maxPosition)
	if err == nil && len(text) == 0 {
		err = Usage("--cursor %s: the file is empty, so the position is lost; remove it to begin at the start of the log", name)
	}
	if err != nil {
		return nil, nil, errors.Join(TextError("--cursor "+name, err), f.Close())
	}
	line, _, _ := strings.Cut(string(text), "\n")
	if line = strings.TrimSpace(line); line != atStart {
		position = &line
	}
	return &PositionFile{f}, position, nil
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
