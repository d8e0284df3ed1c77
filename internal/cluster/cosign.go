package cluster

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

	"graven/internal/cluster/cosigner"
	"graven/internal/cluster/groups"
	"graven/internal/engine/base"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// Once a second each node asks the others to cosign the newest checkpoints of the vaults that it
// leads, all in one request to each. That is behind the acknowledgements, and nobody waits for it.
//
//	leader   checkpoints ─▶ nodes: who has the same root cosigns it ─▶ signatures ─▶ leader
//	         checkpoints with a majority's signatures ─▶ nodes: each shows them to its clients
//
// Both ways are the same request. Who does not answer is left out, and asked again later. The cosignatures of
// outside witnesses travel the second way too; see witnesses.go.

// cosignText is a checkpoint on its way: with the log's signature, and those of nodes so far.
type cosignText struct {
	Vault record.VaultID `json:"vault"`
	Note  string         `json:"note"`
}

// cosignAnswer is what a node says to a checkpoint.
type cosignAnswer struct {
	// Note is the checkpoint with the node's signature; "": it was there already, or see Why.
	Note string `json:"note,omitempty"`
	// Shown: a majority has signed it, and the node shows that to its clients.
	Shown bool   `json:"shown,omitempty"`
	Why   string `json:"why,omitempty"`
}

// maxCosign is how many checkpoints travel in one request.
const maxCosign = 256

// panel are the nodes of a region, as far as their cosigning keys are known.
type panel struct {
	seats []seat
	most  int // how many are a majority of the region's nodes
}

type seat struct {
	node groups.NodeID
	key  proof.VKey
}

func (c *cosigning) panel() (out panel) {
	p, _, _ := c.node.directory.snapshot()
	region, nodes := c.node.region(&p), 0
	for _, m := range p.Nodes {
		if m.Region != region {
			continue
		}
		nodes++
		if key, err := proof.ParseVKey(m.Cosigner); err == nil {
			out.seats = append(out.seats, seat{m.ID, key})
		}
	}
	out.most = nodes/2 + 1
	return out
}

// by finds the seat whose key has made a signature, if it is of a node.
func (p *panel) by(sig proof.NoteSignature) (seat, bool) {
	at := slices.IndexFunc(p.seats, func(s seat) bool { return s.key.Name() == sig.Name && s.key.ID() == sig.ID })
	if at < 0 {
		return seat{}, false
	}
	return p.seats[at], true
}

// cosign answers for this node. Signatures that come from others are verified; own says that the
// node asks itself.
func (c *cosigning) cosign(list []cosignText, own bool) []cosignAnswer {
	p := c.panel()
	answers := make([]cosignAnswer, len(list))
	var petitions []cosigner.Petition
	var of []int // index in list
	for i, t := range list {
		one, signed, err := c.petition(&p, t, own, &answers[i])
		switch {
		case err != nil:
			answers[i].Why = err.Error()
		case !signed && c.cosigner != nil:
			petitions, of = append(petitions, one), append(of, i)
		}
	}
	if len(petitions) == 0 {
		return answers
	}
	sigs, errs := c.cosigner.Sign(uint64(max(1, c.node.host.Now().Unix())), petitions)
	for k, i := range of {
		if errs[k] != nil {
			answers[i].Why = errs[k].Error()
			if errors.Is(errs[k], base.ErrDiverged) {
				c.node.opts.Logger.Error("this node was asked to cosign a history that differs from its own", "err", errs[k])
			}
			continue
		}
		answers[i].Note = string(proof.Note{Text: petitions[k].Head.Text(), Sigs: sigs[k : k+1]}.Bytes())
	}
	return answers
}

