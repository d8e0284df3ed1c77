package backup_test

import (
	"crypto/sha256"
	"fmt"
	"strings"
)

// rehashed corrects the hash in the last line of a manifest, as the release that wrote it would.
func rehashed(text string) string {
	return fmt.Sprintf("%s%x\n", text[:len(text)-65], sha256.Sum256([]byte(text[:strings.LastIndex(text, "# end ")])))
}
