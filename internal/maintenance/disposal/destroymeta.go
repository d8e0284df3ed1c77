package disposal

// What describes a version goes with it: its S3 headers and tags, and its entry in the file metadata of its folder.

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"slices"

	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/record"
	"graven/internal/format/retain"
)

// description is what a destruction does about the metadata of its versions.
type description struct {
	freeing []string     // that free headers and tags
	values  []retain.Use // those headers and tags
	parts   []retain.Use // of file metadata, which are destroyed like the versions
	rewrite *vault.Tx    // stores what the parts say of other files again; nil if they say nothing else
	kept    bool         // some part must stay
}

func sameValue(u retain.Use) func(retain.Use) bool {
	return func(o retain.Use) bool { return o.Seq == u.Seq && bytes.Equal(o.Op.StoredKey(), u.Op.StoredKey()) }
}

// findMetadata finds the metadata of some versions that can still be read.
func (d *run) findMetadata(s *survey, versions []retain.Use) (m description, err error) {
	for _, u := range versions {
		found, err := s.appraiser.Describing(u)
		if err != nil {
			return m, err
		}
		for o, err := range retain.Values(s.search, s.search.DefaultClass(), nil, u.Seq, u.Seq) {
			if err != nil {
				return m, err
			}
			if retain.KindOf(o.Op) == retain.ObjectMeta && bytes.Equal(o.Op.Key, u.Op.Key) {
				o.Op = new(*o.Op)
				found = append(found, o)
			}
		}
		for _, o := range found {
			if erased, err := s.isErased(o); err != nil {
				return m, err
			} else if erased || o.Op.Size == 0 || slices.ContainsFunc(slices.Concat(versions, m.parts), sameValue(o)) {
				continue
			}
			if !retain.IsFileMeta(o.Op) {
				m.values, m.freeing = append(m.values, o), append(m.freeing, retain.DestroyMetadataKey(scopeOf(u)))
			} else if err := d.describeFiles(s, &m, o, versions); err != nil {
				return m, err
			}
		}
	}
	m.freeing = slices.Compact(m.freeing)
	return m, nil
}

// describeFiles adds a part to the description, unless a rule keeps it or other versions would lose their dates and modes.
func (d *run) describeFiles(s *survey, m *description, part retain.Use, versions []retain.Use) error {
	others, err := s.appraiser.DescribedFiles(part)
	if err != nil {
		return err
	}
	others = slices.DeleteFunc(others, func(o retain.Use) bool { return slices.ContainsFunc(versions, sameValue(o)) })
	err = cmp.Or(s.appraiser.MayDestroy(part, d.destroyer(s), s.now), retain.DestructionApproved(s.view.Facts(), part, d.destroyer(s), d.vault.Clock().Now))
	if errors.As(err, new(*retain.Breach)) {
		m.kept = true
		return nil
	}
	text, unreadable := s.search.Plaintext(part)
	newest, missing := s.view.Get(part.Op.Key)
	if err != nil || unreadable != nil {
		m.kept = true
		return err
	}
	replaced := missing != nil || newest.Seq != part.Seq
	for _, o := range others {
		now, err := s.view.Get(o.Op.Key)
		if err != nil || now.Seq != o.Seq || slices.ContainsFunc(versions, func(v retain.Use) bool { return bytes.Equal(v.Op.Key, o.Op.Key) }) {
			m.kept = true // a new version of the part would not describe it
			return nil
		}
	}
	rest := withoutFiles(text, part.Op.Key, versions)
	if replaced && len(others) > 0 {
		if missing != nil || !s.holds(newest, rest) {
			m.kept = true
			return nil
		}
	}
	if m.parts = append(m.parts, part); !replaced && m.rewrite == nil { // the next plan finds further ones, which may have other classes
		m.rewrite = &vault.Tx{Actor: d.request.Actor, Sign: d.request.Sign}
		m.rewrite.Put(part.Op.Key, vault.Bytes(rest), vault.PutOptions{Type: retain.FileMetaType, If: &record.Cond{Kind: record.AtSeq, Seq: part.Seq}})
	}
	return nil
}

// withoutFiles returns the text of a part without the entries of some versions.
func withoutFiles(text, partKey []byte, versions []retain.Use) (rest []byte) {
	stem := string(partKey[:bytes.LastIndex(partKey, []byte(retain.FileMetaMarker))])
	for line := range bytes.Lines(text) {
		var entry struct {
			Name   string
			Name64 []byte
		}
		_ = json.Unmarshal(line, &entry) // any other line stays
		key := stem + cmp.Or(entry.Name, string(entry.Name64))
		if !slices.ContainsFunc(versions, func(v retain.Use) bool { return string(v.Op.Key) == key }) {
			rest = append(rest, line...)
		}
	}
	return rest
}

// holds reports whether the value of an entry can be read, and is a text.
func (s *survey) holds(e ledger.Entry, text []byte) bool {
	u, err := s.view.UseOf(e)
	if err != nil {
		return false
	}
	value, err := s.search.Plaintext(u)
	return err == nil && bytes.Equal(value, text)
}
