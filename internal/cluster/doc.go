// Package cluster lets several machines hold the vaults of one ledger, so that any of them may
// die. What was acknowledged is on the disks of a majority; every replica applies the same groups
// with the same function and has the same bytes.
//
// # Model
//
//	server ─▶ Node ─▶ store of this machine, whose vaults have the cluster's log (base.Host.Share)
//	            │
//	            ├── steward    who belongs to what; the directory says it
//	            ├── shards     one goroutine each: apply what was decided to its vaults
//	            ├── loop       one goroutine: package groups, all Raft groups over one log
//	            ├── spreader   asks for groups of a peer that leads more
//	            ├── notary     lets the nodes cosign what this one publishes, each with its own key
//	            └── network    package mesh: frames, and requests between nodes
//
// Group 0 is the directory: which nodes there are, in which regions, and where each vault
// belongs. It knows names of vaults, no keys and no values in them. Every region has shards, groups whose members
// are the nodes of that region; a shard carries many vaults. A vault never leaves the nodes of
// its region: no other node is a member of its shard, and a node elsewhere says where to ask.
//
// # The way of a write
//
//	leader: vault's committer ─▶ replica.Append, Sync ─▶ loop: one append, one sync for all vaults ─▶ peers
//	        a majority has it ◀── log and blocks, receipt ◀── Sync returns
//	others: loop hands the entry to its shard ─▶ Vault.Apply
//
// # Invariants
//
//   - A replica leads a vault only while its node leads the shard and has applied everything of
//     earlier terms. An entry names the term that it was proposed in and counts in no other.
//   - How far a replica has come is known from its vault alone. After a restart the log hands
//     entries out again, and the vault passes over those that it has.
//   - An entry leaves the log only when it is settled in the vaults of this node.
//   - One shard at a time carries a vault. Where two logs on one disk speak of it, the one that begins
//     with more moves has it.
//   - A replica that finds itself different from the others stops, says so, and is made again.
//   - Private keys of vaults travel between nodes of a region, over the mesh; they are in no log
//     and no snapshot. The cosigning key of a node never leaves it.
//   - So do data keys. Each is on a majority before a value uses it, and stays so when members change.
//   - A leader whose clock is in doubt asks its peers before it dates a record of a vault with retention.
//   - A node cosigns what its replica has, and never two histories of one log.
//
// # Entries of a shard
//
// An entry is a packed group (package wal: one line and the group's own lines and artifacts), or
// one line of JSON: {"create":{…}} founds a vault or takes one in, {"leave":{…}} lets one go to
// another shard, see move.go. {"mirror":{…}} decides the checkpoint of a mirror, see mirrors.go. Entries of the directory are lines of JSON, see
// directoryCommand.
package cluster
