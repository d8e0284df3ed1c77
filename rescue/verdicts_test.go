package rescue_test

import (
	"os"
	"path/filepath"
	"testing"
)

// The checkpoint is derived, so its loss is no damage. But nothing then shows that the log is complete.
func TestMissingCheckpointCannotTell(t *testing.T) {
	t.Parallel()
	v := vaultWith(t, "present", false)
	must(t, os.Remove(filepath.Join(v.dir, "checkpoint")))
	for _, vkey := range []string{"", newLogKey(t, "graven.local/x").public} {
		expectVerdict(t, v.dir, vkey, 4, "checkpoint: it is missing")
	}
}
