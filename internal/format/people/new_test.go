package people

import (
	"fmt"
	"strings"
	"testing"
)

func TestCheckNew(t *testing.T) {
	t.Parallel()
	for credential, want := range map[string]string{
		"oidc:https://login.example 17":                           "<nil>",
		"oidc:https://login.example":                              "matches nobody",
		"oidc:login.example 17":                                   "matches nobody",
		"oidc:https://login.example name":                         "<nil>",
		"oidc-claim:https://login.example email=ann@example.com":  "can choose their claim email",
		"oidc-claim:https://login.example preferred_username=ann": "can choose their claim preferred_username",
		"oidc-claim:https://login.example groups=email":           "<nil>",
		"oidc-claim:https://login.example team.name=audit":        "<nil>",
		"cert:cn:ann": "<nil>",
	} {
		if got := fmt.Sprint(CheckNew(credential)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", credential, got, want)
		}
	}
}
