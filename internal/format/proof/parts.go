package proof

import "graven/internal/format/state"

// PartsOfCount returns the subtrees and leaves that the proof of a count shows. A [Verifier] must have accepted the file.
func PartsOfCount(file []byte) ([]state.Part, error) {
	p, err := parseRangeProof(file)
	if err != nil {
		return nil, err
	}
	return p.State.Parts(wholeRange(p.Subject)), nil
}
