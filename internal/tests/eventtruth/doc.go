// Package eventtruth generates logs whose true times it knows, and requires that no search, hold or audit package misses an event
// whose true time it names.
//
// A log has one form of lines and one zone, and reaches a stream by one route, such as a file, a shipper or a library. The tests
// read no warnings. A route may refuse a file by its exit code, and must then store nothing of it.
package eventtruth
