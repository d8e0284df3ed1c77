package evidence

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"errors"
	"fmt"
	"hash"
	"io"
	"slices"
	"time"

	"graven/internal/format/proof/tsa"
)

// ErrOtherData comes with [ErrEvidence] if a record's first time stamp is valid, but does not cover the data.
var ErrOtherData = errors.New("it is not about this data: the data or the record was changed")

// Result is what a valid record proves.
type Result struct {
	// Time is when the data existed at the latest. Authority is the subject of the certificate that says so.
	Time      time.Time `json:"time"`
	Authority string    `json:"authority"`
	// Stamps counts the time stamps, renewals included. Hash names the hash of the newest chain.
	Stamps int    `json:"stamps"`
	Hash   string `json:"hash"`
	// Expires is when a certificate of the newest stamp expires. The record must be renewed before then.
	Expires time.Time `json:"expires"`
	// Accuracy is how far the true time may be from Time, by the first token. It is 0 if that does not say.
	Accuracy time.Duration `json:"accuracy_ns,omitempty"`
	// Lapsed is when a stamp expired before it was renewed. Only a verifier without a time accepts such a record.
	Lapsed time.Time `json:"lapsed,omitzero"`
}

// Source names the authority for a sentence, with its accuracy if it states one.
func (r *Result) Source() string {
	if r.Accuracy == 0 {
		return r.Authority
	}
	return fmt.Sprintf("%s (accurate to %v)", r.Authority, r.Accuracy)
}

// Verify is [Verifier.Verify] for a single record.
func (r *Record) Verify(data io.Reader, roots []*x509.Certificate, now time.Time) (*Result, error) {
	return NewVerifier(roots, now).Verify(r, data)
}

// Verifier verifies records. It remembers recent tokens, which many records share. It is for one goroutine.
type Verifier struct {
	roots  []*x509.Certificate
	now    time.Time
	tokens map[string]verifiedToken // by their DER
}

type verifiedToken struct {
	*tsa.Token
	chain tsa.Chain
}

const rememberedTokens = 4096

// NewVerifier returns a verifier that trusts the authorities under roots. A record's newest stamp must be valid at now.
// With the zero time, it checks only that a record is intact: its stamps may have expired, also before their renewal.
func NewVerifier(roots []*x509.Certificate, now time.Time) *Verifier {
	return &Verifier{roots: roots, now: now, tokens: map[string]verifiedToken{}}
}

func (v *Verifier) token(der []byte) (t verifiedToken, err error) {
	if t, ok := v.tokens[string(der)]; ok {
		return t, nil
	}
	if t.Token, err = tsa.Parse(der); err != nil {
		return t, err
	}
	if t.chain, err = t.Token.Verify(v.roots, t.Time); err != nil {
		return t, err
	}
	if len(v.tokens) == rememberedTokens {
		clear(v.tokens)
	}
	v.tokens[string(der)] = t
	return t, nil
}

// Verify checks that a record proves the data, as in RFC 4998 section 5.3: every hash tree, every token, and that each
// stamp was renewed while its certificates were valid. It reads data once. It does not look up revocations.
func (v *Verifier) Verify(r *Record, data io.Reader) (*Result, error) {
	digests, err := r.digests(data)
	if err != nil {
		return nil, err
	}
	return v.verify(r, func(h crypto.Hash) []byte { return digests[h].Sum(nil) })
}

// VerifyDigest is [Verifier.Verify] for data of which only the SHA-256 is known. It checks the first chain alone, because
// a hash renewal can be checked only with the data.
func (v *Verifier) VerifyDigest(r *Record, sha256 []byte) (*Result, error) {
	if len(r.Chains) == 0 || len(r.Chains[0]) == 0 || r.Chains[0][0].Hash != crypto.SHA256 {
		return nil, invalid("it does not begin with a time stamp that uses SHA-256")
	}
	return v.verify(&Record{Chains: r.Chains[:1]}, func(crypto.Hash) []byte { return sha256 })
}

