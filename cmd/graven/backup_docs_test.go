package main

import "testing"

func TestDocsBackupPage(t *testing.T) { docsPlay(t, "docs/backup.md", 15) }

func TestDocsCheckPage(t *testing.T) { docsPlay(t, "docs/check.md", 10) }
