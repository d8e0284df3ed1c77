package graven

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"graven/internal/block"
	"graven/internal/index"
	"graven/internal/wal"
	"graven/merkle"
	"graven/record"
	"graven/state"
)

// tip is what the next record builds on: the newest state in memory, durable
// or on its way. Only the committer touches it.
//
// It is a value: assigning it copies the tree's frontier too.
//
// Invariants: tree holds exactly next leaves; outside a group the record
// next-1 is a commit line whose leaf hash is prev.
type tip struct {
	logPosition
	state  state.Map // after the newest commit
	policy *policy   // in force for the next record

	authority *authority // likewise, and for the next checkpoint
	witnesses *Witnesses // of the next checkpoint; nil: there never were any

	tables *protectedTables // the append-only SQL tables before the next record; nil: not read yet

	run      run    // that the next record belongs to
	versions uint64 // of keys, since genesis
}

// group is what becomes durable together. The committer fills it while the
// group before it syncs, seals it with a commit line, and hands it on.
type group struct {
	before tip // what to go back to if the group is refused before its first byte
	after  tip

	edit    *state.Edit
	lines   []byte // the log lines, each with its newline
	leaves  []merkle.Hash
	records int
	commit  []byte     // the commit line; set by seal
	ended   *endedRun  // the run that ends with it, if one does; set by seal
	broken  error      // why it can only be refused: pages of the state could not be read
	decided *wal.Group // as the leader of a cluster made it; nil: it is decided here
	joined  int        // in a mirror, how many groups of its source this is; otherwise 0

	classes   []string                    // classes touched, in order of first touch
	artifacts map[string][]block.Artifact // what enters the open block of each class, in order
	admits    []record.Block              // chunk blocks that this group admits
	seals     []record.Block              // sealed blocks that this group records
	segments  []record.Segment            // index segments that it records
	errands   []*errand                   // of snapshots

	waiting []waiter // whom to answer, in order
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
	r        *request
	seq      uint64
	time     time.Time
	replayed bool
	err      error // a refusal, to be told when what it was judged against is durable
}

// newGroup begins a group behind the tip. Here, between two groups, the committer goes
// over to a new ground.
func (c *committer) newGroup() *group {
	c.vault.compactor.changeGround()
	g := &group{before: c.ledger.tip, edit: c.ledger.tip.state.Edit(), artifacts: map[string][]block.Artifact{}, lines: c.room}
	c.room = nil
	return g
}

// now is the time of the next record: the host's, in nanoseconds, never going back.
func (c *committer) now() time.Time {
	if t := c.ledger.host.Now().UTC().Round(0); t.After(c.ledger.tip.time) {
		return t
	}
	return c.ledger.tip.time
}

// add encodes a record and makes it the newest of the group.
func (c *committer) add(g *group, body record.Body) error {
	at := c.now()
	rec := record.New(c.ledger.tip.next, at, body)
	if err := c.append(g, at, rec.Append); err != nil {
		return err
	}
	if rec.Kind != record.KindCommit {
		c.ledger.recent.other(rec.Seq, rec.Kind, rec.V)
	}
	return nil
}

// append makes the line that encode appends the newest record of the group.
func (c *committer) append(g *group, at time.Time, encode func(dst []byte) ([]byte, error)) error {
	start := len(g.lines)
	lines, err := encode(g.lines)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	leaf := merkle.LeafHash(lines[start:])
	g.lines = append(lines, '\n')
	g.leaves = append(g.leaves, leaf)
	g.records++
	c.ledger.tip.tree.Append(leaf)
	c.ledger.tip.next++
	c.ledger.tip.time = at
	c.ledger.tip.run.records++
	return nil
}

