package main

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
)

// slipProbes recognize a kind of value by the help, and not by valueKinds. Each has a slip that only its parser names.
var slipProbes = []struct {
	usage, placeholder *regexp.Regexp
	slip, answer       string
}{
	{
		regexp.MustCompile(`(?i)(^|[^@])\b(file|folder|directory|socket)\b[^']|s3://`),
		regexp.MustCompile(`\b(FILE|DIR|TARGET|SOURCE|FROM|TO|PROPOSAL|TICKET|LANE|OLD|BUCKET|PATH|PLACE)\b`),
		"gopher://nowhere.invalid/x", "not a supported address",
	},
	{regexp.MustCompile(`(^|[^-])\bprefix\b`), regexp.MustCompile(`\bPREFIX\b`), "a/*", "no wildcards"},
	{
		regexp.MustCompile(`(?i)\b(duration|interval|how long|how often|this long|an age|a period|\d+[smhdy])\b`),
		regexp.MustCompile(`\b(DURATION|PERIOD|AGE)\b`), "1y6m", "months or minutes",
	},
}

// otherValues only mention such a thing in their help. --config is read before the parsers run, and must exist.
const otherValues = "--config, --vkey, --consistency, --name, --mirror, --not-once, load --columns, load --encoding, load --format, load --ignore, " +
	"keygen --from, keyring rotate --to, fetch --as, verify --subject, " + judgedByVaultValues

func isOtherValue(cmd *cobra.Command, name string) bool {
	list := strings.Split(otherValues, ", ")
	return slices.Contains(list, name) || slices.Contains(list, commandName(cmd)+" "+name)
}

// saidBeforeRunning returns the warnings and the error of a command whose own work is left out.
func saidBeforeRunning(t *testing.T, command string, words ...string) string {
	var said strings.Builder
	a := &cli.App{Out: &said, Err: &said}
	a.Conf.Env = envOf(t)
	root := rootCommand(a)
	cmd, _, err := root.Find(strings.Fields(command))
	cli.Must(err)
	cmd.Args, cmd.RunE = cobra.ArbitraryArgs, func(*cobra.Command, []string) error { return nil }
	root.SetArgs(append(strings.Fields(command), words...))
	if err := root.ExecuteContext(t.Context()); err != nil {
		said.WriteString(err.Error())
	}
	return said.String()
}

func TestEveryValueHasItsParser(t *testing.T) {
	t.Parallel()
	seen := map[*pflag.Flag]bool{}
	for queue := rootCommand(&cli.App{}).Commands(); len(queue) > 0; queue = queue[1:] {
		cmd := queue[0]
		queue = append(slices.Clip(queue), cmd.Commands()...)
		cmd.Flags().AddFlagSet(cmd.InheritedFlags())
		cmd.Flags().VisitAll(func(f *pflag.Flag) {
			if !seen[f] && affects(f, cmd) {
				seen[f] = true
				probeFlag(t, cmd, f)
			}
		})
		if !cmd.HasSubCommands() {
			probeArguments(t, cmd)
		}
	}
}

func probeFlag(t *testing.T, cmd *cobra.Command, f *pflag.Flag) {
	kind, name := f.Value.Type(), cli.Resolve(f).Name
	if kind == "bool" || strings.Contains(kind, "int") || isOtherValue(cmd, "--"+name) {
		return
	}
	help := name + " " + cli.Resolve(f).Usage + " "
	if kind == "duration" {
		help = kind
	}
	for _, p := range slipProbes {
		if p.usage.MatchString(help) {
			said := saidBeforeRunning(t, commandName(cmd), "--"+f.Name+"="+p.slip)
			if refused := kind == "duration" && strings.Contains(said, "expected a duration"); !refused && !strings.Contains(said, p.answer) {
				t.Errorf("%s --%s=%s says %q; add the flag to valueKinds, or to otherValues", commandName(cmd), f.Name, p.slip, said)
			}
			return
		}
	}
}

func probeArguments(t *testing.T, cmd *cobra.Command) {
	var before []string
	words := strings.Fields(cmd.Use)
	for i, word := range words[1:] {
		isFlag := strings.HasPrefix(strings.TrimLeft(word, "[("), "-")
		if word == "|" || word[0] == '(' {
			return
		}
		if isFlag && word[0] == '[' {
			return
		}
		if isFlag || strings.HasPrefix(words[i], "-") {
			continue
		}
		for _, p := range slipProbes {
			if p.placeholder.MatchString(word) {
				if said := saidBeforeRunning(t, commandName(cmd), append(before, p.slip)...); !strings.Contains(said, p.answer) {
					t.Errorf("%s with %s as %s says %q; add the argument to valueKinds", commandName(cmd), p.slip, word, said)
				}
				break
			}
		}
		before = append(before, "x")
	}
}

// A command that takes a duration as text must not read it with a parser of its own.
func TestNoOtherDurationParser(t *testing.T) {
	t.Parallel()
	other := regexp.MustCompile(`time\.ParseDuration\(|retention\.ParsePeriod\(`)
	err := filepath.WalkDir(".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") {
			return err
		}
		text, err := os.ReadFile(name)
		if call := other.Find(text); call != nil {
			t.Errorf("%s calls %s); use package duration", name, call)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
