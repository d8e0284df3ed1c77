package interop

import (
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"graven/internal/testkit/proctest"
)

// s3Region is the region that every client in these tests signs for.
const s3Region = "us-east-1"

// An s3Endpoint is an S3 server on loopback, with credentials for it.
type s3Endpoint struct {
	url, accessKey, secretKey string
}

// env returns the environment of a client. It has none of the user's AWS, proxy or client
// settings, so a client can reach only this endpoint.
func (e s3Endpoint) env() []string {
	return []string{
		"PATH=" + os.Getenv("PATH"),
		"TMPDIR=" + os.TempDir(),
		"LC_ALL=C.UTF-8",
		"AWS_ACCESS_KEY_ID=" + e.accessKey,
		"AWS_SECRET_ACCESS_KEY=" + e.secretKey,
		"AWS_ENDPOINT_URL=" + e.url,
		"AWS_REGION=" + s3Region,
		"AWS_DEFAULT_REGION=" + s3Region,
		"AWS_EC2_METADATA_DISABLED=true",
		"AWS_CONFIG_FILE=" + os.DevNull,
		"AWS_SHARED_CREDENTIALS_FILE=" + os.DevNull,
	}
}

// versitygwPath builds versitygw once, unless GRAVEN_VERSITYGW names a binary.
var versitygwPath = sync.OnceValues(func() (string, error) {
	if path := os.Getenv("GRAVEN_VERSITYGW"); path != "" {
		return path, nil
	}
	path := filepath.Join(filepath.Dir(program), "versitygw")
	build := exec.Command("go", "build", "-modfile=versitygw.mod", "-ldflags=-s", "-o", path, "github.com/versity/versitygw/cmd/versitygw")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("building versitygw: %w\n%s", err, out)
	}
	return path, nil
})

// A versitygw is an S3 server with versioning and Object Lock. It starts without buckets.
//
// The server cannot report a port that the system chose. So it listens on a Unix socket, and the
// test forwards a loopback port to it. The port also survives stop and start.
type versitygw struct {
	s3Endpoint
	dir    string // buckets are in dir/buckets, and older versions in dir/versions
	socket string
	cmd    *proctest.Process
}

// startVersitygw starts a server that runs until the test ends.
func startVersitygw(t *testing.T) *versitygw {
	t.Helper()
	sockets := sure(os.MkdirTemp("", "vgw")) // t.TempDir can be too long for a socket's name
	t.Cleanup(func() { _ = os.RemoveAll(sockets) })
	g := &versitygw{dir: t.TempDir(), socket: filepath.Join(sockets, "s")}
	for _, name := range []string{"buckets", "versions"} {
		sure(0, os.Mkdir(filepath.Join(g.dir, name), 0o700))
	}
	listener := sure(net.Listen("tcp", "127.0.0.1:0"))
	g.s3Endpoint = s3Endpoint{"http://" + listener.Addr().String(), "dummy-access-key", "dummy-secret-key"}
	var forwarding sync.WaitGroup
	forwarding.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			forwarding.Go(func() { forwardToSocket(client, g.socket) })
		}
	})
	t.Cleanup(func() {
		g.stop()
		listener.Close()
		forwarding.Wait()
	})
	g.start(t)
	return g
}

// forwardToSocket copies both ways until the server ends the connection.
func forwardToSocket(client net.Conn, socket string) {
	defer client.Close()
	server, err := net.DialUnix("unix", nil, &net.UnixAddr{Name: socket, Net: "unix"})
	if err != nil {
		return
	}
	defer server.Close()
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		_, _ = io.Copy(server, client)
		_ = server.CloseWrite()
		// Closing with unread data would reset the connection, and the client could lose the reply.
		_, _ = io.Copy(io.Discard, client)
	}()
	_, _ = io.Copy(client, server)
	_ = client.(*net.TCPConn).CloseWrite()
	_ = client.SetReadDeadline(time.Now().Add(100 * time.Millisecond))
	<-sent
}

// start starts the server, also after stop, and waits until it listens.
func (g *versitygw) start(t *testing.T) {
	t.Helper()
	path, err := versitygwPath()
	if err != nil {
		t.Fatal(err)
	}
	_ = os.Remove(g.socket)
	cmd := exec.Command(path, "--port", g.socket, "--quiet", "--keep-alive", "--region", s3Region,
		"--access", g.accessKey, "--secret", g.secretKey,
		"posix", "--versioning-dir", filepath.Join(g.dir, "versions"), filepath.Join(g.dir, "buckets"))
	cmd.Env = g.env()
	g.cmd = sure(proctest.Launch(cmd))
	g.cmd.Await(t, func() error {
		c, err := net.Dial("unix", g.socket)
		if err != nil {
			return err
		}
		return c.Close()
	})
}

// stop kills the server. Until start is called, every connection is closed without a reply.
func (g *versitygw) stop() {
	if g.cmd != nil {
		g.cmd.Kill()
		g.cmd = nil
	}
}
