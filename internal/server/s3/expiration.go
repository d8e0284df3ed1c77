package s3

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"graven/internal/engine/vault"
	"graven/internal/format/retain"
	"graven/internal/server/s3/object"
)

// announceExpiration sets X-Amz-Expiration if a lifecycle rule will delete the version that a record wrote. The header is
// only advice, so a read or a committed write does not fail for it.
func (q *request) announceExpiration(v *vault.Vault, key []byte, seq uint64) {
	if text, err := expirationOf(v, key, seq); err == nil && text != "" {
		q.w.Header().Set("X-Amz-Expiration", text)
	}
}

func expirationOf(v *vault.Vault, key []byte, seq uint64) (string, error) {
	b := object.Open(v)
	if !b.Prunes() {
		return "", nil
	}
	rules, err := object.Rules[lifecycleRule](b, object.LifecycleSetting)
	rules = slices.DeleteFunc(rules, func(r lifecycleRule) bool {
		return r.Disabled || r.Days == 0 || !strings.HasPrefix(string(key), r.Prefix)
	})
	if err != nil || len(rules) == 0 {
		return "", err
	}
	policy, _ := v.Policy()
	current, err := b.Current(key)
	if err != nil || current.Seq != seq || !retain.CanLapse(&policy, key, current.Type) {
		return "", err
	}
	then, err := v.View().At(seq)
	if err != nil {
		return "", err
	}
	written, err := then.Time()
	first := slices.MinFunc(rules, func(x, y lifecycleRule) int { return x.Days - y.Days })
	return fmt.Sprintf("expiry-date=%q, rule-id=%q", retain.LapseTime(written, first.Days).Format(http.TimeFormat), url.PathEscape(first.ID)), err
}
