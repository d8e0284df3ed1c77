package evidence

import (
	"crypto"

	"graven/internal/format/proof/tsa"
)

// IsAbout checks that a record's first token is for a tree over the data with a digest. It trusts the token, so it is no
// substitute for [Verifier.Verify], which needs the data itself and the roots.
func (r *Record) IsAbout(h crypto.Hash, digest []byte) error {
	if len(r.Chains) == 0 || len(r.Chains[0]) == 0 {
		return invalid("it has no time stamp")
	}
	first := &r.Chains[0][0]
	token, err := tsa.Parse(first.Token)
	if err != nil {
		return invalid("time stamp 1: %w", err)
	}
	if first.Hash != h || token.Hash != h || !first.leadsTo(digest, token.Digest) {
		return invalid("it is not about this data")
	}
	return nil
}
