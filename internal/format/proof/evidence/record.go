// Package evidence reads, writes and verifies RFC 4998 evidence records.
//
// # Model
//
// An evidence record shows that some data existed at a time, also after the keys and hashes of that time have become
// weak. It is a list of chains of archive time stamps:
//
//	chain 1, SHA-256:  stamp of the data ─▶ stamp of that token ─▶ …      time-stamp renewal
//	chain 2, SHA-512:  stamp of the data and of chain 1 ─▶ …              hash renewal
//
// One token covers many objects through a hash [Tree]. Each archive time stamp has the part of that tree which leads
// from its object to the root.
//
// # Example
//
//	record, err := evidence.Parse(file)
//	result, err := record.Verify(document, roots, time.Now())
//	fmt.Println("the document existed at", result.Time)
package evidence

import (
	"crypto"
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"

	"golang.org/x/crypto/cryptobyte"
	tag "golang.org/x/crypto/cryptobyte/asn1"

	"graven/internal/format/proof/tsa"
)

// ErrEvidence means that an evidence record is malformed, or does not prove the data.
var ErrEvidence = errors.New("invalid evidence record")

func invalid(format string, args ...any) error {
	err := fmt.Errorf(format, args...)
	if errors.Is(err, errors.ErrUnsupported) {
		return unverified{err}
	}
	return fmt.Errorf("%w: %w", ErrEvidence, err)
}

// unverified matches [ErrEvidence], but does not call a record invalid that has a token with an unknown algorithm.
type unverified struct{ error }

func (u unverified) Unwrap() []error { return []error{ErrEvidence, u.error} }

// Record is an EvidenceRecord.
type Record struct {
	Chains []Chain
	// CRLs are revocation lists in DER, for those who verify the record when its issuers are gone. [Record.Marshal] writes
	// them into cryptoInfos, which no time stamp covers. [Parse] leaves the field empty.
	CRLs [][]byte
}

// Chain is an ArchiveTimeStampChain. All its stamps use one hash.
type Chain []Stamp

// Stamp is an ArchiveTimeStamp.
type Stamp struct {
	Hash crypto.Hash
	// Lists is the reduced hash tree, from the leaf up. It is empty if the token stamps the object directly.
	Lists [][][]byte
	// Token is the DER of an RFC 3161 token.
	Token []byte

	parsed []byte // its encoding, if it was parsed; a later hash renewal covers these exact bytes
}

func field(n int) tag.Tag { return tag.Tag(n).ContextSpecific().Constructed() }

// Marshal returns the record in DER.
func (r *Record) Marshal() []byte {
	var hashes []crypto.Hash
	for _, chain := range r.Chains {
		if !slices.Contains(hashes, chain[0].Hash) {
			hashes = append(hashes, chain[0].Hash)
		}
	}
	b := cryptobyte.NewBuilder(make([]byte, 0, r.room()))
	b.AddASN1(tag.SEQUENCE, func(b *cryptobyte.Builder) {
		b.AddASN1Int64(1)
		b.AddASN1(tag.SEQUENCE, func(b *cryptobyte.Builder) {
			for _, h := range hashes {
				addHash(b, tag.SEQUENCE, h)
			}
		})
		if len(r.CRLs) > 0 {
			b.AddASN1(field(0), r.addCRLs)
		}
		addChains(b, r.Chains)
	})
	return b.BytesOrPanic() // only an unknown hash could fail
}

// revocationValuesID is the attribute of RFC 5126 section 6.3.4. RFC 4998 leaves the attributes of cryptoInfos open.
var revocationValuesID = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 16, 2, 24}

func (r *Record) addCRLs(b *cryptobyte.Builder) {
	crlVals := func(b *cryptobyte.Builder) {
		b.AddASN1(tag.SEQUENCE, func(b *cryptobyte.Builder) { b.AddBytes(slices.Concat(r.CRLs...)) })
	}
	b.AddASN1(tag.SEQUENCE, func(b *cryptobyte.Builder) {
		b.AddASN1ObjectIdentifier(revocationValuesID)
		b.AddASN1(tag.SET, func(b *cryptobyte.Builder) {
			b.AddASN1(tag.SEQUENCE, func(b *cryptobyte.Builder) { b.AddASN1(field(0), crlVals) })
		})
	})
}

// room estimates the length of the encoding.
func (r *Record) room() (n int) {
	for _, chain := range r.Chains {
		for _, s := range chain {
			n += len(s.Token) + (len(s.Lists)+len(chain))*(s.Hash.Size()+4) + 128
		}
	}
	return n
}

