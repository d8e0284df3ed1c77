package target

import (
	"os"
	"path/filepath"
	"testing"

	"graven/internal/testkit/tally"
)

// TestTokenFile: a token that root hands to a group is taken, and no other that a group may read.
func TestTokenFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("a-token-of-the-tests"), 0o600); err != nil {
		t.Fatal(err)
	}
	root := os.Geteuid() == 0
	for _, c := range []struct {
		mode  os.FileMode
		owner int
		taken bool
	}{{0o440, 0, true}, {0o460, 0, false}, {0o444, 0, false}, {0o440, 12345, false}, {0o400, 12345, true}} {
		if !root && c.owner == 0 {
			tally.SkipCheck(t, "only root can make a file of root with mode "+c.mode.String())
			continue
		}
		if root {
			if err := os.Chown(file, c.owner, -1); err != nil {
				t.Fatal(err)
			}
		}
		if err := os.Chmod(file, c.mode); err != nil {
			t.Fatal(err)
		}
		if _, err := ReadToken(file); (err == nil) != c.taken {
			t.Errorf("%v of user %d: %v; wanted it to be taken: %v", c.mode, c.owner, err, c.taken)
		}
	}
}
