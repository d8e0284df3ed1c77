package check

import (
	"path"
	"slices"
	"strings"

	"graven/internal/storage/fsx"
)

// maxStrangers bounds the names in the note.
const maxStrangers = 10

// noteStrangers names the files and folders in a vault that are no part of it. They are no damage, but no erasure
// reaches them, and the rescue.sh of an earlier release writes decrypted values there without a warning.
//
// It looks only into the folders that mix several kinds of files, so its cost does not grow with the vault.
func (c *checker) noteStrangers() error {
	var strangers []string
	for _, folder := range []string{".", "blocks", "meta"} {
		entries, err := c.dir.ReadDir(folder)
		if err != nil { // the other steps report a folder that they need
			continue
		}
		for _, entry := range entries {
			if name := path.Join(folder, entry.Name); !belongs(name) {
				strangers = append(strangers, name)
			}
		}
	}
	if len(strangers) == 0 {
		return nil
	}
	if len(strangers) > maxStrangers {
		strangers = append(strangers[:maxStrangers], "and more")
	}
	c.note("the vault's folder has files that are no part of the vault, and that no backup, check or erasure covers: %s; "+
		"if they hold copies of values, as the output of rescue.sh does, move them out of the store or delete them", strings.Join(strangers, ", "))
	return nil
}

// belongs reports whether a vault, or a backup that is checked as one, can have a file or folder of this name.
func belongs(name string) bool {
	if slices.Contains([]string{"blocks/evicted", "backup.txt", "vaults.txt", "other-vaults", "keys", "lost+found"}, name) {
		return true
	}
	return slices.ContainsFunc(fsx.VaultRules(), func(r fsx.Rule) bool { return strings.HasPrefix(r.Pattern+"/", name+"/") })
}
