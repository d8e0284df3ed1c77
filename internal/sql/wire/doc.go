// Package wire lets clients of PostgreSQL talk to databases of package sql: psql, pgx, JDBC and what is built on
// them. It speaks version 3 of the protocol, with TLS, SCRAM-SHA-256, both kinds of queries, COPY and cancellation.
//
// Each connection has a goroutine, which reads a message, does what it says, and writes the answer; see
// [conn.serve]. A panic in one ends that connection alone. A client gets memory for what he has sent, not for what he
// announces, and what is kept for him has a limit; if he hangs up, his statement ends.
package wire
