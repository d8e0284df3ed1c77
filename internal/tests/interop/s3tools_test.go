package interop

// These tools get only what any S3-compatible endpoint needs: the address, the keys, the region,
// the certificate, and path-style requests. All other settings are their defaults.

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// debianTools are tested in Debian's version only, and so in every run.
var debianTools = s3Generation{name: "Debian", bin: "/usr/bin", installer: ".ci/install"}

// oddName needs escaping in a URL, in XML and in a signature.
const oddName = "notes/a=b;c,d 'e' <f> #g? (h)~$@:.txt"

// writeToolTree is writeS3Tree with a file that is above each tool's default threshold for an upload in parts.
func writeToolTree(g *s3Graven) {
	writeS3Tree(g)
	g.write("tree/large.bin", seededBytes(1, 33<<20+1))
	g.write("tree/"+oddName, []byte("reserved characters\n"))
}

// checkMultipart fails the test unless the object at a path has the ETag of an upload in parts.
func checkMultipart(t *testing.T, g *s3Graven, path string) {
	t.Helper()
	request := g.request(t, "HEAD", path, "")
	g.sign(request, time.Now())
	if r := sendS3Trusting(t, request, g.cert); !strings.Contains(r.header.Get("ETag"), "-") {
		t.Errorf("%s was not uploaded in parts: status %d, ETag %s", path, r.status, r.header.Get("ETag"))
	}
}

// checkPrinted fails the test unless a command's output has all the texts.
func checkPrinted(t *testing.T, command, output string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if !strings.Contains(output, text) {
			t.Errorf("%s did not print %q:\n%s", command, text, output)
		}
	}
}

// fileAttributes are what tools keep of a file in an object's metadata.
type fileAttributes struct {
	mode     fs.FileMode
	modified int64 // in seconds since 1970
}

func (a fileAttributes) set(path string) {
	sure(0, os.Chmod(path, a.mode))
	sure(0, os.Chtimes(path, time.Time{}, time.Unix(a.modified, 0)))
}

func (a fileAttributes) check(t *testing.T, path string) {
	t.Helper()
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	if info.Mode() != a.mode || info.ModTime().Unix() != a.modified {
		t.Errorf("%s has the mode %v and the time %d, expected %v and %d", path, info.Mode(), info.ModTime().Unix(), a.mode, a.modified)
	}
}

// unusualAttributes are those of no file that has just been created.
var unusualAttributes = fileAttributes{0o751, 1_600_000_000}

func TestS3S3cmd(t *testing.T) {
	t.Parallel()
	path := debianTools.find(t, "s3cmd")
	g := startS3(t)
	e, host := g.grant(t, "s3cmd", "append,read"), parseURL(t, g.url).Host
	// A host_bucket without "%(bucket)s" selects path-style requests.
	g.write(".s3cfg", fmt.Appendf(nil, "[default]\nhost_base = %s\nhost_bucket = %[1]s\nuse_https = False\naccess_key = %s\nsecret_key = %s\n",
		host, e.accessKey, e.secretKey))
	s3cmd := func(args ...string) string {
		t.Helper()
		// s3cmd reports a retry or a wrong checksum only as a warning.
		stdout, stderr, err := g.try(t, g.clientEnv(e), path, args...)
		if err != nil || strings.Contains(stderr, "WARNING") && !onlyMagicWarning(stderr) || strings.Contains(stderr, "ERROR") {
			t.Fatalf("s3cmd %q: %v\n%s%s", args, err, stdout, stderr)
		}
		return stdout
	}
	writeToolTree(g)
	unusualAttributes.set(filepath.Join(g.dir, "tree/small/1/file"))
	want := hashTree(g, "tree")
	s3cmd("sync", "tree/", "s3://main/tree/")
	checkMultipart(t, g, "/main/tree/large.bin")
	if out := s3cmd("sync", "tree/", "s3://main/tree/"); strings.Contains(out, "upload:") {
		t.Errorf("a second sync uploaded unchanged files:\n%s", out)
	}

	checkPrinted(t, "s3cmd ls", s3cmd("ls"), "s3://main\n")
	listing := s3cmd("ls", "--recursive", "s3://main/tree/")
	for name := range want {
		checkPrinted(t, "s3cmd ls", listing, " s3://main/tree/"+name+"\n")
	}
	checkPrinted(t, "s3cmd info", s3cmd("info", "s3://main"), s3Region, "FULL_CONTROL")
	checkPrinted(t, "s3cmd info", s3cmd("info", "s3://main/tree/small/1/file"), "File size: 1001\n", "FULL_CONTROL")

	for _, name := range []string{"large.bin", oddName} {
		s3cmd("cp", "s3://main/tree/"+name, "s3://main/tree/copies/"+name)
		want["copies/"+name] = want[name]
	}
	sure(0, os.Mkdir(filepath.Join(g.dir, "back"), 0o700))
	s3cmd("sync", "s3://main/tree/", "back/")
	checkTree(t, g, "back", want)
	unusualAttributes.check(t, filepath.Join(g.dir, "back/small/1/file"))
	// sync downloads equal files once, so it may not have read the copies.
	s3cmd("get", "--recursive", "s3://main/tree/copies", ".")
	checkTree(t, g, "copies", map[string]string{"large.bin": want["large.bin"], oddName: want[oddName]})
}

