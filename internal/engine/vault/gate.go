package vault

// A replica asks the gate before it commits or forwards a request, and the leader asks again when it receives one.
// Either of the two may run a release that does not ask.

import (
	"errors"
	"slices"

	"graven/internal/format/formatgate"
	"graven/internal/format/retain"
	"graven/internal/format/stampkeys"
	"graven/proof"
	"graven/record"
)

// admitRequest refuses a transaction that would store a feature which another replica cannot apply.
func (rep *replication) admitRequest(r *Request) error {
	if rep.peers == nil {
		return nil
	}
	var features []*formatgate.Feature
	switch {
	case r.retention:
		features = append(features, formatgate.OfPolicy(retain.FeatureFor(r.Ops)))
	case stampkeys.Enables(r.Ops):
		features = append(features, formatgate.OfPolicy(stampkeys.Feature))
	}
	for i := range r.Ops {
		if !formatgate.Watches(&r.Ops[i]) || r.Ops[i].Size > formatgate.MaxMarked {
			continue
		}
		value, err := rep.vault.plaintext(r.Contents[i])
		if err != nil {
			return err
		}
		for _, f := range formatgate.OfPut(&r.Ops[i], value) {
			features = append(features, f.At(r.Ops[i].Key))
		}
	}
	return rep.admitNew(features)
}

// admitProposal is admitRequest for a document. One that does not parse is left for the leader to refuse.
func (rep *replication) admitProposal(p *proof.Proposal) error {
	if rep.peers == nil {
		return nil
	}
	switch p.Kind {
	case record.KindAuthority:
		return rep.peers.Admit(formatgate.ClusterAuthority)
	case record.KindWitness:
		if r, err := rep.vault.encodeWitnesses(p); err == nil && r.witnesses.Any() {
			return rep.peers.Admit(formatgate.ClusterWitnesses)
		}
	case record.KindPolicy:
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
	var features []*formatgate.Feature
	for _, name := range names {
		features = append(features, formatgate.OfPolicy(name))
	}
	return rep.admitNew(features)
}

// admitNew asks the peers only about features that the vault does not have yet. A refusal of others would protect nothing.
func (rep *replication) admitNew(features []*formatgate.Feature) (err error) {
	var added []*formatgate.Feature
	w := rep.ledger.View()
	for _, f := range features {
		if f.Effect != formatgate.Stops {
			continue
		}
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

// Features returns the features that keep older releases from using the vault, and those that it may have unseen.
// With an error, the lists have what could be read.
func (v *Vault) Features(inCluster bool) (has, unsure []*formatgate.Feature, err error) {
	has, err = v.unmarkedFeatures(inCluster)
	err = errors.Join(err, v.ledger.Newer())
	if v.ledger.Blocks.HasLost() {
		has = append(has, formatgate.LostValues)
	}
	w := v.View()
	for _, f := range formatgate.Marked {
		switch there, failure := w.HasMark(f.Mark); {
		case failure != nil:
			err = errors.Join(err, failure)
		case there && f.Mark.Unsure:
			unsure = append(unsure, f)
		case there:
			has = append(has, f)
		}
	}
	return has, unsure, err
}

func (v *Vault) unmarkedFeatures(inCluster bool) ([]*formatgate.Feature, error) {
	features := v.View().DocumentFeatures(inCluster)
	if inCluster && v.mirror != "" {
		features = append(features, formatgate.ClusterMirrors)
	}
	evicts, err := v.ledger.Blocks.HasEvictionMark()
	if evicts {
		features = append(features, formatgate.Evicted)
	}
	return features, err
}
