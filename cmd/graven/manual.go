package main

import (
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"graven/cmd/graven/internal/cli"
	"graven/docs"
)

const manualIndex = "README.md"

func manualCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "manual [PAGE]",
		Short: "Print the manual's index, or one of its pages",
		Long: "Print a page of the manual as Markdown text. Without PAGE, print the index, which names every page.\n" +
			"The manual is part of this program, so it describes this version and needs no network.",
		Example:               "  graven manual\n  graven manual tutorial | less",
		Args:                  cli.Args(cobra.MaximumNArgs(1)),
		DisableFlagsInUseLine: true,
		ValidArgsFunction: func(_ *cobra.Command, args []string, _ string) ([]cobra.Completion, cobra.ShellCompDirective) {
			if len(args) > 0 {
				return nil, cobra.ShellCompDirectiveNoFileComp
			}
			return slices.Sorted(maps.Keys(manualPages())), cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			file, footer := manualIndex, "\nTo read a page, run \"graven manual PAGE\" with a name from this index.\n"
			if len(args) > 0 {
				var err error
				if file, err = findPage(cmd, args[0]); err != nil {
					return err
				}
				footer = ""
			}
			text, err := docs.Manual.ReadFile(file)
			if err != nil {
				return err
			}
			_, err = io.WriteString(a.Out, renderPage(file, string(text))+footer)
			return err
		},
	}
}

// pageName returns the name of a page's file without its folder and extension.
func pageName(file string) string { return strings.TrimSuffix(path.Base(file), ".md") }

// manualPages maps the name of each page to its file. A test checks that no name occurs twice.
func manualPages() map[string]string {
	files, err := fs.Glob(docs.Manual, "*/*.md")
	cli.Must(err)
	pages := map[string]string{}
	for _, file := range files {
		pages[pageName(file)] = file
	}
	return pages
}

// pageAbout returns the page that explains a task which has no page of its own, or "".
func pageAbout(task string) string {
	for page, tasks := range taskPages {
		if listsFlag(tasks, task) {
			return page
		}
	}
	return ""
}

// taskPages lists the tasks of each page, and the pages that were merged into it, separated by spaces.
var taskPages = map[string]string{
	"access": "login grant token signed-writes", "approvals": "approve approvers", "archive": "archive-access eviction",
	"backup": "backups key-backup backup-methods", "check": "write-off lost-keys", "clients": "events-code",
	"cluster": "cluster-failures cluster-members", "cosigning": "witness", "disposal": "dispose prune closing schedules",
	"erasure": "erase shred forget gdpr", "evidence": "anchoring", "files": "import export search history", "holds": "hold",
	"http": "grpc", "ingest": "ingest-gaps", "install": "windows", "keys": "rotation", "mirror": "publishing",
	"production": "service", "proofs": "prove proof verify saved-files",
	"restore": "disaster-recovery new-origin partial-restore", "settings": "values",
	"sizing": "filesystems snapshots storage tuning", "sql": "append-only", "sql-dialect": "sql-catalogs",
	"sql-transactions": "sql-plans",
}

// findPage returns the file of a page. It also accepts a path, as other documents give it.
func findPage(cmd *cobra.Command, word string) (string, error) {
	pages, name := manualPages(), strings.ToLower(pageName(word))
	if file, ok := pages[name]; ok {
		return file, nil
	}
	if file, ok := pages[pageAbout(name)]; ok {
		return file, nil
	}
	similar := closest(name, slices.Sorted(maps.Keys(pages)), "graven manual ")
	if other, _, err := cmd.Root().Find([]string{name}); err == nil && other.HasParent() {
		similar = append(similar, other.CommandPath()+" --help")
	}
	return "", cli.WithHint(cli.Usage("the manual has no page %q", cli.Shortened(word)), didYouMean(similar)+"For the index, run: graven manual")
}

var (
	// pageParts matches, from left to right, fenced blocks, comments, inline code and links. What is
	// inside one of them is therefore not taken for another.
	pageParts = regexp.MustCompile("(?ms)^ *```.*?^ *```$|^<!--.*?-->\n*|<!--.*?-->|`[^`\n]*`|" + `!?\[([^\[\]]*)\]\(([^)\s]+)\)`)
	webLink   = regexp.MustCompile(`^[a-z]+:`)
)

// renderPage prepares a page for a terminal. It removes HTML comments, and turns links to files into
// directions that work without the files.
func renderPage(file, text string) string {
	pages := manualPages()
	return pageParts.ReplaceAllStringFunc(text, func(part string) string {
		match := pageParts.FindStringSubmatch(part)
		label, link := match[1], match[2]
		switch {
		case strings.HasPrefix(part, "<!--"):
			return ""
		case link == "", webLink.MatchString(link):
			return part
		case strings.HasPrefix(part, "!"):
			return "(picture: " + label + ")"
		}
		link, _, _ = strings.Cut(link, "#")
		target, name := path.Join(path.Dir(file), link), pageName(link)
		var direction string
		switch {
		case link == "":
			return label
		case target == manualIndex:
			direction = "graven manual"
		case pages[name] != target:
			direction = path.Join("docs", target) + " in Graven's source"
		case file == manualIndex:
			direction = "`" + name + "`"
		default:
			direction = "graven manual " + name
		}
		if strings.EqualFold("`"+label+"`", direction) || label == path.Base(link) {
			return direction
		}
		return fmt.Sprintf("%s (%s)", label, direction)
	})
}
