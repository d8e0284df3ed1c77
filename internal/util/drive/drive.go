// Package drive knows the names that systems put on a drive by themselves.
package drive

import "strings"

// IsSystemEntry reports whether a name is one that a file system, Windows, macOS or a storage appliance
// puts at the top of a drive by itself. A drive with only such names counts as empty.
func IsSystemEntry(name string) bool {
	switch name = strings.ToLower(name); name {
	case "lost+found", "lost.dir", // fsck, Android
		"system volume information", "$recycle.bin", "recycler", "recycled", "desktop.ini", "thumbs.db", "autorun.inf", // Windows
		"network trash folder", "temporary items", "thevolumesettingsfolder", "icon\r", // macOS
		"@eadir", "#recycle", "#snapshot", "@recycle": // network storage
		return true
	}
	number, recovered := strings.CutPrefix(name, "found.") // chkdsk
	return strings.HasPrefix(name, ".") || recovered && len(number) == 3 && strings.Trim(number, "0123456789") == ""
}
