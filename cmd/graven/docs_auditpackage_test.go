package main

import "testing"

func TestDocsAuditPackage(t *testing.T) { docsTest(t, "docs/audit-package.md") }
