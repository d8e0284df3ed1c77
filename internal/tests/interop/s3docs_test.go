package interop

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"graven/internal/testkit/proctest"
)

// docsS3Address is where the manual's S3 server listens.
const docsS3Address = "127.0.0.1:9000"

func TestS3Manual(t *testing.T) {
	t.Parallel()
	currentClients.find(t, "aws")
	playS3Page(t, &s3Graven{dir: t.TempDir()}, string(sure(os.ReadFile("../../../docs/build/s3.md"))), "sh test")
}

// TestS3ManualRestic runs the section on restic, which starts a server of its own.
func TestS3ManualRestic(t *testing.T) {
	t.Parallel()
	currentClients.find(t, "restic")
	_, recipe, _ := strings.Cut(string(sure(os.ReadFile("../../../docs/build/s3.md"))), "\n## Back up with restic\n")
	recipe, _, _ = strings.Cut(recipe, "\n## ")
	g := &s3Graven{dir: t.TempDir()}
	g.local(t, "init")
	playS3Page(t, g, recipe, "sh")
	checkTree(t, g, "restored/work", hashTree(g, "work"))
	checkTree(t, g, "recovered/work", hashTree(g, "work"))
}

// playS3Page runs the blocks that have this fence. One of them is "graven serve". Those before it
// share a shell, and so do those after it, as in a second terminal.
func playS3Page(t *testing.T, g *s3Graven, page, fence string) {
	var blocks []string
	for _, m := range regexp.MustCompile("(?ms)^```"+fence+"\n(.*?)^```$").FindAllStringSubmatch(page, -1) {
		blocks = append(blocks, m[1])
	}
	serve := slices.Index(blocks, "graven serve --s3-listen "+docsS3Address+"\n")
	if serve < 0 || serve == len(blocks)-1 {
		t.Fatalf("expected a block that starts the server, and blocks after it, in %q", blocks)
	}
	shell := func(script string) {
		// The page must set the credentials itself. Its endpoint is the same as this default.
		env := g.clientEnv(s3Endpoint{g.url, "dummy", "dummy"})
		path := []string{filepath.Dir(program), sure(filepath.Abs(currentClients.bin)), os.Getenv("PATH")}
		g.run(t, append(env, "PATH="+strings.Join(path, ":")), "sh", "-eux", "-c", script)
	}
	shell(strings.Join(blocks[:serve], ""))
	g.listen(t)
	shell(strings.NewReplacer("http://"+docsS3Address, g.url, "http://127.0.0.1:7410", g.api).Replace(strings.Join(blocks[serve+1:], "")))
}

// listen runs graven serve as the manual does, but on ports that the system chooses. It must later stop with exit code 0.
func (g *s3Graven) listen(t *testing.T) {
	t.Helper()
	cmd := exec.Command(program, "serve", "--listen", "127.0.0.1:0", "--s3-listen", "127.0.0.1:0")
	cmd.Dir, cmd.Env = g.dir, g.clientEnv(g.s3Endpoint)
	server := proctest.Start(t, cmd)
	g.stop = stopOnce(t, server)
	printed := server.Fields(t, "url", "s3")
	g.api, g.url = printed["url"], printed["s3"]
}
