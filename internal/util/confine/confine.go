package confine

// Limits are the files that a process keeps. All must be there.
type Limits struct {
	Read  []string // files, and folders with all that is in them, that can be read
	Write []string // folders in which regular files, folders and symbolic links can be made, changed and removed
}

// Done is what is in force.
type Done struct {
	Landlock int      // version of Landlock's interface (ABI) in the kernel; 0: paths are not limited
	Seccomp  bool     // system calls are filtered
	Missing  []string // what could not be had, and what that means; empty: all is as it should be
}