func (v *Verifier) verify(r *Record, digest func(crypto.Hash) []byte) (*Result, error) {
	result := &Result{}
	var previous time.Time
	for c, chain := range r.Chains {
		h := chain[0].Hash
		covered := [][]byte{digest(h)}
		if c > 0 {
			covered = chain.renewed(covered[0], r.Chains[:c])
		}
		for _, s := range chain {
			result.Stamps++
			t, err := v.token(s.Token)
			switch {
			case err != nil:
				return nil, invalid("time stamp %d: %w", result.Stamps, err)
			case s.Hash != h || t.Hash != h:
				return nil, invalid("time stamp %d does not use %v, the hash of its chain", result.Stamps, h)
			case !slices.ContainsFunc(covered, func(object []byte) bool { return s.leadsTo(object, t.Digest) }):
				if result.Stamps == 1 {
					return nil, invalid("%w", ErrOtherData)
				}
				return nil, invalid("time stamp %d does not cover the data and the stamps before it", result.Stamps)
			case result.Stamps == 1:
				result.Time, result.Accuracy, result.Authority = t.Time, t.Accuracy, t.chain.Name()
			case t.Time.Before(previous):
				return nil, invalid("time stamp %d is older than the one that it renews", result.Stamps)
			case t.Time.After(result.Expires) && v.now.IsZero():
				result.Lapsed = result.Expires
			case t.Time.After(result.Expires):
				return nil, invalid("time stamp %d expired at %s, but was renewed only at %s; no later renewal can repair that", result.Stamps-1, result.Expires.Format(time.RFC3339), t.Time.Format(time.RFC3339))
			}
			previous, result.Expires, result.Hash = t.Time, t.chain.Expires(), h.String()
			covered = [][]byte{Sum(h, s.Token)}
		}
	}
	if v.now.After(result.Expires) {
		return nil, invalid("its newest time stamp expired at %s; get a renewed record", result.Expires.Format(time.RFC3339))
	}
	return result, nil
}

func (r *Record) digests(data io.Reader) (map[crypto.Hash]hash.Hash, error) {
	if len(r.Chains) == 0 || slices.ContainsFunc(r.Chains, func(c Chain) bool { return len(c) == 0 }) {
		return nil, invalid("it has no time stamp")
	}
	digests := map[crypto.Hash]hash.Hash{}
	var all []io.Writer
	for _, chain := range r.Chains {
		if h := chain[0].Hash; digests[h] == nil {
			digests[h] = h.New()
			all = append(all, digests[h])
		}
	}
	_, err := io.Copy(io.MultiWriter(all...), data)
	return digests, err
}

// renewed returns the leaves by which a chain may cover data and earlier chains. The text of RFC 4998 section 5.2 puts
// the data's hash first, and its figure 4 sorts the two hashes. Both are in use.
func (c Chain) renewed(digest []byte, earlier []Chain) [][]byte {
	h := c[0].Hash
	chains := chainsDigest(h, earlier)
	return [][]byte{Sum(h, digest, chains), Sum(h, chains, digest)}
}

// leadsTo reports whether the reduced hash tree leads from an object's hash to a root.
func (s *Stamp) leadsTo(object, root []byte) bool {
	if len(s.Lists) == 0 {
		return bytes.Equal(object, root)
	}
	for _, list := range s.Lists {
		if slices.ContainsFunc(list, func(h []byte) bool { return len(h) != s.Hash.Size() }) {
			return false
		}
	}
	if !slices.ContainsFunc(s.Lists[0], func(h []byte) bool { return bytes.Equal(h, object) }) {
		return false
	}
	if bytes.Equal(s.climb(Node(s.Hash, s.Lists[0])), root) {
		return true
	}
	// RFC 4998 can be read to say that a list of one hash is hashed again, and some archives do so.
	return len(s.Lists[0]) == 1 && bytes.Equal(s.climb(Sum(s.Hash, object)), root)
}

// climb returns the root that follows from the node of the first list.
func (s *Stamp) climb(node []byte) []byte {
	for _, list := range s.Lists[1:] {
		node = Node(s.Hash, append(slices.Clip(list), node))
	}
	return node
}
