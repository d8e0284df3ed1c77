package s3

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"graven/internal/server/routes"
)

// decisive are parameters that make a put another operation, here or on other servers, or that ask for a check.
var decisive = strings.Fields("versionId uploadId uploads partNumber acl tagging retention legal-hold attributes restore select " +
	"torrent renameObject encryption append position offset symlink content-md5 content-range content-encoding if-unmodified-since " +
	"reason subject graven-reason claimed-actor graven-claimed-actor graven-class graven-data-subject")

// checkParameters refuses a parameter that the operation does not have, unless it is harmless.
func (q *request) checkParameters(o *route) error {
	var unknown []string
	for name := range q.query {
		switch {
		case name == o.selector, slices.Contains(strings.Fields(o.params), name), q.ignores(name):
		case q.isPresignedPut(o) && q.query.Get(name) != "" && !routes.ChangesWrite(name, decisive...):
			unknown = append(unknown, name)
		default:
			return notImplemented("the parameter %.40q in this %s request", name, o.method)
		}
	}
	if len(unknown) > 0 {
		slices.Sort(unknown)
		q.warn([]string{fmt.Sprintf("these query parameters were ignored: %+.200q", strings.Join(unknown, ", "))})
	}
	return nil
}

// isPresignedPut reports whether the request stores bytes through a URL that its sender cannot correct.
func (q *request) isPresignedPut(o *route) bool {
	stores := o.name == "PutObject" || o.name == "UploadPart"
	return stores && q.query.Has("X-Amz-Signature")
}

// ignores reports whether a parameter that the operation does not have is harmless. S3 leaves names that begin with "x-" to
// clients, and ignores the options that they send for other servers. Those that begin with "response-" only shape the
// answer to a read. A parameter without a value selects an operation, and one that a write ignored could change what it
// destroys.
func (q *request) ignores(name string) bool {
	value := q.query.Get(name)
	isVersion := name == "Version" && value == apiVersion
	if strings.HasPrefix(strings.ToLower(name), "x-") || strings.HasPrefix(name, "response-") || isVersion {
		return true
	}
	reads := q.r.Method == http.MethodGet || q.r.Method == http.MethodHead
	return reads && value != "" && !slices.Contains([]string{"versionId", "uploadId", "partNumber"}, name)
}
