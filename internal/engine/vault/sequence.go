package vault

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"graven/internal/engine/base"
	"graven/internal/engine/ledger"
	"graven/internal/engine/vaultdir"
	"graven/internal/format/merkle"
	"graven/internal/format/record"
	"graven/internal/format/retain"
	"graven/internal/format/stampkeys"
	"graven/internal/format/state"
	"graven/internal/storage/block"
	"graven/internal/storage/wal"
)

// group is what becomes durable together. The committer fills it while the
// group before it syncs, seals it with a commit line, and hands it on.
type group struct {
	before ledger.Tip // what to go back to if the group is refused before its first byte
	after  ledger.Tip

	edit    *state.Edit
	lines   []byte // the log lines, each with its newline
	leaves  []merkle.Hash
	records int
	commit  []byte           // the commit line; set by seal
	ended   *ledger.EndedRun // the run that ends with it, if one does; set by seal
	broken  error            // why it can only be refused: pages of the state could not be read
	decided *wal.Group       // as the leader of a cluster made it; nil: it is decided here
	joined  int              // in a mirror, how many groups of its source this is; otherwise 0

	classes   []string                    // classes touched, in order of first touch
	artifacts map[string][]block.Artifact // what enters the open block of each class, in order
	admits    []record.Block              // chunk blocks that this group admits
	seals     []record.Block              // sealed blocks that this group records
	segments  []record.Segment            // index segments that it records
	errands   []*Errand                   // of snapshots

	clockRead time.Time      // when the clock was last compared for it
	marked    retain.DataKey // a data key whose marker is in this group,
	markedAt  uint64         // in this record

	defaultLock *retain.Default // at the tip; nil until a put needs it

	sequenced []sequenced // its transactions, in a vault with retention

	waiting []waiter // whom to answer, in order
	hashed  int      // how many of them have their part of the state hashed
	touched [][]byte // stored keys that got a version
	txs     uint64   // transactions
	ops     int
	bytes   int
}

// artifactKey names an artifact of a class, or with an empty class a chunk block.
type artifactKey struct {
	class string
	id    record.ID
}

// waiter is a request in a group, and the seq of the record that answers it.
type waiter struct {
	r        *Request
	seq      uint64
	time     time.Time
	replayed bool
	err      error // a refusal, to be told when what it was judged against is durable
}

// NewGroup begins a group behind the tip. Here, between two groups, the committer goes
// over to a new ground.
func (c *committer) NewGroup() *group {
	c.vault.compactor.changeGround()
	g := &group{before: c.ledger.Tip, edit: c.ledger.Tip.State.Edit(), artifacts: map[string][]block.Artifact{}, lines: c.room}
	c.room = nil
	c.acceptSteadyClock()
	return g
}

// now is the time of the next record: the host's, in nanoseconds, never going back.
func (c *committer) now() time.Time {
	if t := c.hostTime(); t.After(c.ledger.Tip.Time) {
		return t
	}
	return c.ledger.Tip.Time
}

// add encodes a record and makes it the newest of the group.
func (c *committer) add(g *group, body record.Body) error {
	at := c.now()
	rec := record.New(c.ledger.Tip.Next, at, body)
	if err := c.append(g, at, rec.Append); err != nil {
		return err
	}
	if rec.Kind != record.KindCommit {
		c.ledger.Recent.Other(rec.Seq, rec.Kind, rec.V)
	}
	return nil
}

// append makes the line that encode appends the newest record of the group.
func (c *committer) append(g *group, at time.Time, encode func(dst []byte) ([]byte, error)) error {
	start := len(g.lines)
	lines, err := encode(g.lines)
	if err != nil {
		return fmt.Errorf("%w: %w", base.ErrInvalid, err)
	}
	leaf := merkle.LeafHash(lines[start:])
	g.lines = append(lines, '\n')
	g.leaves = append(g.leaves, leaf)
	g.records++
	c.ledger.Tip.Tree.Append(leaf)
	c.ledger.Tip.Next++
	c.ledger.Tip.Time = at
	c.ledger.Tip.Run.Records++
	return nil
}