func addHash(b *cryptobyte.Builder, t tag.Tag, h crypto.Hash) {
	b.AddASN1(t, func(b *cryptobyte.Builder) { b.AddASN1ObjectIdentifier(tsa.HashID(h)) })
}

func addChains(b *cryptobyte.Builder, chains []Chain) {
	b.AddASN1(tag.SEQUENCE, func(b *cryptobyte.Builder) {
		for _, chain := range chains {
			b.AddASN1(tag.SEQUENCE, func(b *cryptobyte.Builder) {
				for i := range chain {
					chain[i].add(b)
				}
			})
		}
	})
}

func (s *Stamp) add(b *cryptobyte.Builder) {
	if s.parsed != nil {
		b.AddBytes(s.parsed)
		return
	}
	b.AddASN1(tag.SEQUENCE, func(b *cryptobyte.Builder) {
		addHash(b, field(0), s.Hash)
		if len(s.Lists) > 0 {
			b.AddASN1(field(2), s.addLists)
		}
		b.AddBytes(s.Token)
	})
}

func (s *Stamp) addLists(b *cryptobyte.Builder) {
	for _, list := range s.Lists {
		b.AddASN1(tag.SEQUENCE, func(b *cryptobyte.Builder) {
			for _, h := range list {
				b.AddASN1OctetString(h)
			}
		})
	}
}

// Parse reads a record in DER, and keeps der. It verifies nothing, and ignores the certificates and revocation data in
// cryptoInfos. Do not change the stamps of the result.
func Parse(der []byte) (*Record, error) {
	in := cryptobyte.String(der)
	var body, chains cryptobyte.String
	var version int
	if !in.ReadASN1(&body, tag.SEQUENCE) || !in.Empty() || !body.ReadASN1Integer(&version) || !body.SkipASN1(tag.SEQUENCE) || !body.SkipOptionalASN1(field(0)) {
		return nil, invalid("it is not an RFC 4998 evidence record in DER, or it is incomplete")
	}
	switch {
	case version != 1:
		return nil, invalid("its version is %d, not 1", version)
	case body.PeekASN1Tag(field(1)):
		return nil, invalid("it has encryptionInfo, which this program does not support")
	case !body.ReadASN1(&chains, tag.SEQUENCE) || !body.Empty() || chains.Empty():
		return nil, invalid("it has no sequence of time stamps")
	}
	r := &Record{}
	for !chains.Empty() {
		var stamps cryptobyte.String
		if !chains.ReadASN1(&stamps, tag.SEQUENCE) || stamps.Empty() {
			return nil, invalid("chain %d is malformed", len(r.Chains)+1)
		}
		var chain Chain
		for !stamps.Empty() {
			s, err := parseStamp(&stamps)
			if err != nil {
				return nil, invalid("time stamp %d of chain %d: %w", len(chain)+1, len(r.Chains)+1, err)
			}
			chain = append(chain, s)
		}
		r.Chains = append(r.Chains, chain)
	}
	return r, nil
}

func parseStamp(in *cryptobyte.String) (s Stamp, err error) {
	malformed := errors.New("it is malformed")
	var whole, body, algorithm, lists, token cryptobyte.String
	var named bool
	if !in.ReadASN1Element(&whole, tag.SEQUENCE) {
		return s, malformed
	}
	s.parsed = whole
	if !whole.ReadASN1(&body, tag.SEQUENCE) || !body.ReadOptionalASN1(&algorithm, &named, field(0)) || !body.SkipOptionalASN1(field(1)) ||
		!body.ReadOptionalASN1(&lists, nil, field(2)) || !body.ReadASN1Element(&token, tag.SEQUENCE) || !body.Empty() {
		return s, malformed
	}
	s.Token = token
	for !lists.Empty() {
		var hashes cryptobyte.String
		if !lists.ReadASN1(&hashes, tag.SEQUENCE) || hashes.Empty() {
			return s, malformed
		}
		var list [][]byte
		for !hashes.Empty() {
			var h []byte
			if !hashes.ReadASN1Bytes(&h, tag.OCTET_STRING) {
				return s, malformed
			}
			list = append(list, h)
		}
		s.Lists = append(s.Lists, list)
	}
	if !named { // the token's hash applies
		t, err := tsa.Parse(s.Token)
		if err != nil {
			return s, err
		}
		s.Hash = t.Hash
		return s, nil
	}
	var id asn1.ObjectIdentifier
	if !algorithm.ReadASN1ObjectIdentifier(&id) {
		return s, malformed
	}
	s.Hash, err = tsa.HashOf(id)
	return s, err
}
