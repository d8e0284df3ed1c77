package record

import "regexp"

// AuditReportHeader is the first line of the report of an audit package (docs/format.md §31).
const AuditReportHeader = "graven/audit-package/v1\n"

var auditReport = regexp.MustCompile(`^graven/audit-package/v[1-6]\norigin \S+\n(?:[a-z]+ [^\x00-\x1f]+\n)+$`)

// IsAuditReport reports whether a text has the outline of the report of an audit package. The log's key may sign such
// a text freely, because no reader takes it for anything else: the second line of a checkpoint is a number, and the
// messages of documents and requests have other first lines.
func IsAuditReport(text []byte) bool { return auditReport.Match(text) }
