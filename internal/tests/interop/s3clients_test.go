package interop

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"graven/internal/testkit/tally"
)

// An s3Generation is a set of installed clients.
type s3Generation struct {
	name, bin, installer string

	// The current SDKs send checksum trailers only over TLS.
	start func(*testing.T) *s3Graven
}

var (
	oldClients     = s3Generation{"old", "/usr/bin", ".ci/install", startS3}
	currentClients = s3Generation{"current", "../../../tools/.s3/bin", ".ci/install-s3-clients", startS3TLS}
)

// missing skips the test. In CI, which installs every client, it fails the test.
func (c s3Generation) missing(t *testing.T, err error) {
	t.Helper()
	if os.Getenv("GRAVEN_S3_CLIENTS") == "required" {
		t.Fatalf("%v; %s installs it", err, c.installer)
	}
	t.Skipf("%v; %s installs it", err, c.installer)
}

// find returns the absolute path of a client.
func (c s3Generation) find(t *testing.T, name string) string {
	t.Helper()
	path := sure(filepath.Abs(filepath.Join(c.bin, name)))
	if _, err := os.Stat(path); err != nil {
		c.missing(t, err)
	}
	return path
}

// inBothGenerations runs a test with the old and with the current version of a client.
func inBothGenerations(t *testing.T, name string, test func(t *testing.T, c s3Generation, path string)) {
	t.Parallel()
	for _, c := range []s3Generation{oldClients, currentClients} {
		t.Run(c.name, func(t *testing.T) {
			if c.name == oldClients.name {
				tally.FromRelease(t)
			}
			t.Parallel()
			test(t, c, c.find(t, name))
		})
	}
}

func seededBytes(seed byte, n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{seed}).Read(b)
	return b
}

// writeS3Tree fills the folder "tree". Its large file makes the clients upload in parts.
func writeS3Tree(g *s3Graven) {
	g.write("tree/empty", nil)
	g.write("tree/notes/é 日本 + & %20.txt", []byte("an unusual name\n"))
	g.write("tree/large.bin", seededBytes(1, 9<<20+1))
	for i := range 10 {
		g.write(fmt.Sprintf("tree/small/%d/file", i), seededBytes(2, 1000*i+1))
	}
}

// hashTree returns the hashes of all files below a folder of the server's folder.
func hashTree(g *s3Graven, dir string) map[string]string {
	root, sums := os.DirFS(filepath.Join(g.dir, dir)), map[string]string{}
	sure(0, fs.WalkDir(root, ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			sums[path] = sha256Hex(string(sure(fs.ReadFile(root, path))))
		}
		return err
	}))
	return sums
}

func checkTree(t *testing.T, g *s3Graven, dir string, want map[string]string) {
	t.Helper()
	if got := hashTree(g, dir); len(want) == 0 || !maps.Equal(got, want) {
		t.Errorf("%s has %q, expected %q", dir, got, want)
	}
}

func TestS3AWSCLI(t *testing.T) {
	inBothGenerations(t, "aws", func(t *testing.T, c s3Generation, path string) {
		g := c.start(t)
		env := append(g.clientEnv(g.grant(t, "cli", "append,read")), "AWS_MAX_ATTEMPTS=1") // retries would hide errors
		aws := func(args ...string) string {
			t.Helper()
			return g.run(t, env, path, append([]string{"--endpoint-url", g.url}, args...)...)
		}
		writeS3Tree(g)
		aws("s3", "sync", "tree", "s3://main/tree")
		aws("s3", "sync", "s3://main/tree", "back")
		checkTree(t, g, "back", hashTree(g, "tree"))
		if got := g.remote(t, "get", "tree/large.bin"); sha256Hex(got) != hashTree(g, "tree")["large.bin"] {
			t.Errorf("graven get returned %d other bytes for an object that was uploaded in parts", len(got))
		}

		version := strings.TrimSpace(aws("s3api", "put-object", "--bucket", "main", "--key", "locked", "--body", "tree/small/1/file",
			"--object-lock-mode", "COMPLIANCE", "--object-lock-retain-until-date", time.Now().Add(time.Hour).UTC().Format(time.RFC3339),
			"--query", "VersionId", "--output", "text"))
		_, stderr, err := g.try(t, g.clientEnv(g.s3Endpoint), path, "--endpoint-url", g.url, "s3api", "delete-object",
			"--bucket", "main", "--key", "locked", "--version-id", version, "--bypass-governance-retention")
		if err == nil || !strings.Contains(stderr, "(AccessDenied)") {
			t.Errorf("deleting a locked version with the server's own key: %v: %s", err, stderr)
		}
	})
}

