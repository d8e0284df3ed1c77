package main

import (
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// docsReleaseNumber matches the number of a Graven release, but no part of an address or of a longer number.
	docsReleaseNumber = regexp.MustCompile(`(?:^|[^\d.])(0\.\d\.0)(?:$|[^\d.]|\.$|\.\D)`)
	docsEarlier       = regexp.MustCompile(`(?i)\b(earlier|older|previous) releases?\b|\breleases? before\b`)
	// docsPackageName matches the current version in the name of a package or an image.
	docsPackageName = regexp.MustCompile(`graven[-_:]` + regexp.QuoteMeta(release) + `|zfs-fuse [\d.]+`)
)

// docsReleaseMention returns the words by which a line speaks of a particular release or of earlier ones, or "".
func docsReleaseMention(line string) string {
	line = docsPackageName.ReplaceAllString(docsLink.ReplaceAllString(line, "]"), "")
	if match := docsReleaseNumber.FindStringSubmatch(line); match != nil {
		return match[1]
	}
	return docsEarlier.FindString(line)
}

// TestDocsDescribeToday keeps earlier releases on the pages for upgrades and compatibility.
func TestDocsDescribeToday(t *testing.T) {
	t.Parallel()
	histories := []string{"docs/operate/upgrading.md", "docs/reference/compatibility.md", "docs/reference/differences.md"}
	pages, err := fs.Glob(os.DirFS(docsRoot(t)), "docs/*/*.md")
	if err != nil || len(pages) == 0 {
		t.Fatalf("found no pages: %v", err)
	}
	for _, page := range append(pages, "docs/README.md") {
		if folder := path.Base(path.Dir(page)); folder == "spec" || folder == "decisions" || slices.Contains(histories, page) {
			continue
		}
		for i, line := range strings.Split(docsPage(t, page), "\n") {
			if mention := docsReleaseMention(line); mention != "" {
				t.Errorf("%s:%d has %q; move the statement to one of %q", page, i+1, mention, histories)
			}
		}
	}
}

func TestDocsReleaseMention(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"It needs 0.3.0.":                         "0.3.0",
		"0.4.0 ignores it":                        "0.4.0",
		"It requires Graven " + release + ", too": release,
		"pip install graven-0.1.0.tgz":            "0.1.0",
		"Older releases ignore it.":               "Older releases",
		"tar -xzf graven-" + release + ".tar.gz":  "",
		"0.0.0.0:2514, 10.0.1.0/24 and 0.165.0":   "",
		"A newer release wrote the vault.":        "",
	} {
		if got := docsReleaseMention(line); got != want {
			t.Errorf("%q: got %q, expected %q", line, got, want)
		}
	}
}
