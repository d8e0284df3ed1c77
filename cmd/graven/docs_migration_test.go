package main

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"graven/cmd/graven/internal/cli"
	host "graven/internal/storage/fsx/machine"
	"graven/internal/testkit/retentiontest"
)

// migration plays docs/recipes/migration.md on a simulated clock. Its list of files knows only the rules that the page states.
type migration struct {
	t        *testing.T
	dir      string // stands for /srv
	clock    *retentiontest.Clock
	sections map[string]string    // of the page, by their headings
	dates    map[string]time.Time // of the files, by their paths below the folder of clients
	gone     map[string]bool
}

func (m *migration) must(err error) {
	m.t.Helper()
	if err != nil {
		m.t.Fatal(err)
	}
}

func (m *migration) graven(args ...string) (code int, out, talk string) {
	var stdout, stderr strings.Builder
	ctx := host.With(m.t.Context(), &host.Machine{Now: m.clock.Now, Uptime: m.clock.Uptime})
	env := cli.Env{"XDG_STATE_HOME": filepath.Join(m.dir, "state"), "GRAVEN_STORE": filepath.Join(m.dir, "store")}
	code = runApp(ctx, &cli.App{In: strings.NewReader(""), Out: &stdout, Err: &stderr, Conf: cli.Config{Env: env}}, args)
	return code, stdout.String(), stderr.String()
}

// play runs the commands of a section, and returns what they say on standard error.
func (m *migration) play(heading string) (said string) {
	m.t.Helper()
	lines := regexp.MustCompile(`(?m)^graven (.*)$`).FindAllStringSubmatch(m.sections[heading], -1)
	if len(lines) == 0 {
		m.t.Fatalf("the page has no command under %q", heading)
	}
	for _, line := range lines {
		var args []string
		for _, word := range regexp.MustCompile(`'[^']*'|\S+`).FindAllString(line[1], -1) {
			args = append(args, strings.Replace(strings.Trim(word, "'"), "/srv", m.dir, 1))
		}
		code, out, talk := m.graven(args...)
		if said += talk; code != 0 {
			m.t.Fatalf("%s: exit code %d\n%s%s", line[0], code, out, talk)
		}
	}
	return said
}

// write adds a document and a mail of a date. The mail's file is new, as after an export from a mail server.
func (m *migration) write(client string, date time.Time) {
	stem := client + "/" + date.Format(time.DateOnly)
	for name, modified := range map[string]time.Time{stem + ".txt": date, stem + ".eml": m.clock.Now()} {
		path := filepath.Join(m.dir, "clients", name)
		m.must(os.MkdirAll(filepath.Dir(path), 0o700))
		text := fmt.Sprintf("Subject: %s\r\n", name)
		if strings.HasSuffix(name, ".eml") {
			text += "Date: " + date.Format(time.RFC1123Z) + "\r\n\r\n"
		}
		m.must(os.WriteFile(path, []byte(text), 0o600))
		m.must(os.Chtimes(path, modified, modified))
		m.dates[name] = date
	}
}

func (m *migration) isOfTheCase(name string) bool {
	return strings.HasPrefix(name, "c-17/") && m.dates[name].Year() == 2021
}

// expire notes the files that a disposal must have destroyed now.
func (m *migration) expire(held bool) {
	for name, date := range m.dates {
		isHeld := held && m.isOfTheCase(name)
		m.gone[name] = m.gone[name] || date.AddDate(6, 0, 0).Before(m.clock.Now()) && !isHeld
	}
}

func (m *migration) compare(step string) {
	m.t.Helper()
	for name := range m.dates {
		code, out, talk := m.graven("get", "clients/"+name)
		exists, erased := code == 0 && strings.Contains(out, name), code == cli.ExitNotFound && strings.Contains(talk, "erased")
		if exists == m.gone[name] || erased != m.gone[name] {
			m.t.Fatalf("after %s, %s must be gone: %t; but get gives exit code %d\n%s%s", step, name, m.gone[name], code, out, talk)
		}
	}
}

func (m *migration) compareHandover() {
	var handed []string
	files := os.DirFS(filepath.Join(m.dir, "handover", "files"))
	m.must(fs.WalkDir(files, ".", func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		text, err := fs.ReadFile(files, name)
		if subject := regexp.MustCompile(`^Subject: (\S+)`).FindSubmatch(text); subject != nil {
			handed = append(handed, string(subject[1]))
		}
		return err
	}))
	want := slices.DeleteFunc(slices.Sorted(maps.Keys(m.dates)), func(name string) bool { return !m.isOfTheCase(name) })
	if slices.Sort(handed); !slices.Equal(handed, want) || len(want) == 0 {
		m.t.Fatalf("the package has %q, expected %q", handed, want)
	}
	_, key, _ := m.graven("key")
	if code, out, talk := m.graven("verify", filepath.Join(m.dir, "handover"), "--vkey", strings.Fields(key)[0]); code != 0 {
		m.t.Fatalf("the package does not verify\n%s%s", out, talk)
	}
}

func TestMigrationRecipe(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	m := &migration{t: t, dir: t.TempDir(), clock: retentiontest.NewClock(), sections: map[string]string{}, dates: map[string]time.Time{}, gone: map[string]bool{}}
	for _, section := range strings.Split(docsPage(t, "docs/recipes/migration.md"), "\n## ") {
		heading, text, _ := strings.Cut(section, "\n")
		m.sections[heading] = text
	}
	for year := 2020; year < 2030; year++ { // they are further apart than the 30 days of a data key
		m.write("c-17", time.Date(year, time.March, 1, 9, 0, 0, 0, time.UTC))
		m.write("c-17", time.Date(year, time.December, 31, 23, 0, 0, 0, time.UTC))
		m.write("c-42", time.Date(year, time.July, 1, 9, 0, 0, 0, time.UTC))
	}
	nights := func(count int, stored string) (said string) {
		for range count {
			m.clock.Pass(day)
			if said = m.play("Import every night"); !strings.Contains(said, "imported "+stored) {
				t.Fatalf("the nightly import should have stored %s:\n%s", stored, said)
			}
		}
		return said
	}

	m.play("Set the rules first")
	if said := m.play("Migrate"); !strings.Contains(said, "have expired by their own dates, so the next disposal destroys them unless a hold keeps them (24)") {
		t.Errorf("the migration does not warn of expired files:\n%s", said)
	}
	m.compare("the migration")
	m.write("c-42", m.clock.Now())
	nights(1, "2 files")
	nights(2, "0 files")

	m.play("Place a hold")
	m.expire(true)
	m.compare("the first disposal")
	if said := nights(2, "0 files"); !strings.Contains(said, "are not stored again") {
		t.Errorf("the import does not name the destroyed files:\n%s", said)
	}
	m.play("Hand over the records")
	m.compareHandover()

	m.clock.Pass(200 * day)
	nights(1, "0 files")
	m.compare("half a year without a disposal")
	m.play("Release the hold")
	m.expire(false)
	m.compare("the release")
}
