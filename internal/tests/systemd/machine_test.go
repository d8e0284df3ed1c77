//go:build systemd && linux

// Package systemd runs the .deb under a real systemd: make test-systemd. It has no code of its own.
//
// Each test boots a container from the Debian system that .ci/install-systemd builds. The container has only a loopback
// interface, and its changes go to a temporary folder.
package systemd

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"graven/internal/testkit/proctest"
)

const image = "/opt/graven-systemd"

// bootScript runs in a mount namespace of its own. It uses the image's systemd-nspawn, which makes its cgroups below
// those that it is started in.
const bootScript = `
mount -t overlay overlay -o "lowerdir=$IMAGE,upperdir=changes,workdir=work" root
mount -t tmpfs tmpfs /run
for group in $CGROUPS; do echo $$ >"$group/cgroup.procs"; done
loader=$(ls "$IMAGE"/usr/lib/*-linux-gnu*/ld-linux*)
exec "$loader" --library-path "${loader%/*}:${loader%/*}/systemd" "$IMAGE/usr/bin/systemd-nspawn" --boot --directory root \
	--private-network --register=no --keep-unit --link-journal=no --resolv-conf=off --timezone=off --console=read-only \
	--system-call-filter='landlock_create_ruleset landlock_add_rule landlock_restrict_self' \
	--bind "$PWD/share:/share" --bind "$DISK:/mnt/backup"
`

// machine is a container with systemd.
type machine struct {
	t       *testing.T
	dir     string
	disk    string // the folder that is mounted at /mnt/backup
	cgroups []string
	nspawn  *proctest.Process
	init    string // the process id of systemd, outside the container
}

func newMachine(t *testing.T) *machine { return newMachineWithDisk(t, t.TempDir()) }

func newMachineWithDisk(t *testing.T, disk string) *machine {
	if _, err := os.Stat(image); err != nil || os.Geteuid() != 0 {
		t.Skip("booting systemd requires root and .ci/install-systemd")
	}
	m := &machine{t: t, dir: t.TempDir(), disk: disk}
	for _, name := range []string{"root", "changes", "work", "share"} {
		m.must(os.Mkdir(filepath.Join(m.dir, name), 0o755))
		m.must(os.Chmod(filepath.Join(m.dir, name), 0o755))
	}
	m.makeCgroups()
	t.Cleanup(func() {
		if t.Failed() && m.init != "" && !m.nspawn.Ended() {
			journal, _ := m.try("journalctl --no-pager --lines 60 --unit 'graven*'")
			t.Log(journal)
		}
		m.powerOff()
	})
	m.boot()
	return m
}

func (m *machine) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

// makeCgroups supports the unified layout, which has the first tree, and the hybrid one.
func (m *machine) makeCgroups() {
	name := "graven-test-" + rand.Text()
	for _, tree := range []string{"/sys/fs/cgroup", "/sys/fs/cgroup/systemd", "/sys/fs/cgroup/unified"} {
		if _, err := os.Stat(filepath.Join(tree, "cgroup.procs")); err != nil {
			continue
		}
		group := filepath.Join(tree, name)
		if err := os.Mkdir(group, 0o755); err != nil {
			m.t.Skipf("booting systemd requires a cgroup: %v", err)
		}
		m.cgroups = append(m.cgroups, group)
		m.t.Cleanup(func() { proctest.Eventually(m.t, func() error { return removeCgroup(group) }) })
	}
}

func removeCgroup(group string) error {
	var folders []string
	err := filepath.WalkDir(group, func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			folders = append(folders, name)
		}
		return err
	})
	for _, folder := range slices.Backward(folders) {
		err = errors.Join(err, os.Remove(folder))
	}
	return err
}

// boot returns when all enabled units have started.
func (m *machine) boot() {
	cmd := exec.Command("sh", "-ec", bootScript)
	cmd.Dir = m.dir
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "IMAGE=" + image, "DISK=" + m.disk, "CGROUPS=" + strings.Join(m.cgroups, " ")}
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGTERM}
	var err error
	m.nspawn, err = proctest.Launch(cmd)
	m.must(err)
	m.nspawn.Await(m.t, func() error {
		if !strings.Contains(m.nspawn.Printed(), "Multi-User System") {
			return fmt.Errorf("the machine has not booted: %s", m.nspawn.Printed())
		}
		return nil
	})
	id, err := exec.Command("pgrep", "--parent", fmt.Sprint(cmd.Process.Pid), "--exact", "systemd").Output()
	m.must(err)
	m.init = strings.TrimSpace(string(id))
}

