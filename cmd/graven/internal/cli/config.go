package cli

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/knadh/koanf/providers/confmap"
	"github.com/knadh/koanf/providers/posflag"
	"github.com/knadh/koanf/v2"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"graven/internal/util/private"
)

// Config are the settings that every command has. Each can be a flag, a
// variable GRAVEN_<NAME>, or a line in a TOML file; the first that is given
// counts, in this order, and else the default. A service also has its own
// flags as settings; see [App.MarkService].
//
//	store = "/srv/ledger"     only in a file that --config names; relative to that file
//	vault = "main"
//	output = "text"           text, json or csv
//	actor = "alice"           who writes, as it is recorded
//	sign = "alice.skey"       the signing key, where the policy wants it; in a file relative to that
//	lock-wait = "2s"          how long to wait for a store that another process holds
//	memory = "2GiB"           the budget of the store
//	no-color = false
//	signer-socket = "socket"  of the graven signer that has the vaults' signing keys
//	passphrase-file = "pass"  opens the vaults' signing keys; new ones are encrypted with it
//	master-key-file = "key"   protects the keyrings of encrypted values
//	passphrase-command = []   prints the passphrase; like master-key-command, only in a file that --config names
//	tsa-credentials = "file"  logins for time-stamp authorities
//	anchor-token-file = "f"   the access token for the Graven server that takes anchors
//
// Instead of a store:
//
//	server = "https://ledger.example.com:7410"
//	token-file = "token"      what is shown to it; GRAVEN_TOKEN can hold the token itself
//	server-ca = "ca.pem"      who signs its certificate
//	client-cert = "me.pem"    a certificate instead of a token, and client-key
//	log-key = "…"             the log's verifier key, or a list of keys; its flag is --vkey
//	consistency = "eventual"  how new the answers of a cluster's node must be
type Config struct {
	Server     string `koanf:"server"`
	TokenFile  string `koanf:"token-file"`
	ServerCA   string `koanf:"server-ca"`
	ClientCert string `koanf:"client-cert"`
	ClientKey  string `koanf:"client-key"`
	LogKey     string `koanf:"log-key"`
	// Consistency is a value of the header Graven-Consistency; empty: the server's default.
	Consistency string `koanf:"consistency"`
	// ReadFor and ReadCase are what somebody reads for: the headers Graven-Purpose and Graven-Case.
	ReadFor  string `koanf:"read-for"`
	ReadCase string `koanf:"read-case"`
	// TrustFirstKey is no shared setting; see trustSettings.
	TrustFirstKey bool `koanf:"trust-first-key"`
	// TrustErasures accepts a server's claim of an erasure that cannot be verified.
	TrustErasures bool `koanf:"trust-erasures"`
	// VaultGiven is true if a flag, a variable or the settings file chose Vault.
	VaultGiven bool `koanf:"-"`
	// ActorGiven is true if a flag, a variable or the settings file chose Actor, even an empty one.
	ActorGiven bool `koanf:"-"`
	// VaultFlag is true if --vault was given, which overrides VaultSetting.
	VaultFlag bool `koanf:"-"`
	// ListedKeys is LogKey for a vault that the user has not chosen. Such a vault need not have a key there.
	ListedKeys string `koanf:"-"`
	// VaultSetting names the variable or the settings file that sets a vault, if one does.
	VaultSetting string `koanf:"-"`
	// Env is where the variables are read from.
	Env Env `koanf:"-"`
	// File is the settings file that was read, if any.
	File string `koanf:"-"`
	// Applied lists the service's own flags that settings have filled.
	Applied []AppliedSetting `koanf:"-"`
	// Notes has a message for each setting that a flag has displaced, or whose path is doubtful.
	Notes []string `koanf:"-"`
	// sources are in the order of precedence.
	sources []settingSource
	// signOfStore is the setting sign in the store's own settings file.
	signOfStore string
	// LogKeySetting names the variable or the line of the settings file that has LogKey. It is empty for a flag.
	LogKeySetting string `koanf:"-"`
	// LogKeyInStore is true if that settings file is the store's own.
	LogKeyInStore bool `koanf:"-"`
	// otherParty is true if the command's --vkey is the key of another party.
	otherParty bool

	Store    string        `koanf:"store"`
	Vault    string        `koanf:"vault"`
	Output   string        `koanf:"output"`
	Actor    string        `koanf:"actor"`
	Sign     string        `koanf:"sign"`
	LockWait time.Duration `koanf:"lock-wait"`
	// Memory is the text of the setting; see MemoryBudget.
	Memory string `koanf:"memory"`
	memory Size
	// PassphraseFile holds the passphrase of the vaults' signing keys; empty: a person is asked.
	PassphraseFile string `koanf:"passphrase-file"`
	// MasterKeyFile holds the secret that protects the vaults' keyrings.
	MasterKeyFile string `koanf:"master-key-file"`
	// PassphraseCommand and MasterKeyCommand print those secrets instead.
	PassphraseCommand SecretCommand `koanf:"passphrase-command"`
	MasterKeyCommand  SecretCommand `koanf:"master-key-command"`
	printed           *printedSecrets
	// TSACredentials is the file with the logins for time-stamp authorities.
	TSACredentials string `koanf:"tsa-credentials"`
	// AnchorTokenFile has the access token for the Graven server in which vaults are anchored.
	AnchorTokenFile string `koanf:"anchor-token-file"`
	// SignerSocket is where a graven signer listens, for vaults whose keys are not in the store.
	SignerSocket string `koanf:"signer-socket"`
	NoColor      bool   `koanf:"no-color"`
}

