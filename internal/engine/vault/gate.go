package vault

// A replica asks the gate before it commits or forwards a request, and the leader asks again when it receives one.
// The leader may run an older release, which does not know the feature.

import (
	"errors"
	"slices"

	"graven/internal/format/appendonly"
	"graven/internal/format/formatgate"
	"graven/internal/format/proof"
	"graven/internal/format/record"
	"graven/internal/format/retain"
)

// admitRequest refuses a transaction that would store a feature which another replica cannot apply.
func (rep *replication) admitRequest(r *Request) error {
	if rep.peers == nil {
		return nil
	}
	var features []*formatgate.Feature
	if r.retention {
		features = formatgate.OfPolicy(retain.FeatureFor(r.Ops))
	}
	if hasClaimedActor(r.Ops) && !rep.peers.Have(formatgate.Authorship) {
		features = append(features, formatgate.Authorship)
	}
	for i := range r.Ops {
		defines := r.Ops[i].Kind == record.OpPut && appendonly.Defines(&r.Ops[i])
		if !defines && !formatgate.Watches(&r.Ops[i]) || r.Ops[i].Size > formatgate.MaxMarked {
			continue
		}
		value, err := rep.vault.plaintext(r.Contents[i])
		if err != nil {
			return err
		}
		features = append(features, formatgate.OfPut(&r.Ops[i], value)...)
		if t := appendonly.Protected(value); defines && t != nil && t.RequireReason { // an older leader would not extend the policy
			features = append(features, formatgate.Authorship)
		}
	}
	return rep.admitNew(features)
}

// admitProposal is admitRequest for a document. One that does not parse is left for the leader to refuse.
func (rep *replication) admitProposal(p *proof.Proposal) error {
	if p.Kind == record.KindPolicy {
		if policy, err := record.ParsePolicy(p.Text); err == nil {
			return rep.admitPolicy(policy.Features...)
		}
	}
	return nil
}

// admitPolicy is admitRequest for a policy that lists some features.
func (rep *replication) admitPolicy(names ...string) error {
	if rep.peers == nil {
		return nil
	}
	return rep.admitNew(formatgate.OfPolicy(names...))
}

// admitNew asks the peers only about features that the vault does not have yet. A refusal of others would protect nothing.
func (rep *replication) admitNew(features []*formatgate.Feature) (err error) {
	var added []*formatgate.Feature
	w := rep.ledger.View()
	for _, f := range features {
		has := slices.Contains(w.Policy().Features, f.Name)
		if f.Mark != nil {
			if has, err = w.HasMark(f.Mark); err != nil {
				return err
			}
		}
		if !has {
			added = append(added, f)
		}
	}
	if len(added) == 0 {
		return nil
	}
	return rep.peers.Admit(added...)
}

// Features returns the features newer than the floor that the vault's policy and keys show. With an error, the list has
// what could be read.
func (v *Vault) Features() ([]*formatgate.Feature, error) {
	w, err := v.View(), v.ledger.Newer()
	features := formatgate.OfPolicy(w.Policy().Features...)
	for _, f := range formatgate.Marked {
		there, failure := w.HasMark(f.Mark)
		if err = errors.Join(err, failure); there {
			features = append(features, f)
		}
	}
	return features, err
}
