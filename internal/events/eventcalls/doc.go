// Package eventcalls appends and searches events for the Go libraries, without the engine.
//
// A call files its events itself, and commits the batches to a [Vault] as one transaction. The keys and the values depend only
// on the events, the stream's settings, the id and the moment of the call. So a repeated call is the same request, which the
// vault answers with the first receipt. No key depends on the content of an event, because keys outlive an erasure.
package eventcalls
