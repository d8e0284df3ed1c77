package private

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"unsafe"

	"golang.org/x/sys/windows"
)

func exposed(path string, _ fs.FileInfo) fs.FileMode {
	sd, err := windows.GetNamedSecurityInfo(path, windows.SE_FILE_OBJECT, windows.OWNER_SECURITY_INFORMATION|windows.DACL_SECURITY_INFORMATION)
	if err != nil || sd == nil || !keepsOthersOut(sd) {
		return 0o007
	}
	return 0
}

// sensitive are the rights to read or change a file, or to obtain those rights.
const sensitive = windows.FILE_READ_DATA | windows.FILE_WRITE_DATA | windows.FILE_APPEND_DATA | windows.WRITE_DAC | windows.WRITE_OWNER |
	windows.GENERIC_READ | windows.GENERIC_WRITE | windows.GENERIC_ALL

// keepsOthersOut does not count entries that deny access, so it can only err on the safe side.
func keepsOthersOut(sd *windows.SECURITY_DESCRIPTOR) bool {
	owner, _, ownerErr := sd.Owner()
	list, _, listErr := sd.DACL()
	user, userErr := windows.GetCurrentProcessToken().GetTokenUser()
	if errors.Join(ownerErr, listErr, userErr) != nil || owner == nil || list == nil { // without a list, everyone has access
		return false
	}
	for i := range uint32(list.AceCount) {
		var entry *windows.ACCESS_ALLOWED_ACE
		if windows.GetAce(list, i, &entry) != nil {
			return false
		}
		if entry.Header.AceType == windows.ACCESS_DENIED_ACE_TYPE || entry.Header.AceFlags&windows.INHERIT_ONLY_ACE != 0 || entry.Mask&sensitive == 0 {
			continue
		}
		if entry.Header.AceType != windows.ACCESS_ALLOWED_ACE_TYPE {
			return false
		}
		// An elevated process makes Administrators the owner of its files, so the user is not always the owner.
		who := (*windows.SID)(unsafe.Pointer(&entry.SidStart))
		if !who.Equals(owner) && !who.Equals(user.User.Sid) && !who.IsWellKnown(windows.WinCreatorOwnerRightsSid) &&
			!who.IsWellKnown(windows.WinLocalSystemSid) && !who.IsWellKnown(windows.WinBuiltinAdministratorsSid) {
			return false
		}
	}
	return true
}

func create(dir Dir, name string) (*os.File, error) {
	const access = windows.FILE_GENERIC_READ | windows.FILE_GENERIC_WRITE | windows.WRITE_DAC
	h, err := createIn(dir, name, access, windows.FILE_NON_DIRECTORY_FILE, "")
	if err != nil {
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}
	return os.NewFile(uintptr(h), name), nil
}

func createTemp(dir, pattern string) (*os.File, error) {
	return create(Paths{}, filepath.Join(cmp.Or(dir, os.TempDir()), strings.TrimSuffix(pattern, "*")+rand.Text()[:16]))
}

func mkdir(dir Dir, name string) error {
	// Windows lets everyone pass through a closed folder, so its files and folders must inherit the list.
	h, err := createIn(dir, name, windows.FILE_GENERIC_READ, windows.FILE_DIRECTORY_FILE, "OICI")
	if err != nil {
		return &fs.PathError{Op: "mkdir", Path: name, Err: err}
	}
	return windows.CloseHandle(h)
}

func mkdirAll(path string) error {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(filepath.Clean(path)), 0o700); err != nil {
		return err
	}
	if err := mkdir(Paths{}, path); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return os.MkdirAll(path, 0o700) // it accepts a folder that has just appeared, and refuses a file
}

// createIn creates a file or folder together with its access list. If the list were set afterwards, another user
// could open the file in between and keep it open. The name is relative to the open parent, so the confinement of
// an [os.Root] holds. inherit has the flags of the list's entries, in SDDL.
func createIn(dir Dir, name string, access, kind uint32, inherit string) (h windows.Handle, err error) {
	user, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return 0, err
	}
	attributes := &windows.OBJECT_ATTRIBUTES{Attributes: windows.OBJ_CASE_INSENSITIVE}
	attributes.Length = uint32(unsafe.Sizeof(*attributes))
	list := fmt.Sprintf("D:P(A;%[1]s;FA;;;%[2]s)(A;%[1]s;FA;;;SY)(A;%[1]s;FA;;;BA)", inherit, user.User.Sid)
	if attributes.SecurityDescriptor, err = windows.SecurityDescriptorFromString(list); err != nil {
		return 0, err
	}
	name = filepath.Clean(name)
	if attributes.ObjectName, err = windows.NewNTUnicodeString(filepath.Base(name)); err != nil {
		return 0, err
	}
	parent, err := dir.OpenFile(filepath.Dir(name), os.O_RDONLY, 0)
	if err != nil {
		return 0, cmp.Or(errors.Unwrap(err), err)
	}
	defer parent.Close()
	attributes.RootDirectory = windows.Handle(parent.Fd())
	const share = windows.FILE_SHARE_READ | windows.FILE_SHARE_WRITE | windows.FILE_SHARE_DELETE
	err = windows.NtCreateFile(&h, access, attributes, new(windows.IO_STATUS_BLOCK), nil, windows.FILE_ATTRIBUTE_NORMAL, share,
		windows.FILE_CREATE, kind|windows.FILE_OPEN_REPARSE_POINT|windows.FILE_SYNCHRONOUS_IO_NONALERT, 0, 0)
	if status, ok := err.(windows.NTStatus); ok {
		return 0, status.Errno()
	}
	return h, err
}

func copyAccessList(f *os.File, from string) error {
	sd, err := windows.GetNamedSecurityInfo(from, windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION)
	if err != nil || sd == nil {
		return err
	}
	// SetSecurityInfo would add what the folder passes on, which the old file may not have had.
	return windows.SetKernelObjectSecurity(windows.Handle(f.Fd()), windows.DACL_SECURITY_INFORMATION, sd)
}
