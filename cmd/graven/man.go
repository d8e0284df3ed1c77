package main

import (
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"

	"graven/cmd/graven/internal/cli"
)

// manDate stands on every page, so that one source gives the same pages on each day.
var manDate = time.Date(2026, time.December, 1, 0, 0, 0, 0, time.UTC)

// manCommand is for whoever packs the program. It is in no group, and hidden.
func manCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:    "man DIR",
		Short:  "Write the man pages of all commands",
		Long:   "Write a man page for each command into DIR. DIR is created if it does not exist.",
		Hidden: true,
		Args:   cli.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := os.MkdirAll(args[0], 0o777); err != nil {
				return err
			}
			root := cmd.Root()
			root.DisableAutoGenTag = true
			inMarkdown(root)
			return doc.GenManTree(root, &doc.GenManHeader{Section: "1", Date: &manDate, Source: "Graven " + release, Manual: "Graven"}, args[0])
		},
	}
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
