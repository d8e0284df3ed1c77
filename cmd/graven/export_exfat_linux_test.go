package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TestExportToExFAT uses a real disk that ignores case, refuses some names, and has no links or modes.
func TestExportToExFAT(t *testing.T) {
	for _, program := range []string{"unshare", "losetup", "mkfs.exfat", "mount.exfat-fuse"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Skipf("%s is not installed", program)
		}
	}
	if os.Getuid() != 0 {
		t.Skip("mounting an image requires root")
	}
	l := newTreeLab(t)
	l.create("d/README", "d/readme", "d/Docs/a", "d/docs/a", "d/\u00c4", "d/\u00e4", "d/what?", "d/zebra", "d/link -> zebra")
	l.ok("import d --metadata")
	const script = `
truncate -s 16M image && mkfs.exfat image >/dev/null && mkdir usb && device=$(losetup -f --show image) || exit 77
mount.exfat-fuse "$device" usb >/dev/null 2>&1; mounted=$?
losetup -d "$device"
[ $mounted = 0 ] || exit 77
for run in first second; do graven export usb/out; echo "$run export: $?"; done
graven get readme --out usb/out/readme; echo "other spelling: $?"
graven get README --out usb/out/README; echo "same spelling: $?"
echo "contents: $(cat usb/out/README usb/out/Docs/a usb/out/zebra), $(find usb/out -type f | wc -l) files"
umount usb`
	cmd := exec.CommandContext(t.Context(), "unshare", "-m", "sh", "-c", script)
	out, err := cmd.CombinedOutput()
	if err != nil && (cmd.ProcessState.ExitCode() == 77 || strings.HasPrefix(string(out), "unshare:")) {
		t.Skipf("cannot mount an exFAT image: %s", out)
	}
	for want, times := range map[string]int{
		`skipped readme: this disk does not distinguish "readme" from "README"`:     2,
		`skipped docs/a: this disk does not distinguish "docs" from "Docs"`:         2,
		"skipped \u00e4: this disk does not distinguish \"\u00e4\" from \"\u00c4\"": 2,
		"skipped what?: ": 2, "skipped link: ": 2, " export: 7": 2, "other spelling: 7": 1, "same spelling: 0": 1,
		"contents: d/READMEd/Docs/ad/zebra, 4 files": 1,
	} {
		if got := strings.Count(string(out), want); got != times {
			t.Errorf("%q occurs %d times, want %d", want, got, times)
		}
	}
	if t.Failed() {
		t.Logf("%v\n%s", err, out)
	}
}
