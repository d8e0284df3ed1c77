package cosign

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/rules"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
)

// Status is how a vault stands with its witnesses.
type Status struct {
	Number     uint64   `json:"number"` // of the document in force; 0: there is none
	Policy     []string `json:"policy"` // its lines
	WaitMillis uint64   `json:"wait_ms"`
	// Collecting: this process asks the witnesses. If not, all that is known is what stands under
	// the vault's checkpoint.
	Collecting bool   `json:"collecting"`
	Node       string `json:"node,omitempty"`    // in a cluster, the node that contacts the witnesses and made this report
	Size       uint64 `json:"size"`              // of the log
	Witnessed  uint64 `json:"witnessed"`         // the greatest size that is known to have the quorum
	Missing    string `json:"missing,omitempty"` // whom the first of Checkpoints lacks
	// Checkpoints are the last ones that the witnesses were asked for, the newest first.
	Checkpoints []Reached `json:"checkpoints"`
	Witnesses   []Witness `json:"witnesses"`
	// Problems are all that an operator should look at, in words.
	Problems []string `json:"problems,omitempty"`
}

// Reached is what a checkpoint has got.
type Reached struct {
	Size   uint64   `json:"size"`
	By     []string `json:"by"`               // names of witnesses
	Quorum string   `json:"quorum,omitempty"` // name of the quorum that they are; empty: none
}

// Witness is how one line of the policy answers.
type Witness struct {
	Name     string    `json:"name"`
	URL      string    `json:"url"`
	Mirror   bool      `json:"mirror"`
	Size     uint64    `json:"size"`          // that it has cosigned last for this process
	Time     time.Time `json:"time,omitzero"` // when that round began, by this machine's clock
	Failures uint64    `json:"failures"`      // requests without a good answer
	Error    string    `json:"error,omitempty"`
	// Disputes: it has said that it is ahead of the log, or refused a proof, and not cosigned since.
	Disputes bool `json:"disputes"`
}

// Status tells of a vault, which it follows from now on. In a cluster, see [Collector.LeaderStatus].
func (c *Collector) Status(v *vault.Vault) Status { return status(v, c.follow(v)) }

// StatusOf tells of a vault that nobody collects for in this process.
func StatusOf(v *vault.Vault) Status { return status(v, nil) }

func status(v *vault.Vault, f *followed) Status {
	w := v.View()
	st, by := Status{Size: w.Size()}, w.Witnesses()
	if by != nil {
		st.Number, st.Policy, st.WaitMillis = by.Number, slices.Clone(by.Document.Policy), by.Document.Wait
	}
	if !by.Any() {
		return st
	}
	if st.Collecting = f != nil; st.Collecting && f.describe(&st, by) {
		return st
	}
	st.add(by, []*tally{tallyOf(w)}, nil)
	return st
}

// describe fills in a status, unless other witnesses than these are being asked.
func (f *followed) describe(st *Status, by *rules.Witnesses) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.by != by {
		return false
	}
	st.add(by, f.recent, f.peers)
	st.Size, st.Witnessed = f.vault.View().Size(), 0
	if f.shown != nil { // so readers get it
		st.Witnessed = f.shown.Size()
	}
	if f.failure != nil && !errors.Is(f.failure, base.ErrBusy) {
		st.Problems = append(st.Problems, fmt.Sprintf("cosignatures cannot be published: %v", f.failure))
	}
	return true
}

func (st *Status) add(by *rules.Witnesses, recent []*tally, peers []*peer) {
	for i, t := range slices.Backward(recent) {
		r := Reached{Size: t.head.Size, By: []string{}}
		for _, w := range t.by.Quorum.Witnesses() {
			if hasSigned(w, t.sigs) {
				r.By = append(r.By, w.Name)
			}
		}
		if err := t.missing(); err == nil && len(r.By) > 0 {
			r.Quorum, _ = t.by.Quorum.Quorum()
			st.Witnessed = max(st.Witnessed, r.Size)
		} else if err != nil && i == len(recent)-1 {
			st.Missing = err.Error()
		}
		st.Checkpoints = append(st.Checkpoints, r)
	}
	for _, w := range by.Quorum.Witnesses() {
		one := Witness{Name: w.Name, URL: w.URL, Mirror: slices.Contains(by.Document.Mirrors, w.Name)}
		if p := peerAt(peers, w.URL); p != nil {
			p.describe(&one, hasSigned(w, p.sigs))
		}
		if one.Error != "" {
			st.Problems = append(st.Problems, fmt.Sprintf("witness %s: %s", w.Name, one.Error))
		}
		st.Witnesses = append(st.Witnesses, one)
	}
}

func (p *peer) describe(w *Witness, signed bool) {
	w.Failures, w.Disputes = p.failures, p.disputes != nil
	if signed {
		w.Size, w.Time = p.size, p.signed.UTC()
	}
	switch {
	case w.Disputes:
		w.Error = p.disputes.Error()
	case p.err != nil:
		w.Error = p.err.Error()
	case p.size > 0 && !signed:
		w.Error = "the witness at this address cosigns, but not with the key in this line of the witness policy"
	}
}

func hasSigned(w proof.PolicyWitness, sigs []proof.NoteSignature) bool {
	return slices.ContainsFunc(sigs, func(s proof.NoteSignature) bool { return s.Name == w.Key.Name() && s.ID == w.Key.ID() })
}
