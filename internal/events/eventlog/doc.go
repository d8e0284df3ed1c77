// Package eventlog keeps the event streams of a vault, whose format is in [graven/internal/format/record/events].
//
// Every way in takes the same steps. [Decode] turns an input into text, [Open] declares the stream, package eventfiling sorts the
// lines into batches, and the caller commits those as one transaction. The vault then checks them again.
//
// Package eventsearch searches a stream, and [Local] is its source for a vault's files.
package eventlog
