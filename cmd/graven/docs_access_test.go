package main

import "testing"

func TestDocsAccess(t *testing.T) { docsPlay(t, "docs/access.md", 9) }
