package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"time"

	"graven/internal/cluster/groups"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// notary brings the newest checkpoints of the vaults that a node leads to all nodes of its region.
// One goroutine has it.
type notary struct {
	cosigning *cosigning
	told      bool // the directory knows the node's key
	panel     panel
	sheets    map[record.VaultID]*sheet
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

	outside []proof.NoteSignature // of witnesses; they have the quorum, unless there are none
	stalled time.Time             // since when newer records wait for the witnesses; zero: none do
}

const (
	notaryTicks  = 10 // between two rounds
	notaryWithin = 5  // ticks that nodes have for an answer
	notaryRarely = 64 // rounds after which a node that does not answer is still asked
)

// witnessPatience is how long the nodes wait for a checkpoint with a quorum of witnesses before they cosign one
// without. It ends shortly before readers of the log would be given a checkpoint without any cosignature.
const witnessPatience = 8 * time.Second

// notarize collects cosignatures until the node ends: periodically for all vaults, and at once for those that a
// client waits for.
func (c *cosigning) notarize() {
	t := notary{cosigning: c}
	next := c.node.host.After(notaryTicks * c.node.opts.Tick)
	for {
		select {
		case <-next:
			t.round(nil)
			c.recallCosignatures()
			next = c.node.host.After(notaryTicks * c.node.opts.Tick)
		case <-c.wake:
			t.round(c.takeUrgent())
		case <-c.node.ctx.Done():
			return
		}
	}
}

// round has the checkpoints of some vaults cosigned; nil: those of all.
func (t *notary) round(only map[record.VaultID]bool) {
	n := t.cosigning.node
	plan, _, _ := n.directory.snapshot()
	if !t.told {
		var err error
		if t.told, err = t.cosigning.tellKey(n.ctx, &plan); err != nil {
			n.complain("cannot register this node's cosigning key in the cluster directory", err)
		}
	}
	p := t.cosigning.panel()
	if !slices.EqualFunc(p.seats, t.panel.seats, func(a, b seat) bool { return a.key.String() == b.key.String() }) {
		t.sheets = nil // somebody new must sign too
	}
	t.panel = p
	due := t.due(only)
	if len(p.seats) < p.most {
		due = nil // the cluster has just begun
	}
	for sheets := range slices.Chunk(due, maxCosign) {
		t.pass(sheets, false) // for signatures
		t.pass(sheets, true)  // so that everybody has them
		for _, s := range sheets {
			s.wait = min(max(1, 2*s.wait), notaryRarely)
			s.skip = s.wait - 1
		}
	}
	for id := range only {
		if s := t.sheets[id]; s != nil {
			t.cosigning.of(id).setNotarized(s.signed(&t.panel, true))
		}
	}
}

// due are the checkpoints that some node has not signed, or does not show with all signatures.
func (t *notary) due(only map[record.VaultID]bool) (list []*sheet) {
	before := t.sheets
	if only == nil || before == nil {
		t.sheets = map[record.VaultID]*sheet{}
	}
	n := t.cosigning.node
	for _, id := range n.shardIDs() {
		s := n.shard(id)
		if s == nil || s.leads.Load() == 0 {
			continue
		}
		for _, r := range s.replicas() {
			v := r.vault.Load()
			if v == nil || only != nil && !only[r.id] {
				continue
			}
			one := t.nextSheet(v, before[r.id])
			t.sheets[r.id] = one
			switch {
			case one.note == nil:
			case one.skip > 0 && only == nil:
				one.skip--
			case slices.ContainsFunc(t.panel.seats, func(s seat) bool { return one.shown[s.node] < len(t.panel.seats) }):
				list = append(list, one)
			}
		}
	}
	return list
}

// nextSheet returns the sheet that follows last, which may be nil, or last itself. Signatures add up only under one
// checkpoint, so in a vault with witnesses the nodes sign the checkpoint that has their quorum.
func (t *notary) nextSheet(v *vault.Vault, last *sheet) *sheet {
	if last == nil {
		last = &sheet{}
	}
	w, c := v.View(), t.cosigning.collector.Load()
	if c == nil || !w.Witnesses().Any() {
		return last.advance(v, w)
	}
	now := t.cosigning.node.host.Now()
	if witnessed, sigs := c.Newest(v); witnessed != nil && witnessed.Size() >= last.head.Size {
		next := last.advance(v, witnessed)
		if !slices.EqualFunc(next.outside, sigs, func(a, b proof.NoteSignature) bool { return bytes.Equal(a.Sig, b.Sig) }) {
			next.outside, next.wait, next.skip, next.stalled = sigs, 0, 0, time.Time{}
			clear(next.shown)
			return next
		}
	}
	switch {
	case w.Head() == last.head:
	case last.stalled.IsZero():
		last.stalled = now
	case now.Sub(last.stalled).Abs() >= witnessPatience-notaryTicks*t.cosigning.node.opts.Tick: // it was noticed a round late
		return last.advance(v, w)
	}
	return last
}

// advance returns the sheet for a view, which is s if that has its checkpoint.
func (s *sheet) advance(v *vault.Vault, w *ledger.View) *sheet {
	if s.head == w.Head() {
		return s
	}
	return &sheet{
		vault: v.ID(), head: w.Head(), note: w.Checkpoint(), stalled: s.stalled,
		sigs: map[groups.NodeID]proof.NoteSignature{}, shown: map[groups.NodeID]int{},
	}
}

// pass shows checkpoints to all nodes, this one too, and takes the signatures that come in time.
// A node publishes a quorum of witnesses as soon as it sees one, so outside is set only after the nodes have signed.
func (t *notary) pass(sheets []*sheet, outside bool) {
	n := t.cosigning.node
	texts := make([]cosignText, len(sheets))
	had := make([]int, len(sheets))
	for i, s := range sheets {
		texts[i] = cosignText{s.vault, string(s.signed(&t.panel, outside))}
		if outside || len(s.outside) == 0 {
			had[i] = len(s.sigs)
		}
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
			answers, err := t.cosigning.askCosign(ctx, s.node, texts)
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

// signed is the checkpoint with the nodes' signatures so far, and those of witnesses if outside is set.
func (s *sheet) signed(p *panel, outside bool) []byte {
	n, err := proof.ParseNote(s.note)
	if err != nil {
		return s.note // it is refused, as it should be
	}
	for _, one := range p.seats {
		if sig, ok := s.sigs[one.node]; ok {
			n.Sigs = append(n.Sigs, sig)
		}
	}
	if outside {
		n.Sigs = proof.JoinSignatures(n.Sigs, s.outside)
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
func (c *cosigning) askCosign(ctx context.Context, to groups.NodeID, list []cosignText) (answers []cosignAnswer, err error) {
	if to == c.node.opts.Self.ID {
		return c.cosign(list, true), nil
	}
	text, err := json.Marshal(list)
	if err != nil {
		return nil, err
	}
	body, _, err := c.node.request(ctx, to, http.MethodPost, "/cosign", nil, bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	defer body.Close()
	err = json.NewDecoder(io.LimitReader(body, maxCosign*proof.MaxNote)).Decode(&answers)
	return answers, err
}
