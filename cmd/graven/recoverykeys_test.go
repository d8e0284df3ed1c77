package main

import (
	"path/filepath"

	"graven/cmd/graven/internal/cli"
)

// The files of a recovery key that only tests use. Scripts have them as $RECOVERY_PUB and $RECOVERY_KEY.
var recoveryPub, recoveryKey = testdataPath("recovery/test.pub"), testdataPath("recovery/test.key")

func testdataPath(name string) string {
	path, err := filepath.Abs(filepath.Join("testdata", name))
	cli.Must(err)
	return path
}
