package layout

import (
	"bytes"
	"encoding/json"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"graven/internal/testkit/inputs"
	"graven/internal/testkit/tally"
)

// under reports whether a package of this module is in one of the folders, or below one.
func under(path string, folders ...string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool {
		return path == folder && path == "graven" || strings.HasPrefix(path+"/", "graven/"+folder+"/")
	})
}

// light are the rooms that an auditor compiles, and what they may need from
// outside the standard library.
var light = map[string][]string{
	"graven/internal/util/cache": {}, "graven/internal/format/merkle": {}, "graven/internal/format/record": {}, "graven/internal/format/state": {},
	"graven/internal/format/proof": {"golang.org/x/mod/sumdb/note", "filippo.io/mldsa"},
}

// hosts may reach the operating system. All other rooms get files, clock and
// randomness through small interfaces. What only tests use may as well, and so may commands and utilities.
var hosts = []string{
	"graven/client", "graven/client/sqldriver", "graven/local", "graven/sql",
	"graven/internal/client", "graven/internal/client/audit", "graven/internal/client/logstate",
	"graven/internal/cluster", "graven/internal/cluster/mesh",
	"graven/internal/console",
	"graven/internal/copy/archive", "graven/internal/copy/archive/s3bucket", "graven/internal/copy/indir", "graven/internal/copy/keybackup",
	"graven/internal/copy/restoring", "graven/internal/copy/transport",
	"graven/internal/envelope", "graven/internal/envelope/guestbuild", "graven/internal/envelope/image",
	"graven/internal/envelope/sandbox", "graven/internal/envelope/web",
	"graven/internal/events/eventcalls", "graven/internal/events/eventfiling", "graven/internal/events/eventlog",
	"graven/internal/events/eventwriter",
	"graven/internal/format/proof/tsa", "graven/internal/format/record/anchoring",
	"graven/internal/ingest", "graven/internal/ingest/immudb", "graven/internal/ingest/postgres",
	"graven/internal/local",
	"graven/internal/oversight/anchors", "graven/internal/oversight/cosign", "graven/internal/oversight/mirror",
	"graven/internal/oversight/pack/export", "graven/internal/oversight/pack/verify", "graven/internal/oversight/timestamps",
	"graven/internal/oversight/witness",
	"graven/internal/server", "graven/internal/server/access", "graven/internal/server/budget", "graven/internal/server/combine",
	"graven/internal/server/filing", "graven/internal/server/idtoken", "graven/internal/server/relp", "graven/internal/server/routes",
	"graven/internal/server/s3", "graven/internal/server/s3/multipart", "graven/internal/server/s3/sigv4",
	"graven/internal/server/signer", "graven/internal/server/signer/device", "graven/internal/server/storesocket",
	"graven/internal/server/tenants", "graven/internal/server/uploads",
	"graven/internal/sql/wire",
	"graven/internal/storage/fsx/osfs", "graven/internal/storage/fsx/syncbatch", "graven/internal/storage/keeper",
	"graven/internal/wire/accesskey", "graven/internal/wire/conditional", "graven/internal/wire/digest",
	"graven/internal/wire/errkind", "graven/internal/wire/ledgerpb", "graven/internal/wire/ledgerpb/ledgerpbconnect",
	"graven/internal/wire/retentionwire", "graven/internal/wire/signedwire", "graven/internal/wire/tlog",
}

// ambient is what only hosts may import.
var ambient = []string{"os", "os/", "net", "net/", "syscall", "crypto/rand", "math/rand", "math/rand/", "golang.org/x/sys/", "plugin", "unsafe"}

type room struct {
	ImportPath string
	Dir        string
	Doc        string
	Imports    []string
	Deps       []string
	GoFiles    []string
}

var listPackages = sync.OnceValues(exec.Command("go", "list", "-json=ImportPath,Dir,Doc,Imports,Deps,GoFiles", "./...").Output)

