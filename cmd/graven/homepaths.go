package main

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
)

// atFileFlags take a text or @FILE. Flags for verifier keys are not listed, because [cli.App.ReadVKey] finds their files.
const atFileFlags = "value-key state"

// expandHomes replaces ~/ in the paths that flags name. It runs before the settings are read, which --store and --config
// locate.
func expandHomes(env cli.Env, cmd *cobra.Command) {
	cmd.Flags().Visit(func(typed *pflag.Flag) {
		f := cli.Resolve(typed)
		kind := kindOf("--"+f.Name, commandName(cmd)+" --"+f.Name)
		expand := func(text string) string {
			if file, isFile := strings.CutPrefix(text, "@"); isFile && listsFlag(atFileFlags, f.Name) {
				return "@" + env.ExpandHome(file)
			}
			if kind.isPath || f.Name == "config" {
				return env.ExpandHome(text)
			}
			return text
		}
		if list, isList := f.Value.(pflag.SliceValue); isList {
			texts := slices.Clone(list.GetSlice())
			for i := range texts {
				texts[i] = expand(texts[i])
			}
			if !slices.Equal(texts, list.GetSlice()) {
				cli.Must(list.Replace(texts))
			}
		} else if text := expand(f.Value.String()); text != f.Value.String() {
			cli.Must(f.Value.Set(text))
		}
	})
}
