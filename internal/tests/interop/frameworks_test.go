package interop

import (
	"context"
	"flag"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"graven/internal/engine/vault"
)

// The scripts assert what PostgreSQL answers. Running them against PostgreSQL shows that they do.
var postgresURL = flag.String("postgres", "",
	"run the framework tests against this PostgreSQL 15 instead of Graven, as in postgres://user:password@127.0.0.1:5432/postgres")

// systemPython is the interpreter that Debian's packages are installed for.
const systemPython = "/usr/bin/python3"

func TestDjango(t *testing.T) {
	t.Parallel()
	skipWithout(t, "python3-django and python3-psycopg2", systemPython, "-c", "import django, psycopg2")
	runScript(t, "testdata", systemPython, "-B", "django/run.py")
}

func TestPsycopg(t *testing.T) {
	t.Parallel()
	skipWithout(t, "python3-psycopg", systemPython, "-c", "import psycopg")
	runScript(t, "testdata", systemPython, "psycopg3.py")
}

func TestAsyncpg(t *testing.T) {
	t.Parallel()
	skipWithout(t, "python3-asyncpg", systemPython, "-c", "import asyncpg")
	runScript(t, "testdata", systemPython, "asyncpg_pool.py")
}

func TestActiveRecord(t *testing.T) {
	t.Parallel()
	skipWithout(t, "ruby-activerecord and ruby-pg", "ruby", "-e", `require "active_record"; require "pg"`)
	runScript(t, "testdata", "ruby", "active_record.rb")
}

// TestDriversSurviveMigrations alters a table under prepared statements. TestNode does that for postgres.js.
func TestDriversSurviveMigrations(t *testing.T) {
	t.Parallel()
	t.Run("Python", func(t *testing.T) {
		skipWithout(t, "python3-asyncpg and python3-psycopg", systemPython, "-c", "import asyncpg, psycopg")
		runScript(t, "testdata", systemPython, "migrations.py")
	})
	t.Run("JDBC", func(t *testing.T) {
		const driver = "/usr/share/java/postgresql.jar"
		skipWithout(t, "a JDK and libpostgresql-jdbc-java", "javap", "-cp", driver, "org.postgresql.Driver")
		runScript(t, "testdata", "java", "-cp", driver, "Migrations.java")
	})
}

// TestNode installs the packages of testdata/node/package-lock.json in a temporary directory, and runs the scripts there.
func TestNode(t *testing.T) {
	t.Parallel()
	skipWithout(t, "npm", "npm", "--version")
	dir := installNodePackages(t, "testdata/node")
	for _, name := range []string{"Sequelize", "TypeORM", "TypeORM-trees", "Drizzle", "Postgres-js"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			runScript(t, dir, "node", strings.ToLower(name)+".js")
		})
	}
}

// installNodePackages returns a temporary copy of a directory, with the packages of its package-lock.json.
func installNodePackages(t *testing.T, source string) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.CopyFS(dir, os.DirFS(source)); err != nil {
		t.Fatal(err)
	}
	install := exec.CommandContext(t.Context(), "npm", "ci", "--prefer-offline", "--ignore-scripts", "--no-audit", "--no-fund")
	install.Dir = dir
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("npm ci: %v\n%s", err, out)
	}
	return dir
}

// skipWithout skips the test unless a command succeeds.
func skipWithout(t *testing.T, packages, command string, args ...string) {
	t.Helper()
	if err := exec.CommandContext(t.Context(), command, args...).Run(); err != nil {
		t.Skipf("this test needs %s: %s: %v", packages, command, err)
	}
}

// runScript runs a client in dir. The PG* environment variables lead it to an empty database of its own.
func runScript(t *testing.T, dir, command string, args ...string) {
	t.Helper()
	runScriptIn(t, emptyDatabase(t), dir, command, args...)
}

func runScriptIn(t *testing.T, db *url.URL, dir, command string, args ...string) {
	t.Helper()
	password, _ := db.User.Password()
	script := exec.CommandContext(t.Context(), command, args...)
	script.Dir = dir
	script.Env = append(os.Environ(), "PGHOST="+db.Hostname(), "PGPORT="+db.Port(), "PGUSER="+db.User.Username(),
		"PGPASSWORD="+password, "PGDATABASE="+strings.TrimPrefix(db.Path, "/"))
	if out, err := script.CombinedOutput(); err != nil {
		t.Errorf("%s: %v\n%s", script, err, out)
	}
}

// emptyDatabase returns the address of a database that lasts as long as the test.
func emptyDatabase(t *testing.T) *url.URL {
	t.Helper()
	if *postgresURL != "" {
		return emptyPostgresDatabase(t)
	}
	return parseURL(t, emptyServer(t).database)
}

func emptyServer(t *testing.T) *serving {
	t.Helper()
	s, err := serve(filepath.Join(t.TempDir(), "store"), func(context.Context, *vault.Vault) error { return nil })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.stop(); err != nil {
			t.Errorf("stopping the server: %v", err)
		}
	})
	return s
}

func emptyPostgresDatabase(t *testing.T) *url.URL {
	t.Helper()
	name := "graven_" + strings.ToLower(strings.NewReplacer("/", "_", "-", "_").Replace(t.Name()))
	psql := func(statement string) {
		if out, err := exec.Command("psql", "-X", "-c", statement, *postgresURL).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", statement, err, out)
		}
	}
	psql("CREATE DATABASE " + name + " TEMPLATE template0 ENCODING 'UTF8' LOCALE 'C.UTF-8'")
	t.Cleanup(func() { psql("DROP DATABASE " + name + " WITH (FORCE)") })
	db := parseURL(t, *postgresURL)
	db.Path = "/" + name
	return db
}

func parseURL(t *testing.T, text string) *url.URL {
	t.Helper()
	u, err := url.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	return u
}
