package main

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
)

// warns runs a command that must succeed, with this warning or, if it is empty, with none.
func (v adminVault) warns(line, warning string) {
	v.t.Helper()
	said := v.as("admin", cli.ExitOK, line, warning)
	if strings.Contains(strings.ToLower(said), "warning:") != (warning != "") {
		v.t.Errorf("%s: expected the warning %q in:\n%s", line, warning, said)
	}
}

// staffFolder returns a folder named staff with one personal file.
func staffFolder(t *testing.T) string {
	dir := filepath.Join(t.TempDir(), "staff")
	cli.Must(os.MkdirAll(filepath.Join(dir, "e-7"), 0o700))
	cli.Must(os.WriteFile(filepath.Join(dir, "e-7", "letter"), []byte("private"), 0o600))
	return dir
}

func TestSlipsInWrites(t *testing.T) {
	setup := []string{
		"retention bind people --prefix staff/ --subject-segment 2", "retention set plain", "retention bind plain --prefix STAFF/",
		"retention bind people --table staff",
	}
	inStoreAndServer(t, setup, func(v adminVault, served bool) {
		v.vars["STAFF"], v.vars["SQL"] = staffFolder(v.t), `CREATE TABLE "Staff" (id int PRIMARY KEY)`
		for _, key := range []string{"Staff/1", "./staff/1", "/staff/1", `staff\1`} {
			v.as("admin", cli.ExitDenied, "put "+key+" $FILE", "in clear text, because it narrowly misses")
		}
		for _, key := range []string{"staff/1", "STAFF/1", "staffing/1", "old/staff/1", "Staff/2 --class people --data-subject 2", "Staff/3 --class main"} {
			v.warns("put "+key+" $FILE", "")
		}
		if !served { // this server has no SQL sessions
			v.as("admin", cli.ExitDenied, "sql $SQL", `table "Staff" would be in clear text, because it narrowly misses`)
		}
		v.as("admin", cli.ExitDenied, "import $STAFF", "--prefix staff/?")
		v.as("admin", cli.ExitDenied, "import $STAFF/e-7 --dry-run", "--prefix staff/e-7/?")
		v.as("admin", cli.ExitDenied, "import $STAFF --prefix staff --dry-run", "--prefix staff/?")
		v.warns("import $STAFF --prefix public/", "")
		v.as("admin", cli.ExitOK, "import $STAFF --prefix public/", "protection of 1 file: clear text", "previous version is encrypted")
		v.as("admin", cli.ExitOK, "import $STAFF --prefix staff/", "protection of 1 file: encrypted, with a data subject; class people")
		v.as("admin", cli.ExitUsage, "import $STAFF --prefix public/ --exclude e-7,a", `"e-7,a" matches nothing`, "repeat the flag")
		v.warns("import $STAFF --prefix staff/ --type text/other", "")
	})
}

func TestSlipsInGrants(t *testing.T) {
	setup := []string{"sql CREATE SCHEMA s; CREATE TABLE s.t (id int PRIMARY KEY); CREATE VIEW w AS SELECT 1; CREATE SEQUENCE n"}
	inStoreAndServer(t, setup, func(v adminVault, _ bool) {
		v.warns("grant ann --table s.t=select --table s.*=insert --table w=select --table n=update --table *=select --expires 1y", "")
		v.warns("grant bob --table t=select", `table "t" does not exist`)
		v.as("admin", cli.ExitUsage, "grant bob --role read --prefix=", "--prefix is empty")
		v.warns("grant bob --role read", "")
		v.warns("grant bob --role read --prefix b64:YS8=", "stored as text")
		v.warns("grant ann --role read --cert ann", "")
		v.warns("grant ann --role append --cert ann", `("ann": read)`)
		v.as("admin", cli.ExitOK, "grant revoke ann", "for token:", "for cert:dns:ann")
		v.as("admin", cli.ExitNotFound, "grant revoke ann")
		v.as("admin", cli.ExitOK, "grant list", "bob")
		v.as("admin", cli.ExitUsage, "grant bob --role read --table w=select,insert", "already allow select on every table")
		v.as("admin", cli.ExitOK, "grant bob --role read --table w=insert", "roles: read in the entire vault; tables: w=insert; expires: never")
		v.as("admin", cli.ExitOK, "grant cy --role read --s3 --expires 6m", "actor: cy; roles: read", "expires: 2", "--expires 6mo")
		said := v.as("admin", cli.ExitOK, "grant dan --role read --prefix a/ --expires 2100-01-01", `under the prefix "a/"; expires: 2100-01-0`)
		if strings.Contains(said, "note:") {
			v.t.Errorf("an ordinary grant says:\n%s", said)
		}
	})
}

