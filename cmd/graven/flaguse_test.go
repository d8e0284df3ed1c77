package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/internal/testkit/tally"
)

// runnableCommands returns every command that does something, hidden ones included.
func runnableCommands() (all []*cobra.Command) {
	root := rootCommand(&cli.App{})
	root.InitDefaultCompletionCmd()
	var walk func(*cobra.Command)
	walk = func(parent *cobra.Command) {
		for _, cmd := range parent.Commands() {
			if cmd.Runnable() {
				all = append(all, cmd)
			}
			walk(cmd)
		}
	}
	walk(root)
	return all
}

func TestFlagUsesAreComplete(t *testing.T) {
	t.Parallel()
	rows := map[string]int{}
	global := rootCommand(&cli.App{}).PersistentFlags()
	for _, use := range flagUses {
		for name := range strings.SplitSeq(use.commands, ", ") {
			rows[name]++
		}
		for flag := range strings.FieldsSeq(use.always + " " + use.local + " " + use.remote) {
			if global.Lookup(flag) == nil {
				t.Errorf("%s: there is no global flag --%s", use.commands, flag)
			}
		}
	}
	for _, cmd := range runnableCommands() {
		if n := rows[commandName(cmd)]; n != 1 {
			t.Errorf("%s has %d rows in flagUses, expected 1", cmd.CommandPath(), n)
		}
		delete(rows, commandName(cmd))
	}
	for name := range rows {
		t.Errorf("flagUses lists %q, which is not a command", name)
	}
}

func TestDroppedValues(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	s, other := newScratchStore(t), newScratchStore(t)
	firstKey := func(s scratchStore) string { return strings.Fields(s.ok("", "key"))[0] }
	old := firstKey(s)
	s.ok("value", "put", "a")
	s.ok("", "key", "rotate")
	settings := func(key string) string {
		name := filepath.Join(t.TempDir(), "graven.toml")
		if err := os.WriteFile(name, []byte("actor = 'clerk'\nlog-key = '"+key+"'\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	for _, c := range []struct {
		words  []string
		code   int
		stderr string // empty: nothing may be said
	}{
		{[]string{"put", "a", "--if-seq", ""}, cli.ExitUsage, "--if-seq is empty"},
		{[]string{"delete", "a", "--if-seq="}, cli.ExitUsage, "--if-seq is empty"},
		{[]string{"put", "a", "--if-seq", "0", "--if-seq", "2"}, cli.ExitUsage, "--if-seq was given twice"},
		{[]string{"verify", "-", "--subject", "a", "--subject", "b"}, cli.ExitUsage, "--subject was given twice"},
		{[]string{"get", "a", "--at", ""}, cli.ExitUsage, "--at is empty"},
		{[]string{"get", "a", "--at", "1", "--at", "2"}, cli.ExitUsage, "--at was given twice"},
		{[]string{"get", "a", "--at", "2", "--at", "2"}, cli.ExitOK, ""},
		{[]string{"--actor", "ann", "get", "a"}, cli.ExitOK, "--actor has no effect on graven get"},
		{[]string{"get", "a", "--read-for", "audit"}, cli.ExitOK, "--read-for has no effect without --server"},
		{[]string{"get", "a", "--actor", "", "--no-color", "-o", "text"}, cli.ExitOK, ""},
		{[]string{"get", "a", "--config", settings(firstKey(s))}, cli.ExitOK, ""},
		{[]string{"get", "a", "--config", settings(firstKey(other))}, cli.ExitDamage, "graven.toml is neither"},
		{[]string{"get", "a", "--vkey", firstKey(s)}, cli.ExitOK, ""},
		{[]string{"get", "a", "--vkey", old}, cli.ExitOK, ""},
		{[]string{"get", "a", "--vkey", firstKey(other)}, cli.ExitDamage, "--vkey is neither"},
		{[]string{"get", "a", "--vkey", old, "--vkey", firstKey(s)}, cli.ExitUsage, "--vkey was given twice"},
		{[]string{"get", "a", "--vkey", ""}, cli.ExitUsage, "--vkey is empty"},
		{[]string{"version", "--vkey", old}, cli.ExitOK, "--vkey has no effect on graven version"},
		{[]string{"log", "--limit", "1", "-n", "2"}, cli.ExitUsage, "--limit was given twice"},
		{[]string{"get", "a", "-o", "json", "-o", "text"}, cli.ExitOK, ""},
		{[]string{"log", "--prefix", ""}, cli.ExitOK, ""},
		{[]string{"grant", "ci", "--role", "read", "--prefix", ""}, cli.ExitUsage, "--prefix is empty"},
		{[]string{"grant", "ci", "--role", "read", "--table", ""}, cli.ExitUsage, "--table is empty"},
		{[]string{"grant", "ci", "--role", "read", "--table", "a=select"}, cli.ExitUsage, "limits nothing"},
		{[]string{"get", "a", "--vault", ""}, cli.ExitUsage, "--vault is empty"},
		{[]string{"get", "a", "--passphrase-command", "echo 1", "--passphrase-command", "echo 2"}, cli.ExitUsage, "was given twice; it"},
		{[]string{"get", "a", "-o", "csv"}, cli.ExitUsage, "only for listings"},
		{[]string{"capture", "k", "--", "true", "--id", "1", "--id", "2"}, cli.ExitOK, "recorded"},
	} {
		code, _, stderr := s.run(strings.NewReader(""), c.words...)
		if code != c.code || !strings.Contains(stderr, c.stderr) || c.stderr == "" && stderr != "" {
			t.Errorf("%q: exit code %d, expected %d and %q in:\n%s", c.words, code, c.code, c.stderr, stderr)
		}
	}
	setEnv(t, "GRAVEN_VALUT", "finance")
	setEnv(t, "GRAVEN_BIN", "a variable of the user's")
	if _, _, stderr := s.run(nil, "get", "a"); stderr != "note: GRAVEN_VALUT is not a setting; did you mean GRAVEN_VAULT?\n" {
		t.Errorf("a misspelled variable: %s", stderr)
	}
}
