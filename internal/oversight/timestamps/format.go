package timestamps

import (
	"crypto"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"sort"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/format/proof/evidence"
	"graven/internal/format/record/stamping"
	"graven/internal/format/stampkeys"
)

// version is that of every value that this package stores.
const version = 1

var hashes = map[string]crypto.Hash{stamping.SHA256: crypto.SHA256, stamping.SHA512: crypto.SHA512}

// storedSettings is the value of the settings' key.
type storedSettings struct {
	V int `json:"v"`
	stamping.Settings
	Reason string `json:"reason,omitempty"`
}

// seal is a token with what it covers. It is the value of the key of a stamp or a renewal.
type seal struct {
	V int `json:"v"`
	stamping.Stamp
	Token []byte `json:"token"`
	CRLs  []crl  `json:"crls,omitempty"`

	key string
}

func (s *seal) hash() crypto.Hash { return hashes[s.Hash] }

func (s *seal) covers(seq uint64) bool { return s.From <= seq && seq < s.To }

func (s *seal) tableKey() string {
	return stampkeys.TablePrefix + strings.TrimPrefix(s.key, stampkeys.Prefix)
}

func renewalKey(number int) string { return fmt.Sprintf("%s%08x", stampkeys.RenewalPrefix, number) }

// pageKey returns the key of a renewal's page that begins with a record.
func (s *seal) pageKey(from uint64) string {
	return fmt.Sprintf("%s%s/%s/%s/%016x", stampkeys.PagePrefix, strings.TrimPrefix(s.key, stampkeys.RenewalPrefix), s.Kind, s.Hash, from)
}

var errAlgorithm = fmt.Errorf("%w: unknown algorithm", base.ErrUnsupported)

// malformed is the error for a stored value that this program cannot have written. That is damage, unless it has a
// token with an unknown algorithm.
func malformed(key string, why any) error {
	if err, is := why.(error); is && errors.Is(err, errors.ErrUnsupported) {
		return fmt.Errorf("%w: the key %q of the system space: %v", errAlgorithm, key, err)
	}
	return fmt.Errorf("%w: the key %q of the system space: %v", base.ErrDamaged, key, why)
}

func unknownVersion(key string, v int) error {
	return fmt.Errorf("%w: the key %q of the system space has version %d; use a newer release", base.ErrUnsupported, key, v)
}

func parseSettings(text []byte) (stamping.Settings, error) {
	var s storedSettings
	switch err := json.Unmarshal(text, &s); {
	case err != nil && s.V <= version: // a later version may give a member another type
		return s.Settings, malformed(stampkeys.Settings, err)
	case s.V != version:
		return s.Settings, unknownVersion(stampkeys.Settings, s.V)
	}
	return s.Settings, nil
}

func parseSeal(key string, seq uint64, text []byte) (*seal, error) {
	s := &seal{key: key}
	switch err := json.Unmarshal(text, s); {
	case err != nil && s.V <= version:
		return nil, malformed(key, err)
	case s.V != version:
		return nil, unknownVersion(key, s.V)
	case s.hash() == 0 || s.From >= s.To || s.To > seq:
		return nil, malformed(key, "its hash or its range of records is not valid")
	}
	initial := s.Kind == stamping.Initial && s.Hash == stamping.SHA256 && key == stampkeys.Stamp(s.To, s.Time)
	renewal := (s.Kind == stamping.StampRenewal || s.Kind == stamping.HashRenewal) && strings.HasPrefix(key, stampkeys.RenewalPrefix)
	if !initial && !renewal {
		return nil, malformed(key, "its value does not match its key")
	}
	s.Seq = seq
	return s, nil
}

// sections divide a range of records. Each has some of the leaves of one tree. A table has one section, with one leaf, for
// each page. A stored page has one for each chain, or for each page of an initial stamp.
type sections struct {
	size   int      // of a hash
	ends   []uint64 // of each section's records
	firsts []int    // each section's first leaf
	leaves []byte
}

func newSections(h crypto.Hash) *sections { return &sections{size: h.Size()} }

func (s *sections) count() int { return len(s.leaves) / s.size }

func (s *sections) end() uint64 { return s.ends[len(s.ends)-1] }

func (s *sections) add(end uint64, leaves []byte) {
	s.ends, s.firsts, s.leaves = append(s.ends, end), append(s.firsts, s.count()), append(s.leaves, leaves...)
}

// find returns the section of a record, which must be before [sections.end].
func (s *sections) find(seq uint64) int {
	return sort.Search(len(s.ends), func(i int) bool { return s.ends[i] > seq })
}

// width returns the number of leaves in a section.
func (s *sections) width(i int) int {
	if i+1 == len(s.firsts) {
		return s.count() - s.firsts[i]
	}
	return s.firsts[i+1] - s.firsts[i]
}

func (s *sections) root(h crypto.Hash) []byte { return evidence.NewTree(h, s.leaves).Root() }

const sectionHeader = 8 + 4

func (s *sections) encode() []byte {
	out := append(make([]byte, 0, 1+len(s.ends)*sectionHeader+len(s.leaves)), version)
	for i, end := range s.ends {
		out = binary.BigEndian.AppendUint32(binary.BigEndian.AppendUint64(out, end), uint32(s.width(i)))
		out = append(out, s.leaves[s.firsts[i]*s.size:][:s.width(i)*s.size]...)
	}
	return out
}

// parseSections reads sections whose records begin with from.
func parseSections(h crypto.Hash, from uint64, in []byte) (*sections, error) {
	if len(in) < 2 || in[0] != version {
		return nil, errors.New("it is empty, or not of version 1")
	}
	s := newSections(h)
	for in = in[1:]; len(in) > 0; from = s.end() {
		if len(in) < sectionHeader {
			return nil, errors.New("it is incomplete")
		}
		end, length := binary.BigEndian.Uint64(in), uint64(binary.BigEndian.Uint32(in[8:]))*uint64(s.size)
		if in = in[sectionHeader:]; end <= from || length == 0 || length > uint64(len(in)) {
			return nil, errors.New("a section is empty or incomplete")
		}
		s.add(end, in[:length])
		in = in[length:]
	}
	return s, nil
}
