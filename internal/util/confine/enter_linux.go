package confine

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"unsafe"

	"github.com/landlock-lsm/go-landlock/landlock"
	ll "github.com/landlock-lsm/go-landlock/landlock/syscall"
	"golang.org/x/sys/unix"
	"kernel.org/pub/linux/libs/security/libcap/psx"
)

// What Landlock is to allow. To execute is allowed nowhere.
const (
	readFile = ll.AccessFSReadFile
	read     = readFile | ll.AccessFSReadDir
	write    = read | ll.AccessFSWriteFile | ll.AccessFSTruncate | ll.AccessFSRemoveFile | ll.AccessFSRemoveDir |
		ll.AccessFSMakeReg | ll.AccessFSMakeDir | ll.AccessFSMakeSym
)

// Enter confines this process and all its threads, for good. It is called once.
// After an error some of it may be in force, and the process should end.
func Enter(l Limits) (Done, error) {
	var d Done
	// A kernel without Landlock answers with an error, and so does a filter around this process.
	version, unpathed := ll.LandlockGetABIVersion()
	if unpathed != nil {
		d.Missing = append(d.Missing, fmt.Sprintf("Landlock (%v): the process can open every file that its user can", unpathed))
	} else {
		d.Landlock = version
	}
	rules, err := l.rules(d.Landlock)
	if err != nil {
		return d, err
	}
	// This must come before Landlock: in a cgo build, psx finds the threads of the
	// process in /proc, and aborts the process if it cannot read there.
	if err := dropCapabilities(); err != nil {
		return d, fmt.Errorf("dropping capabilities: %w", err)
	}
	if err := landlock.V11.BestEffort().Restrict(rules...); err != nil {
		return d, fmt.Errorf("restricting paths with Landlock: %w", err)
	}
	unix.Umask(0o077)
	if err := errors.Join(
		unix.Setrlimit(unix.RLIMIT_CORE, &unix.Rlimit{}),
		unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0), // nor can others of the same user look into its memory
	); err != nil {
		return d, fmt.Errorf("disabling core dumps: %w", err)
	}
	// Last, since it forbids most of the calls above.
	unfiltered := filter()
	if unfiltered != nil {
		d.Missing = append(d.Missing, fmt.Sprintf("seccomp (%v): the process can make sockets, start programs, and change modes and times of files; before Landlock 3 also empty them", unfiltered))
	}
	d.Seccomp = unfiltered == nil
	if unpathed != nil && unfiltered != nil {
		return d, fmt.Errorf("nothing confines this process: Landlock: %w; seccomp: %w", unpathed, unfiltered)
	}
	return d, nil
}

func (l Limits) rules(version int) ([]landlock.Rule, error) {
	var rules []landlock.Rule
	for _, name := range l.Read {
		info, err := os.Stat(name)
		if err != nil {
			return nil, fmt.Errorf("a path that is to stay readable must exist: %w", err)
		}
		access := landlock.AccessFSSet(readFile)
		if info.IsDir() {
			access = read
		}
		rules = append(rules, landlock.PathAccess(access, name))
	}
	for _, name := range l.Write {
		if info, err := os.Stat(name); err != nil {
			return nil, fmt.Errorf("a folder that is to stay writable must exist: %w", err)
		} else if !info.IsDir() {
			return nil, fmt.Errorf("%s is to stay writable, but is not a folder", name)
		}
		rule := landlock.PathAccess(write, name)
		if version >= 2 { // the first version never lets a file go from folder to folder
			rule = rule.WithRefer()
		}
		rules = append(rules, rule)
	}
	return rules, nil
}

// Read lets this process open some files and folders for reading, and no others at all, for good. It is for one
// that has to make connections. What is not there is passed over.
func Read(names ...string) error {
	if _, err := ll.LandlockGetABIVersion(); err != nil {
		return fmt.Errorf("restricting paths with Landlock: %w", err)
	}
	rules, err := Limits{Read: slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		_, err := os.Stat(name)
		return err != nil
	})}.rules(0)
	if err != nil {
		return err
	}
	return landlock.V8.BestEffort().RestrictPaths(rules...) // later versions would forbid to connect to sockets
}

// dropCapabilities takes them from every thread, since on Linux each has its own.
func dropCapabilities() error {
	// First what an executed program could get: one after the other until there is no
	// next, or none if this is not root. Nearly all the time that Enter takes goes here.
	for c := uintptr(0); ll.AllThreadsPrctl(unix.PR_CAPBSET_DROP, c, 0, 0, 0) == nil; {
		c++
	}
	header, nothing := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, [2]unix.CapUserData{}
	if _, _, errno := psx.Syscall3(unix.SYS_CAPSET, uintptr(unsafe.Pointer(&header)), uintptr(unsafe.Pointer(&nothing)), 0); errno != 0 {
		return errno
	}
	return nil
}

// Available returns an error if this kernel, or a container around this process, lacks a part of what [Enter] uses.
func Available() error {
	if _, err := ll.LandlockGetABIVersion(); err != nil {
		return fmt.Errorf("the kernel offers no Landlock: %w", err)
	}
	if _, err := unix.PrctlRetInt(unix.PR_GET_SECCOMP, 0, 0, 0, 0); err != nil {
		return fmt.Errorf("the kernel offers no seccomp: %w", err)
	}
	return nil
}
