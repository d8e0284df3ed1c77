//go:build !unix || aix || solaris

package client

// flock does nothing here: of two processes with one file the slower one may put back an older
// checkpoint, and the next client knows less than it could. A lock that is a file would stay
// behind a process that was killed, and stop all others.
func flock(string) (unlock func() error, err error) { return func() error { return nil }, nil }
