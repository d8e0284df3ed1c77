package main

// This file has the first page of the help, and the topics that "graven help TOPIC" prints.

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/internal/util/iox"
)

const about = `Graven is a tamper-evident database. It keeps every version of what you store, in a signed log that
anyone can verify. For a tour, run "graven demo". To start with your own data:

  graven init >log.vkey                          # create ./graven-data, save its public key
  echo hello | graven put greeting               # store a value
  graven prove greeting --out greeting.proof     # write a proof of it
  graven verify greeting.proof --vkey log.vkey --subject greeting`

// everydayCommands are those that the first page describes, in the user's words. It only names the others.
var everydayCommands = []struct{ name, task string }{
	{"init", "Create a store"},
	{"put", "Store a file under a name, called its key"},
	{"import", "Store all files of a folder"},
	{"list", "List the keys, or search them with --match"},
	{"get", "Read a file, as it is now or as it was"},
	{"history", "Show who changed a file, when and why"},
	{"prove", "Write a proof that others can check"},
	{"verify", "Check a proof, without the store"},
	{"hold", "Keep data for a legal case"},
	{"shred", "Erase a person's data"},
	{"backup", "Back up the store"},
	{"restore", "Restore a backup"},
}

// commandGroups has every visible command once; a test checks that.
var commandGroups = []struct{ title, names string }{
	{"Stores and vaults", "init status vault"},
	{"Values and files", "put get list delete append apply capture import export"},
	{"Tables and events", "sql load ingest events"},
	{"The past", "history diff find log show reads"},
	{"Proofs", "prove verify checkpoint timestamp evidence anchor"},
	{"Keys and access", "grant policy key keygen authority signer"},
	{"Retention", "retention hold shred dispose keyring"},
	{"Backup and repair", "backup restore adopt check repair rebuild snapshot evict recall"},
	{"Servers and copies", "serve cluster sync fetch lane"},
	{"Outside checks", "witnesses witness mirror audit"},
	{"This program", "demo manual help completion version"},
}

// helpTopic is a page of the help that is not about one command.
type helpTopic struct {
	name, short string
	text        string
	list        func(w io.Writer, root *cobra.Command) // prints what follows the text; may be nil
}

func helpTopics() []helpTopic {
	return []helpTopic{
		{"commands", "All commands, each with one line", `Run "graven COMMAND --help" for more about a command.`, printAllCommands},
		{"arguments", "How to write keys and points in time, and the output formats", argumentsHelp, nil},
		{"settings", "Global flags, environment variables and graven.toml", settingsHelp, printGlobalFlags},
		{"remote", "How to use the commands on a server", remoteHelp, nil},
		{"exit-codes", "What each exit code means", exitCodesHelp, nil},
	}
}

const argumentsHelp = `The commands share these arguments and output formats:

  KEY        the name of a value, 1 to 1,024 bytes; written as b64:BASE64 if it is not UTF-8
             or cannot be shown on one line
  AT         a point in the past: a record number (seq, that record included), a time
             (2026-11-21T12:00:00Z), a date (the end of that day in UTC) or an age (30m, 2h, 3d)
  VKEY       a verifier key as "graven key" prints it, or a file that has it: FILE or @FILE
  ~/         at the start of a path in a flag is your home directory, also after = or @
  -o json    prints one JSON value per line; records are printed as they are stored (or --json)
  -o csv     prints a listing for a spreadsheet

Other terms are explained in "graven manual glossary".`

const settingsHelp = `A setting is taken from its flag, else from its environment variable, else from graven.toml in the
store or the file that --config or GRAVEN_CONFIG names. For example, these three mean the same:

  --lock-wait 5s      GRAVEN_LOCK_WAIT=5s      lock-wait = "5s"

The flags of serve, signer, witness, mirror, audit and ingest are settings too, in tables such as
[serve]. The setting for --vkey is named log-key, or GRAVEN_LOG_KEY. See "graven manual settings".

Every command accepts the flags below, and "graven help COMMAND --all" lists those that affect it.
A flag that has no effect on a command is named in a note on standard error.`

const remoteHelp = `With --server URL (or GRAVEN_SERVER), commands work on a vault of a running "graven serve" and
verify its answers. Give the log's verifier key once with --vkey, and the access token with
GRAVEN_TOKEN or --token-file:

  export GRAVEN_SERVER=https://ledger.example.com:7410 GRAVEN_TOKEN_FILE=token
  graven status --vkey log.vkey
  graven get greeting

In fetch and lane merge, --vkey is the other party's key, and your server's is --server-vkey.
Commands that need the store's files do not work with --server. See "graven manual server".`

