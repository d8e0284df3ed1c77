//go:build zfs

package faults

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"graven/internal/testkit/proctest"
)

const (
	// zfsPrograms is where .ci/install-zfs unpacks them. A zpool on PATH might manage the machine's own pools.
	zfsPrograms  = "/opt/graven-zfs-fuse/sbin/"
	zfsPoolBytes = 128 << 20
)

// withOwnMounts makes a command the first process of new mount and PID namespaces. However it ends, the kernel
// then kills its children and removes its mounts.
func withOwnMounts(cmd *exec.Cmd) *exec.Cmd {
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:   syscall.CLONE_NEWPID,
		Unshareflags: syscall.CLONE_NEWNS, // Go also makes all mounts private
		Pdeathsig:    syscall.SIGKILL,
	}
	return cmd
}

// zfsMissing returns what this machine lacks, or nil.
func zfsMissing() error {
	if os.Geteuid() != 0 {
		return fs.ErrPermission
	}
	if _, err := exec.LookPath(zfsPrograms + "zfs-fuse"); err != nil {
		return err
	}
	device, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		return err
	}
	return errors.Join(device.Close(), withOwnMounts(exec.Command("true")).Run())
}

// zfsPool is a pool in one file, and the daemon that serves it.
type zfsPool struct {
	t      *testing.T
	home   string // the test's folder, which has the pool's file
	name   string
	root   string // the mount point
	daemon *proctest.Process
}

// newZFSPool must be called in a process that was started [withOwnMounts].
func newZFSPool(t *testing.T, home string) *zfsPool {
	p := &zfsPool{t: t, home: home, name: "test" + rand.Text(), root: filepath.Join(home, "pool")}
	p.hideSystemFiles()
	p.startDaemon()
	image := filepath.Join(home, "image")
	p.noError(os.WriteFile(image, nil, 0o600))
	p.noError(os.Truncate(image, zfsPoolBytes))
	p.tool("zpool", "create", "-o", "cachefile=none", "-m", p.root, p.name, image)
	return p
}

func (p *zfsPool) noError(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}

// hideSystemFiles covers the fixed paths of zfs-fuse: its socket, lock, list of pools and settings.
func (p *zfsPool) hideSystemFiles() {
	if os.Getpid() != 1 {
		p.t.Fatal("this process has no namespaces of its own")
	}
	home, err := os.Open(p.home)
	p.noError(err)
	defer home.Close()
	p.noError(syscall.Mount("tmpfs", "/var", "tmpfs", 0, ""))
	for _, folder := range []string{"/var/run", "/var/lock", "/var/lib", p.home} {
		p.noError(os.MkdirAll(folder, 0o700))
	}
	p.noError(syscall.Mount(fdPath(home.Fd()), p.home, "", syscall.MS_BIND, "")) // it may be under /var
	// Through /proc/sys/vm/drop_caches, the tools would empty the whole machine's page cache.
	for _, path := range []string{"/etc/zfs/zfsrc", "/etc/zfs/zfs_pool_alert", "/proc/sys/vm/drop_caches"} {
		if err := syscall.Mount(os.DevNull, path, "", syscall.MS_BIND, ""); !errors.Is(err, fs.ErrNotExist) {
			p.noError(err)
		}
	}
}

func (p *zfsPool) startDaemon() {
	p.daemon = proctest.Start(p.t, exec.Command(zfsPrograms+"zfs-fuse", "--no-daemon", "--no-kstat-mount"))
	p.daemon.Await(p.t, func() error { return exec.Command(zfsPrograms+"zpool", "list").Run() })
}

// tool runs zfs or zpool.
func (p *zfsPool) tool(name string, args ...string) {
	p.t.Helper()
	p.noError(proctest.Start(p.t, exec.Command(zfsPrograms+name, args...)).Wait())
}

// reimport mounts the pool with a new daemon, after the old one was killed.
func (p *zfsPool) reimport() {
	p.noError(syscall.Unmount(p.root, syscall.MNT_DETACH))
	p.startDaemon()
	p.tool("zpool", "import", "-f", "-d", p.home, "-o", "cachefile=none", p.name)
}

// rollBack also mounts the pool again, so that the kernel keeps no pages of the newer files. It uses a new daemon,
// because zfs unmount does not wait for the old one. The rollback is durable before the kill.
func (p *zfsPool) rollBack(snapshot string) {
	p.tool("zfs", "rollback", snapshot)
	p.daemon.Kill()
	p.reimport()
}

// fill writes random bytes to a new file until the pool is full, and returns the file's size.
func (p *zfsPool) fill() int64 {
	f, err := os.Create(filepath.Join(p.root, "filler"))
	p.noError(err)
	defer f.Close()
	piece := make([]byte, 128<<10) // one ZFS record
	for size := 0; size <= zfsPoolBytes && err == nil; size += len(piece) {
		rand.Read(piece)
		_, err = f.Write(piece)
	}
	if !errors.Is(err, syscall.ENOSPC) {
		p.t.Fatalf("filling the pool: %v", err)
	}
	return must(f.Stat()).Size()
}

// shrinkFiller frees space. ZFS does that when it syncs a transaction group, for which setting a property waits.
func (p *zfsPool) shrinkFiller(size int64) {
	p.noError(os.Truncate(filepath.Join(p.root, "filler"), size))
	p.tool("zfs", "set", "test:synced=yes", p.name)
}

// daemonDied reports whether the mount has lost its daemon.
func (p *zfsPool) daemonDied() bool { return syscall.Statfs(p.root, new(syscall.Statfs_t)) != nil }
