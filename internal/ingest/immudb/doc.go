// Package immudb imports an immudb database into a vault, through immudb's REST API.
//
// [Run] reads the source twice. The first pass recomputes the hash chain up to the server's state, writes nothing to
// the vault, and keeps the hash of each transaction in a scratch file. The second pass reads the transactions again,
// compares each with the scratch file, and commits it. So a server cannot pass the check with one history and have
// another imported.
//
// Everything is decoded from the entries that the chain covers, also the definitions and rows of SQL tables. No
// result of a query is trusted.
//
// Each commit replaces a cursor, which holds the header of the source transaction and the digests of its entries. The
// history of the cursor is therefore the evidence from which the chain can be recomputed. A server commits keys and
// SQL statements through separate interfaces, so there are two cursors: a key, and a row. The newer one counts.
//
// Every entry ends with an [Outcome], which is stored in the evidence and counted in the [Report].
package immudb