// sequence gives a request its place: it checks the conditions against the
// tip, and if they hold writes the request's records into the group. Nothing of
// a request that is refused is left behind. The error, if any, is the caller's.
func (com *committer) sequence(g *group, r *Request) error {
	if err := com.refuseRemoved(r); err != nil {
		return err
	}
	if r.policy != nil {
		return com.sequencePolicy(g, r)
	}
	if r.authority != nil {
		return com.sequenceAuthority(g, r)
	}
	if r.witnesses != nil {
		return com.sequenceWitnesses(g, r)
	}
	if r.errand != nil {
		return com.sequenceErrand(g, r)
	}
	if done, err := com.seenBefore(g, r); done || err != nil {
		return err
	}
	if err := com.vault.replica.pin(r); err != nil {
		return err
	}
	if r.judged != com.ledger.Tip.Policy { // it changed since the caller looked
		r.denied = com.ledger.Tip.Policy.Allows(com.ledger.Genesis.Vault, r.actor, r.class, r.req, r.sig, r.Ops)
	}
	if r.denied != nil {
		return r.denied
	}
	if err := com.ledger.Tip.Policy.AllowsOnce(r.Ops, nil); err != nil { // before it is asked whether there is something to delete
		return err
	}
	if err := com.sequenceEnd(r); err != nil {
		return err
	}
	if err := com.beforeRetention(g, r); err != nil {
		return err
	}
	unwritten := ledger.Prefetch(g.edit, r.Ops)
	if err := errors.Join(com.deletesExist(r, g.edit), com.ledger.Conditions(r.Ops, com.ledger.Tip.Next, g.edit)); err != nil {
		return err
	}
	chain, err := com.ledger.Links(r.Ops, com.ledger.Tip.Next, g.edit, unwritten)
	if err != nil {
		return err
	}
	if err := com.ledger.Tip.Policy.AllowsOnce(r.Ops, chain); err != nil {
		return err
	}
	if err := com.refuseOvertaken(g, r, chain); err != nil {
		return err
	}
	if err := com.refusePruned(r); err != nil {
		return err
	}
	locks, err := com.defaultLocks(g, r, chain)
	if err != nil {
		return err
	}
	lines := com.linesOf(r, chain)
	isWide := lines.wide != nil
	facts, err := com.sequenceRetention(g, r, isWide)
	if err != nil {
		return err
	}
	if stampkeys.Enables(r.Ops) {
		if err := com.extendPolicy(g, stampkeys.Feature, "--timestamps"); err != nil {
			return err
		}
	}
	if err := com.announceClaim(g, r, facts); err != nil {
		return err
	}
	tables, err := com.sequenceTables(g, r, chain, com.ledger.Tip.Tables)
	if err != nil {
		return err
	}
	tx := &record.Tx{Actor: r.actor, ID: r.id, Class: r.class, Req: r.req, Sig: r.sig, Wide: lines.wide}
	mark := com.markOf(g)
	for i := range r.Contents {
		if err := com.admit(g, r.Contents[i].upload); err != nil {
			com.backTo(g, mark)
			return err
		}
	}
	marked, err := com.markUses(g, r, isWide)
	if err != nil {
		com.backTo(g, mark)
		return err
	}
	seq := com.ledger.Tip.Next
	at := com.timeOf(r)
	encode := record.New(seq, at, tx).Append
	if !isWide {
		encode = func(dst []byte) ([]byte, error) { return record.AppendTx(dst, seq, at, tx, lines.joined) }
	}
	if err := com.append(g, at, encode); err != nil {
		if marked { // the markers are in the index and the state already
			g.broken = err
		} else {
			com.backTo(g, mark)
		}
		return err
	}
	if isWide {
		com.mention(g, vaultdir.ClassLog, lines.artifact, 0)
	}
	for i := range r.Contents {
		if c := &r.Contents[i]; c.bytes != nil && !r.Contents.repeats(i) {
			com.mention(g, com.ledger.ClassName(r.class), c.artifact(), r.lookedFor(i))
		}
	}
	com.ledger.Tip.Tables, com.ledger.Tip.Retention = tables, facts
	com.ledger.Tip.Run.Ops += uint64(len(r.Ops))
	com.ledger.Tip.Run.Bytes += uint64(len(lines.joined))
	if err := com.ledger.ApplyOps(g.edit, seq, r.Ops, lines.digests, chain, &g.touched); err != nil {
		// Half of it may be in index and state: the group can only be taken back.
		g.broken = err
		return err
	}
	com.noteTransaction(g, r, seq)
	if com.ledger.Tip.Policy.Retains() {
		g.sequenced = append(g.sequenced, sequenced{seq, r})
	}
	if err := com.writeLocks(g, locks); err != nil {
		g.broken = err // no version becomes durable without its lock
		return err
	}
	g.waiting = append(g.waiting, waiter{r: r, seq: seq, time: at})
	g.ops += len(r.Ops)
	g.bytes += r.bytes
	return nil
}

