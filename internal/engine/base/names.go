package base

import (
	"fmt"
	"regexp"
	"strconv"
)

var VaultName = regexp.MustCompile(`^[a-z0-9][a-z0-9._-]{0,62}$`)

// CheckName refuses what cannot be the name of a vault, with [ErrInvalid].
func CheckName(name string) error {
	if !VaultName.MatchString(name) {
		return fmt.Errorf("%w: the name %q must have 1 to 63 characters from a-z, 0-9, '.', '_' and '-', and start with a letter or digit", ErrInvalid, name)
	}
	return nil
}

// KeyText writes a key for people, quoted.
func KeyText(key []byte) string { return strconv.Quote(string(key)) }

// ReadsSuffix ends the name of a vault that records the reads of another.
const ReadsSuffix = ".reads"