func TestSlipsInPrefixesOfRules(t *testing.T) {
	inStoreAndServer(t, []string{"put people/1 $FILE", "put HR/Pay/1 $FILE", "put hr/other $FILE"}, func(v adminVault, _ bool) {
		for prefix, warning := range map[string]string{
			"/people/": "leading slash", "people/ ": "white space", "x/,y/": "not a list", "Doe, Jane/": "",
			"People/": `some begin with "people/"`, "hr/pay/": `some begin with "HR/Pay/"`,
		} {
			v.vars["PREFIX"] = prefix
			v.warns("grant ann --role read,prove --prefix $PREFIX", warning)
			if warning == "" {
				v.warns("retention bind people --prefix $PREFIX", "")
			} else {
				v.as("admin", cli.ExitUsage, "retention bind people --prefix $PREFIX", "no key begins with")
			}
		}
		v.warns("grant ann --role read,prove --prefix hr/", "")
	})
}

func TestSlipsOfServe(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, c := range []struct {
		flag, value, text string
		code              int
	}{
		{"--archive", filepath.Join(dir, "archive"), "graven restore ", cli.ExitNotFound},
		{"--renew-every", "91d", "at most 90d", cli.ExitUsage},
		{"--renew-every", "90d", "graven init", cli.ExitNotFound},
	} {
		var said strings.Builder
		words := []string{"serve", "--store", filepath.Join(dir, "lost"), "--listen", "127.0.0.1:0", c.flag, c.value}
		code := runFor(t.Context(), t, words, strings.NewReader(""), io.Discard, &said)
		if code != c.code || !strings.Contains(said.String(), c.text) {
			t.Errorf("%+v: exit code %d: %s", c, code, &said)
		}
	}
}

func TestSlipsOfPutAndStore(t *testing.T) {
	t.Parallel()
	store, file := filepath.Join(t.TempDir(), "store"), filepath.Join(staffFolder(t), "e-7", "letter")
	mustRun(t, store, "init")
	for _, c := range []struct {
		input   string
		words   []string
		refused bool
	}{{"", []string{file}, true}, {"v", []string{file}, false}, {"", []string{file, "-"}, false}, {"", []string{"marker"}, false}} {
		var said strings.Builder
		code := runFor(t.Context(), t, append([]string{"--store", store, "put"}, c.words...), strings.NewReader(c.input), io.Discard, &said)
		if (code == cli.ExitOK) == c.refused || strings.Contains(said.String(), "would not be read") != c.refused {
			t.Errorf("%+v: exit code %d: %s", c, code, &said)
		}
	}
	cli.Must(os.WriteFile(file, []byte("store = 'ann@nas:ledger'\nlock-wait = '1d'"), 0o600))
	fromFile := saidBeforeRunning(t, "init", "--config", file)
	setEnv(t, "GRAVEN_STORE", "s3://bucket/ledger")
	for _, said := range []string{fromFile, saidBeforeRunning(t, "init")} {
		if !strings.Contains(said, "not a supported address") {
			t.Errorf("an address in the settings: %q", said)
		}
	}
}
