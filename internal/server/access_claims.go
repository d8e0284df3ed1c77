package server

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"graven/internal/format/people"
)

// person is what a verified ID token says about its bearer. It is immutable.
type person struct {
	issuer, subject string
	payload         string // the token's middle part, which proves nothing without the signature
	claims          map[string]any
}

// personOf reads the payload of the verified token that has proven a credential. It returns nil if that names nobody.
func personOf(credential, payload string) *person {
	rest, isSubject := strings.CutPrefix(credential, people.Subject)
	issuer, subject, _ := strings.Cut(rest, " ")
	text, err := base64.RawURLEncoding.DecodeString(payload)
	if err != nil || !isSubject || subject == "" {
		return nil
	}
	p := &person{issuer: issuer, subject: subject, payload: payload}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if decoder.Decode(&p.claims) != nil {
		return nil
	}
	return p
}

// emailCredential is empty unless the provider has verified the person's address.
func (p *person) emailCredential() string {
	address, _ := p.claims["email"].(string)
	verified, stated := p.claims["email_verified"]
	if !stated {
		verified = p.claims["xms_edov"] // Entra ID's optional claim that the domain's owner vouches for the address
		if verified == "1" {            // as some of its tokens have it
			verified = true
		}
	}
	if address == "" || !claimEquals(verified, "true") {
		return ""
	}
	return people.Email + p.issuer + " " + people.FoldAddress(address)
}

// groupsOmitted reports whether the token only says where to fetch the groups, as Entra ID's does above 200.
func (p *person) groupsOmitted() bool {
	elsewhere, _ := p.claims["_claim_names"].(map[string]any)
	return elsewhere["groups"] != nil || claimEquals(p.claims["hasgroups"], "true")
}

// hasClaim reports whether the claim at a path is a value, or is a list that contains it. A dot in the path leads into
// an object, or is part of a name, as in https://example.com/roles.
func hasClaim(claims map[string]any, path, value string) bool {
	list, _ := claims[path].([]any)
	if claimEquals(claims[path], value) || slices.ContainsFunc(list, func(item any) bool { return claimEquals(item, value) }) {
		return true
	}
	for i, c := range path {
		if c != '.' {
			continue
		}
		if inner, is := claims[path[:i]].(map[string]any); is && hasClaim(inner, path[i+1:], value) {
			return true
		}
	}
	return false
}

func claimEquals(claim any, value string) bool {
	switch claim := claim.(type) {
	case string:
		return claim == value
	case json.Number:
		return claim.String() == value
	case bool:
		return strconv.FormatBool(claim) == value
	}
	return false
}
