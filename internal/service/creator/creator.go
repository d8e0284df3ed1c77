// Package creator decides which notes about a store's oldest release its operator needs.
//
// The notes warn that a rollback is no longer possible. A store has never run on a release before the one that created
// it, so only notes about later releases matter. For example, a store that 0.4.0 created gets no note when it comes to
// need 0.3.0 or 0.4.0. The answer does not depend on the running release, so an upgrade changes no output.
package creator

import (
	"regexp"

	"graven/internal/format/formatgate"
)

// Release is the release that created a store. An empty or invalid one is not known, and hides nothing.
type Release string

// Covers reports whether the creator is known and is not older than the needed release, which may be empty.
func (r Release) Covers(needed string) bool {
	created := formatgate.Release(r)
	return created.Valid() && !created.Before(formatgate.Release(needed))
}

// noticedRelease finds the release in a notice, which the public API gives only as text.
var noticedRelease = regexp.MustCompile(` is now (.+?), because of `)

// Hides reports whether a text of [formatgate.Notice] is about a release that the creator covers.
func (r Release) Hides(notice string) bool {
	match := noticedRelease.FindStringSubmatch(notice)
	return match != nil && r.Covers(match[1])
}
