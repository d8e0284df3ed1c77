package datakeys

import (
	"bytes"
	"errors"
	"fmt"

	"graven/internal/engine/base"
)

// parseVersioned parses a file of the keyring. For a later version the error matches [base.ErrUnsupported], so that
// nothing replaces the file. No checksum covers the number. So a file that would be valid as version 1 counts as damaged.
func parseVersioned[T any](name, magic string, text []byte, parse func([]byte) (T, error)) (T, error) {
	parsed, err := parse(text)
	if err == nil {
		return parsed, nil
	}
	var version uint
	_, _ = fmt.Sscanf(lines(text)[0], magic+" %d", &version)
	head := fmt.Appendf(nil, "%s %d ", magic, version)
	if version < 2 || !bytes.Contains(text, head) {
		return parsed, err
	}
	if _, asFirst := parse(bytes.Replace(text, head, []byte(magic+" 1 "), 1)); errors.Is(asFirst, base.ErrDamaged) {
		err = base.Newer("the keyring's file %s as %s %d", name, magic, version)
	}
	return parsed, err
}
