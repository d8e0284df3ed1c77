package immudbingest

import (
	"bufio"
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

var (
	binary string
	source immudb
)

func TestMain(m *testing.M) {
	if err := runTests(m); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func runTests(m *testing.M) error {
	dir, err := os.MkdirTemp("", "immudbingest")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if binary = os.Getenv("GRAVEN_BINARY"); binary == "" {
		binary = filepath.Join(dir, "graven")
		if out, err := exec.Command("go", "build", "-C", "../..", "-o", binary, "./cmd/graven").CombinedOutput(); err != nil {
			return fmt.Errorf("building graven: %w\n%s", err, out)
		}
	}
	source.dir = filepath.Join(dir, "immudb")
	if err := source.start(); err != nil {
		return err
	}
	m.Run()
	return source.stop()
}

// The exit codes of graven.
const (
	exitDamage      = 1
	exitUsage       = 2
	exitNotFound    = 3
	exitDenied      = 4
	exitUnavailable = 5
	exitConflict    = 6
	exitOther       = 7
)

// vault is a store, or a server for one.
type vault struct {
	t   *testing.T
	dir string
	env []string
}

func newVault(t *testing.T) *vault {
	dir := t.TempDir()
	v := &vault{t, dir, []string{"HOME=" + dir, "TMPDIR=" + dir, "GRAVEN_STORE=" + filepath.Join(dir, "store")}}
	v.ok("init")
	return v
}

// served starts a server on the store, and returns the vault as a client with the least rights sees it.
func (v *vault) served() *vault {
	key := strings.TrimSpace(v.ok("key"))
	token := strings.TrimSpace(v.ok("grant", "importer", "--role", "append,read"))
	cmd := v.command("serve", "--listen", "127.0.0.1:0")
	lines := bufio.NewScanner(must(cmd.StdoutPipe()))
	check(v.t, cmd.Start())
	v.t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
	lines.Scan()
	url := strings.TrimSpace(strings.TrimPrefix(lines.Text(), "url"))
	return &vault{v.t, v.dir, []string{
		"HOME=" + v.dir, "TMPDIR=" + v.dir, "GRAVEN_SERVER=" + url, "GRAVEN_TOKEN=" + token, "GRAVEN_LOG_KEY=" + key,
	}}
}

// bothWays runs a test on a local store, and through a server.
func bothWays(t *testing.T, test func(t *testing.T, v *vault)) {
	t.Run("store", func(t *testing.T) { test(t, newVault(t)) })
	t.Run("server", func(t *testing.T) { test(t, newVault(t).served()) })
}

func (v *vault) command(args ...string) *exec.Cmd {
	cmd := exec.CommandContext(v.t.Context(), binary, args...)
	cmd.Dir, cmd.Env = v.dir, v.env
	return cmd
}

// expect runs a command that must end with a code, and must not show the password.
func (v *vault) expect(code int, args ...string) (stdout, stderr string) {
	v.t.Helper()
	var out, messages bytes.Buffer
	cmd := v.command(args...)
	cmd.Stdout, cmd.Stderr = &out, &messages
	err := cmd.Run()
	if _, exited := errors.AsType[*exec.ExitError](err); err != nil && !exited || cmd.ProcessState.ExitCode() != code {
		v.t.Fatalf("graven %.300q: %v, expected code %d\n%.3000s%.3000s", args, err, code, &out, &messages)
	}
	if strings.Contains(out.String()+messages.String(), password) {
		v.t.Errorf("graven %q shows the password:\n%s%s", args, &out, &messages)
	}
	return out.String(), messages.String()
}

func (v *vault) ok(args ...string) string {
	v.t.Helper()
	out, _ := v.expect(0, args...)
	return out
}

func (v *vault) put(key, value string) {
	v.t.Helper()
	cmd := v.command("put", key, "-")
	cmd.Stdin = strings.NewReader(value)
	check(v.t, cmd.Run())
}

// refuses runs an import that must fail with a code and a message, and write nothing.
func (v *vault) refuses(code int, message string, args ...string) {
	v.t.Helper()
	before := v.log()
	_, said := v.expect(code, append([]string{"ingest"}, args...)...)
	contains(v.t, said, message)
	equal(v.t, "the log", v.log(), before)
}

// log returns the text of the vault's log. A server writes it before it answers.
func (v *vault) log() string {
	names := must(filepath.Glob(filepath.Join(v.dir, "store/vaults/*/log/*.jsonl")))
	if len(names) != 1 {
		v.t.Fatalf("expected one log file, found %q", names)
	}
	return string(must(os.ReadFile(names[0])))
}

type finding struct {
	Outcome, What, Detail string
	Tx                    uint64
}

type counts map[string]int

type report struct {
	Transactions    uint64
	Entries, Totals counts
	Tables          []string
	Findings        []finding
	SavedState      *struct{ Tx uint64 } `json:"saved_state"`
}

func (v *vault) ingest(code int, args ...string) report {
	v.t.Helper()
	out, _ := v.expect(code, append([]string{"ingest", "--output", "json"}, args...)...)
	return decodeLines[report](v.t, out)[0]
}

func decodeLines[T any](t *testing.T, text string) (list []T) {
	t.Helper()
	for line := range strings.Lines(text) {
		var one T
		check(t, json.Unmarshal([]byte(line), &one))
		list = append(list, one)
	}
	return list
}

type version struct {
	Key, Value string
	Seq        uint64
}

// history returns the versions of a key from the oldest on.
func (v *vault) history(key string) []version {
	v.t.Helper()
	list := decodeLines[version](v.t, v.ok("history", "-o", "json", "b64:"+base64.StdEncoding.EncodeToString([]byte(key))))
	slices.Reverse(list)
	return list
}

// rows returns the result of a query, with | between the columns of a row.
func (v *vault) rows(query string) []string {
	v.t.Helper()
	rows := []string{}
	for _, row := range decodeLines[struct{ Line string }](v.t, v.ok("sql", "-o", "json", query)) {
		rows = append(rows, row.Line)
	}
	return rows
}

// line returns an SQL expression for [vault.rows].
func line(columns ...string) string {
	return "coalesce((" + strings.Join(columns, ")::text, 'NULL') || '|' || coalesce((") + ")::text, 'NULL') AS line"
}

func equal[T any](t *testing.T, what string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s:\n got %.2000s\nwant %.2000s", what, fmt.Sprintf("%+v", got), fmt.Sprintf("%+v", want))
	}
}

func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing from:\n%s", part, text)
		}
	}
}