const exitCodesHelp = `The commands exit with these codes, unless their help says otherwise:

  0    success
  1    verification failed, or damage found
  2    usage error
  3    not found, or erased
  4    denied, retained, or a data key is missing
  5    locked, disk full or otherwise unavailable
  6    already exists, or a conflict
  7    any other error, such as data of a newer release
  130  interrupted; every acknowledged write is durable
  143  terminated; every acknowledged write is durable

A verification has one of three verdicts:

  genuine      0
  changed      1: the evidence was changed, or does not match the key, subject or size that
               you required
  cannot tell  7 for a newer format or a limit of this program; 2 for a container that cannot be
               unpacked; 4 or 5 for a file that may not be read, or a refused or failed download

"Cannot tell" accuses nobody, and the message says what was not checked. If something else was
shown to be changed, the code is 1.

See "Exit codes" in "graven manual commands" for the codes of SQL errors.`

func topicNames() (names []string) {
	for _, topic := range helpTopics() {
		names = append(names, topic.name)
	}
	return names
}

// helpCommand replaces cobra's, which knows no topics and accepts unknown commands.
func helpCommand() *cobra.Command {
	var all bool
	help := &cobra.Command{
		Use:                   "help [COMMAND [--all] | TOPIC]",
		Example:               "  graven help put\n  graven help put --all\n  graven help exit-codes",
		Short:                 "Print the help of a command or a topic",
		Long:                  "Print the help of a command, or one of these topics: " + strings.Join(topicNames(), ", ") + ".",
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     completeHelp,
		RunE: func(cmd *cobra.Command, words []string) error {
			root := cmd.Root()
			for _, topic := range helpTopics() {
				if len(words) > 0 && words[0] == topic.name {
					w := &iox.ErrWriter{W: cmd.OutOrStdout()}
					fmt.Fprintln(w, topic.text)
					if topic.list != nil {
						topic.list(w, root)
					}
					return w.Err
				}
			}
			subject, rest, err := root.Find(words)
			if err != nil {
				return cli.Usage("%w", err)
			}
			if err := unknownCommand(subject, rest); err != nil {
				return err
			}
			subject.InitDefaultHelpFlag()
			subject.InitDefaultVersionFlag()
			return printHelp(subject, all)
		},
	}
	help.Flags().BoolVar(&all, "all", false, "also list the flags that the command shares with others")
	return help
}

func completeHelp(cmd *cobra.Command, words []string, _ string) (offers []cobra.Completion, _ cobra.ShellCompDirective) {
	if parent, rest, err := cmd.Root().Find(words); err == nil && len(rest) == 0 {
		for _, sub := range parent.Commands() {
			if sub.IsAvailableCommand() {
				offers = append(offers, cobra.CompletionWithDesc(sub.Name(), sub.Short))
			}
		}
	}
	if len(words) == 0 {
		for _, topic := range helpTopics() {
			offers = append(offers, cobra.CompletionWithDesc(topic.name, topic.short))
		}
	}
	return offers, cobra.ShellCompDirectiveNoFileComp
}

// printFirstPage prints "graven --help".
func printFirstPage(w io.Writer) {
	fmt.Fprintf(w, "%s\n\nEveryday commands:\n", about)
	var others []string
	for _, group := range commandGroups {
		others = append(others, strings.Fields(group.names)...)
	}
	for _, c := range everydayCommands {
		fmt.Fprintf(w, "  %-9s %s\n", c.name, c.task)
		others = slices.DeleteFunc(others, func(name string) bool { return name == c.name })
	}
	fmt.Fprintf(w, "\n%s\n\n", wrapList(`More commands ("graven help commands" describes them):`, others))
	fmt.Fprintf(w, "Help: graven help COMMAND, or one of the topics %s\n", strings.Join(topicNames(), ", "))
	fmt.Fprintln(w, `Manual: "graven manual". Its terms are explained in "graven manual glossary".`)
}

// wrapList puts names after a title, with commas between them, in lines of at most helpWidth columns.
func wrapList(title string, names []string) string {
	lines := []string{title}
	for word := range strings.FieldsSeq(strings.Join(names, ", ")) {
		if len(lines[len(lines)-1])+1+len(word) > helpWidth {
			lines = append(lines, " ")
		}
		lines[len(lines)-1] += " " + word
	}
	return strings.Join(lines, "\n")
}

func printAllCommands(w io.Writer, root *cobra.Command) {
	for _, group := range commandGroups {
		printCommands(w, group.title+":", root, strings.Fields(group.names))
	}
}

func printGlobalFlags(w io.Writer, root *cobra.Command) {
	printFlags(w, root.PersistentFlags(), globalFlagSections())
}
