package cli

// Advice names commands without the flag that chose the store. Typed as shown, they would work on another store.

import (
	"regexp"
	"strings"
	"sync/atomic"

	"github.com/spf13/cobra"
)

var namedCommand = regexp.MustCompile("(?:^|[\\s\"`(])graven ([a-z]+)")

// advisedCommands says which kinds of commands a run has named without their store.
type advisedCommands struct{ onStore, recovery atomic.Bool }

// NoteAdvice remembers the commands that a text names. [App.Talk] calls it. It is safe for concurrent use.
func (a *App) NoteAdvice(text string) {
	if strings.Contains(text, "--store") || strings.Contains(text, "--server") {
		return
	}
	advised := &a.root().advised
	for _, match := range namedCommand.FindAllStringSubmatch(text, -1) {
		switch match[1] {
		case "check", "repair", "rebuild", "keyring":
			advised.recovery.Store(true)
		}
		if !isStorelessName(match[1]) {
			advised.onStore.Store(true)
		}
	}
}

// remindOfStore names the flag that the advised commands lack.
func (a *App) remindOfStore(cmd *cobra.Command) {
	if cmd == nil || IsStoreless(cmd) {
		return
	}
	switch flags := cmd.Flags(); {
	case flags.Changed("store"):
		a.Talk("To run a command named above on this store, add: --store %s", Quote(OneLine(a.Conf.Store)))
	case flags.Changed("server"): // a URL may contain a password
		a.Talk("To run a command named above through this server, add the same --server and login flags.")
	case flags.Changed("config"):
		a.Talk("To run a command named above with these settings, add: --config %s", Quote(OneLine(flags.Lookup("config").Value.String())))
	}
}
