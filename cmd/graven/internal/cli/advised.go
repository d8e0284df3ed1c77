package cli

// This file builds the commands that messages suggest. Package suggested says how a message names one.

import (
	"fmt"
	"io"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/suggested"
)

// keptFlags are the global flags, besides the store, the server and the vault, without which a suggested command would
// fail where this run did not. Variables and the settings file apply to the next command by themselves.
var keptFlags = strings.Fields("config" + LoginFlags + " vkey trust-first-key read-for read-case actor sign " +
	"passphrase-file passphrase-command master-key-file master-key-command signer-socket")

// commandLine is what the user typed for this run.
type commandLine struct {
	cmd   *cobra.Command // nil until the settings are loaded
	words []string
	uses  FlagUse

	mu    sync.Mutex // guards piped, and the command tree, which cobra changes on a lookup
	piped []string   // the complete forms of the commands that went to a pipe without their flags
}

// FlagUse reports whether a global flag has an effect on a command, with or without --server.
type FlagUse func(cmd *cobra.Command, flag string, remote bool) bool

// Begin tells the run its command line, after the settings are loaded.
func (a *App) Begin(cmd *cobra.Command, words []string, uses FlagUse) {
	a.line.cmd, a.line.words, a.line.uses = cmd, words, uses
}

// Suggest completes every command that a message suggests, so that it works on the store, vault and server of a.
// [App.Talk] calls it. A command that names another store or a server stays as it is.
// It is safe for concurrent use.
func (a *App) Suggest(message string) string {
	message, _ = a.suggest(message)
	return message
}

// SuggestInResult is [App.Suggest] for a message on standard output. Scripts compare what they get through a pipe, so
// there the message stays as it is, and the complete commands follow on standard error when the run ends.
func (a *App) SuggestInResult(message string) string {
	complete, commands := a.suggest(message)
	if a.ForPerson() {
		return complete
	}
	line := &a.root().line
	line.mu.Lock()
	defer line.mu.Unlock()
	for _, command := range commands {
		if len(line.piped) < maxWarnings && !slices.Contains(line.piped, command) {
			line.piped = append(line.piped, command)
		}
	}
	return message
}

// NameVault adds --vault to the commands in a message about another vault than the chosen one. Unlike [App.Suggest], it
// is also for a pipe and for JSON, because without that flag the commands would act on the wrong vault.
func (a *App) NameVault(message, vault string) string {
	line := &a.root().line
	if line.cmd == nil {
		return message
	}
	line.mu.Lock()
	defer line.mu.Unlock()
	for _, c := range slices.Backward(suggested.Find(line.cmd.Root(), message)) {
		isCommand := (!c.Mention || c.Whole) && c.Target.HasParent() && !c.Has("help")
		// A backup of one vault would leave out the others.
		if isCommand && !c.Has("vault") && c.Target.Name() != "backup" && line.uses(c.Target, "vault", a.Conf.Server != "") {
			message = message[:c.End] + c.Missing() + " --vault " + Quote(vault) + message[c.End:]
		}
	}
	return message
}

// PrintReport is [App.Print] for a report whose lines suggest commands. In a pipe, only those of warnings, problems
// and pending steps are repeated, so that a script that has nothing left to do prints nothing on standard error.
func (a *App) PrintReport(v any, text func(w io.Writer)) error {
	return a.Print(v, func(w io.Writer) {
		var report strings.Builder
		text(&report)
		for line := range strings.Lines(report.String()) {
			if a.ForPerson() || strings.HasPrefix(line, "warning") || strings.HasPrefix(line, "problem") || strings.HasPrefix(line, "pending") {
				line = a.SuggestInResult(strings.TrimSuffix(line, "\n")) + "\n"
			}
			fmt.Fprint(w, line)
		}
	})
}

// printPipedCommands prints what [App.SuggestInResult] has kept.
func (a *App) printPipedCommands() {
	if piped := a.line.piped; len(piped) > 0 {
		a.say("With the flags of this run, the commands named above are:\n  " + strings.Join(piped, "\n  "))
	}
}

// suggest also returns the commands that it has changed.
func (a *App) suggest(message string) (complete string, commands []string) {
	line := &a.root().line
	if line.cmd == nil {
		return message, nil
	}
	line.mu.Lock()
	defer line.mu.Unlock()
	var text strings.Builder
	done, onServer := 0, false
	for _, c := range suggested.Find(line.cmd.Root(), message) {
		if c.Mention || !c.Target.HasParent() || c.Has("help") || line.typed(c) || a.isElsewhere(c) {
			continue
		}
		flags, needsFiles := a.inVaultOf(line, message[:c.Start]).flagsFor(line, c)
		if flags == "" {
			continue
		}
		flags = c.Missing() + flags
		text.WriteString(message[done:c.End] + flags)
		done, onServer = c.End, onServer || needsFiles
		commands = append(commands, message[c.Start:c.End]+flags)
	}
	text.WriteString(message[done:])
	if onServer {
		text.WriteString("\nRun a command with --store STORE on the server's machine.")
	}
	return text.String(), commands
}