// petition reads a checkpoint that this node is asked to cosign, and reports whether it has done so
// already. If a majority has, the node's clients see that from now on.
//
// Nobody looks at the log's signature: any node of the region could have made it. What counts is
// that the replica of this node has the same.
func (c *cosigning) petition(p *panel, t cosignText, own bool, answer *cosignAnswer) (one cosigner.Petition, signed bool, err error) {
	_, v, err := c.node.replicaOf(t.Vault.String())
	if err != nil {
		return one, false, err
	}
	note, err := proof.ParseNote([]byte(t.Note))
	if err == nil {
		one.Head, err = proof.ParseCheckpointText(note.Text)
	}
	if err != nil {
		return one, false, fmt.Errorf("vault %q: %w: %w", v.Name(), base.ErrInvalid, err)
	}
	var sigs []proof.NoteSignature
	for _, sig := range note.Sigs {
		s, known := p.by(sig)
		if !known {
			continue // the log's, or of a node that this one does not know yet
		}
		if !own {
			if err := s.key.CheckCosignature(one.Head, sig); err != nil {
				return one, false, fmt.Errorf("vault %q: %w: %w", v.Name(), base.ErrInvalid, err)
			}
		}
		if slices.ContainsFunc(sigs, func(o proof.NoteSignature) bool { return o.Name == sig.Name && o.ID == sig.ID }) {
			return one, false, fmt.Errorf("vault %q: %w: node %d has signed twice", v.Name(), base.ErrInvalid, s.node)
		}
		signed = signed || s.node == c.node.opts.Self.ID
		sigs = append(sigs, sig)
	}
	outside, quorum := witnessSignatures(v.View(), one.Head, []byte(t.Note))
	if len(sigs) >= p.most || quorum && len(outside) > 0 {
		if err := v.Endorse(one.Head, proof.JoinSignatures(sigs, outside)); err != nil {
			return one, false, err
		}
		answer.Shown = true
	}
	one.Own = v.View().HeadAt
	return one, signed, nil
}

// serveCosign answers another node of the region.
func (c *cosigning) serveCosign(w http.ResponseWriter, r *http.Request) error {
	var list []cosignText
	if err := json.NewDecoder(io.LimitReader(r.Body, maxCosign*proof.MaxNote)).Decode(&list); err != nil || len(list) > maxCosign {
		return fmt.Errorf("received %d checkpoints to cosign, and the limit is %d: %w", len(list), maxCosign, errors.Join(base.ErrInvalid, err))
	}
	c.awaitSizes(r.Context(), list)
	return json.NewEncoder(w).Encode(c.cosign(list, false))
}

// awaitSizes gives the replicas a moment to reach the checkpoints. A follower hears of the last commit with the
// leader's next heartbeat.
func (c *cosigning) awaitSizes(ctx context.Context, list []cosignText) {
	ctx, cancel := context.WithTimeout(ctx, 2*c.node.opts.Tick)
	defer cancel()
	for _, t := range list {
		_, v, err := c.node.replicaOf(t.Vault.String())
		if head, bad := headOf([]byte(t.Note)); err == nil && bad == nil && head.Size > 0 {
			_, _ = v.Await(ctx, head.Size-1) // the answer says what is missing
		}
	}
}

// headOf reads a checkpoint without verifying it.
func headOf(note []byte) (proof.Checkpoint, error) { return vaultdir.ClaimedHead(note) }

// tellKey makes the cosigning key of this node known, and reports whether that is done. The first
// one that the directory is told counts for the node's life.
func (c *cosigning) tellKey(ctx context.Context, p *plan) (done bool, err error) {
	at := slices.IndexFunc(p.Nodes, func(m Member) bool { return m.ID == c.node.opts.Self.ID })
	switch {
	case c.cosigner == nil:
		return true, nil
	case at < 0:
		return false, nil // it has just joined
	case p.Nodes[at].Cosigner == "":
		return false, c.node.tell(ctx, directoryCommand{Cosigns: &cosigns{c.node.opts.Self.ID, c.cosigner.VKey()}})
	case p.Nodes[at].Cosigner != c.cosigner.VKey():
		c.node.opts.Logger.Error("the cluster has a different cosigning key for this node, so its cosignatures do not count; remove the node and add it as a new one")
	}
	return true, nil
}
