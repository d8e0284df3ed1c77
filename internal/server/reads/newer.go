package reads

import (
	"encoding/json"
	"fmt"

	"graven/internal/engine/base"
)

// unreadable returns the error for a document that has the right hash and does not parse. It is damage unless its
// version is above the newest that is known. Only the version is read, because other members may have changed their types.
func unreadable(seq uint64, doc []byte, newest int, fault string, why error) error {
	var head struct{ V int }
	if json.Unmarshal(doc, &head) == nil && head.V > newest {
		return fmt.Errorf("%w: a newer release wrote record %d of the read ledger in version %d; upgrade Graven", base.ErrUnsupported, seq, head.V)
	}
	return fmt.Errorf("%w: record %d %s: %w", base.ErrDamaged, seq, fault, why)
}
