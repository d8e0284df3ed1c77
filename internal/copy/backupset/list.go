package backupset

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/util/textfile"
)

const (
	// ListFile is the name of the list, in a folder and in a stream.
	ListFile = "vaults.txt"
	// Others is the folder that holds all vaults but the first.
	Others = "other-vaults"

	maxList    = 16 << 20 // bytes; enough for 100,000 vaults with the longest names
	listPrefix = "# graven-backup-vaults "
	listHead   = listPrefix + "1\n"
)

// List names the vaults of a backup. The first is at the top of the folder. The others are sorted.
type List []string

// NewList returns the list of first and the other names, which may repeat.
func NewList(first string, names ...string) List {
	others := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == first })
	slices.Sort(others)
	return append(List{first}, slices.Compact(others)...)
}

// Path is the folder of a vault, relative to the backup and with slashes.
func (l List) Path(name string) string {
	if len(l) == 0 || l[0] == name {
		return "."
	}
	return Others + "/" + name
}

// Text returns the contents of the list's file.
func (l List) Text() []byte {
	text := []byte(listHead)
	for _, name := range l {
		text = fmt.Appendf(text, "%s %s\n", name, l.Path(name))
	}
	return fmt.Appendf(text, "# end %d %x\n", len(l), sha256.Sum256(text))
}

// ReadList reads a list, also one that an editor has saved in another form. The error matches
// [base.ErrDamaged] for any other change, and [base.ErrUnsupported] for a newer version.
func ReadList(r io.Reader) (List, error) {
	text, err := textfile.Read(r, maxList)
	if long := (*textfile.LimitError)(nil); errors.As(err, &long) || errors.Is(err, textfile.ErrEncoding) {
		return nil, damaged("%v", err)
	}
	if err != nil {
		return nil, err
	}
	rest, ok := strings.CutPrefix(string(text), listHead)
	if !ok {
		first, _, _ := strings.Cut(rest, "\n")
		if version, ok := strings.CutPrefix(first, listPrefix); ok && endsWithItsHash(text) {
			return nil, fmt.Errorf("%w: a newer release wrote %s in version %.20q, and this program supports only version 1; upgrade Graven", base.ErrUnsupported, ListFile, version)
		}
		return nil, damaged("the file does not begin with %q", strings.TrimSpace(listHead))
	}
	var list List
	for line := range strings.Lines(rest) {
		if strings.HasPrefix(line, "# end ") {
			if len(list) == 0 || !bytes.Equal(NewList(list[0], list...).Text(), text) {
				return nil, damaged("the file was edited or is damaged: its lines do not match the hash in its last line")
			}
			return list, nil
		}
		name, _, _ := strings.Cut(line, " ")
		if base.CheckName(name) != nil {
			return nil, damaged("line %d: expected a vault's name and its folder, got %.100q", len(list)+2, line)
		}
		list = append(list, name)
	}
	return nil, damaged("the file is truncated: its last line is not # end")
}

// endsWithItsHash reports whether the last line has the hash of those before it, as it has in every version.
func endsWithItsHash(text []byte) bool {
	last := bytes.LastIndex(text, []byte("\n# end ")) + 1
	return last > 0 && bytes.HasSuffix(text, fmt.Appendf(nil, " %x\n", sha256.Sum256(text[:last])))
}

func damaged(format string, args ...any) error {
	return fmt.Errorf("%w: %s: %s", base.ErrDamaged, ListFile, fmt.Sprintf(format, args...))
}
