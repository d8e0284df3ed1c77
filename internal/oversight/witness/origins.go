package witness

import (
	"fmt"
	"strings"
	"unicode/utf8"

	"graven/internal/engine/base"
	"graven/internal/format/proof"
)

// KeysByOrigin returns the keys that sign for each origin. A key signs for the origins that
// [Options.Origins] gives its name, or else for the origin that equals its name. Errors wrap
// [base.ErrInvalid].
func KeysByOrigin(logs []proof.PolicyLog, origins map[string]string) (map[string][]proof.VKey, error) {
	byName := map[string][]proof.VKey{}
	for _, l := range logs {
		byName[l.Key.Name()] = append(byName[l.Key.Name()], l.Key)
	}
	keys, renamed := map[string][]proof.VKey{}, map[string]bool{}
	for origin, name := range origins {
		if origin == "" || len(origin) > proof.MaxCosignedOrigin || !utf8.ValidString(origin) || strings.ContainsFunc(origin, func(r rune) bool { return r < ' ' }) {
			return nil, fmt.Errorf("%w: origin %.300q: expected one line of 1 to %d bytes", base.ErrInvalid, origin, proof.MaxCosignedOrigin)
		}
		if byName[name] == nil {
			return nil, fmt.Errorf("%w: origin %q: none of the logs has a key named %q; add a `log` line with that key", base.ErrInvalid, origin, name)
		}
		keys[origin], renamed[name] = append(keys[origin], byName[name]...), true
	}
	for name, named := range byName {
		if !renamed[name] {
			keys[name] = append(keys[name], named...)
		}
	}
	return keys, nil
}
