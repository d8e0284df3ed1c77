package main

import "testing"

func TestDocsHistory(t *testing.T) { docsPlay(t, "docs/history.md", 15) }
