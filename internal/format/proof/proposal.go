package proof

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"graven/internal/format/merkle"
	"graven/internal/format/record"
)

// A document that is to be put into force and waits for signatures of keys that are not
// with the vault (docs/format.md §2.6):
//
//	graven-proposal 1
//	vault <vault id, 32 hex> <origin>
//	authority N after P H          or policy, or witness: the document's number, seq and leaf hash of
//	                               the record of that kind before it
//	document {"v":1,"kind":…}
//	sig NAME+HHHHHHHH <b64>        those so far, by key

// Proposal is the content of such a file.
type Proposal struct {
	Vault  record.VaultID
	Origin string
	Kind   string // record.KindAuthority, record.KindPolicy or record.KindWitness
	Number uint64
	After  uint64 // the record before it
	Leaf   merkle.Hash
	Text   []byte // the document
	Sigs   []record.Sig
}

const proposalHeader = "graven-proposal 1"

// Encode returns the file.
func (p *Proposal) Encode() []byte {
	out := fmt.Appendf(nil, "%s\nvault %v %s\n%s %d after %d %v\ndocument %s\n", proposalHeader, p.Vault, p.Origin, p.Kind, p.Number, p.After, p.Leaf, p.Text)
	for _, s := range p.Sigs {
		out = fmt.Appendf(out, "sig %s %s\n", s.Key, b64.EncodeToString(s.Sig))
	}
	return out
}

// ParseProposal reads what Encode writes and nothing else. What it says is only what its
// maker says, until the vault takes it. Errors wrap ErrFormat or ErrUnknownVersion.
func ParseProposal(file []byte) (*Proposal, error) {
	p := &Proposal{}
	r := lineReader{rest: file}
	if line, _, _ := cutLine(file); string(line) != proposalHeader {
		if bytes.HasPrefix(line, []byte(strings.TrimSuffix(proposalHeader, "1"))) {
			return nil, fmt.Errorf("%w: the file begins with %s, but only %q is supported", ErrUnknownVersion, clip(line), proposalHeader)
		}
		return nil, fmt.Errorf("%w proposal: line 1: %s, expected %q", ErrFormat, clip(line), proposalHeader)
	}
	_ = r.header(proposalHeader)
	vault, _ := r.field("vault ")
	id, origin, _ := strings.Cut(string(vault), " ")
	var err error
	if p.Vault, err = record.ParseVaultID(id); err != nil || ValidOrigin(origin) != nil {
		return nil, r.fail("expected `vault <32 hex digits> <origin>`")
	}
	p.Origin = origin
	for _, kind := range []string{record.KindAuthority, record.KindPolicy, record.KindWitness} {
		text, ok := r.field(kind + " ")
		if !ok {
			continue
		}
		var leaf string
		if _, err := fmt.Sscanf(string(text), "%d after %d %s", &p.Number, &p.After, &leaf); err != nil {
			return nil, r.fail("expected `%s N after P H`", kind)
		}
		if p.Leaf, err = merkle.ParseHash(leaf); err != nil {
			return nil, r.fail("%s", err)
		}
		p.Kind = kind
	}
	var ok bool
	if p.Text, ok = r.field("document "); !ok || p.Kind == "" {
		return nil, r.fail("expected the next line to be `authority N after P H`, `policy …` or `witness …`, and `document {…}`")
	}
	for {
		text, ok := r.field("sig ")
		if !ok {
			break
		}
		key, sig, _ := bytes.Cut(text, []byte{' '})
		raw, ok := decodeB64(sig)
		if !ok {
			return nil, r.fail("expected `sig NAME+HHHHHHHH <base64>`")
		}
		p.Sigs = append(p.Sigs, record.Sig{Key: string(key), Sig: raw})
	}
	if !bytes.Equal(p.Encode(), file) {
		return nil, fmt.Errorf("%w proposal: it is not in canonical form; was it edited?", ErrFormat)
	}
	return p, nil
}

// Message is what each signature signs.
func (p *Proposal) Message() []byte {
	d := record.Document{Kind: p.Kind, Number: p.Number, Doc: record.IDOf(p.Text)}
	return d.SignedMessage(p.Vault, p.After, p.Leaf)
}

// Sign adds the signature of a key.
func (p *Proposal) Sign(s interface {
	Sign(message []byte) (record.Sig, error)
},
) error {
	sig, err := s.Sign(p.Message())
	if err == nil {
		p.Add(sig)
	}
	return err
}

// Add puts a signature in its place, and in that of one by the same key.
func (p *Proposal) Add(sig record.Sig) {
	i, there := slices.BinarySearchFunc(p.Sigs, sig.Key, func(s record.Sig, key string) int { return strings.Compare(s.Key, key) })
	if there {
		p.Sigs[i] = sig
		return
	}
	p.Sigs = slices.Insert(p.Sigs, i, sig)
}

// Join takes over the signatures of a copy that somebody else has signed. ErrSubject: it
// is another proposal.
func (p *Proposal) Join(o *Proposal) error {
	if !bytes.Equal(p.Message(), o.Message()) {
		return fmt.Errorf("%w: %s %d of vault %v after record %d, expected %s %d of vault %v after record %d, with the same document", ErrSubject, o.Kind, o.Number, o.Vault, o.After, p.Kind, p.Number, p.Vault, p.After)
	}
	for _, s := range o.Sigs {
		p.Add(s)
	}
	return nil
}
