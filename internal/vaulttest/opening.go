package vaulttest

import (
	"strings"

	"graven/internal/fsx"
)

// HangingDisk lets files of one folder open only when it is told to go on.
type HangingDisk struct {
	fsx.Disk
	Folder string
	GoOn   chan bool // until it is closed
}

func (d HangingDisk) Open(name string, mode fsx.Mode) (fsx.File, error) {
	if strings.HasPrefix(name, d.Folder) {
		<-d.GoOn
	}
	return d.Disk.Open(name, mode)
}
