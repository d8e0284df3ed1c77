package cli

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"graven/internal/util/location"
)

// This file settles, before a command runs, whether it works on a store or on a server. A command names the result with
// [Config.Place], and opens it with package target.

// Place is the store or the server that a run works on.
type Place struct {
	Name      string // the store's directory or the server's URL
	Flag      string // selects it in another command, such as "--store DIR"
	Login     string // how a person says there who they are
	Anonymous bool   // this run's writes are recorded without an actor
}

// Place returns the store or the server of the settings.
func (c *Config) Place() Place {
	if c.Server != "" {
		return Place{Name: c.Server, Flag: "--server " + Quote(c.Server), Login: "token or certificate"}
	}
	return Place{Name: c.Store, Flag: "--store " + Quote(c.Store), Login: "--actor and --sign", Anonymous: c.Actor == ""}
}

// SaveKeysOnServer is the advice for a backup through a server, which never has the keys.
const SaveKeysOnServer = "To save them, back up on the server's machine with --store, or start the server with --key-backup. See \"graven manual backup\"."

// localCall is a use of a command that requires the files of a store.
type localCall struct {
	commands string // separated by commas
	flag     string // if set, only calls with this flag are meant
	toBucket bool   // only calls whose first operand is a bucket are meant
	// refusal may contain {command}, {server}, {vault}, and {value} for the value of the flag.
	refusal, hint string
}

// localCalls lists all that a server cannot do. The commands themselves do not check that again.
var localCalls = []localCall{
	{
		commands: "init, rebuild, repair, restore, adopt, serve, keyring backup, keyring restore, keyring forget, keyring rotate",
		refusal:  "{command} works on the files of a store: run it on the machine of {server}, with --store DIR",
	},
	{commands: "sync", refusal: "sync takes a server as FROM or TO, not from --server or GRAVEN_SERVER: pass {server} as an argument instead, or unset the setting"},
	{commands: "cluster recover", refusal: "cluster recover works on the store of a stopped node: use --store, not --server"},
	{commands: "key encrypt, key decrypt", refusal: "a server's signing keys are in its store: run this command on the server's machine, with --store DIR"},
	{commands: "lane init, lane refresh, lane send, lane import", refusal: "a lane is a store on this device: name it with --store DIR, and a server with --home {server}"},
	{commands: "anchor now", flag: "timeout", refusal: "--timeout {value}: expected more than 0, and a local store; a server waits one minute"},
	{commands: "backup", flag: "forget-recovery-key", refusal: "--forget-recovery-key changes a store on this machine, so it cannot be used with --server"},
	{commands: "backup", flag: "recovery-key", refusal: "--recovery-key cannot be used with --server, because a server never sends its keys", hint: SaveKeysOnServer},
	{commands: "backup", flag: "take-over", toBucket: true, refusal: "--take-over has no effect on a stream, or on a bucket with --server"},
	{commands: "export", flag: "tlog", refusal: "--tlog cannot be used with --server; the server already publishes these files at {server}/log/{vault}/"},
	{commands: "reads", flag: "never", refusal: `--never requires --store, because it compares two vaults; with a server, request proofs of both key lists as described in "graven manual reads"`},
	{commands: "reads", flag: "receipt", refusal: "--receipt requires --store, because the receipt is checked against the entire read ledger; ask someone who has access to the store, or compare checkpoints"},
}

// refuse returns an error if cmd is called in this way.
func (l localCall) refuse(c *Config, cmd *cobra.Command) error {
	name, value := strings.TrimPrefix(cmd.CommandPath(), cmd.Root().Name()+" "), ""
	if !slices.Contains(strings.Split(l.commands, ", "), name) || l.toBucket && location.KindOf(cmd.Flags().Arg(0)) != location.Bucket {
		return nil
	}
	if f := cmd.Flags().Lookup(l.flag); f != nil {
		if value = f.Value.String(); value == f.DefValue {
			return nil
		}
	}
	err := Usage("%s", strings.NewReplacer("{command}", name, "{server}", c.Server, "{vault}", c.Vault, "{value}", value).Replace(l.refusal))
	if l.hint != "" {
		return WithHint(err, l.hint)
	}
	return err
}

// CheckServer refuses what cannot be done over a network. With a server, Store is empty afterwards.
func (c *Config) CheckServer(cmd *cobra.Command) error {
	if c.Server == "" {
		return nil
	}
	for _, call := range localCalls {
		if err := call.refuse(c, cmd); err != nil {
			return err
		}
	}
	if s := c.sourceOf("server"); s.inStore && !cmd.Flags().Changed("server") {
		return WithHint(Usage("the store's own file %s would send this command, and your token, to %s", OneLine(s.file), OneLine(withoutPassword(c.Server))),
			"If you mean that, name the file: export GRAVEN_CONFIG="+Quote(OneLine(s.file))+"\nTo use the store's files instead, pass --store.")
	}
	c.Store = ""
	return CheckTLSFlags(cmd, c.Server)
}
