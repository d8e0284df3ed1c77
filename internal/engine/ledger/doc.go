// Package ledger is a vault's open files, and the state that replaying its log gives.
//
// A [Ledger] opens the log, the blocks, the tiles, the index and the state pages. It replays the records that index and
// state do not cover yet, and ends with a [Tip], on which the next record builds. A [View] reads it at one position.
//
// The live write path and every replay apply a transaction through the same functions, so they cannot disagree. The log
// and the blocks are the truth. Everything else is derived from them, is checked against the roots in the log before it
// is trusted, and is rebuilt if it is damaged.
//
// The package leaves no goroutines running and writes no records. It reaches the live vault only through [Owner] and [Recovery].
//
//	entry, err := l.View().Get(key)
package ledger
