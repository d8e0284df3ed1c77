//go:build unix && !linux

package deploy

import "syscall"

func endsWithParent() *syscall.SysProcAttr { return nil }
