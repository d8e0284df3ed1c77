package groups

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"slices"

	"graven/internal/format/record"
	"graven/internal/storage/fsx"
	"graven/internal/storage/wal"
)

// GroupID names a group, on all nodes alike.
type GroupID uint64

// Errors of a host. They are wrapped with the group.
var (
	// ErrNotLeader says that only the leader of the group, in the term named, can do this.
	ErrNotLeader = errors.New("this node does not lead the group in that term")
	// ErrBusy says that it cannot be done now: try again in a moment.
	ErrBusy = errors.New("the group is busy")
	// ErrUnknown says that the group is not on this node.
	ErrUnknown = errors.New("no such group on this node")
	// ErrExists says that the group is on this node already.
	ErrExists = errors.New("the group is on this node already")
	// ErrInvalid says that an argument makes no sense: a bug of the caller.
	ErrInvalid = errors.New("invalid request")
	// ErrBroken says that a group's Raft state contradicted itself. The group stands still on this
	// node until the log is opened again.
	ErrBroken = errors.New("the group has stopped")
	// ErrDead is returned by every call after a failed write or sync, and wraps its error. What is
	// on the disk is known only after opening again.
	ErrDead = errors.New("the Raft log failed, and this node has stopped participating in the cluster")
)

// MaxData is the greatest length of an entry's data, and of a description, in bytes.
const MaxData = 1<<30 - 1<<20

// Options of a host.
type Options struct {
	// Node is this node. It must never come back without its log.
	Node NodeID
	// Log marks the files of this node's log: 128 random bits, always the same ones.
	Log record.VaultID
	// Dir is the folder of the log. It holds nothing else.
	Dir fsx.Dir
	// Rand gives salts for the log's files, and marks what this life asks of others.
	Rand io.Reader
	// ElectionTicks is for how many ticks a leader may be silent, at least; 0 means 10.
	ElectionTicks int
	// HeartbeatTicks is how often a leader speaks; 0 means 1.
	HeartbeatTicks int
	// HoldCommits lets a leader tell the others what is committed with the next entries, which
	// saves two messages for each. Whoever sets it calls Tell, twice within the time that they may
	// be behind. Reads that they ask for do not wait for it.
	HoldCommits bool
	// FileBytes is the length of a file of the log; 0 means 64 MiB. It must not grow.
	FileBytes int64
	// Hears says whether messages of a node count in a group; nil: all do.
	Hears func(from NodeID, g GroupID) bool
	// Full is called when the log cannot grow because the disk is full. It may free space or wait,
	// and returns whether to try again. If it is nil or returns false, the host is dead.
	Full func() bool
	// Logger gets what Raft has to say; nil: nobody does.
	Logger *slog.Logger
}

// Host is this node's part in all its groups. One goroutine uses it.
type Host struct {
	opts    Options
	journal journal
	checks  checks
	groups  map[GroupID]*group
	order   []*group // the same, ascending, so that all runs go alike
	due     []*group // those that want a turn, in no order
	queue   []*item  // what the next turn writes first: groups founded and removed

	held  []tidings // one at most for each group and node
	hurry uint64    // the tick from which on things are held back

	abstains bool     // see Abstain
	unfit    []NodeID // see Avoid

	dead   error  // the first failure; nothing is sent or written any more
	life   uint64 // random: tells reads of this life from those of an earlier one
	reads  uint64 // asked so far
	ticks  uint64 // since Open
	copies bool   // old files are held by few live items, which are to be written again
	since  int64  // bytes written since tidy looked at that last
}

