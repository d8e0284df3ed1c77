package main

import "testing"

func TestDocsFiles(t *testing.T) { docsPlay(t, "docs/files.md", 15) }
