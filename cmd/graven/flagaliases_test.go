package main

import (
	"strings"
	"testing"

	"graven/cmd/graven/internal/cli"
)

func TestOldFlagNamesSetTheCurrentOnes(t *testing.T) {
	t.Parallel()
	for _, r := range renamedFlags {
		cmd, _, err := rootCommand(&cli.App{}).Find(strings.Fields(r.command))
		if err == nil {
			err = cmd.ParseFlags([]string{"--" + r.old, "7"})
		}
		if f := cmd.Flags().Lookup(r.current); err != nil || !f.Changed || f.Value.String() != "7" {
			t.Errorf("graven %s --%s 7 gives --%s %s: %v", r.command, r.old, r.current, f.Value, err)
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
		"--log-key a get":                     {"a", "a", "--vkey"},
		"get --log-key=":                      {"", "", "--vkey"},
		"--log-key a verify --vkey b":         {"a", "b", "--vkey"},
		"--vkey b restore":                    {"setting", "b", "--vkey"},
		"fetch --vkey b":                      {"setting", "b", "--server-vkey"},
		"--log-key b fetch":                   {"setting", "b", "--server-vkey"},
		"lane merge --log-key a --vkey b":     {"a", "b", "--server-vkey"},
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
