package main

import "testing"

func TestDocsBackupPage(t *testing.T) {
	t.Parallel()
	docsPlay(t, "docs/backup.md", 15)
}

func TestDocsCheckPage(t *testing.T) {
	t.Parallel()
	docsPlay(t, "docs/check.md", 10)
}
