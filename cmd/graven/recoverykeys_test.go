package main

import "path/filepath"

// The files of a recovery key that only tests use. Scripts have them as $RECOVERY_PUB and $RECOVERY_KEY.
var recoveryPub, recoveryKey = testdataPath("recovery/test.pub"), testdataPath("recovery/test.key")

func testdataPath(name string) string {
	path, _ := filepath.Abs(filepath.Join("testdata", name)) // as the command of another user, this program may not see its folder
	return path
}
