package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"graven/internal/testkit/tally"
)

// TestBackupWithKeysToExFAT uses a real disk without links or modes, as a USB drive is.
func TestBackupWithKeysToExFAT(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	for _, program := range []string{"unshare", "losetup", "mkfs.exfat", "mount.exfat-fuse"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("%s is not installed", program)
		}
	}
	if os.Getuid() != 0 {
		t.Skip("mounting an image requires root")
	}
	const script = `
truncate -s 16M image && mkfs.exfat image >/dev/null && mkdir usb && device=$(losetup -f --show image) || exit 77
mount.exfat-fuse "$device" usb >/dev/null 2>&1; mounted=$?
losetup -d "$device"
[ $mounted = 0 ] || exit 77
trap 'umount usb' EXIT
set -e
graven keygen --type recovery --out recovery.key >recovery.pub
graven init --recovery-key recovery.pub
graven retention set main --encrypt
for name in ann bob; do echo "value of $name" | graven put $name --data-subject $name; done
graven backup usb/backup
graven shred --data-subject ann --reason asked
graven backup usb/backup --verify
graven restore usb/backup --recovery-key recovery.key --store restored
graven get bob --store restored
echo "shredded keys: $(cat usb/backup/keys/*/data/*.keys | grep -c ' shredded ')"`
	cmd := exec.CommandContext(t.Context(), "unshare", "-m", "sh", "-c", script)
	cmd.Dir, cmd.Env = t.TempDir(), docsEnv()
	out, err := cmd.CombinedOutput()
	if err != nil && (cmd.ProcessState.ExitCode() == 77 || strings.HasPrefix(string(out), "unshare:")) {
		t.Skipf("cannot mount an exFAT image: %s", out)
	}
	if err != nil || !strings.HasSuffix(string(out), "value of bob\nshredded keys: 1\n") {
		t.Errorf("%v\n%s", err, out)
	}
}
