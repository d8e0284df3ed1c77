package cluster

import (
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
)

// membershipHeader starts every statement. The same key signs certificates, which never start like this.
const membershipHeader = "graven cluster membership 1\n"

// Membership is the list of a cluster's nodes, as its authority signs it. Each one names the one
// before it, and differs from it by one node that was added, removed or given another address. So
// a signature is good for one change of one cluster, and one statement verifies a whole directory.
type Membership struct {
	Cluster  string   `json:"cluster"`            // 32 hexadecimal digits
	Serial   uint64   `json:"serial"`             // 1 for the first
	Previous string   `json:"previous,omitempty"` // SHA-256 of the statement before, in hexadecimal
	Nodes    []Member `json:"nodes"`              // by id
	Gone     []Member `json:"gone,omitempty"`     // in the order of their removal
}

// SignedMembership is a [Membership] as text, with the authority's Ed25519 signature of that text.
type SignedMembership struct {
	Statement string `json:"statement"`
	Signature []byte `json:"signature"`
}

// signedPart returns a member without what the nodes find out themselves.
func (m Member) signedPart() Member {
	return Member{ID: m.ID, Name: m.Name, Address: m.Address, API: m.API, Region: m.Region, Bound: m.Bound}
}

func signedParts(members []Member) (parts []Member) {
	for _, m := range members {
		parts = append(parts, m.signedPart())
	}
	return parts
}

// sameMember compares what is signed, except Bound, which a directory that release 0.1.0 stored lacks.
func sameMember(a, b Member) bool {
	a.Bound = b.Bound
	return a.signedPart() == b.signedPart()
}

func findMember(members []Member, id groups.NodeID) (Member, bool) {
	if i := slices.IndexFunc(members, func(m Member) bool { return m.ID == id }); i >= 0 {
		return members[i], true
	}
	return Member{}, false
}

func hasMember(members []Member, id groups.NodeID) bool {
	_, ok := findMember(members, id)
	return ok
}

// Set adds a node, or replaces the one with its id.
func (m *Membership) Set(node Member) {
	m.Nodes = append(slices.DeleteFunc(m.Nodes, func(o Member) bool { return o.ID == node.ID }), node)
}

// Remove moves a node to Gone.
func (m *Membership) Remove(node Member) {
	m.Nodes, m.Gone = slices.DeleteFunc(m.Nodes, func(o Member) bool { return o.ID == node.ID }), append(m.Gone, node)
}

// Sign signs the membership with the authority's key.
func (m Membership) Sign(key ed25519.PrivateKey) (*SignedMembership, error) {
	m.Nodes, m.Gone = signedParts(m.Nodes), signedParts(m.Gone)
	slices.SortFunc(m.Nodes, byID)
	text, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	statement := membershipHeader + string(text) + "\n"
	return &SignedMembership{statement, ed25519.Sign(key, []byte(statement))}, nil
}

// Verify returns the membership if one of the keys signed it for that cluster. Otherwise the error
// is [base.ErrDenied].
func (s *SignedMembership) Verify(cluster string, keys ...ed25519.PublicKey) (*Membership, error) {
	if !slices.ContainsFunc(keys, func(key ed25519.PublicKey) bool { return ed25519.Verify(key, []byte(s.Statement), s.Signature) }) {
		return nil, fmt.Errorf("%w: the membership is not signed by this cluster's authority", base.ErrDenied)
	}
	m, err := s.parse()
	if err == nil && m.Cluster != cluster {
		return nil, fmt.Errorf("%w: the membership is signed for cluster %q, and this is cluster %s", base.ErrDenied, m.Cluster, cluster)
	}
	return m, err
}

// Next verifies the membership and returns its successor, for the caller to change and sign.
func (s *SignedMembership) Next(cluster string, key ed25519.PublicKey) (*Membership, error) {
	m, err := s.Verify(cluster, key)
	if err == nil {
		m.Serial, m.Previous = m.Serial+1, s.digest()
	}
	return m, err
}

// parse decodes the statement without verifying it.
func (s *SignedMembership) parse() (*Membership, error) {
	text, ok := strings.CutPrefix(s.Statement, membershipHeader)
	m := &Membership{}
	if !ok || json.Unmarshal([]byte(text), m) != nil || m.Serial == 0 {
		return nil, fmt.Errorf("%w: expected a statement of the line %q and a membership in JSON", base.ErrDenied, membershipHeader)
	}
	return m, nil
}

// serial and digest are those of a membership that was verified before. For nil they are 0 and "".
func (s *SignedMembership) serial() uint64 {
	if s != nil {
		if m, err := s.parse(); err == nil {
			return m.Serial
		}
	}
	return 0
}

func (s *SignedMembership) digest() string {
	if s == nil {
		return ""
	}
	return fmt.Sprintf("%x", sha256.Sum256([]byte(s.Statement)))
}

// describes reports whether a plan has exactly these members.
func (m *Membership) describes(p *plan) bool {
	return slices.EqualFunc(m.Nodes, p.Nodes, sameMember) && slices.EqualFunc(m.Gone, p.Gone, sameMember)
}

// after returns the plan that a verified membership makes of this one, and the change between them.
// The first signed membership changes no node. former is as in [directoryCommand].
func (p *plan) after(next *Membership, signed *SignedMembership, former string) (q plan, c directoryCommand, err error) {
	stale := fmt.Errorf("%w: the signed membership does not follow from the current one, number %d; run the command again", base.ErrConflict, p.Signed.serial())
	if next.Serial != p.Signed.serial()+1 || next.Previous != p.Signed.digest() {
		return q, c, stale
	}
	if p.Signed != nil {
		for _, m := range next.Nodes {
			if old, _ := findMember(p.Nodes, m.ID); !sameMember(old, m) {
				c = directoryCommand{Node: &m, Former: former}
			}
		}
		for _, m := range p.Nodes {
			if !hasMember(next.Nodes, m.ID) {
				c = directoryCommand{Leave: &m.ID}
			}
		}
	}
	q = p.clone()
	q.Signed = nil
	q.apply(c)
	if !next.describes(&q) {
		return q, c, stale
	}
	for i := range q.Nodes {
		q.Nodes[i].Bound = next.Nodes[i].Bound
	}
	for i := range q.Gone {
		q.Gone[i].Bound = next.Gone[i].Bound
	}
	q.Signed = signed
	return q, c, nil
}
