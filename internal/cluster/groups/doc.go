// Package groups runs many Raft groups in one process over one durable log.
//
// A group is a list of entries that a majority of its members agrees on, for ever and in one
// order. Of what the entries say this package knows nothing; the layer above applies them. The
// consensus is that of go.etcd.io/raft. What is ours is what its users got wrong before: the
// log on the disk, the order of disk and network, and what a node is after a crash.
//
// A [Host] is a state machine. It has no goroutine, no clock and no connection: its caller ticks
// it, steps it with the frames of other nodes, and calls Turn while Ready says that something is
// due. One goroutine uses it. Every turn makes all groups durable with one append and one sync.
// Entries are in memory too, until the layer above has them on its own disk and cuts the log.
//
// # Invariants
//
//   - Nothing that promises what is on this disk (a vote, the request for one, the answer to an
//     append) leaves this node before the sync that makes it true. A leader counts its own
//     entries after its own sync.
//   - An entry is handed out after it is known to be committed, and the log says so before.
//   - What is handed out at an index is the same on every node and in every life. After a restart
//     all committed entries behind the beginning of the log are handed out again: what has been
//     applied is known to the layer above, which has it in one place with the state itself.
//   - After a failed write or sync a host is dead: nothing is sent any more. A full disk is no
//     such failure if Options.Full makes room or waits for it.
//   - A group whose Raft state contradicts itself stands still, with an error that says why, and
//     the others go on. Opening the log again is what helps, or a new copy of the group.
//   - A node that lost its log must not come back under the same number. It could vote twice.
//
// # The log
//
// It is kept by package wal. One frame is what one turn made durable; its height counts frames,
// its first seq counts lines. Each line is one item. What an item carries (data of an entry, the
// description at a beginning) stands in the frame's one section, of class "raft", in the order of
// the lines, <length> bytes each; without such bytes there is no section.
//
//	start <group> <index> <term> <voters> <outgoing> <learners> <next> <length>
//	cut <group> <index> <term> <voters> <outgoing> <learners> <next> <length>
//	state <group> <term> <vote>
//	entry <group> <index> <term> <kind> <length>
//	again <group> <index> <term> <kind> <length>
//	commit <group> <index>
//	whole <group>
//	gone <group>
//
//	field      form              meaning
//	group      0 … 2^64-1        the group's number
//	index      0 … 2^64-1        place in the group's list; the first entry has 2, or what follows a start
//	term       0 … 2^64-1        Raft's term: of the entry, or of the node
//	vote       0 … 2^64-1        the node that got this node's vote in the term; 0: none
//	voters     numbers with ,    members that decide, ascending; - for none; so the next three:
//	outgoing                     while members change: those that decided before and still have a say
//	learners                     members that follow without a say
//	next                         of the outgoing ones, those that will be learners
//	kind       data or members   data: of the layer above (length 0: the first entry of a term);
//	                             members: a change of members, as Raft encodes it
//	length     0 … 2^30          bytes in the section
//
//	start   the group's log begins behind index. If it holds an entry of that index and term it
//	        keeps what follows, otherwise it is empty. The node's term is at least this one
//	cut     the same, but the log holds that entry and keeps what follows
//	state   term and vote of this node
//	entry   replaces the entry at index, if there is one, and removes all behind it
//	again   an entry of a group that is written once more, whole, so that old files can go; if the
//	        log holds it, this changes nothing
//	commit  entries up to index are committed
//	whole   all that the group needs stands in its newest start line and behind that
//	gone    the group was removed from this node
//
// The log may begin in the middle of a group's life, because old files are used again. Then a whole
// copy of the group follows, and lines before that mean nothing: the group counts from the first
// start line on that is followed by whole. Every prefix of the lines is a state in which the node
// may safely be.
//
// # Frames between nodes
//
// A frame carries messages of any number of groups to one node. All numbers are unsigned varints
// of the shortest form.
//
//	version=1 to (group type term logterm index commit reject hint context entries snapshot)…
//	context    length, bytes
//	entries    count, then for each: term index kind length, bytes
//	snapshot   0, or 1 index term voters outgoing learners next length, bytes; the lists with their count
//
// # Example
//
//	h, err := groups.Open(groups.Options{Node: 1, Log: id, Dir: dir, Rand: random})
//	err = h.Found(7, []groups.NodeID{1, 2, 3}, nil)
//	for {
//		... // h.Tick at each tick, h.Step for each frame that came, h.Propose for what is to be decided
//		for h.Ready() {
//			out, err := h.Turn(network.Send)
//			... // apply out.Committed in order; err: this node is dead until it is opened again
//		}
//	}
package groups
