package shellword

import (
	"os/exec"
	"testing"
)

func TestShellReadsTheWordBack(t *testing.T) {
	shell, err := exec.LookPath("sh")
	if err != nil {
		t.Skip("there is no sh")
	}
	for _, name := range []string{"", ".", "..", "a/b.txt", "Ann's file", "Acme Inc.", "$HOME", "`id`", "a\\b", "*", "~", "a\nb", "Müller", "''", "#x"} {
		out, err := exec.CommandContext(t.Context(), shell, "-c", "printf '[%s]' "+Quote(name)).Output()
		if err != nil || string(out) != "["+name+"]" {
			t.Errorf("%q as %s: the shell read %q (%v)", name, Quote(name), out, err)
		}
	}
}

func TestQuotesOnlyWhereNeeded(t *testing.T) {
	for name, want := range map[string]string{"a/b.txt": "a/b.txt", ".": ".", "@log.vkey": "@log.vkey", "v1.": "'v1.'", "a,": "'a,'", "c:": "'c:'", "=e": "'=e'", `a\`: `'a'\\''`} {
		if got := Quote(name); got != want {
			t.Errorf("%q: got %s, expected %s", name, got, want)
		}
	}
}
