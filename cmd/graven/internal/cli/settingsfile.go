package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/knadh/koanf/parsers/toml/v2"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/internal/util/slicex"
)

// maxSettingsFile is in bytes. Whoever can write a store's folder must not make every command wait or swell.
const maxSettingsFile = 64 << 10

// findSources lists where the settings of cmd come from, in the order of precedence.
func (c *Config) findSources(cmd *cobra.Command) error {
	c.sources = nil
	isChild := false
	cmd.Flags().Visit(func(f *pflag.Flag) { isChild = isChild || SkipsSettings.Of(f) })
	if isChild {
		return nil
	}
	scopes := []string{""}
	if service := ServiceOf(cmd); service != nil {
		scopes = []string{service.Name(), ""}
	}
	for _, scope := range scopes {
		c.sources = append(c.sources, c.Env.variables(scope))
	}
	name, inStore := c.findFile(cmd)
	if name == "" {
		return nil
	}
	levels, err := readSettings(cmd, name, inStore)
	if err != nil {
		return err
	}
	for _, scope := range scopes {
		c.sources = append(c.sources, levels[scope])
	}
	c.File = name
	return nil
}

// sourceOf returns the first source that has a setting, or an empty one.
func (c *Config) sourceOf(name string) settingSource {
	for _, s := range c.sources {
		if s.has(name) {
			return s
		}
	}
	return settingSource{}
}

// findFile returns the settings file that was named, or else the store's, if there is one.
func (c *Config) findFile(cmd *cobra.Command) (name string, inStore bool) {
	early := func(name string) string {
		f := cmd.Flag(name)
		if variable, ok := c.sourceOf(name).values[name].(string); ok && !f.Changed {
			return variable
		}
		return f.Value.String()
	}
	if name = cmd.Flag("config").Value.String(); name == "" {
		name = c.Env.Get("GRAVEN_CONFIG")
	}
	remote := early("server") != "" && !cmd.Flags().Changed("store")
	if name != "" || IsStoreless(cmd) || remote {
		return name, false
	}
	name = filepath.Join(early("store"), configFile)
	if _, err := os.Lstat(name); err != nil {
		return "", false // no file there, or no store: that is for opening it to say
	}
	return name, true
}

// UnreadFile returns the store's own settings file if another one was read instead, or else "".
func (c *Config) UnreadFile() string {
	own := filepath.Join(c.Store, configFile)
	if _, err := os.Stat(own); err != nil || c.File == "" || Same(own, c.File) {
		return ""
	}
	return own
}

// UnreadProtection returns a setting of [Config.UnreadFile] that protects keys or names the trusted one, if no flag or
// other setting takes its place, and otherwise "".
func (c *Config) UnreadProtection(ctx context.Context) string {
	file := c.UnreadFile()
	if file == "" {
		return ""
	}
	values, _ := parseSettings(ctx, file) // a file that cannot be parsed has never protected anything
	given := map[string]bool{
		"passphrase-file": c.Passphrase().Given(), "master-key-file": c.MasterKey().Given(),
		"signer-socket": c.SignerSocket != "", "log-key": c.LogKey != "",
	}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if values[name] != nil && !given[name] {
			return name
		}
	}
	return ""
}

// readSettings returns the levels of a file by their scope. It checks the names in the tables of all services.
func readSettings(cmd *cobra.Command, name string, inStore bool) (map[string]settingSource, error) {
	values, err := parseSettings(cmd.Context(), name)
	if err != nil {
		return nil, err
	}
	levels := map[string]settingSource{"": {values, name, "", inStore}}
	services := Services(cmd.Root())
	for _, service := range services {
		table, isTable := values[service.Name()].(map[string]any)
		if !isTable {
			continue
		}
		delete(values, service.Name())
		level := settingSource{table, name, service.Name(), inStore}
		if err := level.check(ScopedSettings(service), service); err != nil {
			return nil, err
		}
		levels[level.scope] = level
	}
	return levels, levels[""].check(SharedSettings(cmd.Root()), services...)
}

func parseSettings(ctx context.Context, name string) (map[string]any, error) {
	info, err := os.Stat(name)
	if err == nil && !info.Mode().IsRegular() {
		return nil, Usage("settings file %s is not a regular file", name)
	}
	if err == nil && info.Size() > maxSettingsFile {
		return nil, Usage("settings file %s has %d bytes; the limit is %d", name, info.Size(), maxSettingsFile)
	}
	text, err := ReadText(ctx, name, maxSettingsFile)
	if err != nil {
		return nil, fmt.Errorf("settings file: %w", err)
	}
	if !utf8.Valid(text) {
		return nil, Usage("settings file %s is not UTF-8; save it as UTF-8", name)
	}
	values, err := toml.Parser().Unmarshal(text)
	var located interface{ Position() (line, column int) }
	if errors.As(err, &located) {
		line, _ := located.Position()
		return nil, Usage("settings file %s: line %d: %w", name, line, err)
	} else if err != nil {
		return nil, Usage("settings file %s: %w", name, err)
	}
	return values, nil
}

func (s settingSource) names() []string { return slices.Sorted(maps.Keys(s.values)) }

// check refuses unknown names in a level that the given services read, and what a store's own file may not set.
func (s settingSource) check(known []string, services ...*cobra.Command) error {
	for _, name := range s.names() {
		if _, isTable := s.values[name].(map[string]any); isTable {
			return Usage("settings file %s: unknown table %q; the tables are %s", s.file, name, tableNames(services[0].Root()))
		}
		if !slices.Contains(known, name) {
			return s.unknown(name, known, services[0].Root())
		}
		if !s.inStore {
			continue
		}
		if why := s.whyNotInStore(name, services); why != "" {
			return Usage("settings file %s: a settings file inside a store cannot set %q, because %s; "+
				"remove that line, and use --%[2]s or a file outside the store with --config", s.file, name, why)
		}
	}
	return nil
}

func tableNames(root *cobra.Command) string {
	return strings.Join(slicex.Map(Services(root), (*cobra.Command).Name), ", ")
}

func (s settingSource) unknown(name string, known []string, root *cobra.Command) error {
	var err error
	if s.scope == "" {
		err = Usage("settings file %s: unknown setting %q; the settings are %s, and the flags of %s", s.file, name, strings.Join(Settings, ", "), tableNames(root))
	} else {
		err = Usage("settings file %s: unknown setting %q in [%s]; see graven %[3]s --help", s.file, name, s.scope)
	}
	if similar := Similar(SettingOf(name), known); similar != "" {
		return WithHint(err, "Did you mean "+similar+"?")
	}
	return err
}

// whyNotInStore returns "" if a store's own file may have the setting.
func (s settingSource) whyNotInStore(name string, services []*cobra.Command) string {
	switch {
	case name == "store":
		return "it belongs to this store"
	case strings.HasSuffix(name, "-command"):
		return "opening the store would run it"
	case s.scope == "" && slices.Contains(Settings, name), name == "memory", name == "lock-wait":
		return ""
	}
	for _, service := range services {
		switch f := OwnFlag(service, name); {
		case f == nil:
		case StoreMaySet.Of(f), StoreMaySetLoopback.Of(f) && isLoopback(s.values[name]):
			return ""
		case StoreMaySetLoopback.Of(f):
			return "that is not a loopback address with a port"
		}
	}
	return "a store that came from someone else must not decide where keys and data go, or who has access"
}

func isLoopback(address any) bool {
	host, _, _ := net.SplitHostPort(fmt.Sprint(address)) // empty after an error
	return host == "localhost" || net.ParseIP(host).IsLoopback()
}