// sequence gives a request its place: it checks the conditions against the
// tip, and if they hold writes the request's records into the group. Nothing of
// a request that is refused is left behind. The error, if any, is the caller's.
func (com *committer) sequence(g *group, r *request) error {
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
	if r.judged != com.ledger.tip.policy { // it changed since the caller looked
		r.denied = com.ledger.tip.policy.allows(com.ledger.genesis.Vault, r.actor, r.class, r.req, r.sig, r.ops)
	}
	if r.denied != nil {
		return r.denied
	}
	if err := com.ledger.tip.policy.allowsOnce(r.ops, nil); err != nil { // before it is asked whether there is something to delete
		return err
	}
	if err := errors.Join(com.deletesExist(r, g.edit), com.ledger.conditions(r.ops, com.ledger.tip.next, g.edit)); err != nil {
		return err
	}
	chain, err := com.ledger.links(r.ops, com.ledger.tip.next, g.edit)
	if err != nil {
		return err
	}
	if err := com.ledger.tip.policy.allowsOnce(r.ops, chain); err != nil {
		return err
	}
	tables, err := com.sequenceTables(g, r, chain, com.ledger.tip.tables)
	if err != nil {
		return err
	}
	full, joined := opLines(r, chain)
	size := len(joined)
	tx := &record.Tx{Actor: r.actor, ID: r.id, Class: r.class, Req: r.req, Sig: r.sig}
	digests := digestsOf(full)
	var wide, inline []byte
	if uint64(size) > com.ledger.genesis.OpLines {
		wide = joined
		tx.Wide = &record.Wide{Lines: record.IDOf(wide), Size: uint64(size), Count: uint64(len(full)), Root: merkle.RootOf(digests)}
	} else {
		inline = joined
	}
	mark := com.markOf(g)
	for i := range r.contents {
		if err := com.admit(g, r.contents[i].upload); err != nil {
			com.backTo(g, mark)
			return err
		}
	}
	seq := com.ledger.tip.next
	at := com.now()
	encode := record.New(seq, at, tx).Append
	if wide == nil {
		encode = func(dst []byte) ([]byte, error) { return record.AppendTx(dst, seq, at, tx, inline) }
	}
	if err := com.append(g, at, encode); err != nil {
		com.backTo(g, mark)
		return err
	}
	if wide != nil {
		com.mention(g, classLog, block.Artifact{ID: tx.Wide.Lines, Bytes: wide}, 0)
	}
	for i := range r.contents {
		if c := &r.contents[i]; c.bytes != nil && !r.contents.repeats(i) {
			com.mention(g, com.ledger.className(r.class), block.Artifact{ID: c.id, Bytes: c.bytes}, r.lookedFor(i))
		}
	}
	com.ledger.tip.tables = tables
	com.ledger.tip.run.ops += uint64(len(r.ops))
	com.ledger.tip.run.bytes += uint64(size)
	if err := com.ledger.applyOps(g.edit, seq, r.ops, digests, chain, &g.touched); err != nil {
		// Half of it may be in index and state: the group can only be taken back.
		g.broken = err
		return err
	}
	com.noteTransaction(g, r, seq)
	g.waiting = append(g.waiting, waiter{r: r, seq: seq, time: at})
	g.ops += len(r.ops)
	g.bytes += r.bytes
	return nil
}

// groupMark is how far a group had come before a request.
type groupMark struct {
	tip                              tip
	lines, leaves, records, admitted int
}

func (c *committer) markOf(g *group) groupMark {
	return groupMark{tip: c.ledger.tip, lines: len(g.lines), leaves: len(g.leaves), records: g.records, admitted: len(g.admits)}
}

// backTo takes the records of a refused request out of its group again.
func (c *committer) backTo(g *group, m groupMark) {
	for _, b := range g.admits[m.admitted:] {
		delete(c.pending, artifactKey{"", b.ID})
	}
	c.ledger.tip = m.tip
	c.ledger.recent.cut(c.ledger.tip.next, 0)
	g.lines, g.leaves, g.records, g.admits = g.lines[:m.lines], g.leaves[:m.leaves], m.records, g.admits[:m.admitted]
}

// newest is the newest version of a stored key at a position, as the index has it. The
// committer's state, which is bound by the roots of the log, must say the same before
// anything is signed on it: an edit is what it is held against, nil that it is not. Of a
// key that the state never had the index is not asked: that is certain, and would take a
// look at every segment.
func (l *Ledger) newest(edit *state.Edit, key []byte, pos uint64) (index.Version, state.Leaf, bool, error) {
	var leaf state.Leaf
	if edit != nil {
		var there bool
		var err error
		if leaf, there, err = edit.Get(key); !there {
			return index.Version{}, leaf, false, err
		}
	}
	last, ok, err := l.index.At(key, pos)
	if err != nil || edit == nil {
		return last, leaf, ok, err
	}
	if !ok || leaf.Seq != last.Seq || leaf.N != last.N || leaf.Live != last.Live {
		err = l.index.Contradicted(max(last.Seq, leaf.Seq), fmt.Sprintf("version %d of key %q at seq %d, live %v, as in the state", leaf.N, key, leaf.Seq, leaf.Live),
			fmt.Sprintf("version %d at seq %d, live %v", last.N, last.Seq, last.Live))
	}
	return last, leaf, ok, err
}

