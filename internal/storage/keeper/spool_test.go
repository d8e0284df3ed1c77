//go:build linux

package keeper_test

import (
	"os"
	"testing"

	"graven/internal/storage/keeper"
)

// A worker can write and remove the spool of a mirror, and gets to no other file through it.
func TestSpoolLeadsNowhere(t *testing.T) {
	names, _, _ := serving(t, keeper.ServeNode)
	const spool, log = "incoming/sensor", "vaults/main/log/log-0000000000000000.jsonl"
	must(t, names.Mkdir("incoming", 0o700), touch(names, spool), opened(names.OpenFile(spool, os.O_RDWR, 0)))
	refused(t, map[string]error{
		"a folder":             names.Mkdir("incoming/folder", 0o700),
		"a file in a folder":   touch(names, "incoming/folder/file"),
		"a temporary name":     touch(names, "incoming/.new-0-sensor"),
		"link a log file":      names.Link(log, "incoming/other"),
		"move a log file":      names.Rename(log, spool),
		"move a vault":         names.Rename("vaults/main", "incoming/main"),
		"link into a vault":    names.Link(spool, "vaults/main/blocks/sealed/ab/ab.blk"),
		"replace a checkpoint": names.Rename(spool, "vaults/main/checkpoint"),
		"rename a spool":       names.Rename(spool, "incoming/other"),
		"remove the folder":    names.Remove("incoming"),
	})
	must(t, names.Remove(spool))
	if _, ok := keeper.ParseName(spool); ok {
		t.Error("a spool counts as a name inside a vault")
	}
}
