package target

import "regexp"

var (
	quotedText  = regexp.MustCompile(`"(\\.|[^"\\])*"`)
	aboutRights = regexp.MustCompile(`\b(no|the|your|a) grant\b|\bthe roles?\b|\badmin role\b|\bthat begins? with\b|\bmay read only\b`)
)

// grantCanHelp reports whether a server's refusal is about the caller's rights. Refusals by the policy, by a stream or by
// another rule have the same code, and no grant lifts them. Only the advice depends on this, and a refusal that is not
// recognized gets none.
func grantCanHelp(message string) bool {
	return aboutRights.MatchString(quotedText.ReplaceAllString(message, ""))
}
