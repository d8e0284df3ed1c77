// Package eventlibs tests the calls for events of embedded Go and of the Go client with the same scenarios.
package eventlibs
