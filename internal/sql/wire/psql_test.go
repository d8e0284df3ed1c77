package wire

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"graven/internal/testkit/tally"
)

// shows runs text in psql, and gives what it shows; psql's errors stand there too.
func shows(t *testing.T, address, text string) string {
	t.Helper()
	psql, err := exec.LookPath("psql")
	if err != nil {
		t.Skip("skipped: psql is not here; apt-get install postgresql-client")
	}
	c := exec.CommandContext(t.Context(), psql, "-X", "-q", "-At", "postgres://admin@"+address+"/main?sslmode=disable")
	c.Env = append(c.Environ(), "PGPASSWORD="+secret, "EDITOR=true", "LC_ALL=C")
	c.Stdin = strings.NewReader(text)
	out, _ := c.CombinedOutput() // what failed is in it
	return string(out)
}

// TestSays runs testdata/says.sql in psql, which must show what it shows of PostgreSQL 15.
func TestSays(t *testing.T) {
	var files [2]string
	for i, name := range []string{"says.sql", "says.txt"} {
		text, err := os.ReadFile("testdata/" + name)
		if err != nil {
			t.Fatal(err)
		}
		files[i] = string(text)
	}
	if got := shows(t, listen(t), files[0]); got != files[1] {
		t.Errorf("psql shows\n%s\nwanted\n%s", got, files[1])
	}
}

// TestBackslash runs all commands by which psql describes things.
func TestBackslash(t *testing.T) {
	tally.FromCI(t)
	address := listen(t)
	if out := shows(t, address, "CREATE TABLE pears (id serial PRIMARY KEY, name text DEFAULT 'x' UNIQUE); CREATE VIEW ripe AS SELECT * FROM pears;"); out != "" {
		t.Fatal(out)
	}
	var script strings.Builder // one psql runs them all
	for _, command := range strings.Fields(`d d+ dt dt+ di di+ dv dv+ ds ds+ dm dm+ dE dE+ dS dS+ dtS+ dn dn+ dT dT+ dTS+ df df+ dfS+ da do do+ dC dC+ dO dO+ dD dD+ dx dx+ dy dy+ des des+ dew dew+ deu deu+ det det+
		dF dF+ dFd dFd+ dFp dFp+ dFt dFt+ dRp dRp+ dRs dRs+ dX dL dL+ dP dP+ dAc dAc+ dAf dAf+ dAo dAo+ dAp dAp+ dA dA+ dconfig dconfig+ ddp dp z dd dg du du+ drds db db+ l l+ dl dl+ dc dc+ conninfo encoding`) {
		fmt.Fprintf(&script, "\\echo %[1]s:\n\\%[1]s\n", command)
	}
	if out := shows(t, address, script.String()+`\echo finished`); strings.Contains(strings.ToLower(out), "error") || !strings.Contains(out, "finished") {
		t.Error(out)
	}
	for command, want := range map[string]string{
		`\dt+`: "public|pears|table|admin|permanent|heap|0 bytes|", `\d+ pears`: "id|integer||not null|nextval('pears_id_seq'::regclass)|plain", `\d+ ripe`: "name|text||||extended|",
		`\sv ripe`: "CREATE OR REPLACE VIEW public.ripe AS", `\di+ pears_pkey`: "public|pears_pkey|index|admin|pears|permanent|btree|", `\l+`: "main|admin|UTF8|C|C", `\dp pears`: "public|pears|table",
		"SHOW password_encryption": "scram-sha-256", "ALTER USER admin PASSWORD 'SCRAM-SHA-256$4096:x'": "the password is an access token", // as \password does
	} {
		if out := shows(t, address, command); !strings.Contains(out, want) {
			t.Errorf("%s shows\n%s\nwanted %s", command, out, want)
		}
	}
}