// link is how a version is tied to the ones before it: the fields of its op.
type link struct {
	prev, skip, n uint64
	created       uint64 // seq of the key's first version; 0: there is none, or nobody has looked
}

// links are the links of the versions that record seq makes. What does not write
// a key has none. For edit see newest.
func (led *Ledger) links(ops []record.Op, seq uint64, edit *state.Edit) ([]link, error) {
	chain := make([]link, len(ops))
	gaps := newGapFinder(edit, ops)
	for i := range ops {
		if !ops[i].Kind.WritesKey() {
			continue
		}
		if gaps.unwritten(&ops[i]) {
			chain[i] = link{n: 1}
			continue
		}
		l, err := led.linkOf(ops[i].StoredKey(), seq, edit)
		if err != nil {
			return nil, led.damaged(err)
		}
		chain[i] = l
	}
	return chain, nil
}

// linkOf is the link of the version of a stored key that record seq makes. The
// skew-binary rule needs two older versions at most: if the last two jumps were
// equally wide, the next is as wide as both together.
func (led *Ledger) linkOf(key []byte, seq uint64, edit *state.Edit) (link, error) {
	last, leaf, ok, err := led.newest(edit, key, seq-1)
	if err != nil || !ok {
		return link{n: 1}, err
	}
	l := link{prev: last.Seq, n: last.N + 1, created: leaf.Created}
	switch record.J(l.n) {
	case 0:
	case last.N:
		l.skip = last.Seq
	default: // j(j(last)), which stands in the version that last skips to
		older, ok, err := led.index.At(key, last.Skip)
		if err != nil {
			return link{}, err
		}
		if !ok || older.Seq != last.Skip {
			return link{}, fmt.Errorf("%w: key %q has no version at seq %d, although the version at seq %d skips to one", ErrDamaged, key, last.Skip, last.Seq)
		}
		l.skip = older.Skip
	}
	return l, nil
}

// applyOps puts the versions that a transaction made into the index and the
// state. The live path, which wants to know the keys touched, and every replay go
// through here. A replay passes over what segments hold already, and has no edit
// where the state's pages hold it.
func (l *Ledger) applyOps(edit *state.Edit, seq uint64, ops []record.Op, digests []merkle.Hash, chain []link, touched *[][]byte) error {
	bulk := bulkApplier{ledger: l, edit: edit, seq: seq, touched: touched}
	if touched != nil {
		*touched = slices.Grow(*touched, len(ops))
	}
	for i, counted := 0, 0; i < len(ops); i++ {
		if i >= counted {
			n := newKeys(ops[i:], chain[i:])
			if counted = i + n; n >= minBulk {
				if err := bulk.apply(i, ops[i:counted], digests[i:counted]); err != nil {
					return err
				}
				i = counted - 1
				continue
			}
		}
		op := &ops[i]
		if !op.Kind.WritesKey() {
			continue
		}
		key := op.StoredKey()
		if seq >= l.startup.indexed {
			if err := l.index.Add(key, versionOf(op, i, seq, chain[i])); err != nil {
				return fmt.Errorf("%w: %w", ErrDamaged, err)
			}
			l.tip.versions++
			if touched != nil {
				*touched = append(*touched, key)
			}
		}
		if edit == nil {
			continue
		}
		if err := putVersion(edit, op, seq, chain[i], digests[i]); err != nil {
			return l.putFailed(seq, i, err)
		}
	}
	return nil
}

// mention lets an artifact enter its class's open block at its first mention. For
// forgotten see block.Store.MentionedSince.
func (c *committer) mention(g *group, class string, a block.Artifact, forgotten uint64) {
	key := artifactKey{class, a.ID}
	if _, ok := c.pending[key]; ok {
		return
	}
	there, err := c.ledger.blocks.MentionedSince(forgotten, class, a.ID)
	if err != nil { // its record is written already
		g.broken = c.ledger.damaged(err)
	}
	if there || err != nil {
		return
	}
	c.pending[key] = struct{}{}
	if _, ok := g.artifacts[class]; !ok {
		g.classes = append(g.classes, class)
	}
	g.artifacts[class] = append(g.artifacts[class], a)
}