// Open reads the log in a folder, which may be empty, and the groups in it are running again. It
// changes nothing that counts. wal.ErrDamaged: the log lost something that this node may have
// promised; the node must not go on with it.
func Open(o Options) (*Host, error) {
	if o.ElectionTicks == 0 {
		o.ElectionTicks = 10
	}
	if o.HeartbeatTicks == 0 {
		o.HeartbeatTicks = 1
	}
	if o.FileBytes == 0 {
		o.FileBytes = 64 << 20
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	switch {
	case o.Node == 0 || o.Node >= 1<<63:
		return nil, fmt.Errorf("%w: node id %d, expected 1 to 2^63-1", ErrInvalid, o.Node)
	case o.HeartbeatTicks < 0 || o.ElectionTicks <= o.HeartbeatTicks:
		return nil, fmt.Errorf("%w: a heartbeat every %d ticks with an election timeout of %d ticks", ErrInvalid, o.HeartbeatTicks, o.ElectionTicks)
	case o.Rand == nil:
		return nil, fmt.Errorf("%w: no source of randomness", ErrInvalid)
	}
	h := &Host{opts: o, groups: map[GroupID]*group{}}
	var life [8]byte
	if _, err := io.ReadFull(o.Rand, life[:]); err != nil {
		return nil, fmt.Errorf("open the Raft log: %w", err)
	}
	h.life = binary.BigEndian.Uint64(life[:])
	w, err := wal.Open(o.Dir, wal.Options{Vault: o.Log, FileBytes: o.FileBytes, Rand: o.Rand})
	if err != nil {
		return nil, err
	}
	h.journal = journal{wal: w, height: 1, split: splitBytes, full: o.Full}
	if err := h.recover(); err != nil {
		return nil, errors.Join(err, w.Close())
	}
	return h, nil
}

// Close ends all groups on this node. What was committed is known to the next life.
func (h *Host) Close() error {
	var err error
	if h.dead == nil {
		err = h.journal.close()
	}
	h.dead = errors.Join(ErrDead, errors.New("closed"))
	return errors.Join(err, h.journal.wal.Close())
}

// Found starts a group on this node. Every first member calls it with the same members and the
// same data, a description of what the group begins with. A node that joins later calls it with
// neither and waits for the leader. It is durable with the next turn, before anybody hears of it.
//
// A group that was removed from a node must have dropped that node from its members before it is
// founded there again: the node has forgotten its votes.
func (h *Host) Found(id GroupID, members []NodeID, data []byte) error {
	if h.dead != nil {
		return h.dead
	}
	if h.groups[id] != nil {
		return fmt.Errorf("create group %d: %w", id, ErrExists)
	}
	begin := &item{word: start, group: id}
	if len(members) > 0 {
		// The group begins behind an entry that nobody has, of a term that nobody led. So who
		// joins later is behind the log of all others, and is sent what stands here.
		begin.index, begin.term, begin.data = 1, 1, slices.Clone(data)
		begin.members.Voters = slices.Sorted(slices.Values(members))
		if !slices.Contains(members, h.opts.Node) {
			return fmt.Errorf("create group %d: %w: members %v do not include this node, %d", id, ErrInvalid, members, h.opts.Node)
		}
		if err := begin.members.check(); err != nil {
			return fmt.Errorf("create group %d: %w: %w", id, ErrInvalid, err)
		}
	}
	if len(data) > MaxData || len(members) == 0 && len(data) > 0 {
		return fmt.Errorf("create group %d: %w: %d bytes of data for %d members", id, ErrInvalid, len(data), len(members))
	}
	s := &store{}
	if err := s.apply(begin); err != nil {
		return err
	}
	g, err := h.newGroup(id, s)
	if err != nil {
		return err
	}
	h.queue = append(h.queue, begin, &item{word: whole, group: id})
	h.add(g)
	return nil
}

// Groups returns the groups on this node, ascending.
func (h *Host) Groups() []GroupID { return slices.Sorted(maps.Keys(h.groups)) }

// add takes a group into the maps.
func (h *Host) add(g *group) {
	h.groups[g.id] = g
	at, _ := slices.BinarySearchFunc(h.order, g, byID)
	h.order = slices.Insert(h.order, at, g)
	h.mark(g)
}

// find returns a group that works.
func (h *Host) find(id GroupID) (*group, error) {
	if h.dead != nil {
		return nil, h.dead
	}
	g := h.groups[id]
	if g == nil {
		return nil, fmt.Errorf("group %d: %w", id, ErrUnknown)
	}
	return g, g.broken
}

// mark notes that a group may want a turn: call it whenever something happened to the group.
func (h *Host) mark(g *group) {
	if !g.due && g.broken == nil && g.wants() {
		g.due = true
		h.due = append(h.due, g)
	}
}

// Ready reports whether Turn has something to do.
func (h *Host) Ready() bool { return h.dead == nil && len(h.due)+len(h.queue) > 0 }

// Tick lets one tick of the clock pass for all groups.
func (h *Host) Tick() {
	if h.dead != nil {
		return
	}
	h.ticks++
	for _, g := range h.order {
		g.tick()
		h.mark(g)
	}
}
