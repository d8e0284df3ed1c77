// Command bench measures Graven beside other ledgers and stores, on one machine, in
// one run:
//
//	cd bench && go run .
//
// It is a module of its own, so that what the peers need never becomes a
// dependency of Graven. It runs on Linux.
//
// A [Peer] is a store that can be opened and closed. What else it can do, it says by
// the interfaces in peer.go; a workload takes the peers that have the one it needs.
// Besides Graven these are ledgers (immudb, embedded and as a server; Tessera),
// authenticated trees (memiavl and IAVL v2, with the build tag iavl), stores
// without proofs (bbolt, Pebble), and raw, which is no store to use: the same bytes in
// one file, a sync for each group, a map in memory. Raw is the limit of the machine, as
// far as a program this simple can reach it.
//
// The work (keys of 32 random bytes, values of 256; a write returns when it is
// durable):
//
//   - machine: what one hash, one signature, one sync, one write cost here (raw only)
//   - commit: single entries by 1, 16, 64 and 256 writers at a time
//   - cluster: the same over a network, to processes of their own, one or three
//   - clients: puts and gets of the Python and TypeScript clients, compared with plain HTTP
//   - guarded: single entries by 16 writers, each if its key is absent
//   - append: records without a key by 1, 256 and 4,000 at a time, until provable
//   - vaults: 256 writers on one ledger, and spread over 100 of one store
//   - growth: the load with a hundredth and a tenth of the entries
//   - load: n entries, 1,000 a transaction, 4 committers, until all can be read
//   - budget: the peak memory of that load and some gets, in one vault and spread over 100
//   - get: random keys that are there and keys that are not, by 1 and 2 readers
//   - verify: a proof made and checked, in the loaded store (wide transactions) and
//     in one of transactions with a single entry
//   - list: 100 keys in a row, without and with the proof that none is missing
//   - sql: single statements of one connection, on a table of n rows with an index
//   - bulk: a table of n rows loaded by COPY and by INSERT, summed and indexed
//   - reports: the server's CPU time for joins, groups and lookups, with n rows in the largest table
//   - s3: puts of 4 KiB by 64 clients, and objects of 256 MiB, through the S3 API
//   - events: audit events in batches of 100, their disk space, and searches among n and 10n of them
//   - open: after a clean end, and after a process was killed while it had the
//     store open with n/10 entries more
//   - commands: the CPU time and memory of the graven command, with n/10 and n keys
//   - size: one vault that is loaded in stages and measured at n/30, n/3 and n keys
//
// Each peer's part of each workload runs in a process of its own (child.go), so
// that its memory is its own. The peers take turns within a round, and there are
// several rounds (run.go): compare the ratios, not the seconds. What the peers are
// spared or charged is said in README.md, beside how to read the tables.
package main
