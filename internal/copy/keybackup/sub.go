package keybackup

import "path/filepath"

// Sub returns a folder of a place that [Open] has returned. It is the place that Open gives for PLACE/NAME, and shares the
// connections and credentials of its parent.
func Sub(parent Place, name string) Place {
	if b, ok := parent.(bucket); ok {
		b.Prefix += name + "/"
		return b
	}
	return folder(filepath.Join(string(parent.(folder)), name))
}
