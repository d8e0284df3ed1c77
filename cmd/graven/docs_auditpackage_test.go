package main

import (
	"testing"

	"graven/internal/testkit/tally"
)

func TestDocsAuditPackage(t *testing.T) {
	tally.FromCI(t)
	t.Parallel()
	docsTest(t, "docs/prove/audit-package.md")
}
