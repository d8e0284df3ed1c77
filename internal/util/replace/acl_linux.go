package replace

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// aclAttribute holds a file's POSIX access control list. With such a list, the group bits of the mode
// are an upper bound for the named users and groups, not the rights of the file's group. Copying the
// mode alone would give the group those rights.
const aclAttribute = "system.posix_acl_access"

// readACL returns the access control list of a file, or nil if it has none.
func readACL(path string) ([]byte, error) {
	size, err := unix.Getxattr(path, aclAttribute, nil)
	if noACL(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	acl := make([]byte, size)
	if size, err = unix.Getxattr(path, aclAttribute, acl); err != nil || size > len(acl) {
		return nil, errors.Join(errors.New("the access control list changed"), err)
	}
	return acl[:size], nil
}

// writeACL sets the access control list of f. For nil it removes the list that f got from its folder.
func writeACL(f *os.File, acl []byte) error {
	if acl != nil {
		return unix.Fsetxattr(int(f.Fd()), aclAttribute, acl, 0)
	}
	if _, err := unix.Fgetxattr(int(f.Fd()), aclAttribute, nil); noACL(err) {
		return nil
	}
	return unix.Fremovexattr(int(f.Fd()), aclAttribute)
}

func noACL(err error) bool {
	return errors.Is(err, unix.ENODATA) || errors.Is(err, errors.ErrUnsupported)
}
