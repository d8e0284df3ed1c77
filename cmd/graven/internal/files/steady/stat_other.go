//go:build !unix

package steady

import (
	"os"
	"time"
)

// changeTime is unknown here, so every file counts as changed just now.
func changeTime(*os.File) time.Time { return time.Now() }

// generated is false here, because there is no /proc.
func generated(*os.File) bool { return false }
