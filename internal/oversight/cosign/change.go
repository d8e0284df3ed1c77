package cosign

import (
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"

	"graven/internal/engine/base"
	"graven/internal/engine/vault"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// Change says which witnesses a vault is to have.
type Change struct {
	// Policy is a C2SP tlog-policy file. Its logs and comments are left out of the record.
	Policy string `json:"policy"`
	// Mirrors are the names of its witnesses that get the records too.
	Mirrors []string `json:"mirrors"`
	// WaitMillis is how long a receipt waits for the quorum; 0: it does not.
	WaitMillis uint64 `json:"wait_ms"`
}

// Propose makes the proposal for [vault.Vault.Enact]. Beyond what the format refuses, these are
// [base.ErrInvalid]: an address that is not of HTTP or has a password, records in the clear beyond
// this machine, and a quorum that those with an address cannot reach.
func (c Change) Propose(v *vault.Vault) (*proof.Proposal, error) {
	if err := c.check(v.View().Head()); err != nil {
		return nil, fmt.Errorf("%w: %v", base.ErrInvalid, err) //nolint:errorlint // no proof has failed
	}
	doc := record.Witnesses{Mirrors: slices.Compact(slices.Sorted(slices.Values(c.Mirrors))), Wait: c.WaitMillis}
	for line := range strings.Lines(c.Policy) {
		words := strings.FieldsFunc(line, func(r rune) bool { return r == ' ' || r == '\t' || r == '\n' })
		if len(words) > 0 && words[0] != "log" && words[0][0] != '#' {
			doc.Policy = append(doc.Policy, strings.Join(words, " "))
		}
	}
	var after uint64
	if now := v.View().Witnesses(); now != nil {
		after = now.Number
	}
	return v.ProposeWitnesses(doc, after)
}

func (c Change) check(head proof.Checkpoint) error {
	p, err := proof.ParseQuorum([]byte(c.Policy))
	if err != nil {
		return err
	}
	var asked []proof.NoteSignature
	for _, w := range p.Witnesses() {
		if w.URL == "" {
			continue
		}
		u, err := url.Parse(w.URL)
		if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" || u.User != nil || strings.ContainsAny(w.URL, "?#") {
			return fmt.Errorf("witness %q: expected an address such as https://witness.example/w1, without a user, `?` or `#`", w.Name)
		}
		here := u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()
		if slices.Contains(c.Mirrors, w.Name) && u.Scheme != "https" && !here {
			return fmt.Errorf("tlog mirror %q at %s would receive the records unencrypted; use https", w.Name, w.URL)
		}
		asked = append(asked, proof.NoteSignature{Name: w.Key.Name(), ID: w.Key.ID()})
	}
	if p.Met(head, asked) != nil {
		name, _ := p.Quorum()
		return fmt.Errorf("the %d witnesses that have an address cannot reach the quorum %q; give addresses in lines of the form `witness NAME VKEY URL`", len(asked), name)
	}
	return nil
}
