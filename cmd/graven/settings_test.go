package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
)

// loadSettings does all that precedes a command's own work, and returns what was printed, with the error.
func loadSettings(env cli.Env, words ...string) (*cli.Config, *cobra.Command, string) {
	var said strings.Builder
	only := cli.Env{}
	for _, entry := range os.Environ() {
		if name, _, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "GRAVEN_") {
			only[name] = ""
		}
	}
	maps.Copy(only, env)
	a := &cli.App{Out: io.Discard, Err: &said, Conf: cli.Config{Env: only}}
	cmd, rest, err := rootCommand(a).Find(words)
	cli.Must(err)
	cli.Must(cmd.ParseFlags(rest))
	cmd.SetContext(context.Background())
	cmd.SetErr(&said)
	if err = cmd.Root().PersistentPreRunE(cmd, nil); err == nil {
		err = cmp.Or(checkCommandLine(a, cmd, words), cmd.PreRunE(cmd, nil))
	}
	a.Finish(cmd.Context(), cmd, err)
	return &a.Conf, cmd, said.String()
}

// takesPath finds paths by their help, and so independently of their annotations.
var takesPath = regexp.MustCompile(`(?i)^(\w+: )?(PEM |TOML |unix )?(file|directory|socket)\b|tlog-policy file|(ticket|a) directory`)

// settingSamples returns values that differ from the default. A path is below dir.
func settingSamples(f *pflag.Flag, dir string) []string {
	special := map[string][]string{
		"trusted-proxy": {"10.0.0.1", "10.1.0.0/16"}, "log-origin": {"a b, c", "d e"}, "output": {"json"}, "memory": {"1GiB"},
		"state": {"@" + filepath.Join(dir, "a")}, "archive": {"s3://bucket/a"},
	}
	values := []string{"7", "8"}
	switch {
	case special[f.Name] != nil:
		return special[f.Name]
	case f.Value.Type() == "bool":
		return []string{probeFor(f)}
	case f.Value.Type() == "duration":
		return []string{"7d"}
	case takesPath.MatchString(strings.ReplaceAll(f.Usage, "`", "")):
		values = []string{filepath.Join(dir, "a"), filepath.Join(dir, "b,c")}
	}
	if cli.IsList(f) {
		return values
	}
	return values[:1]
}

// settingState returns what a command reads for a flag.
func settingState(c *cli.Config, cmd *cobra.Command, name string) string {
	if f := cli.OwnFlag(cmd, name); f != nil {
		if v := reflect.ValueOf(f.Value); v.Kind() == reflect.Map {
			return fmt.Sprintf("%v %#v", f.Changed, f.Value)
		}
		return fmt.Sprint(f.Changed, f.Value)
	}
	for field, value := range reflect.ValueOf(*c).Fields() {
		if field.Tag.Get("koanf") == name {
			return fmt.Sprint(value)
		}
	}
	return "no such setting"
}

func TestEveryServiceFlagIsASetting(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "graven.toml")
	for service := range strings.FieldsSeq("serve signer witness mirror audit ingest") {
		defaults, cmd, _ := loadSettings(nil, service)
		try := func(f *pflag.Flag) {
			if !f.Hidden && affects(f, cmd) && !listsFlag("help config check", f.Name) {
				checkSettingSources(t, cmd, defaults, f, file)
			}
		}
		cmd.LocalFlags().VisitAll(try)
		cmd.InheritedFlags().VisitAll(try)
	}
}

// checkSettingSources compares each way to set a flag with the command line.
func checkSettingSources(t *testing.T, cmd *cobra.Command, defaults *cli.Config, f *pflag.Flag, file string) {
	service, name := cmd.Name(), f.Name
	if name == "vkey" && isGlobal(f, cmd) {
		name = "log-key"
	}
	state := func(env cli.Env, text string, flags ...string) string {
		cli.Must(os.WriteFile(file, []byte(text), 0o600))
		c, cmd, said := loadSettings(env, append([]string{service, "--config", file}, flags...)...)
		if said != "" && flags == nil {
			t.Errorf("%s with %v and %q: %s", service, env, text, said)
		}
		return settingState(c, cmd, name)
	}
	var flags []string
	values := settingSamples(f, filepath.Dir(file))
	for _, value := range values {
		flags = append(flags, "--"+f.Name+"="+value)
	}
	variable, literal := values[0], `"`+strings.Join(settingSamples(f, ""), `", "`)+`"`
	if cli.IsList(f) {
		variable, literal = `["`+strings.Join(values, `", "`)+`"]`, "["+literal+"]"
	} else if listsFlag("7 true false", variable) {
		literal = variable
	}
	line, upper := name+" = "+literal, strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
	got := []string{state(nil, "["+service+"]\n"+line), state(cli.Env{"GRAVEN_" + strings.ToUpper(service) + "_" + upper: variable}, "")}
	if !strings.HasPrefix(name, "trust-") && service+" "+name != "serve token-file" {
		got = append(got, state(nil, line), state(cli.Env{"GRAVEN_" + upper: variable}, ""))
	}
	want := state(nil, "", flags...)
	unset := settingState(defaults, cmd, name)
	for i, got := range got {
		if got != want || got == unset {
			t.Errorf("%s --%s, source %d: got %s; the flag gives %s, and the default is %s", service, name, i, got, want, unset)
		}
	}
}

