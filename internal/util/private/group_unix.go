//go:build unix

package private

import (
	"io/fs"
	"syscall"
)

func belongsTo(info fs.FileInfo, gid uint32) bool {
	st, ok := info.Sys().(*syscall.Stat_t)
	return ok && st.Gid == gid
}
