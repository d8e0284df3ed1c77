// Package locks is the lock manager of one SQL database: table locks, row locks and advisory locks,
// with PostgreSQL's modes and one deadlock detector for all of them.
//
// A lock has a [Name]. An [Owner], one for each session, holds it in some [Mode]s. Locks are released in the reverse
// order of their acquisition, back to a mark, which is what transactions and savepoints need. Lasting locks are
// outside that order: they are counted, and released one by one.
//
//	mark := owner.Mark()
//	outcome, err := manager.Acquire(ctx, owner, locks.Request{Name: name, Mode: locks.ForUpdate})
//	…
//	manager.Release(owner, mark)
//
// A lock can be soft ([Mode.Soft]). Soft locks conflict with the others as usual, but not with each other.
//
// Invariants:
//
//   - No two owners hold conflicting modes of one lock.
//   - Every waiting request conflicts with a holder, or with a request ahead of it in the queue.
//   - The owners that wait never form a cycle. The request that would close one gets [ErrDeadlock], unless the
//     cycle can be broken by letting a request pass others in a queue.
//
// In a cluster, the manager that counts is the leader's, behind a [Server]. Each node has a [Client] with one stream
// to it, whose end releases that node's locks, and each session has a [Remote]. A commit carries a token, which
// [Server.Pin] checks. A node grants soft locks and the read locks of plain queries itself, until the leader recalls
// them for a request that may conflict. [Server.Pause] empties the table for a planned change of leader.
// docs/decisions/0062-sql-locks-at-the-leader.md has the reasons.
//
// Constraints rest on the conditions of the ledger transaction, so a writer that takes no locks cannot break one.
package locks
