//go:build !unix

package steady

import (
	"os"
	"time"
)

// ChangeTime is unknown here, so every file counts as changed just now.
func ChangeTime(*os.File) time.Time { return time.Now() }

// generated is false here, because there is no /proc.
func generated(*os.File) bool { return false }