// Settings are the names of the settings that every command has.
var Settings = []string{"store", "vault", "output", "actor", "sign", "lock-wait", "memory", "no-color", "server", "token-file", "server-ca", "client-cert", "client-key", "log-key", "consistency", "read-for", "read-case", "passphrase-file", "passphrase-command", "signer-socket", "master-key-file", "master-key-command", "tsa-credentials", "anchor-token-file"}

// trustSettings turn a check off, so they can be set for one service, but not for all commands at once.
var trustSettings = []string{"trust-first-key", "trust-erasures"}

// pathSettings are the global settings that are relative to the settings file.
var pathSettings = []string{"store", "sign", "passphrase-file", "signer-socket", "master-key-file", "tsa-credentials", "anchor-token-file", "token-file", "server-ca", "client-cert", "client-key"}

// LoginFlags are the global flags for connecting and logging in to a server, each after a space.
const LoginFlags = " token-file server-ca client-cert client-key"

const (
	configFile   = "graven.toml"
	DefaultStore = "graven-data"
)

// IsStoreless reports whether a command never touches a store, so that it does
// not read the settings file in one either.
func IsStoreless(cmd *cobra.Command) bool {
	for cmd.HasParent() && cmd.Parent().HasParent() {
		cmd = cmd.Parent()
	}
	switch cmd.Name() {
	case "graven", "verify", "audit", "keygen", "demo", "sync", "man", "manual", "version", "cluster", "signer", "help", "completion", cobra.ShellCompRequestCmd, cobra.ShellCompNoDescRequestCmd:
		return true
	}
	return false
}

