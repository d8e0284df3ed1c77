package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"slices"

	"graven/cluster/groups"
	"graven/proof"
	"graven/record"
)

// notary brings the newest checkpoints of the vaults that a node leads to all nodes of its region.
// One goroutine has it.
type notary struct {
	node   *Node
	told   bool // the directory knows the node's key
	panel  panel
	sheets map[record.VaultID]*sheet
}

// sheet is the newest checkpoint of a vault.
type sheet struct {
	vault record.VaultID
	head  proof.Checkpoint
	note  []byte // head, with the log's signature
	sigs  map[groups.NodeID]proof.NoteSignature
	shown map[groups.NodeID]int // how many of sigs each node shows to its clients
	// wait is how many rounds pass before nodes are asked again that have not answered, and
	// skip how many of them are left. It grows as long as they do not.
	wait, skip int
}

const (
	notaryTicks  = 10 // between two rounds
	notaryWithin = 5  // ticks that nodes have for an answer
	notaryRarely = 64 // rounds after which a node that does not answer is still asked
)

// notarize collects cosignatures until the node ends.
func (n *Node) notarize() {
	t := notary{node: n}
	for n.pause(n.ctx, notaryTicks*n.opts.Tick) == nil {
		plan, _, _ := n.directory.snapshot()
		if !t.told {
			var err error
			if t.told, err = n.tellKey(n.ctx, &plan); err != nil {
				n.complain("cannot register this node's cosigning key in the cluster directory", err)
			}
		}
		p := n.panel(&plan)
		if !slices.EqualFunc(p.seats, t.panel.seats, func(a, b seat) bool { return a.key.String() == b.key.String() }) {
			t.sheets = nil // somebody new must sign too
		}
		t.panel = p
		if len(p.seats) < p.most {
			continue // the cluster has just begun
		}
		for sheets := range slices.Chunk(t.due(), maxCosign) {
			t.pass(sheets) // for signatures
			t.pass(sheets) // so that everybody has them
			for _, s := range sheets {
				s.wait = min(max(1, 2*s.wait), notaryRarely)
				s.skip = s.wait - 1
			}
		}
	}
}

// due are the checkpoints that some node has not signed, or does not show with all signatures.
func (t *notary) due() (list []*sheet) {
	before := t.sheets
	t.sheets = map[record.VaultID]*sheet{}
	n := t.node
	for _, id := range n.shardIDs() {
		s := n.shard(id)
		if s.leads.Load() == 0 {
			continue
		}
		for _, r := range s.replicas() {
			v := r.vault.Load()
			if v == nil {
				continue
			}
			w, one := v.View(), before[r.id]
			if one == nil || one.head != w.Head() {
				one = &sheet{
					vault: r.id, head: w.Head(), note: w.Checkpoint(),
					sigs: map[groups.NodeID]proof.NoteSignature{}, shown: map[groups.NodeID]int{},
				}
			}
			t.sheets[r.id] = one
			switch {
			case one.skip > 0:
				one.skip--
			case slices.ContainsFunc(t.panel.seats, func(s seat) bool { return one.shown[s.node] < len(t.panel.seats) }):
				list = append(list, one)
			}
		}
	}
	return list
}

// pass shows checkpoints to all nodes, this one too, and takes the signatures that come in time.
func (t *notary) pass(sheets []*sheet) {
	n := t.node
	texts := make([]cosignText, len(sheets))
	had := make([]int, len(sheets))
	for i, s := range sheets {
		texts[i] = cosignText{s.vault, string(s.signed(&t.panel))}
		had[i] = len(s.sigs)
	}
	ctx, cancel := context.WithCancel(n.ctx)
	defer cancel()
	type said struct {
		seat
		answers []cosignAnswer
	}
	heard := make(chan said, len(t.panel.seats))
	for _, s := range t.panel.seats {
		n.work.Go(func() {
			answers, err := n.askCosign(ctx, s.node, texts)
			if err != nil || len(answers) != len(texts) {
				answers = nil // it is asked again
			}
			heard <- said{s, answers}
		})
	}
	late := n.host.After(notaryWithin * n.opts.Tick)
	for range t.panel.seats {
		select {
		case a := <-heard:
			for i, answer := range a.answers {
				sheets[i].take(a.seat, answer, had[i], a.node == n.opts.Self.ID)
			}
		case <-late:
			return
		case <-ctx.Done():
			return
		}
	}
}

// signed is the checkpoint with all signatures so far.
func (s *sheet) signed(p *panel) []byte {
	n, err := proof.ParseNote(s.note)
	if err != nil {
		return s.note // it is refused, as it should be
	}
	for _, one := range p.seats {
		if sig, ok := s.sigs[one.node]; ok {
			n.Sigs = append(n.Sigs, sig)
		}
	}
	return n.Bytes()
}

// take takes the signature of a node, if it is good; that of this node itself is. had is how many
// signatures the node was shown.
func (s *sheet) take(from seat, a cosignAnswer, had int, own bool) {
	if a.Shown {
		s.shown[from.node] = had
	}
	if _, has := s.sigs[from.node]; has || a.Note == "" {
		return
	}
	n, err := proof.ParseNote([]byte(a.Note))
	if err == nil && (own || from.key.CheckCosignature(s.head, n.Sigs[0]) == nil) {
		s.sigs[from.node] = n.Sigs[0]
	}
}

// askCosign asks a node, which may be this one.
func (n *Node) askCosign(ctx context.Context, to groups.NodeID, list []cosignText) (answers []cosignAnswer, err error) {
	if to == n.opts.Self.ID {
		return n.cosign(list, true), nil
	}
	text, err := json.Marshal(list)
	if err != nil {
		return nil, err
	}
	body, _, err := n.request(ctx, to, http.MethodPost, "/cosign", nil, bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	defer body.Close()
	err = json.NewDecoder(io.LimitReader(body, maxCosign*proof.MaxNote)).Decode(&answers)
	return answers, err
}