func TestSettingRules(t *testing.T) {
	t.Parallel()
	const both = "queue = 1\n[serve]\nqueue = 2"
	for _, c := range []struct {
		words, env, file string // the file is the store's own, unless the words end with --config
		flag             string // NAME=VALUE afterwards
		said             string // empty: nothing
	}{
		{"serve --config", "", both, "queue=2", ""},
		{"serve --config", "QUEUE=3", both, "queue=3", ""},
		{"serve --config", "QUEUE=3 SERVE_QUEUE=4", both, "queue=4", ""},
		{"serve --queue 5 --config", "SERVE_QUEUE=4", both, "queue=5", ""},
		{"serve --config", "", "queue = 1\n[serve]\nqueue = ''", "queue=65536", ""},
		{"serve --s3-domain a --config", "S3_DOMAIN=b", "s3-domain = ['c']", "s3-domain=[a]", ""},
		{"serve", "ALLOW_CONNECT=[::1]:1,a:2", "", "allow-connect=[[::1]:1,a:2]", ""},
		{"serve --trusted-proxy ::1 --trusted-proxy ::2", "", "", "", ""},
		{"signer accept --config", "", "[signer]\ndir = '/k'\nsocket = 's'", "dir=/k", ""},
		{"audit --once", "EVERY=1s", "", "every=1m0s", "GRAVEN_EVERY has no effect with --once"},
		{"ingest --compare", "SLOT=s", "", "slot=", "no effect with --compare"},
		{"serve --part keeper --config", "QUEUE=3", "broken", "queue=65536", ""},

		{"serve", "TOKEN_FILE=/t", "", "token-file=", ""},
		{"serve --config", "TOKEN_FILE=/t", "listen = ':1'", "token-file=", ""},
		{"serve", "TOKEN_FILE=/t LISTEN=:1 TLS_CERT=/c", "", "token-file=", ""},
		{"serve --config", "", "token-file = '/t'\nlisten = ':1'", "token-file=/t", ""},
		{"serve", "", "token-file = '/t'\nlisten = '127.0.0.1:1'", "token-file=", ""},

		{"serve", "QUEUE=many", "", "", `GRAVEN_QUEUE is "many": expected an integer`},
		{"serve --config", "", "listen = ['a', 'b']", "", "not a list"},
		{"serve --config", "", "key-backup = true", "", "expected a value"},
		{"serve --config", "", "key-backup = 'sftp://host/keys'", "", "not a supported address"},
		{"serve --config", "", "key-backup = 'nas:keys'", "", "is the local path"},
		{"get --config", "", "[serve]\ntls_cert = 'a'", "", "Did you mean tls-cert?"},
		{"serve --config", "", "[server]\nlisten = ':1'", "", `unknown table "server"`},
		{"serve --config", "", "check = true", "", "unknown setting"},

		{"serve", "", "max-grant-age = 60000000000\nsql-read-committed = 1\nshred-every = 0\nsigner-socket = 's'", "max-grant-age=1m0s", ""},
		{"get", "", "server = 'https://ledger.example'", "", "would send this command"},
		{"serve", "", "listen = ':7410'", "", "not a loopback address"},
		{"serve", "", "[serve]\npassphrase-command = ['x']", "", "would run it"},
		{"ingest", "", "[ingest]\nserver = 'https://ledger.example'", "", "cannot set"},
		{"witness", "", "tls-cert = '/c'", "tls-cert=", ""},

		{"serve", "KEY_BAKUP=k", "", "", "did you mean GRAVEN_KEY_BACKUP?"},
		{"serve", "SERVE_LISTN=k", "", "", "did you mean GRAVEN_SERVE_LISTEN?"},
		{"serve", "PORT=8080", "", "", "GRAVEN_PORT has no effect"},
		{"serve", "VAULT=hr", "", "", "GRAVEN_VAULT has no effect"},
		{"serve", "CHECK=true", "", "check=false", "pass --check"},
		{"put", "CLASS=secret", "", "", "pass --class"},
		{"witness", "TLS_CLIENT_CA=a", "", "", "no effect on graven witness"},
		{"witness --config", "", "key-backup = 'k'", "", "move it to the table"},
		{"serve --config", "", "[serve]\nactor = 'a'", "", "serve.actor in"},
		{"serve --config", "WITNESS_DIR=w", "store = 's'\nactor = 'a'\nserver = 'https://ledger.example'\n[audit]\nonce = true", "", ""},
		{"get --config", "LISTEN=:1 OF_MY_SCRIPT=1", "rate = 5", "", ""},
		{"witness", "MAX_GRANT_AGE=1m DEEP=1 SERVICE_HOST=h A_SERVICE_PORT_SQL=1 PORT=tcp://h:1 PORT_1_TCP_ADDR=h", "", "", ""},
	} {
		file := saveFile(t, "graven.toml", c.file)
		env, words := cli.Env{"GRAVEN_STORE": filepath.Dir(file)}, strings.Fields(c.words)
		for entry := range strings.FieldsSeq(c.env) {
			name, value, _ := strings.Cut(entry, "=")
			env["GRAVEN_"+name] = value
		}
		if strings.HasSuffix(c.words, "--config") {
			words = append(words, file)
		}
		_, cmd, said := loadSettings(env, words...)
		if !strings.Contains(said, c.said) || (said == "") != (c.said == "") {
			t.Errorf("%q printed %q", c, said)
		}
		if name, want, ok := strings.Cut(c.flag, "="); ok && cmd.Flag(name).Value.String() != want {
			t.Errorf("%q gave %v", c, cmd.Flag(name).Value)
		}
	}
}