func rooms(t *testing.T) []room {
	t.Helper()
	inputs.Tree(t, ".")
	out, err := listPackages()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var list []room
	for dec := json.NewDecoder(bytes.NewReader(out)); ; {
		var r room
		if err := dec.Decode(&r); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatal(err)
		}
		if len(r.GoFiles) > 0 {
			list = append(list, r)
		}
	}
	if len(list) < len(hosts) {
		t.Fatalf("go list found only %d packages", len(list))
	}
	return list
}

// TestVerifiersHaveNoEngine checks the packages above the verifier layer that must give an independent opinion.
func TestVerifiersHaveNoEngine(t *testing.T) {
	for _, r := range rooms(t) {
		if !slices.Contains([]string{"graven/client", "graven/proof", "graven/internal/client", "graven/internal/client/audit", "graven/internal/oversight/pack/verify", "graven/internal/wire/tlog", "graven/internal/sql/proven"}, r.ImportPath) {
			continue
		}
		for _, i := range r.Deps {
			if under(i, "internal/engine", "internal/sql/engine") {
				t.Errorf("%s depends on %s", r.ImportPath, i)
			}
		}
	}
}

func TestLightSideStaysLight(t *testing.T) {
	for _, r := range rooms(t) {
		may, ok := light[r.ImportPath]
		if !ok {
			continue
		}
		for _, i := range r.Imports {
			if strings.Contains(strings.SplitN(i, "/", 2)[0], ".") && !slices.Contains(may, i) {
				t.Errorf("%s imports %s: an auditor should not have to trust it", r.ImportPath, i)
			}
		}
	}
}

// hostUtility reports whether a package is a utility that may reach the operating system.
func hostUtility(path string) bool {
	return under(path, "internal/util") && !under(path, "internal/util/cache", "internal/util/fence", "internal/util/hashpair", "internal/util/textfile", "internal/util/drive", "internal/util/iox", "internal/util/lazy", "internal/util/pipeline", "internal/util/progress", "internal/util/slicex", "internal/util/syncx")
}

func TestNoAmbientAuthority(t *testing.T) {
	root := rooms(t)[0]
	embeddable := append(root.Deps, root.ImportPath)
	for _, r := range rooms(t) {
		if slices.Contains(hosts, r.ImportPath) || hostUtility(r.ImportPath) || under(r.ImportPath, "cmd", "deploy/packaging", "deploy/sel4/internal/modules") || isTestSupport(r.ImportPath) {
			continue
		}
		for _, i := range r.Imports {
			mayReach := hostUtility(i) || under(i, "internal/storage/fsx/osfs")
			if mayReach && slices.Contains(embeddable, r.ImportPath) {
				t.Errorf("%s imports %s, which may reach the operating system", r.ImportPath, i)
			}
			for _, a := range ambient {
				if i == "net/netip" || i == "net/url" {
					continue // it only parses and formats addresses
				}
				if i == "unsafe" && r.ImportPath == "graven/internal/sql/engine" {
					continue // SQLite has no other way to hear how much memory and disk it may take
				}
				if i == a || strings.HasSuffix(a, "/") && strings.HasPrefix(i, a) {
					t.Errorf("%s imports %s: only hosts may", r.ImportPath, i)
				}
			}
		}
		for _, f := range r.GoFiles {
			checkClock(t, filepath.Join(r.Dir, f))
		}
	}
}

// checkClock looks for uses of the machine's clock and timers.
func checkClock(t *testing.T, file string) {
	t.Helper()
	parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	ast.Inspect(parsed, func(n ast.Node) bool {
		sel, ok := n.(*ast.SelectorExpr)
		if !ok {
			return true
		}
		if x, ok := sel.X.(*ast.Ident); ok && x.Name == "time" {
			switch sel.Sel.Name {
			case "Now", "Since", "Until", "After", "AfterFunc", "NewTimer", "NewTicker", "Tick", "Sleep":
				t.Errorf("%s uses time.%s: the clock comes from the host", file, sel.Sel.Name)
			}
		}
		return true
	})
}

