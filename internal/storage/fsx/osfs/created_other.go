//go:build !linux

package osfs

import "time"

func creationOf(string) time.Time { return time.Time{} }
