package graven

import (
	"slices"
	"strings"

	"graven/internal/fsx"
)

// isDriveEntry reports whether a name is one that a file system, Windows, macOS or a storage appliance
// puts at the top of a drive by itself. A drive with only such names counts as empty.
func isDriveEntry(name string) bool {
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

// firstForeign returns the first entry that keeps a folder from counting as empty.
func firstForeign(entries []fsx.Entry) (name string, found bool) {
	i := slices.IndexFunc(entries, func(e fsx.Entry) bool { return !isDriveEntry(e.Name) })
	if i < 0 {
		return "", false
	}
	return entries[i].Name, true
}
