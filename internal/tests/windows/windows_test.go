//go:build wine

package windows

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/testkit/proctest"
)

const (
	contract = "Pay 100 to Ada.\n"
	forged   = "Pay 900 to Ada.\n"
)

// unixOnly are the checks of a disk that cannot pass here. They tell names apart by case, reserve space, or remove and
// replace open files, which Wine 8 cannot do.
const unixOnly = "TestConformance/^(folders|closed_files|files_outlive_names|rules_are_kept|concurrent_publish)$"

// site has graven for both systems, in one working directory. That holds the store graven-data, whose verifier key is
// in log.vkey and whose key docs/contract has the value in contract.txt.
type site struct {
	linux, windows system
	prefix         string
}

func TestUnderWine(t *testing.T) {
	// Build first, because an idle Wine stops by itself.
	tests := map[string]string{}
	for _, folder := range []string{"internal/util/filelock", "internal/util/oserr", "internal/util/private", "internal/storage/fsx/osfs"} {
		tests[filepath.Base(folder)] = buildForWine(t, "test -c -vet=off", folder, filepath.Base(folder))
	}
	exe, program := buildForWine(t, "build", "cmd/graven", "main"), proctest.Program(t)
	wine, prefix := startWine(t)
	for name, test := range tests {
		t.Run("package "+name, func(t *testing.T) {
			wine.finish(t, wine.command(test, "-test.short", "-test.v", "-test.skip", unixOnly), 0, "--- PASS")
		})
	}
	for _, test := range []struct {
		name string
		run  func(site, *testing.T)
	}{
		{"proofs", site.proofs},
		{"audit packages", site.auditPackages},
		{"server", site.server},
		{"secrets", site.secrets},
		{"copied store", site.copiedStore},
		{"refusals", site.refusals},
		{"file names", site.fileNames},
	} {
		t.Run(test.name, func(t *testing.T) {
			dir := t.TempDir()
			s := site{system{[]string{program}, []string{"HOME=" + dir}, dir}, system{[]string{wine.argv[0], exe}, wine.env, dir}, prefix}
			s.linux.write(t, "log.vkey", s.linux.run(t, 0, "init"))
			s.linux.write(t, "contract.txt", contract)
			s.linux.write(t, "forged.txt", forged)
			s.linux.run(t, 0, "put docs/contract contract.txt")
			test.run(s, t)
		})
	}
}

func (s site) proofs(t *testing.T) {
	s.linux.run(t, 0, "prove docs/contract --out contract.proof")
	const verify = "verify contract.proof --subject docs/contract"
	s.windows.run(t, 0, verify+" --vkey @log.vkey --value contract.txt", "verified")
	s.windows.run(t, 1, verify+" --vkey @log.vkey --value forged.txt")

	// The forger has a log of its own, with the same origin and another key.
	origin, _, _ := strings.Cut(s.linux.read(t, "log.vkey"), "+")
	s.linux.run(t, 0, "init --store forger --origin "+origin)
	s.linux.run(t, 0, "put docs/contract forged.txt --store forger")
	s.linux.run(t, 0, "prove docs/contract --out contract.proof --store forger")
	s.windows.run(t, 1, verify+" --vkey @log.vkey --value forged.txt", "sign")
}

func (s site) auditPackages(t *testing.T) {
	for _, key := range []string{"docs/CON", "docs/a:b", `docs/p\q`, "docs/x."} {
		s.linux.run(t, 0, "put "+key+" log.vkey")
	}
	s.linux.run(t, 0, "export package --audit-package --prefix docs/")
	s.windows.run(t, 0, "verify package --vkey @log.vkey", "verified")
	s.forge(t, "package", contract, forged)
	s.windows.run(t, 1, "verify package --vkey @log.vkey")

	server := s.serve(t)
	server.run(t, 0, `export out\package --audit-package --prefix docs/`)
	s.linux.run(t, 0, "verify out/package --vkey @log.vkey", "verified")
}

// forge replaces a text in every file of a folder that has it.
func (s site) forge(t *testing.T, folder, old, new string) {
	changed := 0
	must(t, fs.WalkDir(os.DirFS(s.linux.dir), folder, func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && strings.Contains(s.linux.read(t, name), old) {
			s.linux.write(t, name, strings.ReplaceAll(s.linux.read(t, name), old, new))
			changed++
		}
		return err
	}))
	if changed == 0 {
		t.Fatalf("no file in %s has %q", folder, old)
	}
}