func TestS3Boto3(t *testing.T) {
	inBothGenerations(t, "python3", func(t *testing.T, c s3Generation, path string) {
		g := c.start(t)
		env := g.clientEnv(g.s3Endpoint)
		if _, _, err := g.try(t, env, path, "-c", "import importlib.metadata as m; m.version('boto3')"); err != nil {
			c.missing(t, fmt.Errorf("%s has no boto3: %w", path, err))
		}
		t.Log(g.run(t, env, path, "-B", sure(filepath.Abs("testdata/s3_boto3.py"))))
		g.stop()
		g.local(t, "check")
	})
}

func TestS3Rclone(t *testing.T) {
	inBothGenerations(t, "rclone", func(t *testing.T, c s3Generation, path string) {
		g := c.start(t)
		e := g.grant(t, "rclone", "append,read")
		g.write("rclone.conf", fmt.Appendf(nil,
			"[graven]\ntype = s3\nprovider = Other\nendpoint = %s\naccess_key_id = %s\nsecret_access_key = %s\n", e.url, e.accessKey, e.secretKey))
		// rclone refuses AWS_CA_BUNDLE, and finds the certificate through SSL_CERT_FILE.
		env := append(g.clientEnv(e), "AWS_CA_BUNDLE=")
		rclone := func(args ...string) string {
			t.Helper()
			// Retries would hide errors.
			return g.run(t, env, path, append(args, "--config=rclone.conf", "--retries=1", "--low-level-retries=1")...)
		}
		writeS3Tree(g)
		rclone("sync", "tree", "graven:main/tree", "--s3-upload-cutoff=5M")
		rclone("check", "tree", "graven:main/tree")

		// The next sync overwrites one object, deletes one, and copies one on the server.
		g.write("tree/small/1/file", []byte("changed\n"))
		sure(0, os.RemoveAll(filepath.Join(g.dir, "tree/small/2")))
		sure(0, os.Rename(filepath.Join(g.dir, "tree/large.bin"), filepath.Join(g.dir, "tree/moved.bin")))
		rclone("sync", "tree", "graven:main/tree", "--track-renames")
		rclone("copy", "graven:main/tree", "back", "--s3-list-chunk=3")
		checkTree(t, g, "back", hashTree(g, "tree"))
		if versions := strings.Fields(rclone("lsf", "graven:main/tree/small/1", "--s3-versions")); len(versions) != 2 {
			t.Errorf("an overwritten file has the versions %q, expected two", versions)
		}
	})
}

// TestS3Restic uses a bucket that locks every version, as a backup target would.
func TestS3Restic(t *testing.T) {
	inBothGenerations(t, "restic", func(t *testing.T, _ s3Generation, path string) {
		g := startS3(t) // without TLS, restic signs every chunk
		const rule = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>" +
			"<Mode>COMPLIANCE</Mode><Days>30</Days></DefaultRetention></Rule></ObjectLockConfiguration>"
		if r := g.call(t, "PUT", "/main?object-lock", rule, "Content-MD5", md5Base64(rule)); r.status != 200 {
			t.Fatalf("setting the default retention: status %d: %s", r.status, r.body)
		}
		env := append(g.clientEnv(g.grant(t, "restic", "append,read")), "RESTIC_PASSWORD=dummy", "RESTIC_REPOSITORY=s3:"+g.url+"/main/restic")
		restic := func(args ...string) string {
			t.Helper()
			return g.run(t, env, path, append(args, "--no-cache")...)
		}
		writeS3Tree(g)
		restic("init")
		restic("backup", "tree")
		first := g.call(t, "GET", "/main?list-type=2&prefix=restic/snapshots/", "").field("Contents/Key")
		version := g.call(t, "HEAD", "/main/"+first, "").version()

		g.write("tree/large.bin", seededBytes(3, 1<<20))
		restic("backup", "tree")
		var forgotten []struct{ Keep, Remove []any }
		out := restic("forget", "--keep-last=1", "--prune", "--json")
		if err := json.NewDecoder(strings.NewReader(out)).Decode(&forgotten); err != nil ||
			len(forgotten) != 1 || len(forgotten[0].Keep) != 1 || len(forgotten[0].Remove) != 1 {
			t.Errorf("restic forget did not keep one snapshot and remove one: %v\n%s", err, out)
		}
		restic("check", "--read-data")
		restic("restore", "latest", "--target", "back")
		checkTree(t, g, "back/tree", hashTree(g, "tree"))

		// The forgotten snapshot is hidden, but its version is still there and locked.
		if r := g.call(t, "GET", "/main/"+first, ""); r.code() != "NoSuchKey" {
			t.Errorf("the forgotten snapshot %q: status %d", first, r.status)
		}
		if r := g.call(t, "DELETE", "/main/"+first+"?versionId="+version, ""); r.code() != "AccessDenied" {
			t.Errorf("deleting the version of the forgotten snapshot: status %d: %s", r.status, r.body)
		}
		// restic names a file by its hash.
		if got := g.remote(t, "get", first, "--at", version); sha256Hex(got) != filepath.Base(first) {
			t.Errorf("graven get %s --at %s returned other bytes", first, version)
		}
	})
}

