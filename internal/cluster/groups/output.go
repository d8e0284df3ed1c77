package groups

// Output is what a turn has for the layer above, in the order in which it is to be looked at.
type Output struct {
	// Installs say of groups that this node was too far behind.
	Installs []Install
	// Committed has at most one element for a group.
	Committed []Committed
	// Roles are those that changed.
	Roles []Role
	// Reads are answers to ReadIndex.
	Reads []Read
}

// Install says that a group's log begins behind Index on this node. The layer above must get from
// a peer what stands up to there, before it applies more entries of the group. After a restart it
// finds the same in Status.Begin.
type Install struct {
	Group GroupID
	Index uint64
	Term  uint64 // of the entry at Index
	Data  []byte // what Cut or Found was given; not to be changed
	From  NodeID // who sent it; 0: nobody, the log was found like that
}

// Committed are entries of a group that are decided for ever: apply them, in this order.
type Committed struct {
	Group   GroupID
	Entries []Entry // indexes ascend by one, over all turns
}

// Entry is one entry of a group.
type Entry struct {
	Index uint64
	Term  uint64
	Data  []byte // nil: the first entry of a term, or a change of members; not to be changed
}

// Role says who leads a group, as far as this node knows.
type Role struct {
	Group  GroupID
	Term   uint64
	Leader NodeID // 0: nobody
	// Leading is true once this node leads in Term and all entries of earlier terms were handed
	// out, with or before this.
	Leading bool
}

// Read answers one ReadIndex.
type Read struct {
	Group GroupID
	Ctx   uint64 // what ReadIndex was given
	// Index says that a read is linearizable once everything up to there is applied.
	Index uint64
	// Lost says that there is no answer: ask again.
	Lost bool
}
