//go:build !linux

package replace

import "os"

// Access control lists are carried over on Linux only.

func readACL(string) ([]byte, error) { return nil, nil }

func writeACL(*os.File, []byte) error { return nil }
