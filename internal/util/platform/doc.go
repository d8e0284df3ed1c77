// Package platform has the small system calls that differ between Unix and Windows, so that the large packages
// that use them need no files for one system. Each function is documented in platform_unix.go.
//
// Locks are in package filelock, error numbers in oserr, file names in filename, syncs in durable, and
// permissions in graven/internal/util/private.
package platform
