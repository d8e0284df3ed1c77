// Package eventfiling turns an input into batches of events, whose format is in [graven/internal/format/record/events].
//
// A [Splitter] cuts the input into lines and unwraps lists of events. A [Filer] sorts the lines into batches, and counts what it
// had to guess. The package does not use the engine, so clients file events as a server does.
package eventfiling