// onlyMagicWarning reports whether s3cmd has only warned that an optional Python module is missing.
func onlyMagicWarning(stderr string) bool {
	return strings.Count(stderr, "WARNING") == strings.Count(stderr, "WARNING: Module python-magic is not available")
}

// A minioClient is mc with the alias "graven" for a server of its own, which has the bucket "files".
type minioClient struct {
	*s3Graven
	t    *testing.T
	path string
}

// do runs a command that must succeed. mc mirror exits with 0 after some errors, so the messages count too.
func (mc minioClient) do(args ...string) string {
	mc.t.Helper()
	stdout, stderr, err := mc.try(mc.t, mc.clientEnv(mc.s3Endpoint), mc.path, args...)
	if err != nil || strings.Contains(stderr, "<ERROR>") {
		mc.t.Fatalf("mc %q: %v\n%s%s", args, err, stdout, stderr)
	}
	return stdout
}

func TestS3MinioClient(t *testing.T) {
	t.Parallel()
	path := currentClients.find(t, "mc")
	for name, test := range map[string]func(*testing.T, minioClient){
		"mirror": mcMirror, "tag": mcTag, "ilm": mcLifecycle, "rb": mcRemoveBucket,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			mc := minioClient{startS3(t), t, path}
			mc.do("alias", "set", "graven", mc.url, mc.accessKey, mc.secretKey) // only the server's own key can create a bucket
			mc.do("mb", "graven/files")
			test(t, mc)
		})
	}
}

func mcMirror(t *testing.T, mc minioClient) {
	g := mc.s3Graven
	writeToolTree(g)
	unusualAttributes.set(filepath.Join(g.dir, "tree/small/1/file"))
	mc.do("mirror", "--preserve", "tree", "graven/files/tree")
	checkMultipart(t, g, "/files/tree/large.bin")
	sure(0, os.Mkdir(filepath.Join(g.dir, "back"), 0o700))
	mc.do("mirror", "--preserve", "graven/files/tree", "back")
	checkTree(t, g, "back", hashTree(g, "tree"))
	unusualAttributes.check(t, filepath.Join(g.dir, "back/small/1/file"))
}

func mcTag(t *testing.T, mc minioClient) {
	const object, content = "graven/files/" + oddName, "tagged\n"
	checkTags := func(want map[string]string) {
		t.Helper()
		var listed struct{ Tagset map[string]string }
		out := mc.do("tag", "list", "--json", object)
		if err := json.Unmarshal([]byte(out), &listed); err != nil || !maps.Equal(listed.Tagset, want) {
			t.Errorf("mc tag list printed %s, expected the tags %q: %v", out, want, err)
		}
		if got := mc.do("cat", object); got != content {
			t.Errorf("the object has %q, expected %q", got, content)
		}
	}
	mc.do("cp", mc.write("file", []byte(content)), object)
	mc.do("tag", "set", object, "owner=Ada Lovelace&year=1843")
	checkTags(map[string]string{"owner": "Ada Lovelace", "year": "1843"})
	mc.do("tag", "remove", object)
	checkTags(nil)
}

func mcLifecycle(t *testing.T, mc minioClient) {
	// For the second rule, mc reads the first and sends both.
	mc.do("ilm", "rule", "add", "--noncurrent-expire-days", "30", "graven/files")
	mc.do("ilm", "rule", "add", "--noncurrent-expire-days", "7", "--noncurrent-expire-newer", "2", "--prefix", "tree/", "graven/files")
	checkPrinted(t, "mc ilm rule ls", mc.do("ilm", "rule", "ls", "--json", "graven/files"),
		`"NoncurrentDays":30`, `"NoncurrentDays":7`, `"NewerNoncurrentVersions":2`, `"Prefix":"tree/"`)
}

func mcRemoveBucket(t *testing.T, mc minioClient) {
	mc.do("mb", "graven/empty")
	checkPrinted(t, "mc ls", mc.do("ls", "graven"), " empty/\n", " files/\n")
	mc.do("rb", "graven/empty")
	if out := mc.do("ls", "graven"); strings.Contains(out, "empty/") {
		t.Errorf("mc ls lists a removed bucket:\n%s", out)
	}
	mc.do("cp", mc.write("file", []byte("kept\n")), "graven/files/file")
	if _, stderr, err := mc.try(t, mc.clientEnv(mc.s3Endpoint), mc.path, "rb", "graven/files"); err == nil || !strings.Contains(stderr, "not empty") {
		t.Errorf("removing a bucket with an object: %v: %s", err, stderr)
	}
}

// TestS3JavaScript runs testdata/s3js/sdk.js, which compares the bytes that it reads back.
func TestS3JavaScript(t *testing.T) {
	t.Parallel()
	g := startS3TLS(t)
	if _, _, err := g.try(t, os.Environ(), "npm", "--version"); err != nil {
		debianTools.missing(t, err)
	}
	dir := installNodePackages(t, "testdata/s3js")
	env := append(g.clientEnv(g.grant(t, "sdk", "append,read")), "NODE_EXTRA_CA_CERTS="+g.cert)
	g.run(t, env, "node", filepath.Join(dir, "sdk.js"))
}
