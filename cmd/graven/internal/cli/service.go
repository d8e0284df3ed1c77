package cli

import (
	"errors"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

const serviceAnnotation = "graven-service"

// MarkService makes cmd a service: a top-level command that keeps running. Each of its flags is also a setting and a
// variable, and it has a table in the settings file. A flag that a setting has filled counts as changed.
func (a *App) MarkService(cmd *cobra.Command) *cobra.Command {
	if cmd.Annotations == nil {
		cmd.Annotations = map[string]string{}
	}
	cmd.Annotations[serviceAnnotation] = "yes"
	cmd.Long += "\n\nThe flags are also GRAVEN_ variables, and settings under [" + cmd.Name() + "]; see \"graven manual settings\"."
	run := cmd.RunE
	cmd.RunE = func(cmd *cobra.Command, argv []string) error {
		err := run(cmd, argv)
		if errors.As(err, new(*UsageError)) {
			a.noteOrigins()
		}
		return err
	}
	return cmd
}

// noteOrigins explains an error that names flags which the user has not typed.
func (a *App) noteOrigins() {
	var variables, inFile []string
	for _, s := range a.Conf.Applied {
		if s.InFile {
			inFile = append(inFile, "--"+s.Name)
		} else {
			variables = append(variables, s.Origin)
		}
	}
	if len(inFile) > 0 {
		a.Talk("note: %s sets %s", OneLine(a.Conf.File), strings.Join(inFile, ", "))
	}
	if len(variables) > 0 {
		a.Talk("note: the environment sets %s", strings.Join(variables, ", "))
	}
}

// Services returns the commands that [App.MarkService] has marked.
func Services(root *cobra.Command) []*cobra.Command {
	return slices.DeleteFunc(slices.Clone(root.Commands()), func(c *cobra.Command) bool { return ServiceOf(c) == nil })
}

// ServiceOf returns the service that cmd is or belongs to, or nil.
func ServiceOf(cmd *cobra.Command) *cobra.Command {
	for cmd != nil && cmd.Annotations[serviceAnnotation] == "" {
		cmd = cmd.Parent()
	}
	return cmd
}

// A Trait says how a flag behaves as a setting.
type Trait string

const (
	// IsPath is relative to the settings file.
	IsPath Trait = "setting-path"
	// IsAtPath is like IsPath for a value of the form @FILE.
	IsAtPath Trait = "setting-at-path"
	// StoreMaySet allows the setting in a store's own file. A store may have come from anyone, so the setting must not
	// run a program, send keys or data anywhere, or let more callers in.
	StoreMaySet Trait = "setting-in-store"
	// StoreMaySetLoopback is like StoreMaySet for a listen address that other machines cannot reach.
	StoreMaySetLoopback Trait = "setting-in-store-loopback"
	// FlagOnly is no setting.
	FlagOnly Trait = "setting-none"
	// SkipsSettings marks a child process, which has all its settings as arguments and reads no others.
	SkipsSettings Trait = "setting-skip"

	yieldsTo   Trait = "setting-yields-to"
	onlyNextTo Trait = "setting-only-next-to"
)

// Mark gives the trait to flags, whose names are separated by spaces.
func (t Trait) Mark(flags *pflag.FlagSet, names string) { t.mark(flags, names, "") }

func (t Trait) mark(flags *pflag.FlagSet, names, others string) {
	for name := range strings.FieldsSeq(names) {
		Must(flags.SetAnnotation(name, string(t), strings.Fields(others)))
	}
}

// Of reports whether f has the trait.
func (t Trait) Of(f *pflag.Flag) bool {
	_, has := f.Annotations[string(t)]
	return has
}

// YieldTo drops the named settings if one of the conflicting flags is on the command line.
func YieldTo(flags *pflag.FlagSet, names, conflicting string) {
	yieldsTo.mark(flags, names, conflicting)
}

// OnlyNextTo is for a flag whose name means something else to other commands. A setting that all commands share fills it
// only from a file that also has one of the companions. A shared variable and a store's own file never do.
func OnlyNextTo(flags *pflag.FlagSet, name, companions string) {
	onlyNextTo.mark(flags, name, companions)
}

// OwnFlag returns the flag of cmd with this name, or nil if there is none or it is global.
func OwnFlag(cmd *cobra.Command, name string) *pflag.Flag {
	if f := cmd.Flag(name); f != cmd.Root().PersistentFlags().Lookup(name) {
		return f
	}
	return nil
}

// OwnSettings returns the names of the settings that a service has besides the global ones.
func OwnSettings(service *cobra.Command) (names []string) {
	service.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if f.Name != "help" && !f.Hidden && !FlagOnly.Of(f) {
			names = append(names, f.Name)
		}
	})
	return names
}

// ScopedSettings returns the names that a service's table can have.
func ScopedSettings(service *cobra.Command) []string {
	return slices.Concat(Settings, trustSettings, OwnSettings(service))
}

// SharedSettings returns the names that the top level of a settings file can have.
func SharedSettings(root *cobra.Command) []string {
	names := slices.Clone(Settings)
	for _, service := range Services(root) {
		names = append(names, OwnSettings(service)...)
	}
	return names
}

// IsList reports whether a flag may be repeated.
func IsList(f *pflag.Flag) bool {
	_, isSlice := f.Value.(pflag.SliceValue)
	return isSlice || f.Value.Type() == "strings"
}

// Expected says what a flag takes, and not how its parser failed.
func Expected(invalid *pflag.InvalidValueError) string {
	switch invalid.GetFlag().Value.Type() {
	case "int", "int64":
		return "an integer"
	case "uint32", "uint64":
		return "a non-negative integer"
	case "float64":
		return "a number"
	case "duration":
		return "a duration such as 500ms or 2s"
	case "bool":
		return "true or false"
	}
	return invalid.Unwrap().Error()
}
