package filetree

// A folder that was moved looks like many deleted files. An import cannot tell, so it reports them. Their history stays.

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// manyDeletions is the count from which a deletion is reported, if it covers a whole folder or half of the tree.
const manyDeletions = 10

// deletionTally counts the deleted keys of an import.
type deletionTally struct {
	files, deleted int            // of the keys under the prefix
	emptied        map[string]int // by the highest folder that has no file left
}

// note counts the deletion of a file's key.
func (d *deletionTally) note(t *Tree, path string) {
	d.deleted++
	for end, c := range path {
		if c != '/' {
			continue
		}
		if n := t.find(path[:end]); n == nil || !n.hasFiles() {
			if d.emptied == nil {
				d.emptied = map[string]int{}
			}
			d.emptied[path[:end]]++
			return
		}
	}
}

// warnings names the folders that had many files, and have lost them all.
func (d *deletionTally) warnings() (warnings []string) {
	const advice = "if that is a mistake, such as a drive that is not mounted, import again once the files are back"
	var folders []string
	for _, folder := range slices.Sorted(maps.Keys(d.emptied)) {
		if count := d.emptied[folder]; count >= manyDeletions {
			folders = append(folders, fmt.Sprintf("%q (%d)", folder, count))
		}
	}
	if most := 5; len(folders) > most {
		folders = append(folders[:most], fmt.Sprintf("and %d more", len(folders)-most))
	}
	if len(folders) > 0 {
		warnings = append(warnings, fmt.Sprintf("--delete covers all keys of folders that have no files left: %s; %s", strings.Join(folders, ", "), advice))
	}
	if d.deleted >= manyDeletions && 2*d.deleted >= d.files {
		warnings = append(warnings, fmt.Sprintf("--delete covers %d of the %d keys of this tree; %s", d.deleted, d.files, advice))
	}
	return warnings
}
