// Package confine lets a process take rights away from itself, for good, and
// then shows that they are gone.
//
// It is for a process that serves one tenant. Once it has opened what it needs
// it calls Enter; from then on whoever takes it over, with whatever system
// calls, has the files that were named, the descriptors that are open, and
// nothing else. Two parts of Linux do it, and neither is enough alone:
//
//   - Landlock knows paths: what lies outside of Limits cannot be opened, what
//     is only to be read cannot be written, renamed, linked or removed. It does
//     not know chmod, chown, the times of a file, and most kinds of sockets.
//   - seccomp knows calls, and no paths. The filter is a list of what is allowed
//     (calls.go), so that a call which a later kernel brings is refused too. No
//     socket can be made, no program started, no other process touched.
//
// Besides, the process loses its capabilities, leaves no core dump, and makes
// files for its user alone. All threads lose the same.
//
// What is open stays open, with all that its descriptor allows: that is the
// caller's to think of, and Inherited lists what came from outside. So are
//
//   - sockets: hand over streams, since over a datagram socket anybody can be
//     written to who has an address;
//   - files to append to: a process can take O_APPEND off its descriptor, unless
//     the file itself is for appending alone (chattr +a);
//   - /proc, which must not be in Limits: it has the memory of processes.
//
// Kernels differ in what they have, and a container or systemd may forbid what
// the kernel has. Done.Missing says so, and Probe tries:
//
//	done, err := confine.Enter(confine.Limits{Read: []string{store}, Write: []string{scratch}})
//	…
//	possible, err := confine.Probe(sealed, foreign, scratch)
package confine
