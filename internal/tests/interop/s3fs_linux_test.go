package interop

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"

	"graven/internal/testkit/proctest"
)

// TestS3FS makes the same changes in a mounted bucket and in a local folder, and compares them after a new mount.
func TestS3FS(t *testing.T) {
	t.Parallel()
	path := debianTools.find(t, "s3fs")
	device, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		t.Skipf("this test needs FUSE: %v", err)
	}
	sure(0, device.Close())
	g := startS3(t)
	e := g.grant(t, "s3fs", "append,read")
	g.write(".passwd-s3fs", fmt.Appendf(nil, "%s:%s\n", e.accessKey, e.secretKey))
	sure(0, os.Mkdir(filepath.Join(g.dir, "mount"), 0o700))
	writeToolTree(g)

	// Other processes make the changes. A file that this process had open would be inherited, until
	// their exec, by the children of parallel tests, and could keep the mount busy.
	const changes = `
		cd "$1"
		echo appended >>small/1/file
		echo appended >>large.bin
		mv large.bin 'moved é.bin'
		mv small/2/file small/3/file
		mv notes 'renamed notes'
		rm -r small/4
		touch -d @1600000000 small/5/file
		chmod 751 small/5/file`
	env := g.clientEnv(e)
	unmount := mountS3FS(t, g, path, e)
	g.run(t, env, "cp", "-R", "tree", "mount/tree")
	checkMultipart(t, g, "/main/tree/large.bin")
	for _, dir := range []string{"tree", "mount/tree"} {
		g.run(t, env, "sh", "-eux", "-c", changes, "sh", dir)
	}
	unmount()

	unmount = mountS3FS(t, g, path, e)
	g.run(t, env, "cp", "-R", "--preserve=mode,timestamps", "mount/tree", "back")
	unmount()
	checkTree(t, g, "back", hashTree(g, "tree"))
	unusualAttributes.check(t, filepath.Join(g.dir, "back/small/5/file"))
}

// mountS3FS mounts the bucket "main" on the folder "mount". The result unmounts it, and waits for s3fs to end.
func mountS3FS(t *testing.T, g *s3Graven, path string, e s3Endpoint) (unmount func()) {
	t.Helper()
	dir := filepath.Join(g.dir, "mount")
	cmd := exec.Command(path, "main", dir, "-f", "-o", "url="+e.url, "-o", "use_path_request_style")
	cmd.Env = g.clientEnv(e)
	s3fs := proctest.Start(t, cmd)
	// After a failure, the folder can be removed only once it is detached.
	t.Cleanup(func() { _ = exec.Command("fusermount", "-u", "-z", dir).Run() })
	parent := sure(os.Stat(g.dir)).Sys().(*syscall.Stat_t).Dev
	proctest.Eventually(t, func() error {
		if s3fs.Ended() {
			return nil
		}
		if info, err := os.Stat(dir); err != nil || info.Sys().(*syscall.Stat_t).Dev == parent {
			return fmt.Errorf("%s is not mounted: %v", dir, err)
		}
		return nil
	})
	if s3fs.Ended() {
		if fuseRefused.MatchString(s3fs.Logged()) {
			t.Skipf("this test needs the right to mount with FUSE: %s", s3fs.Logged())
		}
		t.Fatalf("s3fs ended: %s%s", s3fs.Printed(), s3fs.Report())
	}
	return func() {
		t.Helper()
		g.run(t, cmd.Env, "fusermount", "-u", dir)
		if err := s3fs.Wait(); err != nil {
			t.Fatalf("s3fs: %v\n%s", err, s3fs.Printed())
		}
	}
}

// fuseRefused matches what s3fs prints in a container that has /dev/fuse but may not mount.
var fuseRefused = regexp.MustCompile(`fuse(rmount3?)?: mount failed: (Operation not permitted|Permission denied)`)