func AddConfigFlags(f *pflag.FlagSet) {
	f.String("store", "./"+DefaultStore, "directory of the store")
	f.String("vault", "main", "name of the vault in the store")
	f.StringP("output", "o", "text", "output format: text, json or, for listings, csv; --json is short for -o json")
	f.String("actor", "", "name to record as the author of a write, up to 256 bytes (default on a terminal: your login name)")
	f.String("sign", "", "file with the signing key or key reference of --actor, if the vault policy requires signatures")
	f.Duration("lock-wait", 2*time.Second, "how long to wait for a store that another process has locked")
	f.String("memory", "", "memory budget for the store, such as 512MiB (default: a quarter of the machine's, up to 4GiB)")
	f.String("passphrase-file", "", "file with the passphrase that decrypts the vault's signing keys and encrypts new ones")
	f.String("passphrase-command", "", "program, with its arguments, that prints the passphrase; no shell runs it")
	f.String("signer-socket", "", "socket of the graven signer process that holds the vault's signing keys")
	f.String("master-key-file", "", "file with the 32 bytes that protect the keyring; see graven keyring")
	f.String("master-key-command", "", "program, with its arguments, that prints the 32 bytes that protect the keyring")
	f.String("tsa-credentials", "", "TOML file with passwords or client certificates for time-stamp authorities")
	f.String("anchor-token-file", "", "file with the token for the server that takes anchors (or set GRAVEN_ANCHOR_TOKEN)")
	f.String("server", "", "URL of a Graven server to use instead of a local store")
	f.String("token-file", "", "file with the access token (or put the token itself in GRAVEN_TOKEN)")
	f.String("server-ca", "", "PEM file with the certificate authorities to trust for the server")
	f.String("client-cert", "", "PEM file with a client certificate to use instead of an access token")
	f.String("client-key", "", "PEM file with the private key of --client-cert")
	f.String("vkey", "", "verifier key, or a file with it, that the log must have; remembered for a server (or set GRAVEN_LOG_KEY)")
	f.String("consistency", "linearizable", "how fresh the answers of a cluster node must be: linearizable, bounded=5s or eventual")
	f.String("read-for", "", "purpose of your reads, if the server records them; see graven reads")
	f.String("read-case", "", "case reference to record with your reads")
	f.Bool("trust-first-key", false, "if no verifier key is known yet, trust the one that the server presents")
	f.Bool("trust-erasures", false, "trust the server that a value is erased, if that cannot be verified")
	f.Bool("no-color", false, "disable coloured output (or set NO_COLOR)")
	f.String("config", "", "settings file (default "+configFile+" in the store)")
}

// Load puts the settings together.
func (c *Config) Load(cmd *cobra.Command) error {
	if _, _, err := private.TrustedGroup(); err != nil {
		return Usage("%w", err)
	}
	k := koanf.New(".")
	defaults := map[string]any{"no-color": c.Env.Get("NO_COLOR") != ""}
	if err := k.Load(confmap.Provider(defaults, "."), nil); err != nil {
		return err
	}
	if err := c.findSources(cmd); err != nil {
		return err
	}
	if service := ServiceOf(cmd); service != nil {
		if err := c.fillFlags(cmd, service); err != nil {
			return err
		}
	}
	c.loadGlobals(k, cmd)
	c.VaultFlag = cmd.Flags().Changed("vault")
	c.VaultGiven = k.Exists("vault") && !ignoresVaultSetting(cmd) || c.VaultFlag
	c.ActorGiven = k.Exists("actor") || cmd.Flags().Changed("actor")
	// Neither the default of the flag counts, nor the flag of prove, which means something else.
	consistency := k.String("consistency")
	c.noteSourceOfKey()
	if err := k.Load(posflag.Provider(cmd.Flags(), ".", k), nil); err != nil {
		return Usage("flags: %w", err)
	}
	if f := cmd.Root().PersistentFlags().Lookup("vkey"); f != nil && f.Changed {
		c.LogKeySetting, c.LogKeyInStore = "", false
		Must(k.Set("log-key", f.Value.String()))
	}
	if f := cmd.Root().PersistentFlags().Lookup("consistency"); f != nil && f.Changed {
		consistency = f.Value.String()
	}
	Must(k.Set("consistency", consistency))
	c.otherParty = cmd.Flags().Lookup("server-vkey") != nil
	if f := cmd.Flags(); f.Changed("store") && f.Changed("server") {
		return Usage("--store and --server cannot be used together")
	} else if f.Changed("store") || c.servesOwnStore(cmd) {
		Must(k.Set("server", ""))
	}
	if err := c.chooseSecretSources(k, cmd); err != nil {
		return err
	}
	if err := k.Unmarshal("", c); err != nil {
		lines := strings.Split(strings.TrimSpace(err.Error()), "\n") // the last says which setting it is
		return Usage("settings: %s; expected a duration such as 2s for lock-wait, true or false for no-color", lines[len(lines)-1])
	}
	if c.VaultFlag && c.Vault == "" && CoversAllVaults(cmd) {
		c.Vault, c.VaultGiven = cmd.Flags().Lookup("vault").DefValue, false
	}
	if err := c.checkOutput(cmd); err != nil {
		return err
	}
	if c.LockWait < 0 {
		return Usage("lock-wait %v: expected at least 0", c.LockWait)
	}
	return c.loadMemory()
}

// KeyFlag returns the flag that sets LogKey in this command, for messages.
func (c *Config) KeyFlag() string {
	if c.otherParty {
		return "--server-vkey"
	}
	return "--vkey"
}