// admit writes the block record that makes an uploaded chunk block part of the
// ledger, unless an earlier record did.
func (c *committer) admit(g *group, up *block.Uploaded) error {
	if up == nil {
		return nil
	}
	key := artifactKey{"", up.Block.ID}
	if _, ok := c.pending[key]; ok || c.ledger.blocks.Admitted(up.Block.ID) {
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
	com.ledger.tip.state = g.edit.Map()
	c := &record.Commit{
		Epoch: com.ledger.tip.epoch, Height: com.ledger.tip.height, Lines: record.IDOf(g.lines),
		Root: com.ledger.tip.tree.Root(), State: com.ledger.tip.state.Root(),
	}
	if com.ledger.tip.height > 0 {
		prev := com.ledger.tip.prev
		c.Prev = &prev
	}
	start := len(g.lines)
	if err := com.add(g, c); err != nil {
		return err
	}
	g.commit = bytes.Clone(g.lines[start : len(g.lines)-1]) // it stays with the view, the lines do not
	com.ledger.tip.prev = g.leaves[len(g.leaves)-1]
	com.ledger.tip.height++
	g.ended = com.ledger.endRun(com.ledger.tip.next, com.ledger.tip.prev)
	g.after = com.ledger.tip
	return nil
}

// deletesExist refuses deletes of absent keys, unless they were allowed to be.
func (c *committer) deletesExist(r *request, edit *state.Edit) error {
	for i := range r.ops {
		if op := &r.ops[i]; op.Kind == record.OpDelete && !r.absentOK[i] {
			last, _, ok, err := c.ledger.newest(edit, op.StoredKey(), c.ledger.tip.next)
			if err != nil {
				return c.ledger.damaged(err)
			}
			if !ok || !last.Live {
				return fmt.Errorf("%w: key %s cannot be deleted, because it is absent", ErrNotFound, keyText(op.Key))
			}
		}
	}
	return nil
}

// conditions checks what a transaction demands of the vault as it was before
// its record, seq. The committer asks, and every check again. For edit see newest.
func (l *Ledger) conditions(ops []record.Op, seq uint64, edit *state.Edit) error {
	gaps := newGapFinder(edit, ops)
	for i := range ops {
		op := &ops[i]
		if op.Kind == record.OpIf && op.If == nil {
			from, to := rangeOf(op)
			changed, err := l.index.Changed(from, to, op.Since, seq-1)
			if err != nil {
				return l.damaged(err)
			}
			if changed != 0 {
				return &ConflictError{
					Key: rangeText(op), Op: i,
					Wanted: fmt.Sprintf("no change after seq %d", op.Since), Found: fmt.Sprintf("one at seq %d", changed),
				}
			}
			continue
		}
		if op.If == nil || op.If.Kind == record.Absent && gaps.unwritten(op) {
			continue
		}
		last, _, ok, err := l.newest(edit, op.StoredKey(), seq-1)
		if err != nil {
			return l.damaged(err)
		}
		if c := holds(op, last, ok); c != nil {
			c.Op = i
			return c
		}
	}
	return nil
}

// holds checks the condition of one op against the key's newest version.
func holds(op *record.Op, last index.Version, ok bool) *ConflictError {
	found := "no version"
	if ok {
		found = "a deleted key, seq " + strconv.FormatUint(last.Seq, 10)
		if last.Live {
			found = fmt.Sprintf("value %v, seq %d", last.Value, last.Seq)
		}
	}
	conflict := func(wanted string) *ConflictError {
		return &ConflictError{Key: keyText(op.Key), Wanted: wanted, Found: found}
	}
	live := ok && last.Live
	switch c := op.If; c.Kind {
	case record.Absent:
		if live {
			return conflict("an absent key")
		}
	case record.Present:
		if !live {
			return conflict("a present key")
		}
	case record.AtSeq:
		if last.Seq != c.Seq { // the zero Version has seq 0: never written
			return conflict("seq " + strconv.FormatUint(c.Seq, 10))
		}
	case record.HasValue:
		if !live || last.Value != c.Value {
			return conflict("value " + c.Value.String())
		}
	}
	return nil
}

// rangeText names the range of a condition.
func rangeText(op *record.Op) string {
	if len(op.To) == 0 {
		return fmt.Sprintf("%q to the end", op.From)
	}
	return fmt.Sprintf("%q to %q", op.From, op.To)
}

// rangeOf is the stored-key interval of a range condition.
func rangeOf(op *record.Op) (from, to []byte) {
	from = append([]byte{op.Space}, op.From...)
	if len(op.To) > 0 {
		return from, append([]byte{op.Space}, op.To...)
	}
	return from, spaceEnd(op.Space)
}

// spaceEnd is the least stored key after all of a space; nil after the last space.
func spaceEnd(space byte) []byte {
	if space == 0xFF {
		return nil
	}
	return []byte{space + 1}
}