// TestS3LockedVersion tries to remove a locked version with every role, and then proves it offline.
func TestS3LockedVersion(t *testing.T) {
	t.Parallel()
	const content = "buy 100 at 12.30\n"
	g := startS3(t)
	until := time.Now().Add(time.Hour).UTC()
	writer := g.grant(t, "writer", "append,read")
	put := writer.call(t, "PUT", "/main/trade", content,
		lockMode, "COMPLIANCE", lockUntil, until.Format(time.RFC3339), "Content-MD5", md5Base64(content))
	if put.status != 200 {
		t.Fatalf("put: status %d: %s", put.status, put.body)
	}
	target := "/main/trade?versionId=" + put.version()
	for who, e := range map[string]s3Endpoint{
		"the writer": writer, "an admin": g.grant(t, "officer", "admin,governance"), "the server's own key": g.s3Endpoint,
	} {
		if r := e.call(t, "DELETE", target, "", lockBypass, "true"); r.code() != "AccessDenied" {
			t.Errorf("%s deletes the version: status %d: %s", who, r.status, r.body)
		}
		batch := "<Delete><Object><Key>trade</Key><VersionId>" + put.version() + "</VersionId></Object></Delete>"
		r := e.call(t, "POST", "/main?delete", batch, lockBypass, "true", "Content-MD5", md5Base64(batch))
		if r.field("Error/Code") != "AccessDenied" {
			t.Errorf("%s deletes the version in a batch: status %d: %s", who, r.status, r.body)
		}
		for _, weaker := range []string{retentionXML("COMPLIANCE", until.Add(-time.Minute)), retentionXML("GOVERNANCE", until), "<Retention/>"} {
			if r := e.call(t, "PUT", target+"&retention", weaker, lockBypass, "true", "Content-MD5", md5Base64(weaker)); r.code() != "AccessDenied" {
				t.Errorf("%s sets %s: status %d: %s", who, weaker, r.status, r.body)
			}
		}
	}
	// Overwriting and hiding are allowed, and so are Graven's own ways to delete. None removes it.
	writer.call(t, "PUT", "/main/trade", "sell\n")
	g.remote(t, "delete", "trade")
	g.remote(t, "dispose")
	if r := writer.call(t, "GET", target, ""); r.body != content {
		t.Errorf("the locked version: status %d: %s", r.status, r.body)
	}

	g.remote(t, "prove", "trade", "--at", put.version(), "--out", "trade.proof")
	g.stop()
	sure(0, os.RemoveAll(filepath.Join(g.dir, "graven-data")))
	verify := []string{"verify", "trade.proof", "--vkey", "@log.vkey", "--subject", "past:" + put.version() + ":trade", "--value"}
	if out := g.local(t, append(verify, g.write("trade.txt", []byte(content)))...); !strings.HasPrefix(out, "verified") {
		t.Errorf("graven verify printed %s", out)
	}
	if _, _, err := g.try(t, g.clientEnv(writer), program, append(verify, g.write("other.txt", []byte("sell\n")))...); err == nil {
		t.Error("the proof also verifies for other content")
	}
}
