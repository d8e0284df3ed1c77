package main

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

var (
	docsFenced      = regexp.MustCompile("(?ms)^```.*?^```$")
	docsInlineCode  = regexp.MustCompile("`[^`\n]*`")
	docsLink        = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	docsHeading     = regexp.MustCompile(`(?m)^#+ (.*)$`)
	docsPunctuation = regexp.MustCompile(`[^\pL\pN _-]`)
)

// docsLinks returns the targets of a page's relative links.
func docsLinks(text string) []string {
	var links []string
	prose := docsInlineCode.ReplaceAllString(docsFenced.ReplaceAllString(text, ""), "")
	for _, match := range docsLink.FindAllStringSubmatch(prose, -1) {
		if !strings.Contains(match[1], ":") {
			links = append(links, match[1])
		}
	}
	return links
}

// docsAnchors returns the anchors that Markdown renderers give to a page's headings.
func docsAnchors(text string) []string {
	var anchors []string
	for _, match := range docsHeading.FindAllStringSubmatch(docsFenced.ReplaceAllString(text, ""), -1) {
		words := docsPunctuation.ReplaceAllString(strings.ToLower(match[1]), "")
		anchors = append(anchors, strings.ReplaceAll(words, " ", "-"))
	}
	return anchors
}

// docsBrokenLinks returns the relative links of a page whose file or heading does not exist.
func docsBrokenLinks(t *testing.T, files fs.FS, page string) []string {
	t.Helper()
	text, err := fs.ReadFile(files, page)
	if err != nil {
		t.Fatal(err)
	}
	return slices.DeleteFunc(docsLinks(string(text)), func(link string) bool {
		name, anchor, _ := strings.Cut(link, "#")
		target := page
		if name != "" {
			target = path.Join(path.Dir(page), name)
		}
		if anchor == "" {
			_, err := fs.Stat(files, target)
			return err == nil
		}
		linked, err := fs.ReadFile(files, target)
		return err == nil && slices.Contains(docsAnchors(string(linked)), anchor)
	})
}

// TestDocsLinks checks that relative links resolve, and that the index links to every page but the decisions.
func TestDocsLinks(t *testing.T) {
	t.Parallel()
	files := os.DirFS(docsRoot(t))
	pages, err := fs.Glob(files, "docs/*/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("found no pages: %v", err)
	}
	for _, page := range append([]string{"README.md", "CHANGELOG.md", "ARCHITECTURE.md", "CONTRIBUTING.md", "docs/README.md", "docs/format.md", "deploy/sel4/README.md"}, pages...) {
		for _, link := range docsBrokenLinks(t, files, page) {
			t.Errorf("%s: the link %s does not resolve", page, link)
		}
	}
	listed := docsLinks(docsPage(t, "docs/README.md") + docsPage(t, "docs/format.md"))
	for _, page := range pages {
		if !slices.Contains(listed, strings.TrimPrefix(page, "docs/")) && path.Dir(page) != "docs/decisions" {
			t.Errorf("docs/README.md has no link to %s", page)
		}
	}
}

// TestDocsStayShort bounds the number of pages, and requires that the README links to the answers that decide on a deployment.
func TestDocsStayShort(t *testing.T) {
	t.Parallel()
	if count := len(manualPages()); count > 75 {
		t.Errorf("the manual has %d pages, expected at most 75; merge some", count)
	}
	links := docsLinks(docsPage(t, "README.md"))
	for _, answer := range []string{
		"start/limits.md#how-large-a-vault-can-be", "operate/sizing.md#hardware", "operate/sizing.md#a-full-disk",
		"operate/restore.md", "operate/upgrading.md",
	} {
		if !slices.Contains(links, "docs/"+answer) {
			t.Errorf("README.md has no link to docs/%s", answer)
		}
	}
}

func TestDocsBrokenLinks(t *testing.T) {
	t.Parallel()
	files := fstest.MapFS{
		"a.md": {Data: []byte("# New, `old` keys\n```sh\n# comment\n```\n")},
		"docs/b.md": {Data: []byte("# B\n[ok](../a.md#new-old-keys) [ok](#b) [ok](../docs) [ok](https://example.com) `[code](x)`\n" +
			"[file](a.md) [heading](../a.md#comment) ![picture](c.png)\n")},
	}
	want := []string{"a.md", "../a.md#comment", "c.png"}
	if got := docsBrokenLinks(t, files, "docs/b.md"); !slices.Equal(got, want) {
		t.Errorf("got %q, expected %q", got, want)
	}
}
