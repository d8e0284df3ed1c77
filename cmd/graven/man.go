package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
	"github.com/spf13/pflag"

	"graven/cmd/graven/internal/cli"
)

// manDate stands on every page, so that one source gives the same pages on each day.
var manDate = time.Date(2026, time.December, 1, 0, 0, 0, 0, time.UTC)

// manCommand is for whoever packs the program. It is in no group, and hidden.
func manCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:     "man DIR",
		Short:   "Write the man pages of all commands",
		Example: "  graven man share/man/man1",
		Long:    "Write a man page for each command into DIR. DIR is created if it does not exist.",
		Hidden:  true,
		Args:    cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o777); err != nil {
				return err
			}
			root := cmd.Root()
			root.DisableAutoGenTag = true
			for _, topic := range helpTopics() {
				if topic.name != "commands" { // the page ends with a list of them
					root.Long += "\n\n" + topic.text
				}
			}
			inMarkdown(root)
			return writeManPages(root, args[0])
		},
	}
}

// writeManPages writes the pages of cmd and of the commands below it. As in the help, a page lists
// only the global flags that affect its command.
func writeManPages(cmd *cobra.Command, dir string) error {
	var hidden []*pflag.Flag // all commands share them, so they are hidden only for this page
	cmd.InheritedFlags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && !affects(f, cmd) {
			f.Hidden, hidden = true, append(hidden, f)
		}
	})
	var page bytes.Buffer
	err := doc.GenMan(cmd, &doc.GenManHeader{Section: "1", Date: &manDate, Source: "Graven " + release, Manual: "Graven"}, &page)
	for _, f := range hidden {
		f.Hidden = false
	}
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, strings.ReplaceAll(cmd.CommandPath(), " ", "-")+".1"), page.Bytes(), 0o666)
	}
	for _, sub := range cmd.Commands() {
		if err == nil && sub.IsAvailableCommand() {
			err = writeManPages(sub, dir)
		}
	}
	return err
}

// inMarkdown makes Markdown of what the commands say of themselves: cobra takes it for that.
func inMarkdown(cmd *cobra.Command) {
	paragraphs := strings.Split(cmd.Long, "\n\n")
	for i, text := range paragraphs {
		if strings.Contains(text, "  ") { // columns
			paragraphs[i] = "```\n" + text + "\n```"
			continue
		}
		paragraphs[i] = strings.NewReplacer("*", `\*`, "_", `\_`, "<", `\<`, "[", `\[`, "`", "\\`").Replace(text)
	}
	cmd.Long = strings.Join(paragraphs, "\n\n")
	for _, c := range cmd.Commands() {
		inMarkdown(c)
	}
}
