package main

import "testing"

func TestDocsHTTP(t *testing.T) { docsPlay(t, "docs/http.md", 20) }
