// Package mesh lets the nodes of a cluster talk to each other: short frames that may get
// lost, for consensus, and HTTP requests, for all that is large or wants an answer. It knows
// nothing of what it carries.
//
// # Model
//
// Every node connects to each of its peers and keeps that one connection: TLS 1.3, on which
// both sides show a certificate, with HTTP/2 inside. It carries what this node sends; what the
// peer sends comes over the connection that the peer made. So there are two for each pair, and
// a network that works in one direction only shows as such. With [Options.Bulk], each has a
// second connection for large transfers.
//
//	this node                                     its peer
//	Send ──▶ queue ──▶ POST /frames ────────────▶ Receive
//	Client ──────────▶ any other path ──────────▶ Handler
//	           beat ──▶ GET /hello ─────────────▶ (who are you, what do you speak)
//
// # Invariants
//
//   - Nobody speaks for another: who asks is the node whose name is in his certificate, and the
//     id that he gives must be that of the peer with this name.
//   - Frames of one peer are received whole, one at a time, and in the order in which they were
//     sent. Some may be missing, at any place: what did not fit in the queue, and what was on
//     its way when a connection ended. None comes twice.
//   - Send never waits. What is kept for a peer that takes nothing is bounded, and of no
//     concern to the others.
//   - Memory for what arrives grows with the bytes that are there, never with what is claimed.
//   - A connection over which nothing comes back for Options.Quiet is given up, whether or not
//     the network says that it ended.
//
// # Frames
//
// The body of POST /frames is frames, one behind the other, each with a header of 32 bytes.
// Numbers are big-endian.
//
//	 0  4  length of what follows the header, at most MaxFrame
//	 4  2  protocol
//	 6  2  zero
//	 8  8  id of the sending node
//	16 16  id of the cluster
//	32  …  the frame
//
// Every request has three headers: Graven-Cluster (32 hexadecimal digits), Graven-Node (a
// decimal number) and Graven-Protocols, the lowest and the highest number that the sender
// speaks, as in 1-2. Both sides take the highest that both know, and /hello answers with it in
// Graven-Protocol. To change the protocol, a release speaks the old one and the new one; when
// all nodes run it, the next may drop the old one. A request for /hello may also have
// Graven-Introduction, with [Options.Introduction] in base64.
//
// # Certificates
//
// A cluster has an authority of its own, see [NewAuthority] and [Issue]. The certificate of a
// node has its name as a DNS name and in the URI graven://cluster/node/NAME. The URI is what
// counts: a DNS name may also be there because the node can be reached by it. A second URI,
// graven://cluster/id/ID, binds the certificate to one node id, see [Issue]. Files that change
// are read again within seconds, see [LoadIdentity]; connections that exist stay. To
// change the authority, let all nodes trust the old one and the new one, then give them new
// certificates, then take the old one away.
package mesh