// client is graven.exe with the settings for a server.
type client struct {
	system
	linux system // the Linux program with the same settings
	url   string
}

// serve starts a Linux server on loopback. Its token is in the file token.
func (s site) serve(t *testing.T) client {
	var at struct{ URL, Token string }
	proctest.Start(t, s.linux.command("serve", "--listen", "127.0.0.1:0", "-o", "json")).Decode(t, &at)
	s.linux.write(t, "token", at.Token+"\r\n")
	settings := []string{"GRAVEN_SERVER=" + at.URL, "GRAVEN_TOKEN_FILE=token", "GRAVEN_LOG_KEY=@log.vkey"}
	return client{s.windows.with(settings...), s.linux.with(settings...), at.URL}
}

func (s site) server(t *testing.T) {
	c := s.serve(t)
	c.run(t, 0, "get docs/contract", contract)
	c.run(t, 3, "get docs/missing")
	c.run(t, 0, "put docs/März forged.txt")
	c.linux.run(t, 0, "get docs/März", forged)

	large := strings.Repeat("\x00\r\n\x1a\xff", 4<<20) // too large for memory, so it passes through a temporary file
	put := c.command("put", "large")
	put.Stdin = strings.NewReader(large)
	c.finish(t, put, 0)
	if c.run(t, 0, "get large --out large.bin"); s.linux.read(t, "large.bin") != large {
		t.Error("a large binary value came back changed")
	}

	c.finish(t, c.command("sql", "CREATE TABLE t (n int PRIMARY KEY); INSERT INTO t VALUES (20), (22)"), 0)
	c.finish(t, c.command("sql", "SELECT sum(n) * 101 FROM t"), 0, "4242")
	c.run(t, 2, "capture run --pty -- cmd /c ver", "--pty is not supported")

	s.linux.write(t, "app.log", `{"time":"2026-01-01T00:00:00Z","msg":"followed"}`+"\r\n")
	follow := proctest.Start(t, c.command("events", "add", "app", "app.log", "--follow"))
	follow.Await(t, func() error {
		if !strings.Contains(c.linux.run(t, 0, "list"), "events/app/") {
			return fs.ErrNotExist
		}
		return nil
	})
	c.run(t, 5, "events add app app.log --follow", "another command follows")

	s.windows.run(t, 0, "audit "+c.url+"/log/main --dir audit --vkey @log.vkey --token-file token --once --values all")
	c.linux.run(t, 0, "put later contract.txt")
	s.windows.run(t, 0, "audit "+c.url+"/log/main --dir audit --vkey @log.vkey --token-file token --once")

	c.run(t, 0, "backup --ledger-only backup")
	s.linux.run(t, 0, "restore --ledger-only backup --store restored")
	s.linux.run(t, 0, "get later --store restored", contract)

	// Wine accepts a colon in a name, and Windows does not.
	saved, err := filepath.Glob(s.prefix + "/drive_c/users/*/AppData/Local/graven/http%3A%2F%2F127.0.0.1%3A" + c.url[strings.LastIndex(c.url, ":")+1:] + "/main/*")
	if err != nil || len(saved) == 0 {
		t.Errorf("found no saved key or checkpoint under LOCALAPPDATA: %v", err)
	}
}

// secrets relies on Wine's translation between access lists and modes, in which only the bits for everyone are exact.
func (s site) secrets(t *testing.T) {
	c := s.serve(t)
	expectPrivate := func(name string) {
		t.Helper()
		info, err := os.Stat(filepath.Join(s.linux.dir, name))
		if must(t, err); info.Mode()&0o007 != 0 {
			t.Errorf("%s has the mode %v", name, info.Mode())
		}
	}
	s.windows.run(t, 0, "keygen ada --out ada.skey")
	expectPrivate("ada.skey")
	s.windows.run(t, 6, "keygen ada --out ada.skey")
	c.run(t, 4, "put signed contract.txt --actor ada --sign ada.skey", "no key for actor") // the file was accepted as private

	c.run(t, 0, "get docs/contract --out forged.txt")
	if expectPrivate("forged.txt"); s.linux.read(t, "forged.txt") != contract {
		t.Error("the file was not replaced")
	}
	must(t, os.Chmod(s.linux.dir+"/forged.txt", 0o644))
	c.run(t, 0, "get docs/contract --out forged.txt")
	if info, err := os.Stat(s.linux.dir + "/forged.txt"); err != nil || info.Mode()&0o004 == 0 {
		t.Errorf("the replacement of a file that everyone could read lost that right: %v", err)
	}

	must(t, os.Chmod(s.linux.dir+"/token", 0o644))
	c.run(t, 2, "get docs/contract", "can be read or written by others", "icacls")
}

