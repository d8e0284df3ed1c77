package proof

import (
	"bytes"
	"slices"

	"graven/internal/format/record"
	"graven/internal/format/state"
)

// Disclosure is what proofs show besides their subjects. None of it can be left out: a node of the state is hashed with its
// routing key, a leaf with its key, and a small transaction with all its ops. No value is among it.
type Disclosure struct {
	// Neighbours are the stored keys that show where a range ends, or that a key is absent. Beginnings are the routing keys
	// on the way there, each of which begins some other key. Both are sorted.
	Neighbours, Beginnings []string
	// Ops counts the other ops of the transactions that the proofs contain. Keys has the first of their stored keys.
	Ops  uint64
	Keys []string
}

// maxDisclosedKeys bounds [Disclosure.Keys].
const maxDisclosedKeys = 1000

// AddOp adds an op that is not part of the subject.
func (d *Disclosure) AddOp(op *record.Op) {
	if d.Ops++; len(op.Key) > 0 && len(d.Keys) < maxDisclosedKeys {
		d.Keys = withName(d.Keys, op.StoredKey())
	}
}

func withName(names []string, name []byte) []string {
	if i, found := slices.BinarySearch(names, string(name)); !found {
		return slices.Insert(names, i, string(name))
	}
	return names
}

// AddProof adds what a proof of a key, a history, a range or an op discloses. It leaves out the stored keys and the beginnings
// that known reports, which may be nil. Other proofs are about whole records, and add nothing. The file is not verified.
func (d *Disclosure) AddProof(file []byte, known func(stored []byte) bool) error {
	r := lineReader{rest: file}
	if r.header(keyHeader) != nil {
		return nil
	}
	claim, err := r.claim()
	if err != nil {
		return err
	}
	s := disclosing{Disclosure: d, known: known}
	switch claim {
	case claimPresent, claimAbsent:
		p, err := parseKeyProof(file)
		s.addPath(p.storedKey(), p.State)
		return err
	case claimHistory, claimPast:
		p, err := parseChainProof(file)
		if err != nil {
			return err
		}
		s.addPath(append([]byte{p.Space}, p.Key...), p.State)
		lines := [][]byte{p.Then, p.After}
		for _, e := range p.Older {
			lines = append(lines, e.Record)
		}
		return s.addRecords(-1, lines...)
	case claimList, claimCount:
		p, err := parseRangeProof(file)
		if err != nil {
			return err
		}
		s.subject = wholeRange(p.Subject)
		s.addState(p.State.Leaves, p.State.Routes(p.covered(keysOfLeaves(p.listed)), p.aim()))
		return s.addRecords(-1, p.Then, p.After)
	case claimOp:
		p, _, err := parseOpProof(file)
		if err != nil {
			return err
		}
		return s.addRecords(int(p.Evidence.Number), p.Evidence.Record)
	}
	return nil
}

// disclosing adds the parts of one proof.
type disclosing struct {
	*Disclosure
	subject state.Range
	known   func(stored []byte) bool
}

func (s *disclosing) isOther(stored []byte) bool {
	return !s.subject.Holds(stored) && (s.known == nil || !s.known(stored))
}

func (s *disclosing) addPath(stored []byte, p state.Proof) {
	s.subject = state.Range{From: stored, To: append(bytes.Clone(stored), 0)}
	if p.Leaf != nil {
		s.addState([]state.Leaf{*p.Leaf}, nil)
	}
	for _, step := range p.Steps {
		s.addState(nil, [][]byte{step.Route})
	}
}

func (s *disclosing) addState(leaves []state.Leaf, routes [][]byte) {
	for i := range leaves {
		if s.isOther(leaves[i].Key) {
			s.Neighbours = withName(s.Neighbours, leaves[i].Key)
		}
	}
	for _, route := range routes {
		if s.isOther(route) && !bytes.HasPrefix(s.subject.From, route) {
			s.Beginnings = withName(s.Beginnings, route)
		}
	}
}

// addRecords adds the inline ops of records, except the one with a number. A line may be nil.
func (s *disclosing) addRecords(except int, lines ...[]byte) error {
	slices.SortFunc(lines, bytes.Compare)
	for _, line := range slices.CompactFunc(lines, bytes.Equal) {
		if line == nil {
			continue
		}
		r, err := record.Parse(line)
		if err != nil {
			return err
		}
		tx, is := r.Body.(*record.Tx)
		for i := 0; is && i < len(tx.Ops); i++ {
			if i != except && s.isOther(tx.Ops[i].StoredKey()) {
				s.AddOp(&tx.Ops[i])
			}
		}
	}
	return nil
}
