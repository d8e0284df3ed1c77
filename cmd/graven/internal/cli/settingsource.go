package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/knadh/koanf/providers/env/v2"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/internal/util/location"
	"graven/internal/util/typo"
)

// A settingSource is one level of a settings file, or the variables with one prefix.
type settingSource struct {
	values  map[string]any
	file    string // empty: the environment
	scope   string // the service that the values are for; empty: all commands
	inStore bool   // the file is a store's own, and nobody has named it
}

// Variable returns the environment variable of a setting.
func Variable(setting string) string {
	return "GRAVEN_" + strings.ToUpper(strings.ReplaceAll(setting, "-", "_"))
}

// SettingOf is the inverse of [Variable].
func SettingOf(variable string) string {
	return strings.ReplaceAll(strings.ToLower(strings.TrimPrefix(variable, "GRAVEN_")), "_", "-")
}

// Similar returns the known name of which name is probably a misspelling, or "".
func Similar(name string, known []string) (best string) {
	limit := 1 + min(len(name)/10, 1)
	for _, candidate := range known {
		if len(name) > len(candidate)+limit {
			continue
		}
		if d := typo.Distance(name, candidate); d <= limit {
			best, limit = candidate, d-1
		}
	}
	return best
}

// variables returns the variables of a scope. An empty one is not set.
func (e Env) variables(scope string) settingSource {
	prefix := ""
	if scope != "" {
		prefix = scope + "-"
	}
	values, err := env.Provider("", env.Opt{Prefix: Variable(prefix), EnvironFunc: e.All, TransformFunc: func(name, value string) (string, any) {
		if value == "" {
			return "", nil
		}
		return strings.TrimPrefix(SettingOf(name), prefix), value
	}}).Read()
	Must(err)
	return settingSource{values: values, scope: scope}
}

func (s settingSource) has(name string) bool { return s.values[name] != nil }

// origin names a setting as the user wrote it.
func (s settingSource) origin(name string) string {
	switch {
	case s.file == "":
		return Variable(strings.TrimPrefix(s.scope+"-"+name, "-"))
	case s.scope == "":
		return name + " in " + s.file
	}
	return s.scope + "." + name + " in " + s.file
}

// resolve makes a path in a file relative to that file. It leaves an address for the parser of locations.
func (s settingSource) resolve(path string) string {
	if s.file == "" || path == "" || filepath.IsAbs(path) || location.IsAddress(path) {
		return path
	}
	path = filepath.Join(filepath.Dir(s.file), path)
	if location.IsAddress(path) { // Join has removed the ./ that made it a path
		return "./" + path
	}
	return path
}

// fills reports whether the source has a value that is meant for a service's own flag.
func (s settingSource) fills(f *pflag.Flag) bool {
	switch {
	case !s.has(f.Name):
		return false
	case s.inStore:
		return StoreMaySet.Of(f) || StoreMaySetLoopback.Of(f)
	case s.scope == "" && onlyNextTo.Of(f):
		return s.file != "" && slices.ContainsFunc(f.Annotations[string(onlyNextTo)], s.has)
	}
	return true
}

// arguments returns a setting as the values of its flag. An empty setting has none, and so selects the default.
func (s settingSource) arguments(f *pflag.Flag) (texts []string, err error) {
	items, err := itemsOf(f, s.values[f.Name])
	if err != nil {
		return nil, err
	}
	for _, item := range items {
		text, err := textOf(f, item)
		switch {
		case err != nil:
			return nil, err
		case text == "":
			continue
		case IsPath.Of(f):
			text = s.resolve(text)
		case IsAtPath.Of(f) && text[0] == '@':
			text = "@" + s.resolve(text[1:])
		case IsAtPath.Of(f) && f.Name == "vkey" && existsAsFile(s.resolve(text)):
			if _, err := pickVKey([]byte(text), nil); err != nil {
				text = "@" + s.resolve(text)
			}
		}
		texts = append(texts, text)
	}
	return texts, nil
}

// itemsOf splits a list, which a variable holds as JSON. Other text may begin with a bracket too, as [::1]:443 does.
func itemsOf(f *pflag.Flag, value any) (items []any, err error) {
	switch value := value.(type) {
	case []any:
		if !IsList(f) {
			return nil, errors.New("expected one value, not a list")
		}
		return value, nil
	case string:
		isArray := strings.HasPrefix(value, "[") && strings.HasSuffix(strings.TrimSpace(value), "]")
		if isArray && IsList(f) {
			if json.Unmarshal([]byte(value), &items) != nil {
				return nil, errors.New(`expected a JSON array such as ["a", "b"]`)
			}
			return items, nil
		}
	}
	return []any{value}, nil
}

