// Package tenants serves many stores by many processes, so that who takes over one of them has
// one tenant's data, and who brings one down brings down no other.
//
//	         ┌─────────────── supervisor: starts the others, and opens no data ──────────────┐
//	clients ─▶ gateway ── HTTP over a unix socket ──▶ worker of a tenant ── names ──▶ keeper
//	           TLS, who asks                          its store, its user               changes names
//	           no data                                reads files, no more              by fixed rules
//
// A tenant is a folder that holds a store; its name is the folder's. Each has a worker, with the
// folder's owner as its user where the supervisor is root. The sockets that workers answer on
// belong to the supervisor: requests wait there while a worker that has died is started again.
//
// What a worker cannot do is package graven/internal/util/confine's, and what may happen to the names
// in its store package graven/internal/storage/keeper's. How much of that is in force is its [Level].
//
// A worker cannot create sockets. The supervisor connects for it, to a [Destination] that the operator
// allows, and passes the open socket. It also replaces a process whose heartbeats stop. A tenant can
// have its own secrets, signer and cluster ticket; see [Setting]. What requires the supervisor's
// credentials, such as a bucket, is a [Provision].
//
// A tenant's requests begin with /t/NAME, or have a header that names it, and go on as on a server of one store.
package tenants
