// Package eventsearch runs a search of an event stream on all cores.
//
// It takes the batches of some hours from a [Source], which shows only what a proof shows, and filters them itself. The package
// does not use the engine, so clients search as the command does.
package eventsearch
