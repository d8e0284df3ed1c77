//go:build !unix && !windows

package private

import "io/fs"

func belongsTo(fs.FileInfo, uint32) bool { return false }