func (s site) copiedStore(t *testing.T) {
	must(t, os.CopyFS(s.linux.dir+"/copy", os.DirFS(s.linux.dir+"/graven-data")))
	must(t, os.RemoveAll(s.linux.dir+"/copy/vaults/main/meta/keys/priv"))
	s.windows.run(t, 0, "check --store copy")
	s.windows.run(t, 0, "get docs/contract --store copy", contract)
	s.windows.run(t, 0, "prove docs/contract --store copy --out copy.proof")
	s.linux.run(t, 0, "verify copy.proof --vkey @log.vkey --subject docs/contract --value contract.txt")

	s.windows.run(t, 0, `backup --ledger-only new\folder\backup --store copy`)
	s.windows.run(t, 0, `restore --ledger-only new\folder\backup --store restored`)
	s.linux.run(t, 0, "check --store restored")
	s.windows.run(t, 0, "sync copy mirror --vault main --vkey @log.vkey")
	s.linux.run(t, 0, "get docs/contract --store mirror", contract)

	s.forge(t, "copy/vaults/main/log", "docs/contract", "docs/contrast")
	s.windows.run(t, 1, "check --store copy")
}

func (s site) refusals(t *testing.T) {
	before := s.linux.run(t, 0, "log")
	for _, line := range []string{"put other contract.txt", "delete docs/contract", "vault create other"} {
		s.windows.run(t, 4, line, "does not sign for a local vault on Windows")
	}
	if after := s.linux.run(t, 0, "log"); after != before {
		t.Errorf("the log changed from\n%s\nto\n%s", before, after)
	}
	for _, line := range []string{
		"init --store new", "demo", "signer --dir new --socket socket", "witness --dir new --logs log.vkey", "mirror --dir new --logs log.vkey",
		"serve --cluster ticket --store new", "serve --tenants new", "cluster recover --store new",
	} {
		s.windows.run(t, 4, line, "is not available on Windows")
	}
	if _, err := os.Stat(s.linux.dir + "/new"); err == nil {
		t.Error("a refused command created its folder")
	}
}

func (s site) fileNames(t *testing.T) {
	for _, key := range []string{"CON", "a:b", `p\q`, "x.", "x", "aux/y"} {
		s.linux.run(t, 0, "put docs/"+key+" contract.txt")
	}
	s.windows.run(t, 7, "export out --prefix docs/",
		`Windows forbids the file name "CON"`, `"a:b", because it contains ':'`, `"p\\q", because`, `"x.", because it ends with a dot`, `"aux", because`)
	if names, err := fs.Glob(os.DirFS(s.linux.dir), "out/*"); err != nil || strings.Join(names, " ") != "out/contract out/x" {
		t.Errorf("exported %q, %v; expected only contract and x", names, err)
	}
	s.windows.run(t, 2, "get docs/contract --out a:b.txt:c", "Windows forbids")
	s.linux.run(t, 0, "vault create con")
	s.windows.run(t, 2, "list --vault con", `Windows forbids the file name "con"`)

	// Folders and times survive both directions, and no file becomes writable for everyone.
	c := s.serve(t)
	must(t, os.MkdirAll(s.linux.dir+"/tree/sub", 0o755))
	s.linux.write(t, "tree/sub/a.txt", contract)
	original, err := os.Stat(s.linux.dir + "/tree/sub/a.txt")
	must(t, err)
	must(t, os.Chtimes(s.linux.dir+"/tree/sub/a.txt", original.ModTime(), original.ModTime().AddDate(-5, 0, 0)))
	c.run(t, 0, "import tree --prefix tree/ --metadata")
	c.run(t, 0, "export on-windows --prefix tree/")
	c.linux.run(t, 0, "export on-linux --prefix tree/")
	for _, dir := range []string{"on-windows", "on-linux"} {
		info, err := os.Stat(filepath.Join(s.linux.dir, dir, "sub/a.txt"))
		if must(t, err); info.ModTime().Unix() != original.ModTime().AddDate(-5, 0, 0).Unix() || dir == "on-linux" && info.Mode() != 0o644 {
			t.Errorf("%s: got the time %v and the mode %v", dir, info.ModTime(), info.Mode())
		}
	}
}
