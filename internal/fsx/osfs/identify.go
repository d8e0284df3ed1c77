package osfs

import "path/filepath"

// Identify returns what tells a folder from its copies: its inode, or 0 where that is unknown, and its absolute path.
func (d *Disk) Identify(name string) (inode uint64, path string) {
	info, err := d.root.Lstat(name)
	if err != nil {
		return 0, ""
	}
	path, _ = filepath.Abs(filepath.Join(d.root.Name(), name)) // empty on an error
	return inodeOf(info), path
}
