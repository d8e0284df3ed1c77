package cli

// This file completes the commands that messages suggest. Package notice says how a message names one.

import (
	"cmp"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"graven/internal/format/notice"
)

// keptFlags are the global flags, besides the store, the server and the vault, without which a suggested command would
// fail where this run did not. Variables and the settings file apply to the next command by themselves.
var keptFlags = strings.Fields("config" + LoginFlags + " vkey trust-first-key read-for read-case actor sign " +
	"passphrase-file passphrase-command master-key-file master-key-command signer-socket")

// commandLine is what the user typed for this run.
type commandLine struct {
	cmd  *cobra.Command // nil until the settings are loaded
	uses FlagUse

	mu    sync.Mutex // guards piped, and the command tree, which cobra changes on a lookup
	piped []string   // the complete forms of the commands that went to a pipe without their flags
}

// FlagUse reports whether a global flag has an effect on a command, with or without --server.
type FlagUse func(cmd *cobra.Command, flag string, remote bool) bool

// Begin tells the run its command line, after the settings are loaded.
func (a *App) Begin(cmd *cobra.Command, uses FlagUse) {
	a.line.cmd, a.line.uses = cmd, uses
}

// Suggest returns the text of a message, with every command completed so that it works on the store, vault and server of
// a. [App.Talk] calls it. A command that names another store or a server stays as it is.
// It is safe for concurrent use.
func (a *App) Suggest(message notice.Notice) string {
	text, _ := a.suggest(message)
	return text
}

// SuggestInResult is [App.Suggest] for a message on standard output. Scripts compare what they get through a pipe, so
// there the message stays as it is, and the complete commands follow on standard error when the run ends.
func (a *App) SuggestInResult(message notice.Notice) string {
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
	return message.Text
}

// NameVault adds --vault to the commands in a message about another vault than the chosen one. Unlike [App.Suggest], it
// is also for a pipe and for JSON, because without that flag the commands would act on the wrong vault.
func (a *App) NameVault(message notice.Notice, vault string) notice.Notice {
	return a.extend(message, func(line *commandLine, c suggestion) string {
		// A backup of one vault would leave out the others.
		if c.has("vault") || c.target.Name() == "backup" || !line.uses(c.target, "vault", a.Conf.Server != "") {
			return ""
		}
		return " --vault " + Quote(vault)
	})
}

// reportWriter is the output of a report. [Fprintf] knows it.
type reportWriter struct {
	io.Writer
	app *App
}

// PrintReport is [App.Print] for a report that has notices. Its JSON lists them with their kinds and their complete
// commands.
func (a *App) PrintReport(v any, text func(w io.Writer)) error {
	details := notice.Details(v)
	for i, d := range details {
		details[i].Commands = slices.Clone(d.Commands)
		for j, c := range d.Commands {
			if _, complete := a.suggest(notice.Run("%s", c.Line).InVault(c.Vault)); complete != nil {
				details[i].Commands[j].Line = complete[0]
			}
		}
	}
	return a.Print(notice.Beside(v, details), func(w io.Writer) { text(reportWriter{w, a}) })
}

// Fprintf writes a line of [App.PrintReport], and completes its commands. In a pipe, only those of warnings are repeated,
// so that a script that has nothing left to do prints nothing on standard error.
func Fprintf(w io.Writer, format string, args ...any) {
	line := notice.Sprintf(format, args...)
	if report, is := w.(reportWriter); is && (line.Kind != "" || report.app.ForPerson()) {
		line.Text = report.app.SuggestInResult(line)
	}
	fmt.Fprint(w, line.Text)
}

// printPipedCommands prints what [App.SuggestInResult] has kept.
func (a *App) printPipedCommands() {
	if piped := a.line.piped; len(piped) > 0 {
		a.say("With the flags of this run, the commands named above are:\n  " + strings.Join(piped, "\n  "))
	}
}

// suggest also returns the commands that it has changed.
func (a *App) suggest(message notice.Notice) (text string, changed []string) {
	onServer := false
	complete := a.extend(message, func(line *commandLine, c suggestion) string {
		if a.isElsewhere(c) {
			return ""
		}
		flags, needsFiles := a.InAnyVault(cmp.Or(c.Vault, a.Conf.Vault)).flagsFor(line, c)
		if flags != "" {
			onServer, changed = onServer || needsFiles, append(changed, c.Line+c.missing()+flags)
		}
		return flags
	})
	if text = complete.Text; onServer {
		body := strings.TrimSuffix(text, "\n")
		text = body + "\nRun a command with --store STORE on the server's machine." + text[len(body):]
	}
	return text, changed
}

// extend appends flags to each command of a message.
func (a *App) extend(message notice.Notice, flagsFor func(*commandLine, suggestion) string) notice.Notice {
	line := &a.root().line
	if line.cmd == nil {
		return message
	}
	line.mu.Lock()
	defer line.mu.Unlock()
	return message.Extend(func(command notice.Command) string {
		if c, known := parseSuggestion(line.cmd.Root(), command); known {
			if flags := flagsFor(line, c); flags != "" {
				return c.missing() + flags
			}
		}
		return ""
	})
}

// isElsewhere reports whether c is for another place or, like an approval, for another person.
func (a *App) isElsewhere(c suggestion) bool {
	if i := slices.Index(c.words, "--store"); i >= 0 {
		return c.target.Name() == "approve" || !slices.Equal(c.words[i+1:min(i+2, len(c.words))], []string{OneLine(a.Conf.Store)})
	}
	return c.has("server")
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
func (a *App) flagsFor(line *commandLine, c suggestion) (flags string, needsFiles bool) {
	run, remote := &a.root().Conf, a.Conf.Server != ""
	add := func(name, value string) {
		if own := c.target.LocalNonPersistentFlags().Lookup(name); own != nil || c.has(name) || !line.uses(c.target, name, remote) {
			return
		}
		flags += " --" + name
		if c.target.Flag(name).NoOptDefVal == "" {
			flags += " " + Quote(a.Line(value))
		}
	}
	_, storeGiven := line.given("store")
	_, serverGiven := line.given("server")
	// A service has settings of its own, which other commands do not read.
	ownSettings := ServiceOf(line.cmd) != nil
	// Only a backup on the server's machine can save the keys.
	savesKeys := c.target.Name() == "backup"
	switch needsFiles = remote && (savesKeys || !line.uses(c.target, "server", true) && line.uses(c.target, "store", false)); {
	case needsFiles:
		remote = false
		add("store", "STORE")
	case remote && (serverGiven || ownSettings || a.Conf.Server != run.Server):
		add("server", withoutPassword(a.Conf.Server))
	case !remote && (storeGiven || ownSettings && a.Conf.Store != "./"+DefaultStore || a.Conf.Store != run.Store):
		add("store", a.Conf.Store)
	}
	otherVault := a.Conf.Vault != run.Vault
	overridden := run.VaultFlag && (run.VaultGiven || run.VaultSetting != "" && !CoversAllVaults(c.target))
	// A backup of one vault would leave out the others. A command that names its store has also chosen its vaults.
	if (otherVault || overridden || ownSettings && run.VaultGiven) && !savesKeys && !c.has("store") {
		add("vault", a.Conf.Vault)
	}
	if needsFiles || a.Conf.Server != run.Server || a.Conf.Store != run.Store {
		return flags, needsFiles
	}
	for _, name := range keptFlags {
		value, is := line.given(name)
		if name == "vkey" { // each vault has its own, and init makes a new one
			is = is && remote && !otherVault && !c.has("vault")
		}
		if name == "actor" && c.target.Name() == "log" { // there it selects records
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