// checkOutput refuses a format that the command cannot print. Listings declare CSV in an annotation.
func (c *Config) checkOutput(cmd *cobra.Command) error {
	listing := cmd.Annotations["csv"] != ""
	switch {
	case c.Output == "text", c.Output == "json", c.Output == "csv" && listing:
		return nil
	case c.Output == "csv":
		return Usage("output csv is only for listings such as list, log and history; %s prints text or json", cmd.CommandPath())
	case listing:
		return outputAdvice(cmd, Usage("output %q: expected text, json or csv", c.Output))
	}
	return outputAdvice(cmd, Usage("output %q: expected text or json", c.Output))
}

// loadGlobals puts the settings that every command has into k.
func (c *Config) loadGlobals(k *koanf.Koanf, cmd *cobra.Command) {
	for _, s := range slices.Backward(c.sources) {
		for name := range s.values {
			trusts := s.scope != "" && slices.Contains(trustSettings, name)
			if trusts || slices.Contains(Settings, name) {
				Must(k.Set(name, s.global(name)))
			}
		}
		if s.inStore && s.has("sign") {
			c.signOfStore = k.String("sign")
		}
	}
	if s := c.sourceOf("vault"); s.file != "" {
		c.VaultSetting = "the vault setting in " + s.file
	} else if s.has("vault") {
		c.VaultSetting = s.origin("vault")
	}
	// The flag has the parser of durations. What it refuses stays in k, and is reported with the other settings.
	if text, ok := k.Get("lock-wait").(string); ok {
		if f := cmd.Flag("lock-wait"); !f.Changed && f.Value.Set(text) == nil {
			k.Delete("lock-wait")
		}
	}
}

// global returns the value of a setting that every command has, in the form that [Config] stores.
func (s settingSource) global(name string) any {
	value := s.values[name]
	if slices.Contains(pathSettings, name) {
		return s.resolve(fmt.Sprint(value))
	}
	if keys, isList := value.([]any); isList && name == "log-key" {
		var lines strings.Builder
		for _, key := range keys {
			fmt.Fprintln(&lines, key)
		}
		return lines.String()
	}
	if words, isList := value.([]any); isList && strings.HasSuffix(name, "-command") {
		if text, err := json.Marshal(words); err == nil {
			return string(text)
		}
	}
	return value
}

// servesOwnStore reports whether serve has a store in its own settings. The setting server is then for the clients that
// share the file.
func (c *Config) servesOwnStore(cmd *cobra.Command) bool {
	if cmd.Name() != "serve" || cmd.Flags().Changed("server") {
		return false
	}
	return c.Origin("tenants") != "" || slices.ContainsFunc(c.sources, func(s settingSource) bool {
		sharedVariable := s.file == "" && s.scope == ""
		return s.has("store") && !sharedVariable
	})
}

// CoversAllVaults reports whether a command works on every vault unless one is chosen. For such a
// command, an empty --vault overrides a setting and means all vaults.
func CoversAllVaults(cmd *cobra.Command) bool {
	if cmd.HasParent() && cmd.Parent().Name() == "keyring" {
		return cmd.Name() != "status"
	}
	return cmd.Parent() == cmd.Root() && slices.Contains([]string{"check", "rebuild", "backup", "restore", "repair"}, cmd.Name())
}

// ignoresVaultSetting reports whether a command saves, checks or restores every vault, unless --vault was typed.
func ignoresVaultSetting(cmd *cobra.Command) bool {
	return CoversAllVaults(cmd) && slices.Contains([]string{"check", "rebuild", "backup", "restore"}, cmd.Name())
}

// Must is for what only a mistake in this program can fail.
func Must(err error) {
	if err != nil {
		panic(err)
	}
}

// CheckTLSFlags refuses the flags on the command line that would protect nothing, because address is http://.
func CheckTLSFlags(cmd *cobra.Command, address string) error {
	for _, name := range []string{"server-ca", "client-cert", "client-key"} {
		if cmd.Flags().Changed(name) && strings.HasPrefix(address, "http://") {
			return Usage("--%s requires an https:// address, but the server is %s", name, OneLine(withoutPassword(address)))
		}
	}
	return nil
}
