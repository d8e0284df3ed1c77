package replace

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// sharedWithOneUser lets the owner and user 1234 read and write, but not the group. It shows as 0660.
func sharedWithOneUser() []byte {
	const none = 1<<32 - 1
	acl := binary.LittleEndian.AppendUint32(nil, 2)
	for _, e := range [][3]uint32{{0x01, 6, none}, {0x02, 6, 1234}, {0x04, 0, none}, {0x10, 6, none}, {0x20, 0, none}} {
		acl = binary.LittleEndian.AppendUint32(acl, e[0]|e[1]<<16)
		acl = binary.LittleEndian.AppendUint32(acl, e[2])
	}
	return acl
}

func TestAccessControlLists(t *testing.T) {
	dir, acl := t.TempDir(), sharedWithOneUser()
	must(t, os.WriteFile(filepath.Join(dir, "with"), nil, 0o600), os.WriteFile(filepath.Join(dir, "without"), nil, 0o640))
	if err := unix.Setxattr(filepath.Join(dir, "with"), aclAttribute, acl, 0); err != nil {
		t.Skipf("cannot set an access control list: %v", err)
	}
	must(t, unix.Setxattr(dir, "system.posix_acl_default", acl, 0))
	for name, want := range map[string][]byte{"with": acl, "without": nil} {
		_, err := File(Path(dir), name, Options{}, text("new"))
		must(t, err)
		if got, err := readACL(filepath.Join(dir, name)); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s has the list %x, want %x; %v", name, got, want, err)
		}
	}
}