// groupMark is how far a group had come before a request.
type groupMark struct {
	tip                              ledger.Tip
	lines, leaves, records, admitted int
}

func (c *committer) markOf(g *group) groupMark {
	return groupMark{tip: c.ledger.Tip, lines: len(g.lines), leaves: len(g.leaves), records: g.records, admitted: len(g.admits)}
}

// backTo takes the records of a refused request out of its group again.
func (c *committer) backTo(g *group, m groupMark) {
	for _, b := range g.admits[m.admitted:] {
		delete(c.pending, artifactKey{"", b.ID})
	}
	c.ledger.Tip = m.tip
	c.ledger.Recent.Cut(c.ledger.Tip.Next, 0)
	g.lines, g.leaves, g.records, g.admits = g.lines[:m.lines], g.leaves[:m.leaves], m.records, g.admits[:m.admitted]
}

// mention lets an artifact enter its class's open block at its first mention. For
// forgotten see block.Store.MentionedSince.
func (c *committer) mention(g *group, class string, a block.Artifact, forgotten uint64) {
	key, before := artifactKey{class, a.ID}, len(c.pending)
	if c.pending[key] = struct{}{}; len(c.pending) == before { // most are new, and this searches the map only once
		return
	}
	there, err := c.ledger.Blocks.MentionedSince(forgotten, class, a.ID)
	if err != nil { // its record is written already
		g.broken = c.ledger.Damaged(err)
	}
	if there || err != nil {
		delete(c.pending, key)
		return
	}
	arts, known := g.artifacts[class]
	if !known {
		g.classes = append(g.classes, class)
	}
	if len(arts) == cap(arts) {
		arts = slices.Grow(arts, len(arts)+1) // append would grow a long list by only a quarter
	}
	g.artifacts[class] = append(arts, a)
}

// admit writes the block record that makes an uploaded chunk block part of the
// ledger, unless an earlier record did.
func (c *committer) admit(g *group, up *block.Uploaded) error {
	if up == nil {
		return nil
	}
	key := artifactKey{"", up.Block.ID}
	if _, ok := c.pending[key]; ok || c.ledger.Blocks.Admitted(up.Block.ID) {
		return nil
	}
	rec := up.Block
	if err := c.add(g, &rec); err != nil {
		return err
	}
	c.pending[key] = struct{}{}
	g.admits = append(g.admits, rec)
	return nil
}

// seal ends a group with its commit line. After it the group is immutable.
func (com *committer) seal(g *group) error {
	com.ledger.Tip.State = g.edit.Map()
	c := &record.Commit{
		Epoch: com.ledger.Tip.Epoch, Height: com.ledger.Tip.Height, Lines: record.IDOf(g.lines),
		Root: com.ledger.Tip.Tree.Root(), State: com.ledger.Tip.State.Root(),
	}
	if com.ledger.Tip.Height > 0 {
		prev := com.ledger.Tip.Prev
		c.Prev = &prev
	}
	start := len(g.lines)
	if err := com.add(g, c); err != nil {
		return err
	}
	g.commit = bytes.Clone(g.lines[start : len(g.lines)-1]) // it stays with the view, the lines do not
	com.ledger.Tip.Prev = g.leaves[len(g.leaves)-1]
	com.ledger.Tip.Height++
	g.ended = com.ledger.EndRun(com.ledger.Tip.Next, com.ledger.Tip.Prev)
	g.after = com.ledger.Tip
	return nil
}

// deletesExist refuses deletes of absent keys, unless they were allowed to be.
func (c *committer) deletesExist(r *Request, edit *state.Edit) error {
	for i := range r.Ops {
		if op := &r.Ops[i]; op.Kind == record.OpDelete && !r.absentOK[i] {
			last, _, ok, err := c.ledger.Newest(edit, op.StoredKey(), c.ledger.Tip.Next)
			if err != nil {
				return c.ledger.Damaged(err)
			}
			if !ok || !last.Live {
				return fmt.Errorf("%w: key %s cannot be deleted, because it is absent", base.ErrNotFound, base.KeyText(op.Key))
			}
		}
	}
	return nil
}
