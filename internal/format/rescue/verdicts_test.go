package rescue_test

import (
	"fmt"
	"os"
	"os/exec"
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

// The script reads the log more than once, so a write in between looks like damage.
func TestVaultThatIsWrittenToCannotTell(t *testing.T) {
	t.Parallel()
	split, err := exec.LookPath("split")
	must(t, err)
	v := vaultWith(t, "present", false)
	v.save("bin/split", fmt.Appendf(nil, "#!/bin/sh\n'%s' \"$@\" && echo '{}' >>log/log-0000000000000000.jsonl\n", split))
	must(t, os.Chmod(filepath.Join(v.dir, "bin/split"), 0o700))
	expectVerdict(t, v.dir, "", 4, "was written to while it was read")
}