func textOf(f *pflag.Flag, item any) (string, error) {
	switch item := item.(type) {
	case string:
		return item, nil
	case int64:
		if f.Name == "max-grant-age" { // released as a number of nanoseconds
			return fmt.Sprintf("%dns", item), nil
		}
		if f.Value.Type() == "bool" {
			return strconv.FormatBool(item != 0), nil
		}
		return strconv.FormatInt(item, 10), nil
	case float64:
		return strconv.FormatFloat(item, 'f', -1, 64), nil
	case bool:
		if f.Value.Type() == "bool" {
			return strconv.FormatBool(item), nil
		}
		if !item && f.DefValue == "" { // archive = false must not name a folder
			return "", nil
		}
	}
	return "", fmt.Errorf("expected a value as for --%s, in quotes", f.Name)
}

// AppliedSetting is a flag of a service that a variable or the settings file has filled.
type AppliedSetting struct {
	Name, Origin string
	InFile       bool
	Values       []string
}

// Origin names the setting that has filled a service's own flag. It is empty if none has.
func (c *Config) Origin(flag string) string {
	for _, s := range c.Applied {
		if s.Name == flag {
			return s.Origin
		}
	}
	return ""
}

// Withdraw gives a flag that a setting has filled its default again. A list becomes empty.
func (c *Config) Withdraw(f *pflag.Flag) {
	if list, is := f.Value.(pflag.SliceValue); is {
		Must(list.Replace(nil))
	} else {
		Must(f.Value.Set(f.DefValue))
	}
	f.Changed = false
	c.Applied = slices.DeleteFunc(c.Applied, func(s AppliedSetting) bool { return s.Name == f.Name })
}

// AppliedArgs returns the applied settings as arguments, for a child process; see [SkipsSettings].
func (c *Config) AppliedArgs() (args []string) {
	for _, s := range c.Applied {
		for _, value := range s.Values {
			args = append(args, "--"+s.Name+"="+value)
		}
	}
	return args
}

// fillFlags gives each own flag of a service that is not on the command line the value of the first source that has one.
func (c *Config) fillFlags(cmd, service *cobra.Command) error {
	typed := func(name string) bool { return cmd.Flags().Changed(name) && c.Origin(name) == "" }
	for _, name := range OwnSettings(service) {
		f := OwnFlag(cmd, name) // a subcommand has only the persistent ones
		if f == nil || f.Changed {
			continue
		}
		first := slices.IndexFunc(c.sources, func(s settingSource) bool { return s.fills(f) })
		if first < 0 {
			continue
		}
		source, conflicting := c.sources[first], f.Annotations[string(yieldsTo)]
		if i := slices.IndexFunc(conflicting, typed); i >= 0 {
			c.Notes = append(c.Notes, fmt.Sprintf("%s has no effect with --%s", source.origin(name), conflicting[i]))
		} else if err := c.fill(cmd.Flags(), f, source); err != nil {
			return err
		}
	}
	return nil
}

func (c *Config) fill(flags *pflag.FlagSet, f *pflag.Flag, source settingSource) error {
	origin := source.origin(f.Name)
	values, err := source.arguments(f)
	if err != nil {
		return Usage("%s: %w", origin, err)
	}
	for _, value := range values {
		err := flags.Set(f.Name, value)
		if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
			return Usage("%s is %q: expected %s", origin, Shortened(value), Expected(invalid))
		}
		Must(err)
	}
	if len(values) == 0 {
		return nil
	}
	c.Applied = append(c.Applied, AppliedSetting{f.Name, origin, source.file != "", values})
	// Once it is resolved, a path such as nas:keys no longer looks doubtful to the parser of locations.
	written, _ := source.values[f.Name].(string)
	if IsPath.Of(f) && written != values[0] && len(location.Warnings(written)) > 0 {
		c.Notes = append(c.Notes, fmt.Sprintf("%s is the local path %s; begin it with ./ if you mean that", origin, values[0]))
	}
	return nil
}

// GivenSetting is a name that the settings file or a variable sets, whether or not it has an effect.
type GivenSetting struct {
	Name, Origin string
	InFile       bool
	// Scoped is true if it is for this service alone.
	Scoped bool
}

// Given lists what the sources of this command set, in the order of precedence.
func (c *Config) Given() (given []GivenSetting) {
	for _, s := range c.sources {
		for _, name := range s.names() {
			given = append(given, GivenSetting{name, s.origin(name), s.file != "", s.scope != ""})
		}
	}
	return given
}
