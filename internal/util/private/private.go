// Package private decides whether the permissions of a file keep a secret from other users.
// Every check of a key, token or passphrase file uses it.
//
// A file is private if only its owner has access. The environment variable [Variable] can name one
// group that may have access too. Kubernetes requires this: it gives a pod's volumes to the group in
// fsGroup, and adds that group's permissions to every file. Access for any other group, or for
// everyone, is never private.
//
// The group is part of the process's environment. It is never read from a store, because the members
// of a group that can write there could then declare themselves trusted.
//
// Windows has access lists instead of modes. There, a file is private if its list admits only its owner, the
// process's user, SYSTEM and Administrators. Windows ignores the mode of a new file, so secrets are created with
// [Create] and [Mkdir].
package private

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	"strconv"
)

// Variable is the environment variable with the numeric ID of the trusted group.
const Variable = "GRAVEN_TRUSTED_GROUP"

// TrustedGroup returns the group that [Variable] names. ok is false if the variable is empty or invalid.
func TrustedGroup() (gid uint32, ok bool, err error) {
	text := os.Getenv(Variable)
	if text == "" {
		return 0, false, nil
	}
	// Names are not accepted: containers and confined workers have no group database.
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil || n == math.MaxUint32 {
		return 0, false, fmt.Errorf("%s %q: expected a numeric group ID, such as the fsGroup of a pod", Variable, text)
	}
	return uint32(n), true, nil
}

// Exposed returns the permission bits that give access to the file at path, which info describes, to users other
// than its owner and the trusted group. The file is private if there are none. On Windows they are the bits for
// everyone, unless the file's access list is known to be private.
func Exposed(path string, info fs.FileInfo) fs.FileMode { return exposed(path, info) }

// CopyAccessList gives a file from [Create] the access list of the file at a path. Only Windows supports it.
func CopyAccessList(f *os.File, from string) error { return copyAccessList(f, from) }