func (m *machine) powerOff() {
	if m.nspawn != nil && !m.nspawn.Ended() {
		m.must(m.nspawn.Stop())
	}
}

func (m *machine) reboot() {
	const rebooted = 133                // the exit code of systemd-nspawn
	out, _ := m.try("systemctl reboot") // the shutdown may kill the command
	if err := m.nspawn.Wait(); m.nspawn.ProcessState.ExitCode() != rebooted {
		m.t.Fatalf("the machine did not reboot: %v: %s", err, out)
	}
	for _, group := range m.cgroups {
		proctest.Eventually(m.t, func() error { return removeCgroup(group) })
		m.must(os.Mkdir(group, 0o755))
	}
	m.boot()
}

// try runs a script as root in /root. It returns the standard output, and after a failure also the messages.
func (m *machine) try(script string) (string, error) {
	p, err := proctest.Launch(exec.Command("nsenter", "--target", m.init, "--all", "--root", "--wd",
		"env", "-i", "HOME=/root", "PATH=/usr/sbin:/usr/bin", "DEBIAN_FRONTEND=noninteractive", "AWS_EC2_METADATA_DISABLED=true",
		"bash", "-euo", "pipefail", "-c", "cd; umask 022\n"+script))
	if err != nil {
		return "", err
	}
	if err := p.Wait(); err != nil {
		return p.Printed() + p.Logged(), fmt.Errorf("%s: %w\n%s%s", script, err, p.Printed(), p.Logged())
	}
	return strings.TrimSpace(p.Printed()), nil
}

func (m *machine) run(script string) string {
	m.t.Helper()
	out, err := m.try(script)
	m.must(err)
	return out
}

// expect runs a script whose output must contain a text.
func (m *machine) expect(script, text string) {
	m.t.Helper()
	if out := m.run(script); !strings.Contains(out, text) {
		m.t.Fatalf("%s: expected %q in: %s", script, text, out)
	}
}

// fails runs a script that must fail with a text.
func (m *machine) fails(script, text string) {
	m.t.Helper()
	if out, err := m.try(script); err == nil || !strings.Contains(out, text) {
		m.t.Fatalf("%s: expected a failure with %q, got %v: %s", script, text, err, out)
	}
}

// await repeats a script until it succeeds.
func (m *machine) await(script string) {
	m.t.Helper()
	m.nspawn.Await(m.t, func() error {
		_, err := m.try("sleep 0.2\n" + script)
		return err
	})
}

func (m *machine) write(name, text string) {
	m.t.Helper()
	m.must(os.WriteFile(filepath.Join(m.dir, "share", "text"), []byte(text), 0o600))
	m.run("install -D -m 644 /share/text " + name)
}

// dropIn adds a drop-in to a unit, as systemctl edit does. The function that it returns removes the drop-in.
func (m *machine) dropIn(unit, text string) (remove func()) {
	name := "/etc/systemd/system/" + unit + ".service.d/override.conf"
	m.write(name, text)
	m.run("systemctl daemon-reload")
	return func() { m.run("rm " + name + "; systemctl daemon-reload") }
}

// listen opens a port on the container's loopback interface, until the next reboot.
func (m *machine) listen(address string) net.Listener {
	runtime.LockOSThread() // after a failure, the thread ends with the test
	outside, err := os.Open("/proc/thread-self/ns/net")
	m.must(err)
	defer outside.Close()
	inside, err := os.Open("/proc/" + m.init + "/ns/net")
	m.must(err)
	defer inside.Close()
	m.must(unix.Setns(int(inside.Fd()), unix.CLONE_NEWNET))
	l, err := net.Listen("tcp", address)
	m.must(errors.Join(err, unix.Setns(int(outside.Fd()), unix.CLONE_NEWNET)))
	runtime.UnlockOSThread()
	return l
}