// TestBuildsElsewhere builds the core for a place without an operating system,
// and the command for the machines that it is shipped to.
func TestBuildsElsewhere(t *testing.T) {
	core := []string{".", "./record", "./proof"}
	for _, b := range []struct {
		os, arch string
		what     []string
		deep     bool // another system of 64 bits: built in the deep run only
	}{
		{"wasip1", "wasm", core, false},
		{"linux", "arm", []string{"./cmd/graven"}, false},
		{"linux", "arm64", []string{"./cmd/graven"}, true},
		{"darwin", "arm64", []string{"./cmd/graven"}, true},
		{"freebsd", "amd64", []string{"./cmd/graven"}, true},
		{"windows", "amd64", []string{"./cmd/graven"}, true},
	} {
		t.Run(b.os+"/"+b.arch, func(t *testing.T) {
			if b.deep && os.Getenv("GRAVEN_DEEP") == "" {
				t.Skip("a cross build takes minutes; make test-deep runs this one")
			}
			if b.os != "wasip1" {
				tally.FromRelease(t)
			}
			tally.FromCI(t)
			args := []string{"build"}
			if len(b.what) == 1 {
				args = append(args, "-o", os.DevNull)
			}
			cmd := exec.Command("go", append(args, b.what...)...)
			cmd.Env = append(os.Environ(), "GOOS="+b.os, "GOARCH="+b.arch, "CGO_ENABLED=0")
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
		})
	}
}

// TestFilesStaySmall keeps every file one thought.
func TestFilesStaySmall(t *testing.T) {
	files := 0
	for _, r := range rooms(t) {
		for _, f := range r.GoFiles {
			files++
			text, err := os.ReadFile(filepath.Join(r.Dir, f))
			if err != nil {
				t.Fatal(err)
			}
			if n := linesWithoutComments(text); n > 600 && !bytes.HasPrefix(text, []byte("// Code generated ")) {
				t.Errorf("%s/%s has %d lines without its comments; is it one thought?", r.ImportPath, f, n)
			}
		}
	}
	if files == 0 {
		t.Fatal("no files were looked at")
	}
}

// TestDiskIsPlain: only what travels is compressed, the archives of the command and what nodes
// of a cluster read from each other. So nothing else needs a library for that.
func TestDiskIsPlain(t *testing.T) {
	travels := []string{"graven/internal/cluster", "graven/cmd/graven/internal/admin", "graven/internal/events/eventlog", "graven/internal/events/eventfiling", "graven/internal/events/eventsearch"} // event streams may ask for gzip
	for _, r := range rooms(t) {
		for _, i := range r.Imports {
			if strings.HasPrefix(i, "github.com/klauspost/") && !slices.Contains(travels, r.ImportPath) {
				t.Errorf("%s imports %s", r.ImportPath, i)
			}
		}
	}
}

// engine lists the packages of the engine from the bottom up.
var engine = []string{"budget", "base", "embedded", "damage", "vaultdir", "logscan", "rules", "signingkeys", "datakeys", "clockwatch", "pace", "ledger", "founding", "snapshot", "prove", "vault", "store"}

// TestEngineLayers keeps the engine's packages in their order.
func TestEngineLayers(t *testing.T) {
	order := func(path string) int {
		return slices.Index(engine, strings.TrimPrefix(path, "graven/internal/engine/"))
	}
	for _, r := range rooms(t) {
		if !under(r.ImportPath, "internal/engine") {
			continue
		}
		if order(r.ImportPath) < 0 {
			t.Errorf("%s is missing from the order of the engine", r.ImportPath)
		}
		for _, i := range r.Imports {
			if order(i) > order(r.ImportPath) {
				t.Errorf("%s must not import %s", r.ImportPath, i)
			}
		}
	}
}