// namedVault finds the label that a command over several vaults puts before each of its messages.
var namedVault = regexp.MustCompile(`(?m)(?:^|[:;] )vault "?([a-z0-9][a-z0-9._-]*)"?[:,] `)

// inVaultOf returns the App for the vault that a message is about. before is the text before a suggested command.
func (a *App) inVaultOf(line *commandLine, before string) *App {
	several := CoversAllVaults(line.cmd) || slices.Contains([]string{"status", "adopt", "serve"}, line.cmd.Name())
	if labels := namedVault.FindAllStringSubmatch(before, -1); several && len(labels) > 0 {
		return a.InAnyVault(labels[len(labels)-1][1])
	}
	return a
}

// isElsewhere reports whether c is for another place or, like an approval, for another person.
func (a *App) isElsewhere(c suggested.Command) bool {
	if i := slices.Index(c.Words, "--store"); i >= 0 {
		return c.Target.Name() == "approve" || !slices.Equal(c.Words[i+1:min(i+2, len(c.Words))], []string{Quote(OneLine(a.Conf.Store))})
	}
	return c.Has("server")
}

// typed reports whether c is part of an argument, such as a file named "graven backup notes.txt".
func (line *commandLine) typed(c suggested.Command) bool {
	return slices.ContainsFunc(line.words, func(word string) bool { return strings.Contains(word, "graven "+c.Words[0]) })
}

// given returns the value of a global flag that is on the command line.
func (line *commandLine) given(name string) (value string, is bool) {
	f := line.cmd.Root().PersistentFlags().Lookup(name)
	return f.Value.String(), f.Changed
}

// typedFlag returns the value of one of the command's own flags, or "".
func (a *App) typedFlag(name string) string {
	if cmd := a.root().line.cmd; cmd != nil && cmd.Flags().Changed(name) {
		return cmd.Flags().Lookup(name).Value.String()
	}
	return ""
}

// flagsFor returns the flags that c lacks, each after a space. needsFiles is true if this run uses a server, and c cannot.
func (a *App) flagsFor(line *commandLine, c suggested.Command) (flags string, needsFiles bool) {
	run, remote := &a.root().Conf, a.Conf.Server != ""
	add := func(name, value string) {
		if own := c.Target.LocalNonPersistentFlags().Lookup(name); own != nil || c.Has(name) || !line.uses(c.Target, name, remote) {
			return
		}
		flags += " --" + name
		if c.Target.Flag(name).NoOptDefVal == "" {
			flags += " " + Quote(a.Line(value))
		}
	}
	_, storeGiven := line.given("store")
	_, serverGiven := line.given("server")
	// A service has settings of its own, which other commands do not read.
	ownSettings := ServiceOf(line.cmd) != nil
	// Only a backup on the server's machine can save the keys.
	savesKeys := c.Target.Name() == "backup"
	switch needsFiles = remote && (savesKeys || !line.uses(c.Target, "server", true) && line.uses(c.Target, "store", false)); {
	case needsFiles:
		remote = false
		add("store", "STORE")
	case remote && (serverGiven || ownSettings || a.Conf.Server != run.Server):
		add("server", withoutPassword(a.Conf.Server))
	case !remote && (storeGiven || ownSettings && a.Conf.Store != "./"+DefaultStore || a.Conf.Store != run.Store):
		add("store", a.Conf.Store)
	}
	otherVault := a.Conf.Vault != run.Vault
	overridden := run.VaultFlag && (run.VaultGiven || run.VaultSetting != "" && !CoversAllVaults(c.Target))
	// A backup of one vault would leave out the others. A command that names its store has also chosen its vaults.
	if (otherVault || overridden || ownSettings && run.VaultGiven) && !savesKeys && !c.Has("store") {
		add("vault", a.Conf.Vault)
	}
	if needsFiles || a.Conf.Server != run.Server || a.Conf.Store != run.Store {
		return flags, needsFiles
	}
	for _, name := range keptFlags {
		value, is := line.given(name)
		if name == "vkey" { // each vault has its own, and init makes a new one
			is = is && remote && !otherVault && !c.Has("vault")
		}
		if name == "actor" && c.Target.Name() == "log" { // there it selects records
			is = false
		}
		if strings.HasSuffix(name, "-command") { // its arguments may be secret
			value = "COMMAND"
		}
		if is {
			add(name, value)
		}
	}
	return flags, false
}

// withoutPassword keeps a URL's login out of messages.
func withoutPassword(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return "URL"
	}
	if u.User == nil {
		return address
	}
	u.User = url.UserPassword("USER", "PASSWORD")
	return u.String()
}
