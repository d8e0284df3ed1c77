package idtoken

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"
)

// checkPurpose refuses a token that was not issued to sign in here.
func (o *Options) checkPurpose(header jose.Header, t *oidc.IDToken) error {
	var claims struct {
		Events json.RawMessage `json:"events"`
		Party  string          `json:"azp"`
	}
	if err := t.Claims(&claims); err != nil {
		return fmt.Errorf("malformed ID token: %w", err)
	}
	if isLogout(header, claims.Events) {
		return errors.New("this is a logout token, not an ID token")
	}
	if !o.acceptsParty(claims.Party, t.Audience) {
		return fmt.Errorf("the ID token was issued to the client %.200q (its azp claim), which is not among this server's authorized parties", claims.Party)
	}
	return nil
}

// acceptsParty checks the claim azp (OpenID Connect Core 1.0, section 3.1.3.7). A token that is meant for this audience
// alone may have been requested by another party, as those of Google's service accounts are.
func (o *Options) acceptsParty(party string, audiences []string) bool {
	if party == "" || party == o.Audience {
		return true
	}
	if listed := strings.Fields(o.Parties); len(listed) > 0 {
		return slices.Contains(listed, party)
	}
	return !slices.ContainsFunc(audiences, func(audience string) bool { return audience != o.Audience })
}

// isLogout recognises a logout token, which has the signature, issuer, audience and subject of an ID token (OpenID
// Connect Back-Channel Logout 1.0, section 2.4). A claim events of another form is not an error.
func isLogout(header jose.Header, events json.RawMessage) bool {
	kind, _ := header.ExtraHeaders[jose.HeaderType].(string)
	if strings.TrimPrefix(strings.ToLower(kind), "application/") == "logout+jwt" {
		return true
	}
	var named struct {
		Logout json.RawMessage `json:"http://schemas.openid.net/event/backchannel-logout"`
	}
	return json.Unmarshal(events, &named) == nil && named.Logout != nil
}