func TestServeWithSettingsOfFeaturesThatAreOff(t *testing.T) {
	t.Parallel()
	setEnv(t, "GRAVEN_LISTEN", "127.0.0.1:0")
	missing := filepath.Join(t.TempDir(), "store") // it ends a server that has accepted its settings
	try := func(variables string, want int, text string, flags ...string) {
		for entry := range strings.FieldsSeq(variables) {
			name, value, _ := strings.Cut("GRAVEN_"+entry, "=")
			setEnv(t, name, value)
			code, _, said := runWords(t, append([]string{"serve", "--store", missing}, flags...)...)
			if code != want || !strings.Contains(said, text) {
				t.Errorf("%s: exit code %d: %s", entry, code, said)
			}
			setEnv(t, name, "")
		}
	}
	try("ARCHIVE_EVERY=5m EVICT_UNLOCKED=true CLUSTER_LISTEN=127.0.0.1:0 RELP_STREAM=a/b TLS_MIN_VERSION=1.2 OIDC_AUDIENCE=a "+
		"OIDC_SCOPES=email OIDC_AUTHORIZED_PARTIES=a OIDC_CLIENT_SECRET_FILE=s", cli.ExitNotFound, "has no effect without")
	try("RECOVERY_KEY=k TLS_CLIENT_CA=c TLS_KEY=k APART=W2", cli.ExitUsage, "the environment sets")
	token := saveFile(t, "token", fixtureToken)
	try("TOKEN_FILE="+token, cli.ExitNotFound, "is for clients")
	try("TOKEN_FILE=", cli.ExitNotFound, token+" the server's own", "--config", saveFile(t, "graven.toml", "listen = '127.0.0.1:0'\ntoken-file = '"+token+"'"))
}

// TestStoreFileSetsOnlyWhatTheManualLists also covers flags that are added later.
func TestStoreFileSetsOnlyWhatTheManualLists(t *testing.T) {
	t.Parallel()
	_, listed, _ := strings.Cut(docsPage(t, "docs/reference/settings.md"), "## A store's own file")
	listed, _, _ = strings.Cut(listed, "\n## ")
	file := saveFile(t, "graven.toml", "")
	for _, service := range cli.Services(rootCommand(&cli.App{})) {
		for _, name := range cli.OwnSettings(service) {
			allowed := strings.Contains(listed, "`"+name+"`")
			for table, want := range map[string]bool{"": allowed || name == "token-file", service.Name() + ".": allowed && service.Name() == "serve"} {
				cli.Must(os.WriteFile(file, []byte(table+name+" = '127.0.0.1:1'"), 0o600))
				if _, _, said := loadSettings(nil, "get", "--store", filepath.Dir(file)); strings.Contains(said, "cannot set") == want {
					t.Errorf("%s%s: allowed should be %v: %s", table, name, want, said)
				}
			}
		}
	}
}
