// Package locks is the lock manager of one SQL database in one process: table locks, row locks and advisory locks,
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
// Invariants:
//
//   - No two owners hold conflicting modes of one lock.
//   - Every waiting request conflicts with a holder, or with a request ahead of it in the queue.
//   - The owners that wait never form a cycle. The request that would close one gets [ErrDeadlock], unless the
//     cycle can be broken by letting a request pass others in a queue.
//
// The locks only decide who waits. Correctness rests on the conditions of the ledger transaction, so a writer in
// another process, which does not see these locks, cannot cause a lost update.
package locks
