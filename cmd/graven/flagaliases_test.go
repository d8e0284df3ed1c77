package main

import (
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
)

func TestOldFlagNamesAreRefused(t *testing.T) {
	t.Parallel()
	for _, line := range []string{
		"get --log-key", "fetch --log-key", "fetch --server-log-key", "events search --from", "events search --to",
		"lane origin --out", "load --data-subject-column", "log --number", "reads --proofs", "vault close --proof",
	} {
		words := strings.Fields(line)
		if code, _, said := runWords(t, append(words, "7")...); code != cli.ExitUsage || !strings.Contains(said, "unknown flag") || !strings.Contains(said, words[len(words)-1]) {
			t.Errorf("graven %s 7 exits with %d: %s", line, code, said)
		}
	}
}

// TestWhoseVerifierKey checks which key becomes the setting log-key, and which stays the command's own.
func TestWhoseVerifierKey(t *testing.T) {
	t.Parallel()
	setEnv(t, "GRAVEN_LOG_KEY", "setting")
	for line, want := range map[string][3]string{ // the setting, the command's --vkey, and the flag that messages name
		"get":                                 {"setting", "", "--vkey"},
		"get --vkey a":                        {"a", "a", "--vkey"},
		"--vkey a get":                        {"a", "a", "--vkey"},
		"get --vkey=":                         {"", "", "--vkey"},
		"--vkey b restore":                    {"setting", "b", "--vkey"},
		"fetch --vkey b":                      {"setting", "b", "--server-vkey"},
		"lane merge --server-vkey a --vkey b": {"a", "b", "--server-vkey"},
	} {
		conf := cli.Config{Env: envOf(t)}
		cmd, rest, err := rootCommand(&cli.App{}).Find(strings.Fields(line))
		if err == nil {
			err = cmd.ParseFlags(rest)
		}
		if err == nil {
			err = conf.Load(cmd)
		}
		if got := [3]string{conf.LogKey, cmd.Flags().Lookup("vkey").Value.String(), conf.KeyFlag()}; err != nil || got != want {
			t.Errorf("graven %s: %q, expected %q: %v", line, got, want, err)
		}
	}
}
