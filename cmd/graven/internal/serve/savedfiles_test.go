package serve

import (
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
	"graven/cmd/graven/internal/target"
	"graven/internal/cluster/mesh"
	"graven/internal/format/proof"
	"graven/internal/testkit/savedtest"
)

// savedDesk holds the files of a test in one directory.
type savedDesk struct {
	t   *testing.T
	dir string
}

func (d savedDesk) path(name string) string { return filepath.Join(d.dir, name) }

func (d savedDesk) save(name, text string) {
	if err := os.WriteFile(d.path(name), []byte(text), 0o600); err != nil {
		d.t.Fatal(err)
	}
}

func (d savedDesk) load(name string) string {
	text, err := os.ReadFile(d.path(name))
	if err != nil {
		d.t.Fatal(err)
	}
	return string(text)
}

// check saves a file in each form as ./file. Reading it must give the clean file's result, or an error
// that names the file and the cause.
func (d savedDesk) check(kind, clean string, read func() (string, error), forms []savedtest.Form) {
	d.save("file", clean)
	want, err := read()
	if err != nil {
		d.t.Fatalf("%s: %v", kind, err)
	}
	for _, form := range forms {
		d.save("file", form.Change(clean))
		switch got, err := read(); {
		case err == nil && got != want:
			d.t.Errorf("%s, %s: got %q, expected %q", kind, form.Name, got, want)
		case err != nil && (got != "" || !form.Names(err.Error()) || !strings.Contains(err.Error(), d.path("file"))):
			d.t.Errorf("%s, %s: %q, %v; expected the file's name and %q", kind, form.Name, got, err, form.Cause)
		}
	}
}

func TestSavedLists(t *testing.T) {
	d := savedDesk{t, t.TempDir()}
	token := strings.Repeat("t", 32)
	d.save("token", token+"\n")
	execute(t, Commands, cli.Config{}, "cluster", "new", d.path("tickets"), "--node", "a=127.0.0.1:7412")
	key, err := proof.GenerateKey("example.com/saved-files", proof.TypeEd25519, rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	file, vkey := d.path("file"), key.VKey
	text := func(v any, err error) (string, error) { return fmt.Sprint(v), err }
	for _, c := range []struct {
		kind, clean string
		read        func() (string, error)
	}{
		{"token", token + "\n", func() (string, error) { return target.ReadToken(file) }},
		{"edges", "shop " + vkey + " token:" + strings.Repeat("0", 64) + "\n", func() (string, error) {
			list := &edgeList{name: file}
			err := list.load()
			return text(list.edges, err)
		}},
		{"vaults", "main example.com/log https://example.com/log/main token\n", func() (string, error) {
			vaults, err := readVaults(&cli.App{}, file)
			return text(vaults["example.com/log"].Name, err)
		}},
		{"ticket", d.load("tickets/a/" + ticketFile), func() (string, error) {
			d.save(ticketFile, d.load("file"))
			ticket, err := readTicket(d.dir)
			if err != nil {
				return "", err
			}
			return text(*ticket.Self, nil)
		}},
		{"certificate", d.load("tickets/a/" + nodeCert), func() (string, error) {
			who, err := mesh.LoadIdentity(file, d.path("tickets/a/"+nodeKey), d.path("tickets/a/"+authorityCert))
			if err != nil {
				return "", err
			}
			return who.Name(), nil
		}},
	} {
		d.check(c.kind, c.clean, c.read, savedtest.Reversible())
	}
	d.save(ticketFile, "{\r\n\"cluster\": “x”\r\n}")
	if _, err := readTicket(d.dir); err == nil || !strings.Contains(err.Error(), ticketFile+": line 2: ") {
		t.Errorf("a ticket with curly quotes: %v", err)
	}
}
