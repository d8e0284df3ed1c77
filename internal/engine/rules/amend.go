package rules

import (
	"errors"
	"fmt"
	"slices"

	"graven/internal/engine/base"
	"graven/internal/format/errreason"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// AuthorityChange says how an authority is to differ from the one in force. The zero value
// changes nothing.
type AuthorityChange struct {
	// NewKeys: the log and its cosigner get new keys, which take the places of the old ones
	// in all their roles.
	NewKeys bool
	// LogKey and CosignerKey are verifier keys that take these places instead, if they are not
	// empty. Their signing keys are elsewhere: this is for a vault that has lost its own, see
	// AdoptOptions.Successor.
	LogKey, CosignerKey string
	// Add are verifier keys that sign the next documents, too.
	Add []string
	// Remove are those that do not any more: NAME+HHHHHHHH, or as a whole. The log's key goes
	// on signing checkpoints.
	Remove []string
	// Threshold is how many of them must sign; 0: as many as now.
	Threshold uint64
}

func CloneAuthority(a *record.Authority) record.Authority {
	doc := *a
	if a.Predecessor != nil {
		doc.Predecessor = new(*a.Predecessor)
	}
	doc.Keys = slices.Clone(a.Keys)
	for i := range doc.Keys {
		doc.Keys[i].Roles = slices.Clone(doc.Keys[i].Roles)
	}
	return doc
}

// Amend adds and removes keys of authority.
func Amend(doc *record.Authority, now *Authority, c AuthorityChange) error {
	doc.Predecessor = nil // only the first document of an origin has one
	for _, vkey := range c.Add {
		i := slices.IndexFunc(doc.Keys, func(k record.AuthorityKey) bool { return k.VKey == vkey })
		if i < 0 {
			i, doc.Keys = len(doc.Keys), append(doc.Keys, record.AuthorityKey{VKey: vkey})
		}
		if k := &doc.Keys[i]; !k.Has(record.RoleAuthority) {
			k.Roles = append(k.Roles, record.RoleAuthority)
			slices.Sort(k.Roles)
		}
	}
	for _, key := range c.Remove {
		i := slices.IndexFunc(doc.Keys, func(k record.AuthorityKey) bool {
			return k.Has(record.RoleAuthority) && (k.VKey == key || record.KeyIDOf(k.VKey) == key)
		})
		if i < 0 {
			return fmt.Errorf("key %q is not among the authority keys of authority %d; expected a name and hash, NAME+HHHHHHHH, as listed by graven authority", key, now.Number)
		}
		k := &doc.Keys[i]
		if k.Roles = slices.DeleteFunc(k.Roles, func(r string) bool { return r == record.RoleAuthority }); len(k.Roles) == 0 {
			doc.Keys = slices.Delete(doc.Keys, i, i+1)
		}
	}
	if c.Threshold > 0 {
		doc.Threshold = c.Threshold
	}
	return nil
}

// ReplaceKeys puts new keys, unless they are empty, in the places of the log's and the cosigner's.
func ReplaceKeys(doc *record.Authority, log, cosigner string) {
	for i := range doc.Keys {
		switch k := &doc.Keys[i]; {
		case k.Has(record.RoleLog) && log != "":
			k.VKey = log
		case k.Has(record.RoleCosigner) && cosigner != "":
			k.VKey, cosigner = cosigner, ""
		}
	}
	if cosigner != "" { // there was none
		doc.Keys = append(doc.Keys, record.AuthorityKey{Roles: []string{record.RoleCosigner}, VKey: cosigner})
	}
}

// Signatures are those that were brought, each of which must be one of an authority key, and
// those of the log's keys that are here. The log's old key signs what takes its place
// whatever its roles are: those who know the log by it go by that.
func Signatures(message []byte, brought []record.Sig, by []*Authority) ([]record.Sig, error) {
	p := &proof.Proposal{}
	for _, sig := range brought {
		good := slices.ContainsFunc(by, func(a *Authority) bool {
			return slices.ContainsFunc(a.Keys, func(k record.AuthorityKey) bool {
				key, err := proof.ParseVKey(k.VKey)
				return err == nil && key.VerifyMessage(message, sig) == nil
			})
		})
		if !good {
			return nil, fmt.Errorf("%w: the signature by %s is not from an authorized key, or was made for another document, another vault or another point in the vault's history", base.ErrDenied, sig.Key)
		}
		p.Add(sig)
	}
	for _, a := range by {
		if key, err := proof.ParseVKey(a.Vkeys[0]); err == nil && slices.ContainsFunc(p.Sigs, func(s record.Sig) bool { return key.VerifyMessage(message, s) == nil }) {
			continue // a person has signed where the key is
		}
		if a.Hands.Author == nil {
			continue // the key is lost
		}
		sig, err := a.Hands.Author.Sign(message)
		if err != nil {
			return nil, err
		}
		p.Add(sig)
	}
	return p.Sigs, nil
}

// TooFew is the error of a document that too few keys have signed.
func TooFew(err error) error {
	if !errors.Is(err, proof.ErrSignature) {
		return fmt.Errorf("%w: %v", base.ErrInvalid, err)
	}
	return errreason.NeedsSignatures.Errorf("%w: the vault's own keys are not enough: %v; write a proposal, have the other key holders sign it, and apply it", base.ErrDenied, err)
}
